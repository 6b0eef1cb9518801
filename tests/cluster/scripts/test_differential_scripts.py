"""Lua scripts against redis-server: the same scripts, and every reply the same, on both ports and in both
versions of the protocol."""

import json

import pytest
from comparison import MULTI, PIPELINE
from differential import Commands, Wire, seeded

# What scripts return, and how Lua's values become replies.
VALUES = """
return 1
return -1.9
return 1.9
return 1e300
return 0/0
return 'text'
return ''
return true
return false
return nil
return
return {}
return {1, 2, nil, 3}
return {1, {2, {3, {}}}, 'x'}
return {1, {a = 1}, false, true}
return {ok = 'fine'}
return {ok = 'a\\nb'}
return {ok = 'a\\0b'}
return {err = 'A a\\0b'}
return {big_number = '1\\0002'}
return {big_number = '1\\r\\n2'}
return redis.status_reply('a\\0b')
return redis.error_reply('A a\\0b')
return redis.error_reply('A').ignore_error_stats_update
return redis.pcall('get').ignore_error_stats_update
return {err = 'x y'}
return {err = 'a\\nb'}
return {err = '-x y'}
return {ok = 1}
return {double = 3.5}
return {double = 1e100}
return {map = {a = 1}}
return {map = {a = {1, 2}}}
return {set = {a = true}}
return {big_number = '123'}
return {verbatim_string = {format = 'txt', string = 'abc'}}
redis.setresp(3) return true
redis.setresp(3) return false
redis.setresp(3) return {true, false, 1}
redis.setresp(3) return redis.call('hgetall', KEYS[1])
redis.setresp(3) redis.call('hset', KEYS[1], 'f', 'v') return redis.call('hgetall', KEYS[1])
redis.setresp(3) redis.call('hset', KEYS[1], 'f', 'v') return redis.call('hgetall', KEYS[1]).map.f
redis.setresp(3) redis.call('sadd', KEYS[1], 'm') return redis.call('smembers', KEYS[1])
redis.setresp(3) redis.call('zadd', KEYS[1], 1.5, 'm') return redis.call('zscore', KEYS[1], 'm')
redis.setresp(3) redis.call('zadd', KEYS[1], 1.5, 'm') return redis.call('zscore', KEYS[1], 'm').double * 2
redis.setresp(3) return redis.call('get', KEYS[1]) == nil
return redis.call('get', KEYS[1]) == false
return KEYS
return ARGV
return {#KEYS, #ARGV, KEYS[1], ARGV[2]}
local t = {} t[1] = t return #t
"""

