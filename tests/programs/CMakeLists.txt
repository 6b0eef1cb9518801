# Programs that tests of real processes run.
add_executable(client-load client_load.c)
target_link_libraries(client-load PRIVATE torc_archive Threads::Threads)
add_executable(client-secure client_secure.c)
target_link_libraries(client-secure PRIVATE torc_archive Threads::Threads)
add_library(hanging-disk MODULE hanging_disk.c)
add_library(jitter MODULE jitter.c)
add_library(shifted-clock MODULE shifted_clock.c)
add_executable(without-uring without_uring.c)
