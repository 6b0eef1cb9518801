"""The Lua scripts and other texts that the survey's rows send. A row names one as <NAME>."""

import json

LIMITER = """local count = redis.call('INCR', KEYS[1])
if count == 1 then
    redis.call('EXPIRE', KEYS[1], ARGV[1])
end
return count <= tonumber(ARGV[2]) and 1 or 0"""

SLIDING_WINDOW = """local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, now - ARGV[1] * 1000000)
redis.call('ZREMRANGEBYRANK', KEYS[1], 0, -ARGV[2])
redis.call('ZADD', KEYS[1], now, now)
redis.call('EXPIRE', KEYS[1], ARGV[1])
return redis.call('ZCARD', KEYS[1])"""

TOKEN_BUCKET = """local rate, capacity = tonumber(ARGV[1]), tonumber(ARGV[2])
local time = redis.call('TIME')
local now = time[1] + time[2] / 1000000
local state = redis.call('HMGET', KEYS[1], 'tokens', 'time')
local elapsed = now - (tonumber(state[2]) or now)
local tokens = math.min(capacity, (tonumber(state[1]) or capacity) + elapsed * rate)
local allowed = tokens >= 1 and 1 or 0
redis.call('HSET', KEYS[1], 'tokens', tokens - allowed, 'time', now)
redis.call('PEXPIRE', KEYS[1], 60000)
return {allowed, tostring(tokens)}"""

UNLOCK = """if redis.call('GET', KEYS[1]) == ARGV[1] then
    return redis.call('DEL', KEYS[1])
end
return redis.error_reply('ERR the lock is not held')"""

# The keys of both: the counter of ids, the job, the waiting jobs, the active jobs, and the events.
ADD_JOB = """local id = redis.call('INCR', KEYS[1])
redis.call('HSET', KEYS[2], 'id', id, 'name', 'mail', 'data', ARGV[1], 'delay', 0, 'timestamp', ARGV[2])
redis.call('LPUSH', KEYS[3], id)
redis.call('XADD', KEYS[5], 'MAXLEN', '~', 100, '*', 'event', 'waiting', 'jobId', id)
return id"""

FINISH_JOB = """local id = redis.call('RPOPLPUSH', KEYS[3], KEYS[4])
local job = redis.call('HGETALL', KEYS[2])
redis.call('LREM', KEYS[4], -1, id)
redis.call('DEL', KEYS[2])
redis.call('XADD', KEYS[5], 'MAXLEN', '~', 100, '*', 'event', 'completed', 'jobId', id)
return job"""

EDIT_JSON = """local document = cjson.decode(redis.call('GET', KEYS[1]))
document.visits = document.visits + 1
return redis.call('SET', KEYS[1], cjson.encode(document))"""

REPACK = "return #cmsgpack.pack(cmsgpack.unpack(cmsgpack.pack(cjson.decode(ARGV[1]))))"

SORT_NUMBERS = """local numbers = {}
for i = 1, 300 do numbers[i] = i * 7919 % 1009 end
table.sort(numbers)
return numbers[1]"""

FORMAT_TEXT = """local parts = {}
for i = 1, 100 do parts[i] = string.format('%s:%d', 'item', i) .. ':' .. i / 4 end
return #string.gsub(table.concat(parts, ','), 'item', 'entry')"""

READ_RANGE = """local sum = 0
local found = redis.call('ZRANGE', KEYS[1], 0, 99, 'WITHSCORES')
for i = 2, #found, 2 do sum = sum + found[i] end
return sum"""

WRITE_FIELDS = """for i = 1, tonumber(ARGV[1]) do redis.call('HSET', KEYS[1], 'field:' .. i, i) end
return redis.call('HLEN', KEYS[1])"""

WRITE_THREE = """for i = 1, 3 do redis.call('SET', KEYS[i], ARGV[1]) end
return redis.call('GET', KEYS[4])"""

# WordPress flushes a group of keys in this way.
FLUSH_GROUP = """local cursor, deleted = 0, 0
repeat
    local page = redis.call('SCAN', cursor, 'MATCH', ARGV[1])
    cursor = tonumber(page[1])
    for _, key in ipairs(page[2]) do deleted = deleted + redis.call('DEL', key) end
until cursor == 0
return deleted"""

SHORT = "return redis.call('INCR', KEYS[1])"
LONG = 800 * "-- The scripts of BullMQ have up to 40 KB of text\n" + SHORT

LIBRARY = f"""#!lua name=survey
redis.register_function('limit', function(KEYS, ARGV) {LIMITER} end)"""


def document(items: int) -> str:
    cart = [{"id": 1000 + number, "name": f"article {number}", "price": number + 0.99, "gift": False}
            for number in range(items)]
    return json.dumps({"user": "ann@example.org", "visits": 1, "cart": cart}, separators=(",", ":"))


TEXTS = {
    "limiter": LIMITER, "sliding-window": SLIDING_WINDOW, "token-bucket": TOKEN_BUCKET, "unlock": UNLOCK,
    "add-job": ADD_JOB, "finish-job": FINISH_JOB, "edit-json": EDIT_JSON, "repack": REPACK,
    "sort-numbers": SORT_NUMBERS, "format-text": FORMAT_TEXT, "read-range": READ_RANGE,
    "write-fields": WRITE_FIELDS, "write-three": WRITE_THREE, "flush-group": FLUSH_GROUP,
    "short": SHORT, "long": LONG, "library": LIBRARY,
    "document": document(5), "large-document": document(300), "digit": "0",
}