# Commands.
COMMANDS = """
return redis.call('set', KEYS[1], ARGV[1])
return redis.call('set', KEYS[1], 3.3) and redis.call('get', KEYS[1])
return redis.call('set', KEYS[1], 10) and redis.call('get', KEYS[1])
return redis.call('set', KEYS[1], 1e20) and redis.call('get', KEYS[1])
return redis.call('SET', KEYS[1], 'v', 'EX', 100) and redis.call('ttl', KEYS[1])
redis.call('rpush', KEYS[1], 1, 2, 3) return redis.call('lrange', KEYS[1], 0, -1)
redis.call('rpush', KEYS[1], 1, 2, 3) return #redis.call('lrange', KEYS[1], 0, -1)
redis.call('rpush', KEYS[1], 1) return redis.call('incr', KEYS[1])
redis.call('rpush', KEYS[1], 1) return redis.pcall('incr', KEYS[1])
redis.call('rpush', KEYS[1], 1) return redis.pcall('incr', KEYS[1]).err
redis.call('rpush', KEYS[1], 1) return {redis.pcall('incr', KEYS[1]), 'after'}
redis.call('rpush', KEYS[1], 1) return {pcall(redis.call, 'incr', KEYS[1])}
local c = redis.call('incr', KEYS[1]) if c == 1 then redis.call('expire', KEYS[1], 100) end return c
if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end
redis.call('mset', KEYS[1], 1, KEYS[2], 2) return redis.call('mget', KEYS[1], KEYS[2], KEYS[1])
redis.call('mset', KEYS[1], 1, KEYS[2], 2) return redis.call('del', KEYS[1], KEYS[2])
redis.call('zadd', KEYS[1], 1, 'a', 2, 'b') return redis.call('zrange', KEYS[1], 0, -1, 'withscores')
redis.call('hset', KEYS[1], 'a', 1) return redis.call('hgetall', KEYS[1])
redis.call('set', KEYS[1], 'x') return redis.call('type', KEYS[1])
redis.call('set', KEYS[1], 'x') return redis.call('type', KEYS[1]).ok
redis.call('set', KEYS[1], 'x') return redis.call('type', KEYS[1])['ok'] == 'string'
return redis.call('ping')
return redis.call('ping', 'x')
return redis.call('echo', 'x')
return #redis.call('time')
return redis.call()
return redis.pcall()
return redis.call({})
return redis.call(true)
return redis.call('get')
return redis.pcall('get')
return redis.call('nope')
return redis.call('nope', 'x')
return redis.call('eval', 'return 1', 0)
return redis.call('multi')
return redis.call('unwatch')
return redis.call('watch', KEYS[1])
return redis.call('blpop', KEYS[1], 0)
return redis.call('xread', 'block', 0, 'streams', KEYS[1], '$')
return redis.call('xreadgroup', 'group', 'g', 'c', 'block', 0, 'streams', KEYS[1], '>')
return redis.call('subscribe', 'a')
return redis.call('incr', KEYS[1], 'b')
return redis.call('mset', KEYS[1])
return redis.call('mset', KEYS[1], 1, KEYS[2])
return redis.call('set', KEYS[1], 'a\\0b') and redis.call('get', KEYS[1])
for i = 1, 100 do redis.call('rpush', KEYS[1], i) end return redis.call('llen', KEYS[1])
redis.call('incr', KEYS[1]) error('after a write')
redis.call('incr', KEYS[1]) return redis.error_reply('NO')
"""

# The table `redis`.
FUNCTIONS = """
return redis.error_reply('X')
return redis.error_reply('My Err')
return redis.error_reply('-My Err')
return redis.error_reply('')
return redis.error_reply()
return redis.error_reply(1)
return redis.status_reply('X')
return redis.status_reply()
return redis.sha1hex('a')
return redis.sha1hex('')
return redis.sha1hex(string.rep('x', 1000))
return redis.sha1hex(string.rep('x', 55)) .. redis.sha1hex(string.rep('x', 56))
return redis.sha1hex()
return redis.sha1hex(1, 2)
return redis.setresp(4)
return redis.setresp()
return redis.log(1)
return redis.log(9, 'a')
return redis.log('x', 'a')
return redis.log(redis.LOG_DEBUG, 'a', 1)
return redis.set_repl(9)
return redis.set_repl()
return redis.set_repl(redis.REPL_ALL)
return tostring(redis.replicate_commands())
return {redis.LOG_DEBUG, redis.LOG_VERBOSE, redis.LOG_NOTICE, redis.LOG_WARNING}
return {redis.REPL_NONE, redis.REPL_AOF, redis.REPL_SLAVE, redis.REPL_REPLICA, redis.REPL_ALL}
return redis.breakpoint()
return redis.debug('x')
return redis.acl_check_cmd('set', 'a', 'b')
return redis.acl_check_cmd('nope')
return redis.nope
redis.nope()
"""

