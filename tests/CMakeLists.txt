# Hundreds of programs link the node's libraries, and mold does that in a fraction of the time.
include(CheckLinkerFlag)
check_linker_flag(C -fuse-ld=mold TORC_HAS_MOLD)
if(TORC_HAS_MOLD AND NOT TORC_FUZZ)
  add_link_options(-fuse-ld=mold)
endif()

add_subdirectory(sim)
add_subdirectory(unit)
add_subdirectory(fuzz)
add_subdirectory(programs)

# Under AddressSanitizer the tests spend most of their time in these, several times as much without
# optimization. For all other code, optimizing takes longer than it saves.
if(TORC_SANITIZE AND CMAKE_BUILD_TYPE STREQUAL Debug AND NOT TORC_TINY_LIMITS)
  foreach(library base ring replication resp store sim_core)
    target_compile_options(torc_${library} PRIVATE -O1)
  endforeach()
endif()
