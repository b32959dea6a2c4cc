-- The fence of chubby for PostgreSQL. It is safe to run this again: every token stays.
-- Run it in one transaction. Then GRANT USAGE ON SCHEMA chubby to everybody who writes.
SELECT pg_advisory_xact_lock(hashtext('chubby fence install'));
CREATE SCHEMA IF NOT EXISTS chubby;
CREATE TABLE IF NOT EXISTS chubby.fences (lock text PRIMARY KEY, token bigint NOT NULL)
    WITH (fillfactor = 50);

-- This is the fence as a function: SELECT chubby.fence('/ls/local/job', TOKEN);
-- SECURITY DEFINER lets writers raise a token, although they have no right to the table.
CREATE OR REPLACE FUNCTION chubby.fence(lock text, token bigint) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    noted text;
BEGIN
    -- The row stays locked until the transaction ends, so a newer holder waits for that end.
    UPDATE chubby.fences f SET token = $2 WHERE f.lock = $1 AND f.token <= $2;
    IF NOT FOUND THEN
        -- The lock is new, or the token is too old.
        INSERT INTO chubby.fences AS f VALUES ($1, $2) ON CONFLICT ON CONSTRAINT fences_pkey
        DO UPDATE SET token = excluded.token WHERE f.token <= excluded.token;
        IF NOT FOUND THEN
            RAISE EXCEPTION 'fencing token % of % is too old', $2, $1 USING ERRCODE = 'CHF01';
        END IF;
    END IF;
    -- chubby.fenced() reads this list of the transaction's locks. An assignment is cheaper than
    -- PERFORM, which would start a query.
    noted := set_config('chubby.fences',
        concat(current_setting('chubby.fences', true), $1, E'\n'), true);
END $$;

-- Each transaction begins with: BEGIN; CALL chubby.enter_fence('/ls/local/job', TOKEN);
-- A call needs no plan, and so costs less than SELECT. A search_path of its own would cost time
-- too. Therefore every type, operator and function here must be named with its schema.
CREATE OR REPLACE PROCEDURE chubby.enter_fence(lock text, token bigint)
LANGUAGE plpgsql SECURITY DEFINER AS $$
DECLARE
    noted pg_catalog.text;
BEGIN
    -- A lock on the row would not be enough. Under REPEATABLE READ, only a changed row tells a
    -- newer holder that its snapshot is too old.
    UPDATE chubby.fences f SET token = $2
        WHERE f.lock OPERATOR(pg_catalog.=) $1 AND f.token OPERATOR(pg_catalog.=) $2;
    IF FOUND THEN
        noted := pg_catalog.set_config('chubby.fences',
            pg_catalog.concat(pg_catalog.current_setting('chubby.fences', true), $1, E'\n'), true);
    ELSE
        PERFORM chubby.fence($1, $2);
    END IF;
END $$;

-- The seat belt: with this trigger, a table refuses transactions that did not call the fence.
--   CREATE TRIGGER fenced BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON result
--       FOR EACH STATEMENT EXECUTE FUNCTION chubby.fenced('/ls/local/job');
CREATE OR REPLACE FUNCTION chubby.fenced() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    -- Most transactions have one lock, and each further expression costs time.
    IF TG_LEVEL = 'STATEMENT' AND current_setting('chubby.fences', true) = TG_ARGV[0] || E'\n' THEN
        RETURN NULL;
    END IF;
    IF TG_LEVEL <> 'STATEMENT' THEN
        -- A trigger for each row that returns NULL would drop the row without an error.
        RAISE EXCEPTION 'the trigger % must be FOR EACH STATEMENT', TG_NAME;
    END IF;
    IF TG_ARGV[0] = ANY (string_to_array(current_setting('chubby.fences', true), E'\n')) THEN
        RETURN NULL;
    END IF;
    RAISE EXCEPTION 'a transaction that writes to % must begin with chubby.fence(%, TOKEN)',
        TG_TABLE_NAME, quote_literal(TG_ARGV[0]) USING ERRCODE = 'CHF02';
END $$;