# The sandbox, and errors.
ERRORS = """
x
return return
return 1 +
error('x')
error('x', 0)
error('x', 2)
error()
error(nil)
error(true)
error(5)
error({err = 'x y'})
error({err = 'ERR a', source = 's', line = 5})
return {pcall(error, 'z')}
return {pcall(error, {err = 'z'})}
return {pcall(function() return 1, 2 end)}
return {xpcall(function() error('a') end, function(e) return 'handled ' .. e end)}
assert(false)
assert(false, 'why')
assert(nil, 'why')
foo = 1
return foo
return _G.foo
_G.foo = 1
redis.x = 1
string.x = 1
KEYS = 1
KEYS[1] = 'x' return KEYS[1]
table.insert(redis, 1)
rawset(_G, 'a', 1)
setmetatable(_G, {})
setmetatable(redis, {})
getmetatable('').__index = 1
return setmetatable({}, 1)
return getmetatable(_G) == nil
return rawget(_G, 'foo') == nil
return type(rawget(redis, 'call'))
return io
return print
return require
return dofile
return loadfile
return newproxy
return setfenv
return getfenv
return module
return package
return debug
return {load(function() return nil end)} and 1
return loadstring('\\27Lua') == nil
return loadstring(string.dump(function() return 1 end)) == nil
return loadstring('return 1 + 1')()
return {loadstring('x x')}
return {loadstring('x x', 'name')}
return loadstring('return foo')()
return loadstring('return KEYS[1]')()
local n = 0 return load(function() n = n + 1 return ({'return', ' 5'})[n] end)()
local x = nil; x.y = 1
local x = 1\nreturn x.y.z
local x = {}\n\n\nreturn x.y.z
return 'a' + 1
return {} .. 'x'
return #nil
return 1 < 'x'
return {} < {}
local function f() return f() + 1 end return f()
local function f(n) if n == 0 then error('deep') end f(n - 1) end f(10)
return coroutine.wrap(function() coroutine.yield(1) end)()
local c = coroutine.create(function(a) local b = coroutine.yield(a + 1) return b * 2 end) \
local x, y = coroutine.resume(c, 1) local z, w = coroutine.resume(c, 5) return {y, w, coroutine.status(c)}
return coroutine.resume(coroutine.create(function() error('in it') end))
return select('#', unpack({1, 2, 3}))
return {select(2, 'a', 'b', 'c')}
local n = 0 for k, v in pairs({1, 2, a = 3}) do n = n + v end return n
local n = 0 for k, v in ipairs({1, 2, nil, 3}) do n = n + v end return n
local found = false for name in pairs(redis) do found = found or name == 'call' end return found
return next({}) == nil
return next({5})
return {type(1), type('x'), type(nil), type({}), type(redis.call)}
return {tostring(1.5), tostring(1e15), tostring(1e16), tostring(nil), tostring(true)}
return {tonumber('10'), tonumber('0x10'), tonumber('z', 36), tonumber('x') == nil}
return {tonumber('007'), tonumber(' 5 '), tonumber('-5'), tonumber('1e2'), tonumber('11', 10), tonumber(8.5)}
return {tonumber('') == nil, tonumber('5x') == nil, tonumber({}) == nil, tonumber(nil) == nil}
return {tonumber('999999999999999'), tostring(tonumber('12345678901234567890'))}
return tonumber('1' .. string.char(0)) == nil
return tonumber()
return tonumber('1', 99)
return tonumber({}, 16)
return tonumber('1', 'x')
return _VERSION
return collectgarbage('count') > 0
return collectgarbage('nope')
return gcinfo() > 0
return {rawequal(KEYS, KEYS), rawequal({}, {})}
return {rawget({5}, 1), rawset({}, 1, 6)[1]}
"""

