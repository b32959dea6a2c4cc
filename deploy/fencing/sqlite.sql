-- The fence of chubby for SQLite 3.37 or later. It is safe to run this again: every token stays.
-- Run it in one transaction.
CREATE TABLE IF NOT EXISTS chubby_fences (lock TEXT PRIMARY KEY, token INTEGER NOT NULL)
    STRICT, WITHOUT ROWID;
-- /ls/local/X is an alias of the first /ls/CELL/X that brings a new token. Both names of such a
-- pair have the same token in chubby_fences.
CREATE TABLE IF NOT EXISTS chubby_aliases (alias TEXT PRIMARY KEY, lock TEXT NOT NULL UNIQUE)
    STRICT, WITHOUT ROWID;
CREATE TRIGGER IF NOT EXISTS chubby_fences_delete AFTER DELETE ON chubby_fences BEGIN
    DELETE FROM chubby_aliases WHERE alias = OLD.lock;
END;

-- This upgrades an older fence. A path that it knows in only one cell gets its alias now.
INSERT INTO chubby_aliases
    SELECT '/ls/local' || substr(lock, 4 + instr(substr(lock, 5) || '/', '/')), min(lock)
    FROM chubby_fences WHERE lock GLOB '/ls/[^/]*' AND lock || '/' NOT GLOB '/ls/local/*'
    GROUP BY 1 HAVING count(*) = 1
    ON CONFLICT DO NOTHING;
INSERT INTO chubby_fences
    SELECT a.lock, token FROM chubby_aliases a JOIN chubby_fences f ON f.lock = a.alias UNION ALL
    SELECT a.alias, token FROM chubby_aliases a JOIN chubby_fences f ON f.lock = a.lock WHERE true
    ON CONFLICT DO UPDATE SET token = excluded.token WHERE token < excluded.token;

-- Each transaction begins with:
--   BEGIN IMMEDIATE; INSERT INTO chubby_fence VALUES ('/ls/local/job', TOKEN);
DROP VIEW IF EXISTS chubby_fence;
CREATE VIEW chubby_fence (lock, token) AS SELECT lock, token FROM chubby_fences;
CREATE TRIGGER chubby_fence_insert INSTEAD OF INSERT ON chubby_fence
WHEN NOT EXISTS (SELECT 1 FROM chubby_fences WHERE lock = NEW.lock AND token = NEW.token
    AND token > 0 AND lock <> '') BEGIN
    -- INSERT OR IGNORE would pass over the NOT NULL of the table.
    SELECT RAISE(ABORT, 'the fence needs a lock and a token')
    WHERE NEW.lock IS NULL OR NEW.token IS NULL;
    INSERT INTO chubby_aliases
    SELECT '/ls/local' || substr(NEW.lock, 4 + instr(substr(NEW.lock, 5) || '/', '/')), NEW.lock
    WHERE NEW.lock GLOB '/ls/[^/]*' AND NEW.lock || '/' NOT GLOB '/ls/local/*'
    ON CONFLICT DO NOTHING;
    SELECT RAISE(ABORT, 'the fencing token is too old') FROM chubby_fences
    WHERE token > NEW.token
        AND lock IN (NEW.lock, (SELECT alias FROM chubby_aliases WHERE lock = NEW.lock));
    INSERT INTO chubby_fences
    SELECT NEW.lock, NEW.token UNION ALL
    SELECT lock, NEW.token FROM chubby_aliases WHERE alias = NEW.lock UNION ALL
    SELECT alias, NEW.token FROM chubby_aliases WHERE lock = NEW.lock
    ON CONFLICT DO UPDATE SET token = excluded.token WHERE token < excluded.token;
    -- This comes last, so that a stale token or a wrong type is reported as such.
    SELECT RAISE(ABORT, 'the fence needs a lock name and a token of at least 1')
    WHERE NEW.lock = '' OR CAST(NEW.token AS NUMERIC) < 1;
END;
