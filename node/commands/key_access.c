#include "node/commands/key_access.h"

#include "node/commands/command.h"

#include <stdbool.h>
#include <stddef.h>
#include <string.h>

#define RO KEY_READ_ONLY
#define RW KEY_READ_WRITE
#define OW KEY_OVERWRITE
#define RM KEY_REMOVE

struct access {
    const char *commands; /* separated by blanks */
    unsigned first, rest; /* rest 0: like the first */
};

/* How commands access their keys, as in Redis 7.4. A command that is not listed reads its keys, or
 * reads and updates them, depending on its flags. */
static const struct access accesses[] = {
    {"msetnx setnx", OW | KEY_INSERT, 0},
    {"mset psetex setex restore restore-asking", OW | KEY_UPDATE, 0},
    {"sdiffstore sinterstore sunionstore zdiffstore zinterstore zrangestore zunionstore",
     OW | KEY_UPDATE, RO | KEY_ACCESS},
    {"del unlink", RM | KEY_DELETE, 0},
    {"memory|usage object|encoding object|freq object|idletime object|refcount strlen llen hexists "
     "hlen hstrlen scard sismember zcard exists touch type watch "
     "xlen",
     RO, 0},
    {"copy", RO | KEY_ACCESS, OW | KEY_UPDATE},
    {"getdel blmpop blpop brpop lmpop lpop rpop spop bzmpop bzpopmax bzpopmin zmpop zpopmax "
     "zpopmin",
     RW | KEY_ACCESS | KEY_DELETE, 0},
    {"renamenx", RW | KEY_ACCESS | KEY_DELETE, OW | KEY_INSERT},
    {"rename", RW | KEY_ACCESS | KEY_DELETE, OW | KEY_UPDATE},
    {"blmove brpoplpush lmove rpoplpush smove", RW | KEY_ACCESS | KEY_DELETE, RW | KEY_INSERT},
    {"eval evalsha fcall", RW | KEY_ACCESS | KEY_UPDATE, 0},
    {"set", RW | KEY_ACCESS | KEY_UPDATE | KEY_VARIABLE, 0},
    {"lrem ltrim hdel srem zrem zremrangebylex zremrangebyrank zremrangebyscore xautoclaim xdel "
     "xdelex xgroup|delconsumer xgroup|destroy xtrim",
     RW | KEY_DELETE, 0},
    {"xackdel", RW | KEY_UPDATE | KEY_DELETE, 0},
    {"append linsert lpush lpushx rpush rpushx hsetnx sadd xgroup|create "
     "xgroup|createconsumer",
     RW | KEY_INSERT, 0},
    {"setrange lset hmset hset zadd expire expireat persist pexpire pexpireat xack "
     "xadd xcfgset xclaim xidmprecord xnack xgroup|setid xsetid",
     RW | KEY_UPDATE, 0},
    {"hexpire hexpireat hpersist hpexpire hpexpireat hsetex", RW | KEY_UPDATE, 0},
    {"hgetdel", RW | KEY_ACCESS | KEY_DELETE, 0},
    {"delex", RW | KEY_DELETE | KEY_VARIABLE, 0},
    {"clusterscan spublish ssubscribe sunsubscribe", KEY_NOT_KEY, 0},
    {"delifeq", RM | KEY_DELETE, 0},
    {"item.set", RW | KEY_UPDATE, 0},
    {"item.del", RW | KEY_DELETE, 0},
    {"msetex", OW | KEY_UPDATE, 0},
    {"xreadgroup", RO | KEY_ACCESS, 0},
    {"bitfield", RW | KEY_ACCESS | KEY_UPDATE | KEY_VARIABLE, 0},
    {"bitop geosearchstore", OW | KEY_UPDATE, RO | KEY_ACCESS},
    {"geoadd", RW | KEY_UPDATE, 0},
    {"georadius georadiusbymember sort", RO | KEY_ACCESS, OW | KEY_UPDATE},
    {"pfadd", RW | KEY_INSERT, 0},
    {"pfcount pfdebug", RW | KEY_ACCESS, 0},
    {"pfmerge", RW | KEY_ACCESS | KEY_INSERT, RO | KEY_ACCESS},
};

static struct access find(const struct command *command)
{
    for (size_t i = 0; i < sizeof(accesses) / sizeof(accesses[0]); i++) {
        if (command_is_among(command, accesses[i].commands)) {
            return accesses[i];
        }
    }
    const bool writes = (command->flags & COMMAND_WRITE) != 0;
    return (struct access){NULL, writes ? RW | KEY_ACCESS | KEY_UPDATE : RO | KEY_ACCESS, 0};
}

unsigned key_access_first(const struct command *command)
{
    return find(command).first;
}

unsigned key_access_rest(const struct command *command)
{
    const struct access access = find(command);
    return access.rest == 0 ? access.first : access.rest;
}

/* A comparison with the old value reveals it as well. */
static bool set_reads(const struct bytes *argv, size_t argc)
{
    static const char *const options[] = {"get", "ifeq", "ifne", "ifdeq", "ifdne", NULL};
    for (size_t i = 3; i < argc; i++) {
        for (const char *const *option = options; *option != NULL; option++) {
            if (bytes_equal_nocase(argv[i], *option)) {
                return true;
            }
        }
    }
    return false;
}

static bool bitfield_only_reads(const struct bytes *argv, size_t argc)
{
    size_t at = 2;
    while (at < argc &&
           (bytes_equal_nocase(argv[at], "get") || bytes_equal_nocase(argv[at], "overflow"))) {
        at += bytes_equal_nocase(argv[at], "get") ? 3 : 2;
    }
    return at == argc;
}

unsigned key_access_narrow(unsigned access, const struct command *command, const struct bytes *argv,
                           size_t argc)
{
    if ((access & KEY_VARIABLE) == 0) {
        return access;
    }
    if (strcmp(command->name, "set") == 0 && !set_reads(argv, argc)) {
        return OW | KEY_UPDATE;
    }
    if (strcmp(command->name, "delex") == 0 && argc == 2) {
        return RM | KEY_DELETE;
    }
    if (strcmp(command->name, "bitfield") == 0 && bitfield_only_reads(argv, argc)) {
        return RO | KEY_ACCESS;
    }
    return access & ~(unsigned)KEY_VARIABLE;
}
