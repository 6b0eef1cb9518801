# One Check program for each module: tests/unit/<library>/test_<module>.c, linked with torc_<library>
# alone, so that a unit test cannot reach above the module it tests. What a test includes from a support/
# folder it is linked with as well: that of node/ is a whole node, put together in memory.

# Check's macros are slow to optimize. The libraries under test keep the flags of the build.
add_compile_options(-O0)
set_source_files_properties(store/test_stream.c PROPERTIES COMPILE_OPTIONS -O2) # its model is slow

add_library(unit_check_hooks OBJECT mark_point.c named_test.c)
target_link_libraries(unit_check_hooks PRIVATE PkgConfig::CHECK)
add_link_options(-Wl,--wrap=_mark_point,--wrap=_tcase_add_test)

# What tests share: archives, so that a test may define a symbol itself.
foreach(library replication commands node client)
  file(GLOB support_sources CONFIGURE_DEPENDS ${library}/support/*.c)
  add_library(unit_${library}_support STATIC ${support_sources})
  target_link_libraries(unit_${library}_support PUBLIC torc_${library} PkgConfig::CHECK)
endforeach()
# The table of all commands. Handlers that need a node are replaced by the support.
target_sources(unit_commands_support PRIVATE $<TARGET_OBJECTS:torc_command_table>)
target_link_libraries(unit_commands_support PUBLIC torc_memcached_port torc_scripts torc_search)

foreach(library base ring replication os resp store index rdb config security commands memcached core bus flash replicas memory
        requests hotkeys usage access tracking pubsub observe transactions scripts control sentinel node client bench)
  file(GLOB sources CONFIGURE_DEPENDS ${library}/test_*.c ${library}/*/test_*.c)
  foreach(source ${sources})
    get_filename_component(name ${source} NAME_WE)
    set(target unit_${library}_${name})
    set(support "")
    file(STRINGS ${source} includes REGEX "^#include \".*support/")
    if(includes MATCHES "tests/unit/([a-z]+)/support/")
      set(support unit_${CMAKE_MATCH_1}_support)
    elseif(includes)
      set(support unit_${library}_support)
    endif()
    if(NOT TARGET "${support}")
      set(support "") # headers alone
    endif()
    add_executable(${target} ${source} $<TARGET_OBJECTS:unit_check_hooks>)
    target_link_libraries(${target} PRIVATE ${support} torc_${library} PkgConfig::CHECK PkgConfig::XXHASH m)
    add_test(NAME ${library}/${name} COMMAND ${target})
  endforeach()
endforeach()

# Two threads take turns by spinning, and race only while each has a core.
set_tests_properties(core/test_streams PROPERTIES RUN_SERIAL ON)

# These take five seconds or more each, so they are in the gate but not in the quick tier.
set_tests_properties(client/test_engine client/test_get_or_load commands/test_effects commands/test_journal
                     commands/test_no_memory index/test_vector_index ring/test_placement store/test_list
                     store/test_scan store/test_stream store/test_stream_groups_no_memory usage/test_hit_curve
                     PROPERTIES LABELS gate)
