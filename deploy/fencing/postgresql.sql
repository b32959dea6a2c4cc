-- The fence of chubby for PostgreSQL. It is safe to run this again: every token stays.
-- Run it in one transaction. Then GRANT USAGE ON SCHEMA chubby to everybody who writes.

SELECT pg_advisory_xact_lock(hashtext('chubby fence install'));
-- Even with IF NOT EXISTS, CREATE SCHEMA needs a privilege that the schema's owner may lack.
DO $$
BEGIN
    IF to_regnamespace('chubby') IS NULL THEN
        CREATE SCHEMA IF NOT EXISTS chubby;
    END IF;
END $$;
-- /ls/local/X is an alias of the first /ls/CELL/X that passes the fence. The rows of such a pair
-- name each other in other_name, and the row of the real name has the largest token of both.
-- other_name is empty for a name without a partner, and NULL until the fence has looked for one.
CREATE TABLE IF NOT EXISTS chubby.fences (
    lock text PRIMARY KEY, token bigint NOT NULL, other_name text
) WITH (fillfactor = 50);

-- This upgrades an older fence. Its functions still work with the new column.
DO $$
DECLARE
    usual text := current_setting('lock_timeout');
BEGIN
    -- Writers queue behind ALTER TABLE, even if the client of this script is gone.
    SET LOCAL lock_timeout = '10s';
    IF NOT EXISTS (SELECT FROM pg_attribute
                   WHERE attrelid = 'chubby.fences'::regclass AND attname = 'other_name') THEN
        ALTER TABLE chubby.fences ADD IF NOT EXISTS other_name text;
    END IF;
    -- An upgrade must see the tokens of the transactions that it has waited for. A migration tool
    -- may have taken its snapshot earlier. Rewriting the table makes the latest rows visible.
    IF current_setting('transaction_isolation') IN ('repeatable read', 'serializable')
        AND NOT EXISTS (SELECT FROM pg_proc WHERE oid = to_regprocedure('chubby.fence(text,bigint)')
                        AND strpos(prosrc, 'other_name') > 0) THEN
        ALTER TABLE chubby.fences ALTER other_name TYPE text USING other_name || '';
    END IF;
    -- A path that the older fence knows in only one cell gets its alias now.
    WITH sole AS (
        SELECT regexp_replace(lock, '^/ls/[^/]+', '/ls/local') AS alias, min(lock) AS lock
        FROM chubby.fences WHERE lock ~ '^/ls/(?!local(/|$))[^/]'
        GROUP BY 1 HAVING count(*) = 1 AND count(other_name) = 0
    ), bound AS (
        INSERT INTO chubby.fences AS f SELECT alias, 0, lock FROM sole
        ON CONFLICT (lock) DO UPDATE SET other_name = excluded.other_name
            WHERE coalesce(f.other_name, '') = ''
        RETURNING f.*
    )
    UPDATE chubby.fences f SET other_name = bound.lock FROM bound WHERE f.lock = bound.other_name;
    UPDATE chubby.fences f SET token = a.token FROM chubby.fences a
        WHERE f.other_name = a.lock AND a.lock ~ '^/ls/local(/|$)' AND f.token < a.token;
    PERFORM set_config('lock_timeout', usual, true);
END $$;

-- This is the fence as a function: SELECT chubby.fence('/ls/local/job', TOKEN);
-- SECURITY DEFINER lets writers raise a token, although they have no right to the table.
-- Only INSERT ... ON CONFLICT touches the table. SELECT and UPDATE would take predicate locks on
-- whole pages under SERIALIZABLE, so that transactions of different locks would fail each other.
CREATE OR REPLACE FUNCTION chubby.fence(lock text, token bigint) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    seen bigint;
    other text;
    alias chubby.fences;
    noted text;
