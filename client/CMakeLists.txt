# libtorc, torc-ring and the examples.
include(CMakePackageConfigHelpers)
include(${PROJECT_SOURCE_DIR}/cmake/layer.cmake)

# libtorc in four layers; each may use those before it: secure, rules <- engine <- api.
foreach(layer secure rules engine api)
  file(GLOB sources CONFIGURE_DEPENDS ${layer}/*.c)
  add_library(torc_client_${layer} STATIC ${sources})
  set_target_properties(torc_client_${layer} PROPERTIES C_VISIBILITY_PRESET hidden)
  target_include_directories(torc_client_${layer} PUBLIC ${CMAKE_CURRENT_SOURCE_DIR}/include)
endforeach()
target_link_libraries(torc_client_secure PUBLIC torc_pem PkgConfig::HIREDIS PkgConfig::OPENSSL Threads::Threads)
target_link_libraries(torc_client_rules PUBLIC torc_ring torc_base PkgConfig::HIREDIS PkgConfig::XXHASH m)
target_link_libraries(torc_client_engine PUBLIC torc_client_rules torc_client_secure PkgConfig::XXHASH)
target_link_libraries(torc_client_api PUBLIC torc_client_engine)
# See engine/on_exit.h.
target_compile_options(torc_client_engine PRIVATE -fexceptions)
target_compile_options(torc_client_api PRIVATE -fexceptions)
target_compile_definitions(torc_client_api PRIVATE TORC_VERSION="${PROJECT_VERSION}")
foreach(layer secure rules engine api)
  torc_check_layer(torc_client_${layer})
endforeach()
set(parts torc_client_secure torc_client_rules torc_client_engine torc_client_api torc_ring torc_pem torc_base)
# The library is given away: neither its asserts nor its debug information name folders of this machine. Only
# reports of coverage need them.
if(NOT TORC_COVERAGE)
  foreach(part ${parts})
    target_compile_options(${part} PRIVATE -ffile-prefix-map=${PROJECT_SOURCE_DIR}=torc
                           -ffile-prefix-map=${PROJECT_BINARY_DIR}=torc/build)
  endforeach()
endif()

# What users link is made of the same objects; only the names in exports.txt are to be seen in it.
list(TRANSFORM parts REPLACE ".+" "$<TARGET_OBJECTS:\\0>" OUTPUT_VARIABLE objects)
set(exports ${CMAKE_CURRENT_SOURCE_DIR}/exports.txt)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${exports})
file(STRINGS ${exports} exported)
list(JOIN exported "; " exported_list)
file(CONFIGURE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/exports.map
     CONTENT "TORC_0 { global: @exported_list@; local: *; };\n" @ONLY)

set(public_include
    $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include> $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)

# torc.h refuses a hiredis with other replies. The installed header contains their size, and targets define it.
include(CheckTypeSize)
set(CMAKE_REQUIRED_INCLUDES ${HIREDIS_INCLUDEDIR} ${HIREDIS_INCLUDE_DIRS})
set(CMAKE_EXTRA_INCLUDE_FILES hiredis/hiredis.h)
string(MAKE_C_IDENTIFIER "TORC_REPLY_SIZE_OF_${HIREDIS_VERSION}" size_variable) # it is cached
check_type_size(redisReply ${size_variable})
unset(CMAKE_EXTRA_INCLUDE_FILES)
unset(CMAKE_REQUIRED_INCLUDES)
set(reply_size ${${size_variable}})
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS include/torc/torc.h)
file(READ include/torc/torc.h header)
string(REPLACE "#ifdef TORC_REPLY_SIZE" "#define TORC_REPLY_SIZE ${reply_size}\n#ifdef TORC_REPLY_SIZE" header "${header}")
file(CONFIGURE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/installed/torc.h CONTENT "@header@" @ONLY)

add_library(torc SHARED ${objects})
set_target_properties(torc PROPERTIES VERSION ${PROJECT_VERSION} SOVERSION 0 LINKER_LANGUAGE C
                      LINK_DEPENDS ${CMAKE_CURRENT_BINARY_DIR}/exports.map)
target_include_directories(torc PUBLIC ${public_include})
target_compile_definitions(torc INTERFACE $<BUILD_INTERFACE:TORC_REPLY_SIZE=${reply_size}>)
target_link_options(torc PRIVATE -Wl,--version-script=${CMAKE_CURRENT_BINARY_DIR}/exports.map)
if(NOT TORC_SANITIZE AND NOT TORC_FUZZ)
  target_link_options(torc PRIVATE -Wl,-z,defs)
endif()
target_link_libraries(torc PUBLIC PkgConfig::HIREDIS PRIVATE PkgConfig::XXHASH PkgConfig::OPENSSL
                      Threads::Threads m)

# One object with all other names made local, so that a static link cannot collide with a program's own
# "crc16" or "buf_append". Its section groups are dissolved, or the linker would drop them for those of the program.
set(merged ${CMAKE_CURRENT_BINARY_DIR}/libtorc-merged.o)
add_custom_command(OUTPUT ${merged}
  COMMAND ${CMAKE_LINKER} -r -o ${merged} ${objects}
  COMMAND ${CMAKE_OBJCOPY} --remove-section=.group --keep-global-symbols=${exports} ${merged}
  DEPENDS ${objects} ${exports} COMMAND_EXPAND_LISTS VERBATIM)
add_library(torc_archive STATIC ${merged})
add_dependencies(torc_archive ${parts}) # make has no rule for the object files of another target
set_target_properties(torc_archive PROPERTIES OUTPUT_NAME torc EXPORT_NAME static LINKER_LANGUAGE C)
set_source_files_properties(${merged} PROPERTIES EXTERNAL_OBJECT TRUE GENERATED TRUE)
target_include_directories(torc_archive PUBLIC ${public_include})
target_compile_definitions(torc_archive INTERFACE $<BUILD_INTERFACE:TORC_REPLY_SIZE=${reply_size}>)
target_link_libraries(torc_archive PUBLIC PkgConfig::HIREDIS PkgConfig::XXHASH PkgConfig::OPENSSL
                      Threads::Threads m)

# The thread of a name lookup may outlive torc_close, so dlclose must not unmap its code.
target_link_options(torc PRIVATE LINKER:-z,nodelete)
target_link_options(torc_archive INTERFACE LINKER:-z,nodelete)

# The names that find_package gives them, for projects that contain this one.
add_library(torc::torc ALIAS torc)
add_library(torc::static ALIAS torc_archive)

if(TORC_PROGRAMS)
  add_subdirectory(import)
  add_subdirectory(ring)
  add_subdirectory(examples)
  # What the unit tests link: both, with all that is inside.
  add_library(torc_client INTERFACE)
  target_link_libraries(torc_client INTERFACE torc_ring_tool torc_client_api)
endif()

install(TARGETS torc torc_archive EXPORT torcTargets LIBRARY ARCHIVE)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/installed/torc.h DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/torc)
install(DIRECTORY include/torc/adapters DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/torc)
install(FILES ${PROJECT_SOURCE_DIR}/base/error.h DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/torc)

set(cmake_folder ${CMAKE_INSTALL_LIBDIR}/cmake/torc)
install(EXPORT torcTargets NAMESPACE torc:: DESTINATION ${cmake_folder})
configure_package_config_file(cmake/torcConfig.cmake.in ${CMAKE_CURRENT_BINARY_DIR}/torcConfig.cmake
                              INSTALL_DESTINATION ${cmake_folder})
write_basic_package_version_file(${CMAKE_CURRENT_BINARY_DIR}/torcConfigVersion.cmake
                                 COMPATIBILITY SameMajorVersion)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/torcConfig.cmake
        ${CMAKE_CURRENT_BINARY_DIR}/torcConfigVersion.cmake DESTINATION ${cmake_folder})

# Found from where torc.pc lies, so that an installed tree may be moved.
set(TORC_PC_PREFIX ${CMAKE_INSTALL_PREFIX})
if(NOT IS_ABSOLUTE ${CMAKE_INSTALL_LIBDIR})
  file(RELATIVE_PATH up /root/${CMAKE_INSTALL_LIBDIR}/pkgconfig /root)
  string(REGEX REPLACE "/$" "" up ${up})
  set(TORC_PC_PREFIX "\${pcfiledir}/${up}")
endif()
cmake_path(ABSOLUTE_PATH CMAKE_INSTALL_LIBDIR BASE_DIRECTORY "\${prefix}" OUTPUT_VARIABLE TORC_PC_LIBDIR)
cmake_path(ABSOLUTE_PATH CMAKE_INSTALL_INCLUDEDIR BASE_DIRECTORY "\${prefix}"
           OUTPUT_VARIABLE TORC_PC_INCLUDEDIR)
configure_file(torc.pc.in torc.pc @ONLY)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/torc.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
install(FILES ${PROJECT_SOURCE_DIR}/docs/man/torc.3 DESTINATION ${CMAKE_INSTALL_MANDIR}/man3)

# The linker finds a new library only after ldconfig, which needs root and is not for a staged installation.
install(CODE "message(STATUS \"Programs find libtorc.so.0 after: sudo ldconfig \"
                      \"(elsewhere than in /usr/local: with LD_LIBRARY_PATH)\")")
