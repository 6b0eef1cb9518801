# The two passes of tools/optimize_node.sh. Both use one build folder, because the compiler looks for the profile of
# an object beside that object. Such a folder builds only torc-node: libtorc shares base/ and ring/ with the node, and
# its objects must link with any compiler.
set(TORC_OPTIMIZE "" CACHE STRING
    "Build only torc-node: 'training' records a profile, 'final' uses it and LTO, 'untrained' uses LTO alone")
if(NOT TORC_OPTIMIZE)
  return()
endif()

# The program of a cross build cannot run here, and clang's profiles need other tools. Both get LTO alone.
set(can_train OFF)
if(CMAKE_C_COMPILER_ID STREQUAL GNU AND NOT CMAKE_CROSSCOMPILING)
  set(can_train ON)
endif()
set(TORC_CAN_TRAIN ${can_train} CACHE INTERNAL "For tools/optimize_node.sh")

if(TORC_OPTIMIZE STREQUAL training)
  # Atomic counters would make the node several times slower, and so change what it does.
  add_compile_options(-fprofile-generate -fprofile-update=single -g0)
  add_link_options(-fprofile-generate)
  # The counters and their code take up to 14 MB. A node that could not explain them would stay under memory pressure,
  # and refuse large requests: see node/named_parts.h.
  add_compile_definitions(EMPTY_NODE_BYTES=36000000u)
elseif(TORC_OPTIMIZE STREQUAL final)
  set(CMAKE_INTERPROCEDURAL_OPTIMIZATION ON)
  # Partial training: what the load did not reach is optimized as usual, not for size. Correction: fibers, and
  # threads that share a counter, leave counts that do not add up.
  add_compile_options(-fprofile-use -fprofile-partial-training -fprofile-correction -Wno-missing-profile)
elseif(TORC_OPTIMIZE STREQUAL untrained)
  set(CMAKE_INTERPROCEDURAL_OPTIMIZATION ON)
else()
  message(FATAL_ERROR "TORC_OPTIMIZE is 'training', 'final' or 'untrained', not '${TORC_OPTIMIZE}'")
endif()

# A fiber may go on in another thread: see node/os/fiber.h. The compiler does not know that. If it saw that a function
# returns thread-local state, it could reuse the result after a suspension. So it must not look into these files.
function(torc_hide_thread_locals)
  foreach(source ${ARGN})
    file(STRINGS ${source} uses REGEX "_Thread_local")
    if(uses)
      set_property(SOURCE ${source} APPEND PROPERTY COMPILE_OPTIONS -fno-lto)
    endif()
  endforeach()
endfunction()
