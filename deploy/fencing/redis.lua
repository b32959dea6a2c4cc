#!lua name=chubby
-- The fence of chubby for Redis 7 or later. It is safe to load this again: every token stays.
--   redis-cli -x FUNCTION LOAD REPLACE <redis.lua

local EXACT = 2 ^ 53  -- From here on, the numbers of Lua are rounded.
local UNPACK_MAX = 7000
local WORDS_MAX = 100000
local UNCHECKED_MAX = 100

-- Keeps the largest token in the key, and returns an error for a smaller one. It compares digits,
-- because numbers in Lua are exact only up to 2^53.
local function refusal(key, new)
    if not key or key == '' or not new then
        return redis.error_reply('ERR the fence needs a key and a token')
    end
    local old = redis.call('GET', key)
    if #new > 20 or not new:match('^[1-9]%d*$') then
        return redis.error_reply('ERR this is no token')
    end
    if new == old then return nil end
    if old and not old:match('^%d+$') then
        return redis.error_reply('ERR the first key must be the fence, but it holds no token')
    end
    if old and (#new < #old or (#new == #old and new < old)) then
        return redis.error_reply('FENCED token ' .. new .. ' is too old: ' .. old .. ' was seen')
    end
    redis.call('SET', key, new)
end

-- Calls f with a[first] to a[i], followed by the further arguments. unpack() gives fewer than 8,000
-- values, but a call can have more. Each step copies all of them, so it adds many at once.
local function spread(f, a, first, i, ...)
    if i < first then return f(...) end
    if i < first + 31 then return spread(f, a, first, i - 1, a[i], ...) end
    return spread(f, a, first, i - 32,
        a[i - 31], a[i - 30], a[i - 29], a[i - 28], a[i - 27], a[i - 26], a[i - 25], a[i - 24],
        a[i - 23], a[i - 22], a[i - 21], a[i - 20], a[i - 19], a[i - 18], a[i - 17], a[i - 16],
        a[i - 15], a[i - 14], a[i - 13], a[i - 12], a[i - 11], a[i - 10], a[i - 9], a[i - 8],
        a[i - 7], a[i - 6], a[i - 5], a[i - 4], a[i - 3], a[i - 2], a[i - 1], a[i], ...)
end

-- Calls f with the words of the command, which follow the token.
local function with_command(f, args)
    if #args <= UNPACK_MAX then return f(unpack(args, 2)) end
    return spread(f, args, 2, #args - UNPACK_MAX, unpack(args, #args - UNPACK_MAX + 1))
end

-- A caller that forgets the fence's key names its data first, which must not be overwritten.
-- A value may look like that key, so Redis is asked which of the words are keys.
local function uses_key(args, key)
    local keys = with_command(function(...) return redis.pcall('COMMAND', 'GETKEYS', ...) end, args)
    for _, used in ipairs(keys) do
        if used == key then return true end
    end
    return keys.err ~= nil
end

-- Redis either refuses a whole function when it is full, or lets it do everything. These functions
-- take the second way, so that a holder can read and delete, and apply maxmemory themselves.
-- INFO costs more than the rest of the fence, so it is rare while a tenth of the memory is free.
local unchecked_left = 0
local function is_full()
    local info = redis.pcall('INFO', 'memory')
    local function field(name)
        if type(info) ~= 'string' then return '0' end  -- This user may not ask.
        local _, last = info:find('\n' .. name .. ':', 1, true)
        return last and info:match('^%S+', last + 1) or '0'
    end
    local limit = tonumber(field('maxmemory'))
    local used = field('used_memory') - field('mem_not_counted_for_evict')
    -- A server that evicts keys is usually at its limit, or a little above it.
    if field('maxmemory_policy') ~= 'noeviction' then limit = limit * 1.2 end
    if limit == 0 or used < limit * 0.9 then unchecked_left = UNCHECKED_MAX end
    return limit > 0 and used > limit
end

local function needs_memory(args)
    local found = redis.pcall('COMMAND', 'INFO', args[2] .. '|' .. (args[3] or ''), args[2])
    local command = found[1] or found[2]
    if not command then return true end
    for _, flag in ipairs(command[3]) do
        if flag.ok == 'denyoom' then return true end
    end
    return false
end

local function is_rounded(reply)
    if type(reply) == 'number' then return reply >= EXACT or reply <= -EXACT end
    if type(reply) == 'table' then
        for i = 1, #reply do
            if is_rounded(reply[i]) then return true end
        end
    end
    return false
end

-- A function cannot return a large integer. The digits of a counter can be read again as a string.
local function exact_reply(args)
    local name = args[2]:upper()
    if name == 'INCR' or name == 'INCRBY' or name == 'DECR' or name == 'DECRBY' then
        return redis.call('GET', args[3])
    end
    if name == 'HINCRBY' then return redis.call('HGET', args[3], args[4]) end
    return redis.error_reply('ERR the command has run, but its reply has an integer beyond 2^53')
end

-- A new holder calls this before its first read: FCALL chubby_fence 1 {job}fence TOKEN
local function fence(keys, args)
    return refusal(keys[1], args[1]) or redis.status_reply('OK')
end

-- This runs one command behind the fence:
--   FCALL chubby_fenced 2 {job}fence {job}result TOKEN SET {job}result new
local function fenced(keys, args)
    if #args < 2 or #args > WORDS_MAX + 1 then
        return redis.error_reply(
            'ERR the fence needs a token and a command of at most ' .. WORDS_MAX .. ' words')
    end
    local key = keys[1]
    for i = 3, #args do
        if args[i] == key then
            if not uses_key(args, key) then break end
            return redis.error_reply('ERR the first key must be the fence, but the command uses it')
        end
    end
    local refused = refusal(key, args[1])
    if refused then return refused end
    if unchecked_left > 0 then
        unchecked_left = unchecked_left - 1
    elseif is_full() and needs_memory(args) then
        return redis.error_reply("OOM command not allowed when used memory > 'maxmemory'.")
    end
    local reply = with_command(redis.call, args)
    if is_rounded(reply) then return exact_reply(args) end
    return reply
end

redis.register_function{function_name = 'chubby_fence', callback = fence, flags = {'allow-oom'}}
redis.register_function{function_name = 'chubby_fenced', callback = fenced, flags = {'allow-oom'}}
