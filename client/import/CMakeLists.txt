# What torc-ring import and compare do; client/import/job.h has the map.
file(GLOB sources CONFIGURE_DEPENDS *.c)
add_library(torc_import STATIC ${sources})
target_link_libraries(torc_import PUBLIC torc_client_api torc_rdb torc_expander PkgConfig::XXHASH)
torc_check_layer(torc_import)