BEGIN
    -- The row stays locked until the transaction ends, so a newer holder waits for that end.
    INSERT INTO chubby.fences AS f VALUES ($1, $2) ON CONFLICT ON CONSTRAINT fences_pkey
        DO UPDATE SET token = f.token RETURNING f.token, f.other_name INTO seen, other;
    IF seen <> $2 OR other IS NULL OR $2 < 1 OR $1 = '' THEN
        IF other IS NULL AND $1 ~ '^/ls/(?!local(/|$))[^/]' THEN
            -- This waits for a holder that passed the alias, and takes its token over.
            INSERT INTO chubby.fences AS f
                VALUES (regexp_replace($1, '^/ls/[^/]+', '/ls/local'), 0, $1)
                ON CONFLICT ON CONSTRAINT fences_pkey
                DO UPDATE SET other_name = coalesce(nullif(f.other_name, ''), $1)
                RETURNING f.* INTO alias;
            IF alias.other_name = $1 THEN
                other := alias.lock;
                seen := greatest(seen, alias.token);
            END IF;
        END IF;
        IF seen > $2 THEN
            RAISE EXCEPTION 'fencing token % of % is too old', $2, $1 USING ERRCODE = 'CHF01',
                HINT = 'The caller has lost its lock, and must stop writing.';
        ELSIF $2 < 1 OR $1 = '' THEN
            RAISE EXCEPTION 'the fence needs a lock name and a token of at least 1, not % and %',
                quote_literal($1), $2 USING ERRCODE = '22023',
                HINT = 'The caller has lost its lock, or a variable is not set.';
        END IF;
        other := coalesce(other, '');
        INSERT INTO chubby.fences VALUES ($1, $2) ON CONFLICT ON CONSTRAINT fences_pkey
            DO UPDATE SET token = $2, other_name = other;
        -- A crash must not forget a new token. Later commits of its holder stay asynchronous.
        IF current_setting('synchronous_commit') = 'off' THEN
            noted := set_config('synchronous_commit', 'on', true);
        END IF;
    END IF;
    IF other <> '' AND starts_with($1 || '/', '/ls/local/') THEN
        PERFORM chubby.fence(other, $2);
    END IF;
    -- chubby.fenced() reads this list of the transaction's locks. An assignment is cheaper than
    -- PERFORM, which would start a query.
    noted := set_config('chubby.fences',
        concat(current_setting('chubby.fences', true), $1, E'\n', other, E'\n'), true);
END $$;

-- This is the fence as a procedure: BEGIN; CALL chubby.enter_fence('/ls/local/job', TOKEN);
-- A call needs no plan, and so costs less than SELECT. A search_path of its own would cost time
-- too. Therefore every type, operator and function here must be named with its schema.
CREATE OR REPLACE PROCEDURE chubby.enter_fence(lock text, token bigint)
LANGUAGE plpgsql SECURITY DEFINER AS $$
DECLARE
    other pg_catalog.text;
BEGIN
    -- A lock on the row would not be enough. Under REPEATABLE READ, only a changed row tells a
    -- newer holder that its snapshot is too old.
    INSERT INTO chubby.fences AS f VALUES ($1, $2) ON CONFLICT ON CONSTRAINT fences_pkey
        DO UPDATE SET token = $2 WHERE f.token OPERATOR(pg_catalog.=) $2
        RETURNING f.other_name INTO other;
    -- An older fence may have stored an invalid name or token.
    IF (other OPERATOR(pg_catalog.=) '' OR pg_catalog.starts_with(other, '/ls/local/'))
        AND $2 OPERATOR(pg_catalog.>) 0 AND $1 OPERATOR(pg_catalog.<>) '' THEN
        other := pg_catalog.set_config('chubby.fences', pg_catalog.concat(
            pg_catalog.current_setting('chubby.fences', true), $1, E'\n', other, E'\n'), true);
    ELSE
        -- The token or the name is new or invalid, the token is too old, or the name is an alias.
        PERFORM chubby.fence($1, $2);
    END IF;
END $$;

-- chubby.take_fence() calls this when the fence is occupied. It returns with the advisory lock
-- `gate`. It is not SECURITY DEFINER, so it can end only sessions that its caller could end.
CREATE OR REPLACE FUNCTION chubby.evict_older(
    lock text, token bigint, gate bigint, high_key integer, low_key integer) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    usual text := current_setting('lock_timeout');
    -- The caller's own timeouts must leave time for the eviction.
    grace interval := least('1s', nullif(usual::interval, '0') / 2,
                            nullif(current_setting('statement_timeout')::interval, '0') / 2);
    older record;
    tried integer[];
