# torc-ring. What asks nobody is a library, so that it is tested.
set(ring_effects main.c shared/session.c)
file(GLOB ring_verbs CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} verbs/*.c)
list(APPEND ring_effects ${ring_verbs})
file(GLOB_RECURSE ring_pure CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.c)
list(REMOVE_ITEM ring_pure ${ring_effects})
add_library(torc_ring_tool STATIC ${ring_pure})
target_link_libraries(torc_ring_tool PUBLIC torc_import torc_client_api torc_diagnosis PkgConfig::ZLIB)

add_executable(torc-ring ${ring_effects})
target_compile_definitions(torc-ring PRIVATE TORC_VERSION="${PROJECT_VERSION}")
target_link_libraries(torc-ring PRIVATE torc_ring_tool)
set_target_properties(torc-ring PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/client)
install(TARGETS torc-ring RUNTIME)
install(FILES torc-ring.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions
        RENAME torc-ring)
install(FILES ${PROJECT_SOURCE_DIR}/docs/man/torc-ring.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)

# The script that brings the folder of `torc-ring init` to the machines.
install(PROGRAMS ${PROJECT_SOURCE_DIR}/deploy/torc-fleet TYPE BIN)
install(FILES ${PROJECT_SOURCE_DIR}/docs/man/torc-fleet.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