# Strings, tables and numbers.
STRINGS = """
return {string.find('hello world', 'o w')}
return {string.find('hello', 'l+')}
return {string.find('hello', '(l)(l)')}
return {string.find('hello', '()ll()')}
return {string.find('a.b', '.', 1, true)}
return {string.find('a.b', '%.')}
return {string.find('abc', 'b', -1)}
return {string.find('abc', '', 10)}
return {string.find('abc', '', 4)}
return {string.find('', '')}
return {string.match('key=value', '(%w+)=(%w+)')}
return {string.match('2026-01-31', '(%d+)-(%d+)-(%d+)')}
return {string.match('  trim  ', '^%s*(.-)%s*$')}
return {string.match('f(a(b)c)d', '%b()')}
return {string.match('THE (quick) fox', '%f[%a]%a+%f[%A]')}
return {string.match('aa', '(a)%1')}
return {string.match('hello', 'xyz')}
return {string.match('[[x]]', '[]]+')}
return {string.match('a-b', '[a%-]+')}
return {string.match('x^y', '[x^]+')}
return {string.match('abc', '[^a]+')}
return {string.match('aXb', '%u')}
return {string.match('a\\0b', '%z')}
return {string.match('abc123', '%a*%d?')}
return {string.match('aaa', 'a-$')}
return {string.match('abc', '^b')}
return {string.match('$5', '%$%d')}
return {string.match('a$', 'a$')}
return {string.match('a$b', 'a$b')}
return {string.gsub('hello', 'l', 'L')}
return {string.gsub('hello', 'l', 'L', 1)}
return {string.gsub('hello', '', '-')}
return {string.gsub('hello world', '(%w+)', '<%1>')}
return {string.gsub('hello', '.', {h = 'j', e = false})}
return {string.gsub('hello', '(h)(e)', '%2%1')}
return {string.gsub('abc', '%w', '%0%0')}
return {string.gsub('abc', '%w', '%%')}
return {string.gsub('abc', '^a', 'x')}
return {string.gsub('aaa', '^a', 'x')}
return {string.gsub('a b c', ' ', function() return nil end)}
return {string.gsub('$name is $age', '%$(%w+)', {name = 'x', age = 5})}
return {string.gsub('abc', 'b', function(c) return {} end)}
return {string.gsub('abc', 'b', true)}
return {string.gsub('abc', 'b', '%5')}
local t = {} for k, v in string.gmatch('a=1, b=2', '(%w+)=(%w+)') do t[#t + 1] = k .. v end return t
local t = {} for w in string.gmatch('one two', '%a+') do t[#t + 1] = w end return t
local n = 0 for w in string.gmatch('abc', '') do n = n + 1 end return n
return string.find('a', '[a')
return string.find('a', '%')
return string.find('a', '(a')
return string.find('a', 'a)')
return string.find('a', '%1')
return string.find('a', '%f')
return string.find('a', '%b')
return string.rep('ab', 3)
return string.rep('ab', 0)
return string.rep('ab', -1)
return ('x'):rep(5) .. ('Abc'):upper() .. ('Abc'):lower() .. ('abc'):reverse() .. ('abc'):len()
return {('abc'):byte(1, -1)}
return string.char(65, 66)
return ('hello'):sub(2, -2)
return string.format('%5d|%-5s|%05.1f|%x|%q|%s|%%', 42, 'ab', 3.14159, 255, 'a"b', 'x')
return string.format('%d', 'x')
return string.format('%y', 1)
return table.concat({1, 2, 3}, ',')
return table.concat({1, {}, 3}, ',')
local t = {3, 1, 2} table.sort(t) return t
local t = {3, 1, 2} table.sort(t, function(a, b) return a > b end) return t
table.sort({1, 'x'})
local t = {1, 2} table.insert(t, 3) table.insert(t, 1, 0) return t
local t = {1, 2} table.insert(t, 5, 9) return {t[5], #t}
table.insert({}, 1, 2, 3)
table.insert(nil, 1)
local t = {1, 2, 3} return {table.remove(t), table.remove(t, 1), #t}
return {table.getn({1, 2}), table.maxn({1, 2, [10] = 1})}
math.randomseed(0) return {tostring(math.random()), math.random(10), math.random(5, 9)}
math.randomseed(5) return tostring(math.random())
return math.random(0)
return {math.floor(1.5), math.ceil(1.5), math.max(1, 3, 2), math.min(1, 3, 2), math.abs(-5)}
return tostring(math.pi) .. tostring(math.huge) .. tostring(-math.huge)
return {7 % 3, -7 % 3, 2 ^ 10, 7 / 2}
return 10 / 0 == math.huge
"""

