file(GLOB_RECURSE ring_sources CONFIGURE_DEPENDS *.c)
list(FILTER ring_sources EXCLUDE REGEX "/diagnosis/[^/]*$") # a library of its own
add_library(torc_ring STATIC ${ring_sources})
target_link_libraries(torc_ring PUBLIC torc_base PRIVATE PkgConfig::XXHASH)
