/* The library `bit`: operations on the bits of numbers, taken as 32 bits with a sign. Source: the
 * documentation of Lua BitOp (https://bitop.luajit.org/api.html). */
#include "node/scripts/engine_state.h"

/* Numbers wrap around; fractions are rounded. */
static uint32_t bits_of(lua_State *lua, int index)
{
    convert_number(lua, index);
    const union {
        double number;
        uint64_t bits;
    } shifted = {luaL_checknumber(lua, index) + 6755399441055744.0}; /* 2^52 + 2^51 */
    return (uint32_t)shifted.bits;
}

static int push_bits(lua_State *lua, uint32_t bits)
{
    lua_pushnumber(lua, (int32_t)bits);
    return 1;
}

static int tobit(lua_State *lua)
{
    return push_bits(lua, bits_of(lua, 1));
}

static int bnot(lua_State *lua)
{
    return push_bits(lua, ~bits_of(lua, 1));
}

static int band(lua_State *lua)
{
    uint32_t bits = bits_of(lua, 1);
    for (int i = lua_gettop(lua); i > 1; i--) {
        bits &= bits_of(lua, i);
    }
    return push_bits(lua, bits);
}

static int bor(lua_State *lua)
{
    uint32_t bits = bits_of(lua, 1);
    for (int i = lua_gettop(lua); i > 1; i--) {
        bits |= bits_of(lua, i);
    }
    return push_bits(lua, bits);
}

static int bxor(lua_State *lua)
{
    uint32_t bits = bits_of(lua, 1);
    for (int i = lua_gettop(lua); i > 1; i--) {
        bits ^= bits_of(lua, i);
    }
    return push_bits(lua, bits);
}

static int lshift(lua_State *lua)
{
    const uint32_t bits = bits_of(lua, 1);
    return push_bits(lua, bits << (bits_of(lua, 2) & 31));
}

static int rshift(lua_State *lua)
{
    const uint32_t bits = bits_of(lua, 1);
    return push_bits(lua, bits >> (bits_of(lua, 2) & 31));
}

static int arshift(lua_State *lua)
{
    const uint32_t bits = bits_of(lua, 1);
    return push_bits(lua, (uint32_t)((int32_t)bits >> (bits_of(lua, 2) & 31)));
}

static int rol(lua_State *lua)
{
    const uint32_t bits = bits_of(lua, 1);
    const uint32_t by = bits_of(lua, 2) & 31;
    return push_bits(lua, bits << by | bits >> (-by & 31));
}

static int ror(lua_State *lua)
{
    const uint32_t bits = bits_of(lua, 1);
    const uint32_t by = bits_of(lua, 2) & 31;
    return push_bits(lua, bits >> by | bits << (-by & 31));
}

static int bswap(lua_State *lua)
{
    return push_bits(lua, __builtin_bswap32(bits_of(lua, 1)));
}

/* The second argument is the number of digits; negative: upper case. */
static int tohex(lua_State *lua)
{
    uint32_t bits = bits_of(lua, 1);
    int32_t count = lua_isnone(lua, 2) ? 8 : (int32_t)bits_of(lua, 2);
    const char *digits = count < 0 ? "0123456789ABCDEF" : "0123456789abcdef";
    char text[8];
    count = count < -8 || count > 8 ? 8 : count < 0 ? -count : count;
    for (int i = count - 1; i >= 0; i--) {
        text[i] = digits[bits & 15];
        bits >>= 4;
    }
    lua_pushlstring(lua, text, (size_t)count);
    return 1;
}

void add_bit(lua_State *lua)
{
    static const luaL_Reg functions[] = {
        {"arshift", arshift}, {"band", band},     {"bnot", bnot}, {"bor", bor}, {"bswap", bswap},
        {"bxor", bxor},       {"lshift", lshift}, {"rol", rol},   {"ror", ror}, {"rshift", rshift},
        {"tobit", tobit},     {"tohex", tohex},   {NULL, NULL}};
    lua_newtable(lua);
    luaL_register(lua, NULL, functions);
    protect_table(lua);
    lua_setfield(lua, -2, "bit");
}