BITS = """
return {bit.band(12, 10), bit.bor(12, 10), bit.bxor(12, 10), bit.bnot(0)}
return {bit.band(255, 15, 7), bit.bor(1, 2, 4), bit.bxor(1, 3, 7)}
return {bit.lshift(1, 31), bit.rshift(-1, 28), bit.arshift(-16, 2), bit.lshift(1, 33)}
return {bit.rol(0x12345678, 12), bit.ror(0x12345678, 12), bit.bswap(0x12345678)}
return {bit.tobit(0xffffffff), bit.tobit(2 ^ 32 + 5), bit.tobit(1.5), bit.tobit(-1)}
return {bit.tohex(255), bit.tohex(-1, 4), bit.tohex(255, -4), bit.tohex(1, 0), bit.tohex(1, 20)}
return bit.band()
return bit.band('x')
return bit.band('7', 3)
return {#struct.pack('b', 1), #struct.pack('h', 1), #struct.pack('i', 1), #struct.pack('l', 1)}
return struct.pack('>I2', 258)
return struct.pack('<I2', 258)
return struct.pack('>i4', -2)
return struct.pack('>I3I5', 1, 2)
return struct.pack('>d', 1.5)
return struct.pack('<f', 1.5)
return struct.pack('s', 'abc')
return struct.pack('c0', 'abc')
return struct.pack('c2', 'abc')
return struct.pack('!4 b i4', 1, 2)
return struct.pack('! b d', 1, 2)
return struct.pack('bxb', 1, 2)
return {struct.unpack('>I2', '\\1\\2')}
return {struct.unpack('>i4', '\\255\\255\\255\\254')}
return {struct.unpack('bB', '\\255\\255')}
return {struct.unpack('s', 'abc\\0def')}
return {struct.unpack('bc0', '\\2abc')}
return {struct.unpack('>I2', 'x\\1\\2', 2)}
return {struct.unpack('>d', struct.pack('>d', 2.25))}
return {struct.size('i'), struct.size('!i x d'), struct.size('>c5b'), struct.size('')}
return struct.pack('i')
return struct.pack('z')
return struct.unpack('i', 'a')
return struct.size('s')
return struct.size('c0')
return struct.pack('!3i', 1)
return struct.unpack('c0', 'a')
return struct.unpack('i33', 'a')
return struct.unpack('s', 'abc')
return struct.unpack('b', 'abc', 0)
return struct.pack('c5', 'abc')
"""

PACKED = """
return cmsgpack.pack(1, -1, 127, 128, 255, 256, 65535, 65536, 4294967296, -32, -33, -129, -32769, -2147483649)
return cmsgpack.pack(1.5, 1e300, -0.5, 0.1)
return cmsgpack.pack(true, false, nil, 'x')
return cmsgpack.pack({}, {1, 2}, {a = 1}, {1, nil, 3}, {[2] = 1})
return cmsgpack.pack(string.rep('a', 31)) .. cmsgpack.pack(string.rep('a', 32))
return #cmsgpack.pack(string.rep('a', 256)) + #cmsgpack.pack(string.rep('a', 70000))
return cmsgpack.pack(tostring)
return cmsgpack.pack()
local t = {} for i = 1, 20 do t = {t} end return cmsgpack.pack(t)
local t = {} for i = 1, 20 do t[i] = i end return cmsgpack.pack(t)
return {cmsgpack.unpack(cmsgpack.pack(1, 'a', {1, 2}, -5, 300, -300, 70000, 4294967296))}
return cmsgpack.unpack(cmsgpack.pack({a = {b = 'c'}})).a.b
return {cmsgpack.unpack(cmsgpack.pack(true, false, nil, 1))}
return tostring(cmsgpack.unpack(cmsgpack.pack(0.1)))
return cmsgpack.unpack('')
return cmsgpack.unpack('\\193')
return cmsgpack.unpack('\\217')
return cmsgpack.unpack('\\147\\1')
return {cmsgpack.unpack_one(cmsgpack.pack(1, 2, 3))}
return {cmsgpack.unpack_one(cmsgpack.pack(1, 2, 3), 2)}
return {cmsgpack.unpack_one(cmsgpack.pack(1, 2, 3), 9)}
return {cmsgpack.unpack_one(cmsgpack.pack(1, 2, 3), -1)}
return {cmsgpack.unpack_limit(cmsgpack.pack(1, 2, 3), 2)}
return {cmsgpack.unpack_limit(cmsgpack.pack(1, 2, 3), 2, 1)}
return {cmsgpack.unpack_limit(cmsgpack.pack(1, 2, 3), 0)}
return {cmsgpack.unpack('\\202\\63\\192\\0\\0')}
return cmsgpack.unpack(1)
return cmsgpack.unpack()
return cmsgpack._NAME .. cmsgpack._VERSION
"""

