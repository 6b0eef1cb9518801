# libtorc beside hiredis; `./dev bench client` runs it.
add_executable(client-speed client_speed.c)
target_link_libraries(client-speed PRIVATE torc_archive Threads::Threads)

# The placement of slots in a large cluster; `./dev bench failover` runs it.
add_executable(placement-speed placement_speed.c)
target_link_libraries(placement-speed PRIVATE torc_ring)

# The index of vectors beside faiss and hnswlib; `./dev bench vectors` loads it.
add_library(vector-calls MODULE vector_calls.c)
target_link_libraries(vector-calls PRIVATE torc_index)