BEGIN
    LOOP
        BEGIN
            PERFORM set_config('lock_timeout', ceil(extract(epoch FROM grace) * 1000)::text, true);
            PERFORM pg_advisory_xact_lock(gate);
            PERFORM set_config('lock_timeout', usual, true);
            RETURN;
        EXCEPTION WHEN lock_not_available THEN
            NULL;
        END;
        -- Queued transactions end first. Otherwise each would occupy the fence in turn.
        -- Each is looked up just before its end, because its connection may have moved on.
        tried := '{}';
        LOOP
            WITH marks AS (
                SELECT pid, objsubid AS keys, classid::bigint AS a, objid::bigint AS b
                FROM pg_locks JOIN pg_database d ON d.oid = database
                WHERE locktype = 'advisory' AND granted AND datname = current_database())
            SELECT pid, pid IN (SELECT pid FROM marks WHERE keys = 1 AND (a << 32) | b = gate)
                AS is_inside INTO older
            FROM marks high JOIN marks low USING (pid, keys)
            WHERE keys = 2 AND high.a = high_key AND low.a = low_key AND pid <> pg_backend_pid()
                AND (high.b << 31) | low.b < token AND pid <> ALL (tried)
            ORDER BY is_inside LIMIT 1;
            EXIT WHEN NOT FOUND;
            tried := tried || older.pid;
            BEGIN
                IF pg_terminate_backend(older.pid) THEN
                    RAISE WARNING 'terminated process %, a former holder of %', older.pid, $1;
                END IF;
            EXCEPTION WHEN insufficient_privilege THEN
                CONTINUE WHEN older.is_inside IS NOT TRUE;
                RAISE EXCEPTION 'process % of a former holder blocks the fence of %, and role % '
                    'may not terminate it: %', older.pid, $1, quote_ident(current_user), SQLERRM
                    USING ERRCODE = '42501', HINT = format(
                    'GRANT pg_signal_backend TO %I, or use one login role without SET ROLE. '
                    'Only a superuser can terminate the session of a superuser.', current_user);
            END;
        END LOOP;
        EXIT WHEN tried = '{}';
    END LOOP;
    -- The fence is occupied by this holder or a newer one.
    PERFORM pg_advisory_xact_lock(gate);
END $$;

-- This sets the idle timeout, evicts older holders that block the fence, and passes the fence.
-- A row lock does not show its owner, so each transaction also takes three advisory locks. Two
-- shared ones carry the halves of its token, and an exclusive one shows that the fence is
-- occupied. The Go and Java clients derive the same keys from the name.
CREATE OR REPLACE PROCEDURE chubby.take_fence(lock text, token bigint, idle_ms bigint)
LANGUAGE plpgsql AS $$
DECLARE
    hash varbit := 'x' || encode(sha256(convert_to($1, 'UTF8')), 'hex');
    gate bigint := hash::bit(63)::bigint;
    high_key integer := (hash << 64)::bit(31)::integer | 1;
    low_key integer := (hash << 96)::bit(31)::integer & -2;
    own text := current_setting('idle_in_transaction_session_timeout');
    -- An earlier call in this transaction has noted the timeout that it set, and the connection's
    -- own timeout. Only the latter limits this call.
    noted text := current_setting('chubby.idle_timeouts', true);
BEGIN
    IF own = split_part(noted, ' ', 1) THEN
        own := split_part(noted, ' ', 2);
    END IF;
    noted := set_config('chubby.idle_timeouts', set_config('idle_in_transaction_session_timeout',
        CASE WHEN idle_ms <> 0 AND (own = '0' OR own::interval > idle_ms * interval '1ms')
            THEN idle_ms::text ELSE own END, true) || ' ' || own, true);
    IF $2 > 0 AND $1 <> '' AND NOT (
        pg_try_advisory_xact_lock_shared(high_key, ($2 >> 31)::bit(32)::integer)
        AND pg_try_advisory_xact_lock_shared(low_key, ($2 & 2147483647)::integer)
        AND pg_try_advisory_xact_lock(gate)) THEN
        PERFORM chubby.evict_older($1, $2, gate, high_key, low_key);
    END IF;
    CALL chubby.enter_fence($1, $2);
END $$;

-- Each transaction begins with: BEGIN; CALL chubby.take_fence('/ls/berlin/job', TOKEN);
-- This form has an idle timeout of 12 seconds. It decides the usual case in one expression, because
-- a default argument and each further expression cost time.
CREATE OR REPLACE PROCEDURE chubby.take_fence(lock text, token bigint) LANGUAGE plpgsql AS $$
DECLARE
    hash varbit := 'x' || encode(sha256(convert_to($1, 'UTF8')), 'hex');