JSON = """
return cjson.encode({1, 2, 3})
return cjson.encode({})
return cjson.encode({a = 1})
return cjson.encode({1, 2, a = 1})
return cjson.encode({1, nil, 3})
return cjson.encode({1, 2, [20] = 1})
return cjson.encode({a = 'x/"\\n\\1\\127é\\b\\f\\r\\t\\\\'})
return cjson.encode({1.5, 1e20, 0.1, 1e-7, 123456789012345, -0.5})
return cjson.encode({true, false, cjson.null})
return cjson.encode(nil)
return cjson.encode('x')
return cjson.encode(0/0)
return cjson.encode(1/0)
return cjson.encode(tostring)
return cjson.encode({[true] = 1})
return cjson.encode({[1.5] = 1})
return cjson.encode()
return cjson.encode(1, 2)
local t = {} t[1] = t return cjson.encode(t)
return cjson.decode('{"a": {"b": [1, 2, "x"]}}').a.b
return cjson.decode('[1, 2.5, true, false, null]')
return cjson.decode('[null]')[1] == cjson.null
return cjson.decode(cjson.encode({a = 1})).a
return cjson.encode(cjson.decode('{"a":[],"b":{}}').a)
return cjson.decode('-7\0x') .. cjson.decode('[1]\0')[1]
return cjson.decode({})
return cjson.decode()
return cjson.decode(string.rep('[', 1001))
return {cjson.encode_sparse_array()}
return {cjson.encode_max_depth(), cjson.decode_max_depth(), cjson.encode_number_precision()}
return {tostring(cjson.encode_invalid_numbers()), tostring(cjson.decode_invalid_numbers())}
return cjson.encode_number_precision(20)
return cjson.encode_max_depth(0)
return type(cjson.new().encode)
return cjson._NAME .. cjson._VERSION
"""

DECODED = [
    '{', '{"a"', '{"a":', '{"a":1', '[1', '[1,', '1 2', '', 'x', '"a', '"\\x"', '"\\u12"', '{1:2}',
    '[1 2]', '{"a" 1}', 'tru', '-', '01', '1e5', '0x10', 'nan', 'inf', '-inf', '"\\ud83d\\ude00"',
    '"\\ud83d"', '"\\ude00"', '"\\u00e9"', '"\\u0000"', '[null]', '[1,]', '.5', '1.', '+1', '{"a":1,}',
    '{"a":1 "b"', '/', ']', ' [ 1 , 2 ] ', '"\\/\\b\\f\\n\\r\\t\\"\\\\"', '{"a":{"b":{}}}', '[[[]]]',
    'null', 'true', '{"a":1,"a":2}', '[1,2', '"a\tb"', '"\\u00zz"', '{,}', '[,]', ':', '1,2', '- 1',
]

