add_link_options(${TORC_QUICK_LINK})

# Only the product is hardened. FORTIFY needs optimization, and renames calls that the simulator replaces.
if(TORC_HARDEN)
  get_directory_property(options COMPILE_OPTIONS)
  list(FILTER options EXCLUDE REGEX "FORTIFY|^-fstack-|^-fno-plt")
  set_directory_properties(PROPERTIES COMPILE_OPTIONS "${options}")
endif()

# Where the seeds of random simulations and mutations begin. `./dev` takes it from the environment.
# It is in the cache, because Ninja may run CMake again in another environment.
set(TORC_SEED 1 CACHE STRING "The first seed of random tests")
set(first_seed ${TORC_SEED})

add_subdirectory(sim)
add_subdirectory(unit)
add_subdirectory(fuzz)
add_subdirectory(programs)

# Under AddressSanitizer, code without optimization is several times as slow. The tests spend most of
# their time in a few libraries, which get -O1. For the others -Og compiles as fast as -O0.
if(TORC_SANITIZE AND CMAKE_BUILD_TYPE STREQUAL Debug)
  get_property(targets DIRECTORY ${PROJECT_SOURCE_DIR}/node PROPERTY BUILDSYSTEM_TARGETS)
  list(APPEND targets torc_base torc_ring torc_replication unit_commands_support unit_node_support
       unit_replication_support)
  if(NOT TORC_TINY_LIMITS)
    foreach(library base ring replication resp store sim_core)
      target_compile_options(torc_${library} PRIVATE -O1)
      list(REMOVE_ITEM targets torc_${library})
    endforeach()
  endif()
  # Otherwise the inlined xxHash calls the sanitizer's memcpy for every word that it reads.
  foreach(library ring store sim_core)
    target_compile_definitions(torc_${library} PRIVATE XXH_FORCE_MEMORY_ACCESS=1)
  endforeach()
  # An optimizer with sanitizers warns of faults that are none; the other builds refuse warnings.
  # The check of object sizes does not exist at -O0, and ASan sees the same accesses.
  foreach(target ${targets})
    target_compile_options(${target} PRIVATE -Og -Wno-error -fno-sanitize=object-size)
  endforeach()
endif()
