#!lua name=chubby
-- The fence of chubby for Redis 7 or later. It is safe to load this again: every token stays.
--   redis-cli -x FUNCTION LOAD REPLACE <redis.lua

-- Keeps the largest token in the key, and returns an error for a smaller one. It compares digits,
-- because numbers in Lua are exact only up to 2^53.
local function refusal(key, new)
    if not key or not new then
        return redis.error_reply('ERR the fence needs a key and a token')
    end
    local old = redis.call('GET', key)
    if new == old then return nil end
    if #new > 20 or not new:match('^[1-9]%d*$') then
        return redis.error_reply('ERR this is no token')
    end
    -- A caller that forgets the fence's key names its data first, which must not be overwritten.
    if old and not old:match('^%d+$') then
        return redis.error_reply('ERR the first key must be the fence, but it holds no token')
    end
    if old and (#new < #old or (#new == #old and new < old)) then
        return redis.error_reply('FENCED token ' .. new .. ' is too old: ' .. old .. ' was seen')
    end
    redis.call('SET', key, new)
end

-- A new holder calls this before its first read: FCALL chubby_fence 1 {job}fence TOKEN
redis.register_function('chubby_fence', function(keys, args)
    return refusal(keys[1], args[1]) or redis.status_reply('OK')
end)

-- This runs one command behind the fence:
--   FCALL chubby_fenced 2 {job}fence {job}result TOKEN SET {job}result new
redis.register_function('chubby_fenced', function(keys, args)
    return refusal(keys[1], args[1]) or redis.call(unpack(args, 2))
end)