SHEBANGS = ["#!lua flags=foo\nreturn 1", "#!lua name=foo\nreturn 1", "#!lua\nreturn 1", "#!luax\nreturn 1",
            "#!lua flags=no-writes\nreturn redis.call('set', KEYS[1], 'b')", "#!lua foo=1\nreturn 1", "#!lua",
            "#!lua flags=no-writes,allow-oom\nerror('a')", "#!lua flags=\nreturn 1",
            "#!lua  flags=allow-stale\nx",
            "#!lua flags=allow-oom,allow-cross-slot-keys\nreturn redis.call('set', KEYS[1], 'b')"]


def scripts():
    """Each script by itself; \\n in the lists above is a line's end, and \\\\ a backslash of Lua's."""
    for group in (VALUES, COMMANDS, FUNCTIONS, ERRORS, STRINGS, BITS, PACKED, JSON):
        yield from (line for line in group.strip().split("\n"))
    for text in DECODED:
        quoted = json.dumps(text, ensure_ascii=True).replace("\\u0009", "\\t")
        yield (f"local ok, r = pcall(cjson.decode, {quoted}) "
               "return type(r) == 'table' and cjson.encode(r) or tostring(r)")
    yield from SHEBANGS


@pytest.mark.parametrize("slot_count", [1, 2])
def test_all_that_clients_see_is_as_in_redis(comparison, slot_count):
    with comparison.round(Commands, slot_count) as round_:
        keys = round_.keys[:2]
        for script in scripts():
            round_.run([[b"DEL", *keys], [b"EVAL", script.encode(), b"2", *keys, b"one", b"two"],
                        *([b"TYPE", key] for key in keys)], round_.rng.choice([PIPELINE, MULTI]))


@pytest.mark.parametrize("protocol", [2, 3])
def test_every_reply_of_the_direct_port_is_that_of_redis(redis_server, new_cluster, protocol):
    port = new_cluster(1)[0].direct_port
    wrong = []
    count = 0
    with Wire(redis_server, 10) as redis, Wire(port, 10) as torc:
        for connection in (redis, torc):
            connection.command("HELLO", protocol)
        for script in scripts():
            replies = []
            for connection in (redis, torc):
                connection.command("FLUSHALL")
                reply = connection.command("EVAL", script, 2, "{t}a", "{t}b", "one", "two")
                left = [connection.command("DUMP", key) is not None and connection.command("TYPE", key)
                        for key in ("{t}a", "{t}b")]
                replies.append((reply, left))
            count += 1
            if replies[0] != replies[1]:
                wrong.append((script, *replies))
    for script, expected, got in wrong:
        print(f"{script}\n    redis {expected}\n    torc  {got}")
    assert not wrong
    assert count > 300