BEGIN
    IF current_setting('idle_in_transaction_session_timeout') = '0'
        AND pg_try_advisory_xact_lock_shared((hash << 64)::bit(31)::integer | 1,
                                             ($2 >> 31)::bit(32)::integer)
        AND pg_try_advisory_xact_lock_shared((hash << 96)::bit(31)::integer & -2,
                                             ($2 & 2147483647)::integer)
        AND pg_try_advisory_xact_lock(hash::bit(63)::bigint)
        AND set_config('idle_in_transaction_session_timeout', '12000', true) IS NOT NULL
        AND set_config('chubby.idle_timeouts', '12s 0', true) IS NOT NULL THEN
        CALL chubby.enter_fence($1, $2);
    ELSE
        CALL chubby.take_fence($1, $2, 12000);
    END IF;
END $$;

-- The guard trigger uses this to explain a rejection, because writers cannot read the table.
CREATE OR REPLACE FUNCTION chubby.alias_target(alias text) RETURNS text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT nullif(other_name, '') FROM chubby.fences WHERE lock = $1
$$;

-- With this guard trigger, a table refuses transactions that did not call the fence.
--   CREATE TRIGGER fenced BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON result
--       FOR EACH STATEMENT EXECUTE FUNCTION chubby.fenced('/ls/local/job');
-- With several arguments, any one of the locks is enough. An argument that ends with a slash
-- stands for every lock below that directory, such as shards, semaphore slots or queue jobs.
CREATE OR REPLACE FUNCTION chubby.fenced() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    -- One expression decides the usual case, because each further one costs time.
    IF TG_LEVEL = 'STATEMENT' AND strpos(E'\n' || current_setting('chubby.fences', true),
                                         E'\n' || TG_ARGV[0] || E'\n') > 0 THEN
        RETURN NULL;
    END IF;
    IF TG_LEVEL <> 'STATEMENT' THEN
        -- A trigger for each row that returns NULL would drop the row without an error.
        RAISE EXCEPTION 'the trigger % must be FOR EACH STATEMENT', TG_NAME;
    END IF;
    DECLARE
        passed text := E'\n' || current_setting('chubby.fences', true);
        wanted text;
        held text;
        alias text;
        target text;
    BEGIN
        FOREACH wanted IN ARRAY coalesce(TG_ARGV, '{}') LOOP
            IF strpos(passed, E'\n' || wanted
                      || CASE WHEN right(wanted, 1) = '/' THEN '' ELSE E'\n' END) > 0 THEN
                RETURN NULL;
            END IF;
        END LOOP;
        -- Tokens of two cells cannot be compared, so the same path in another cell is not enough.
        FOR held, alias IN
            SELECT n, a FROM unnest(string_to_array(passed, E'\n')) n,
                regexp_replace(n, '^/ls/[^/]+', '/ls/local') a, unnest(TG_ARGV) w
            WHERE a <> n AND (a = w OR right(w, 1) = '/' AND starts_with(a, w))
        LOOP
            BEGIN
                target := chubby.alias_target(alias);
            EXCEPTION WHEN insufficient_privilege THEN
                target := NULL;
            END;
            IF target <> held THEN
                RAISE EXCEPTION '% is guarded by %, which this database has bound to %, not to %',
                    TG_TABLE_NAME, alias, target, held USING ERRCODE = 'CHF02', HINT = format(
                    'If the database was copied or moved, recreate the trigger %I with /ls/%s '
                    'in place of /ls/local.', TG_NAME, split_part(held, '/', 3));
            END IF;
        END LOOP;
        RAISE EXCEPTION 'a transaction that writes to % must begin with chubby.fence(%, TOKEN)',
            TG_TABLE_NAME,
            (SELECT string_agg(quote_literal(regexp_replace(w, '/$', '/...')), ' or ')
             FROM unnest(TG_ARGV) w)
            USING ERRCODE = 'CHF02', DETAIL = format('Fences that this transaction has passed: %s.',
                coalesce(nullif(regexp_replace(btrim(passed, E'\n'), E'\n+', ', ', 'g'), ''),
                         'none')),
            HINT = 'Send BEGIN, and then CALL chubby.take_fence() with the fence name and token. '
                'The arguments of the trigger name the accepted locks. A directory that ends '
                'with a slash stands for all locks below it.';
    END;
END $$;
