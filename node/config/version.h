/*
 * The version of the programs, and of the Redis that they are compatible with. Clients look at the
 * latter to decide which commands they may use.
 */
#ifndef TORC_NODE_CONFIG_VERSION_H
#define TORC_NODE_CONFIG_VERSION_H

#define TORC_VERSION "0.10.0" /* as in CMakeLists.txt */
#define REDIS_COMPATIBLE_VERSION "7.4.0"
#define REDIS_COMPATIBLE_NUMBER 0x070400

#endif