# Scripts that make random input for a library from a seed, and return what comes of it.
RANDOM = {
    "patterns": r"""
math.randomseed(tonumber(ARGV[1]))
local P = {'a', 'b', '.', '%a', '%d', '[ab]', '[^a]', '(', ')', '*', '+', '-', '?', '%1', '()', '%b()',
           '%f[a]', '^', '$', 'x', '%', '[', ']', '[]a]', '%z', '[%w_]', '[a-c]', '%%'}
local T = {'a', 'b', 'x', '(', ')', '1', ' ', 'ab', '\0', '%', '^'}
local out = {}
for i = 1, 400 do
  local p, t = '', ''
  for j = 1, math.random(1, 6) do p = p .. P[math.random(#P)] end
  for j = 1, math.random(0, 8) do t = t .. T[math.random(#T)] end
  for _, f in ipairs({'find', 'match', 'gsub'}) do
    local r = {pcall(string[f], t, p, f == 'gsub' and '<%0>' or nil)}
    for k = 1, 6 do r[k] = tostring(r[k]) end
    out[#out + 1] = f .. '|' .. p .. '|' .. t .. '|' .. table.concat(r, ',')
  end
  local _, e = pcall(function()
    for a, b in string.gmatch(t, p) do out[#out + 1] = tostring(a) .. tostring(b) end
  end)
  out[#out + 1] = tostring(e)
end
return out""",
    "cjson": r"""
math.randomseed(tonumber(ARGV[1]))
local P = {'{', '}', '[', ']', ':', ',', '"', '"a"', '1', '-', '2.5', 'e5', 'true', 'false', 'null', ' ',
           '\\', '\\u0041', '\\ud83d', '\\n', 'x', 'nan', '0x1', '"b":', 'inf', '0', '+'}
local out = {}
for i = 1, 800 do
  local t = ''
  for j = 1, math.random(1, 7) do t = t .. P[math.random(#P)] end
  local ok, r = pcall(cjson.decode, t)
  if ok then ok, r = pcall(cjson.encode, r) end
  out[#out + 1] = t .. '|' .. tostring(r)
end
return out""",
    "cmsgpack": r"""
math.randomseed(tonumber(ARGV[1]))
local out = {}
for i = 1, 800 do
  local t = ''
  for j = 1, math.random(0, 8) do
    t = t .. string.char(math.random(3) == 1 and math.random(0, 255) or math.random(128, 224))
  end
  local r = {pcall(cmsgpack.unpack, t)}
  for k = 1, 8 do
    r[k] = type(r[k]) == 'table' and '{' .. #cmsgpack.pack(r[k]) .. '}' or tostring(r[k])
  end
  out[#out + 1] = table.concat(r, ',')
end
return out""",
    "struct": r"""
math.randomseed(tonumber(ARGV[1]))
local P = {'b', 'B', 'h', 'H', 'i', 'I', 'l', 'L', 'T', 'f', 'd', 's', 'c0', 'c1', 'c3', 'x', '>', '<', '!',
           '!4', 'i3', 'I5', ' ', '!2', 'i1'}
local out = {}
for i = 1, 800 do
  local f, t = '', ''
  for j = 1, math.random(1, 5) do f = f .. P[math.random(#P)] end
  for j = 1, math.random(0, 30) do t = t .. string.char(math.random(0, 4)) end
  local r = {pcall(struct.unpack, f, t)}
  for k = 1, 8 do r[k] = tostring(r[k]) end
  local _, packed = pcall(struct.pack, f, 3, 'abc', 5, 'xyzw', 7, 2.5)
  local _, size = pcall(struct.size, f)
  out[#out + 1] = f .. '|' .. table.concat(r, ',') .. '|' .. tostring(packed) .. '|' .. tostring(size)
end
return out""",
    "bit": r"""
math.randomseed(tonumber(ARGV[1]))
local function number()
  local kind = math.random(5)
  return kind == 1 and math.random(0, 40) or kind == 2 and -math.random(0, 100000)
    or kind == 3 and math.random(0, 2147483646) * 2 + 1 or kind == 4 and math.random() * 1e10
    or 2 ^ math.random(0, 40)
end
local out = {}
for i = 1, 500 do
  local a, b = number(), number()
  local r = {bit.bswap(a), bit.tohex(a), bit.tohex(a, b % 9 - 4)}
  for _, f in ipairs({'band', 'bor', 'bxor', 'lshift', 'rshift', 'arshift', 'rol', 'ror'}) do
    r[#r + 1] = bit[f](a, b)
  end
  out[#out + 1] = table.concat(r, ',')
end
return out""",
}


@pytest.mark.parametrize("library", RANDOM)
def test_libraries_treat_any_input_as_redis_does(redis_server, cluster, library):
    first, _ = seeded(lambda rng: rng.randrange(2**30))
    with Wire(redis_server, 30) as redis, Wire(cluster[first % 3].port, 30) as torc:
        for seed in range(first, first + 5):
            expected, got = (connection.command("EVAL", RANDOM[library], 0, seed)
                             for connection in (redis, torc))
            assert len(expected) > 400
            different = [pair for pair in zip(expected, got) if pair[0] != pair[1]]
            assert different == [], f"seed {seed}"
