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
