-- The fence of chubby for SQLite 3.37 or later. It is safe to run this again: every token stays.
-- Run it in one transaction.
CREATE TABLE IF NOT EXISTS chubby_fences (lock TEXT PRIMARY KEY, token INTEGER NOT NULL)
    STRICT, WITHOUT ROWID;

-- Each transaction begins with:
--   BEGIN IMMEDIATE; INSERT INTO chubby_fence VALUES ('/ls/local/job', TOKEN);
DROP VIEW IF EXISTS chubby_fence;
CREATE VIEW chubby_fence (lock, token) AS SELECT lock, token FROM chubby_fences;
CREATE TRIGGER chubby_fence_insert INSTEAD OF INSERT ON chubby_fence BEGIN
    -- INSERT OR IGNORE would pass over the NOT NULL of the table.
    SELECT RAISE(ABORT, 'the fence needs a lock and a token')
    WHERE NEW.lock IS NULL OR NEW.token IS NULL;
    SELECT RAISE(ABORT, 'the fencing token is too old')
    WHERE NEW.token < (SELECT token FROM chubby_fences WHERE lock = NEW.lock);
    INSERT INTO chubby_fences VALUES (NEW.lock, NEW.token)
    ON CONFLICT DO UPDATE SET token = excluded.token WHERE token < excluded.token;
END;
