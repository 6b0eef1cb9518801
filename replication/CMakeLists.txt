file(GLOB_RECURSE replication_sources CONFIGURE_DEPENDS *.c)
add_library(torc_replication STATIC ${replication_sources})
target_link_libraries(torc_replication PUBLIC torc_ring torc_base PRIVATE PkgConfig::XXHASH)
