/* Rows of the command table: geospatial indexes. */
#include "node/commands/handlers.h"
#include "node/table/rows.h"

#define O_AREA                                                                                     \
    "O(log(N)+M) where N is the size of the sorted set and M the number of members in the "        \
    "bounding box."

const struct command geo_rows[] = {
    {"geoadd", -5, GROW | COMMAND_LEVEL_ONE, ROUTE_SLOT, ONE_KEY, GROUP_GEO, geoadd_command,
     "Adds members with their positions to a sorted set.", "3.2.0", O_LOG_EACH, NULL},
    {"geodist", -4, READ | COMMAND_LEVEL_ONE, ROUTE_SLOT, ONE_KEY, GROUP_GEO, geodist_command,
     "Returns the distance between two members.", "3.2.0", "O(1)", NULL},
    {"geohash", -2, READ | COMMAND_LEVEL_ONE, ROUTE_SLOT, ONE_KEY, GROUP_GEO, geohash_command,
     "Returns the positions of members as geohash strings.", "3.2.0", O_N_MEMBERS, NULL},
    {"geopos", -2, READ | COMMAND_LEVEL_ONE, ROUTE_SLOT, ONE_KEY, GROUP_GEO, geopos_command,
     "Returns the longitudes and latitudes of members.", "3.2.0", O_N_MEMBERS, NULL},
    {"georadius", -6, GROW | COMMAND_KEY_STORE | COMMAND_LEVEL_ONE, ROUTE_SLOT, ONE_KEY, GROUP_GEO,
     georadius_command, "Returns or stores the members within a distance of a point.", "3.2.0",
     O_AREA, NULL},
    {"georadius_ro", -6, READ | COMMAND_LEVEL_ONE, ROUTE_SLOT, ONE_KEY, GROUP_GEO,
     georadius_command, "Returns the members within a distance of a point.", "3.2.10", O_AREA,
     NULL},
    {"georadiusbymember", -5, GROW | COMMAND_KEY_STORE | COMMAND_LEVEL_ONE, ROUTE_SLOT, ONE_KEY,
     GROUP_GEO, georadiusbymember_command,
     "Returns or stores the members within a distance of a member.", "3.2.0", O_AREA, NULL},
    {"georadiusbymember_ro", -5, READ | COMMAND_LEVEL_ONE, ROUTE_SLOT, ONE_KEY, GROUP_GEO,
     georadiusbymember_command, "Returns the members within a distance of a member.", "3.2.10",
     O_AREA, NULL},
    {"geosearch", -7, READ | COMMAND_LEVEL_ONE, ROUTE_SLOT, ONE_KEY, GROUP_GEO, geosearch_command,
     "Returns the members in a circle or a box.", "6.2.0", O_AREA, NULL},
    {"geosearchstore", -8, GROW | COMMAND_LEVEL_ONE, ROUTE_SLOT, TWO_KEYS, GROUP_GEO,
     geosearchstore_command, "Stores the members in a circle or a box.", "6.2.0", O_AREA, NULL},
    {0},
};
