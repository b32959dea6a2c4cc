-- The fence of chubby for MariaDB. It is safe to run this again: every token stays.
-- Then GRANT EXECUTE ON chubby.* to everybody who writes.
-- MariaDB commits each step by itself, so an older fence must go on working after each of them.
-- Compound statements are quoted, so that both drivers and the mariadb client can run this script.
-- Procedures keep the sql_mode under which they were made.
SET @chubby_sql_mode = @@sql_mode, sql_mode = 'STRICT_TRANS_TABLES,NO_ENGINE_SUBSTITUTION';
CREATE DATABASE IF NOT EXISTS chubby;
-- `uses` makes each call change the row, even if the token is the same. With
-- innodb_snapshot_isolation, a transaction that read before its fence then fails.
-- The collation tells names apart that differ only in case, or in blanks at their end.
CREATE TABLE IF NOT EXISTS chubby.fences (
    `lock` VARCHAR(700) CHARACTER SET utf8mb4 COLLATE utf8mb4_nopad_bin PRIMARY KEY,
    token BIGINT UNSIGNED NOT NULL,
    uses BIGINT UNSIGNED NOT NULL
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC;

-- /ls/local/X is an alias of the first /ls/CELL/X that passes the fence, whose row has the largest
-- token of both. alias_of is empty for other names, and NULL until the fence has examined the name.
-- `writer` is the connection that last called chubby.take_fence(), and writer_use is the value of
-- `uses` after that call. These columns are invisible because older procedures insert three values.
-- Writers queue behind this statement, so its wait has a limit.
ALTER TABLE chubby.fences WAIT 10
    ADD IF NOT EXISTS
        alias_of VARCHAR(700) CHARACTER SET utf8mb4 COLLATE utf8mb4_nopad_bin INVISIBLE,
    ADD IF NOT EXISTS writer BIGINT UNSIGNED INVISIBLE,
    ADD IF NOT EXISTS writer_use BIGINT UNSIGNED INVISIBLE;

-- InnoDB locks the gap before a row that is the first of its page, even in a search by its key.
-- A new name in that gap would wait. So each row gets a spacer just before it, which leaves no
-- room for a name: the spacer of 'job' is 'joa' followed by the largest character. It must
-- be there before the first search for the row.
EXECUTE IMMEDIATE "
CREATE OR REPLACE PROCEDURE chubby.add_spacer(IN name VARCHAR(700) CHARACTER SET utf8mb4)
    MODIFIES SQL DATA
BEGIN
    DECLARE code INT DEFAULT ORD(CONVERT(RIGHT(name, 1) USING utf32));

    IF code > 0 AND CHAR_LENGTH(name) < 700 THEN
        INSERT IGNORE INTO chubby.fences (`lock`, token, uses, alias_of) VALUES (CONCAT(
            LEFT(name, CHAR_LENGTH(name) - 1),
            CONVERT(CHAR(code - 1 USING utf32) USING utf8mb4), _utf8mb4 X'F48FBFBF'), 0, 0, '');
    END IF;
END";

-- MariaDB has no aborted state for transactions. So when chubby.begin_fenced() or
-- chubby.take_fence() fails, it leaves a read-only transaction open, in which the caller's writes
-- fail. The savepoint chubby_rejected tells that transaction apart from those of the caller.
-- This procedure replaces it with a writable one, and leaves any other transaction alone.
EXECUTE IMMEDIATE "
CREATE OR REPLACE PROCEDURE chubby.reopen(OUT is_reopened BOOL)
BEGIN
    DECLARE EXIT HANDLER FOR 1305 SET is_reopened = FALSE;

    RELEASE SAVEPOINT chubby_rejected;
    ROLLBACK AND NO CHAIN NO RELEASE;
    START TRANSACTION;
    SET is_reopened = TRUE;
END";

-- This is the fence for a transaction that has just begun:
--   CALL chubby.fence('/ls/local/job', TOKEN);
-- The transaction belongs to the caller, so it stays open and writable after an error.
-- Each row is first touched by an INSERT. A search for a missing row would lock a gap of the index,
-- and so block other locks. A SELECT without FOR UPDATE would take the snapshot too early.
EXECUTE IMMEDIATE "
CREATE OR REPLACE PROCEDURE chubby.fence(
    IN wanted VARCHAR(701) CHARACTER SET utf8mb4 COLLATE utf8mb4_nopad_bin,
    IN new_token BIGINT UNSIGNED)
    MODIFIES SQL DATA
passing: BEGIN
    IF @@autocommit AND NOT @@in_transaction THEN
        SIGNAL SQLSTATE 'CHF02'
            SET MESSAGE_TEXT = 'chubby.fence() guards nothing outside a transaction';
    END IF;
    -- Without a strict sql_mode, MariaDB cuts a long name, and turns a bad token into 0 or into
    -- the largest number, which would keep every later holder out.
    IF (new_token BETWEEN 1 AND 9223372036854775807
        AND CHAR_LENGTH(wanted) BETWEEN 1 AND 700) IS NOT TRUE THEN
        SIGNAL SQLSTATE '22023' SET MESSAGE_TEXT =
            'the fence needs a lock name of 1 to 700 characters, and a token from 1 to 2^63 - 1';
    END IF;
    LOOP
        BEGIN
            DECLARE seen BIGINT UNSIGNED;
            DECLARE target, alias VARCHAR(710) CHARACTER SET utf8mb4 COLLATE utf8mb4_nopad_bin;
            -- The transaction is read-only. The caller may be trying again after a rejection.
            DECLARE EXIT HANDLER FOR 1792 BEGIN
                DECLARE is_reopened BOOL;

                CALL chubby.reopen(is_reopened);
                IF NOT is_reopened THEN
                    RESIGNAL;
                END IF;
            END;

            -- The row stays locked until the transaction ends, so a newer holder waits until then.
            INSERT INTO chubby.fences VALUES (wanted, new_token, 1) ON DUPLICATE KEY UPDATE
                uses = uses + (token = new_token AND alias_of <=> '');
            -- The count is 2 only for a changed row: a known token, under a name that is no alias.
            IF ROW_COUNT() = 2 THEN
                LEAVE passing;
            END IF;
            CALL chubby.add_spacer(wanted);
            SELECT token, alias_of INTO seen, target FROM chubby.fences
                WHERE `lock` = wanted FOR UPDATE;
            IF target IS NULL AND wanted LIKE '/ls/_%' AND wanted NOT LIKE '/ls//%' THEN
                SET alias = CONCAT('/ls/local',
                    SUBSTR(wanted, LOCATE('/', CONCAT(wanted, '/'), 5)));
                IF alias <> wanted AND CHAR_LENGTH(alias) <= 700 THEN
                    -- This waits for a holder that passed the alias, and takes its token over.
                    INSERT INTO chubby.fences (`lock`, token, uses, alias_of)
                        VALUES (alias, 0, 0, wanted)
                        ON DUPLICATE KEY UPDATE alias_of = IFNULL(NULLIF(alias_of, ''), wanted);
                    CALL chubby.add_spacer(alias);
                    SELECT IF(alias_of = wanted, GREATEST(token, seen), seen) INTO seen
                        FROM chubby.fences WHERE `lock` = alias FOR UPDATE;
                END IF;
            END IF;
            UPDATE chubby.fences SET uses = uses + (seen <= new_token),
                token = GREATEST(seen, new_token), alias_of = IFNULL(target, '')
                WHERE `lock` = wanted;
            IF seen > new_token THEN
                SIGNAL SQLSTATE 'CHF01' SET MESSAGE_TEXT = 'the fencing token is too old';
            END IF;
            IF IFNULL(target, '') = '' THEN
                LEAVE passing;
            END IF;
            SET wanted = target;
        END;
    END LOOP;
END";

-- This replaces START TRANSACTION, and so saves a round trip:
--   CALL chubby.begin_fenced('/ls/local/job', TOKEN);
-- The parameters are text, because a failed conversion of an argument would bypass the handler.
EXECUTE IMMEDIATE "
CREATE OR REPLACE PROCEDURE chubby.begin_fenced(
    IN wanted LONGTEXT CHARACTER SET utf8mb4, IN new_token LONGTEXT CHARACTER SET utf8mb4)
    MODIFIES SQL DATA
passing: BEGIN
    DECLARE presented BIGINT UNSIGNED;
    DECLARE is_callers BOOL DEFAULT FALSE;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN
        IF NOT is_callers THEN
            ROLLBACK AND NO CHAIN NO RELEASE;
            START TRANSACTION READ ONLY;
            SAVEPOINT chubby_rejected;
        END IF;
        RESIGNAL;
    END;

    IF @@in_transaction THEN
        BEGIN
            DECLARE EXIT HANDLER FOR 1305 SET is_callers = TRUE;

            RELEASE SAVEPOINT chubby_rejected;
        END;
        IF is_callers THEN
            -- START TRANSACTION would commit the caller's work, and ROLLBACK would lose it.
            SIGNAL SQLSTATE 'CHF02' SET MESSAGE_TEXT =
                'a transaction is open already: roll it back before chubby.begin_fenced()';
        END IF;
    END IF;
    BEGIN
        -- An invalid token becomes NULL, which chubby.fence() reports.
        DECLARE CONTINUE HANDLER FOR SQLEXCEPTION, SQLWARNING BEGIN END;

        SET presented = new_token;
    END;
    START TRANSACTION;
    IF presented BETWEEN 1 AND 9223372036854775807 AND CHAR_LENGTH(wanted) BETWEEN 1 AND 700 THEN
        INSERT INTO chubby.fences VALUES (wanted, presented, 1) ON DUPLICATE KEY UPDATE
            uses = uses + (token = presented AND alias_of <=> '');
        IF ROW_COUNT() = 2 THEN
            LEAVE passing;
        END IF;
        CALL chubby.add_spacer(wanted);
    END IF;
    CALL chubby.fence(LEFT(wanted, 701), presented);
END";

-- The next two procedures give chubby.take_fence() its access to the table. The occupant of a fence
-- is recorded in the row, because a named lock would outlast the transaction.
EXECUTE IMMEDIATE "
CREATE OR REPLACE PROCEDURE chubby.occupy(
    IN wanted VARCHAR(701) CHARACTER SET utf8mb4 COLLATE utf8mb4_nopad_bin,
    IN new_token BIGINT UNSIGNED)
    MODIFIES SQL DATA
BEGIN
    CALL chubby.begin_fenced(wanted, new_token);
    UPDATE chubby.fences SET writer = CONNECTION_ID(), writer_use = uses WHERE `lock` = wanted;
END";

-- This returns the committed token, the latest token, and the connection whose open transaction has
-- presented the latest one. The connection is NULL if that transaction has used neither
-- chubby.take_fence() nor the named lock of the Go and Java clients.
EXECUTE IMMEDIATE "
CREATE OR REPLACE PROCEDURE chubby.find_occupant(
    IN wanted VARCHAR(701) CHARACTER SET utf8mb4 COLLATE utf8mb4_nopad_bin,
    OUT settled BIGINT UNSIGNED, OUT seen BIGINT UNSIGNED, OUT occupant BIGINT UNSIGNED)
    READS SQL DATA
BEGIN
    DECLARE latest_use BIGINT UNSIGNED;

    SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED;
    START TRANSACTION;
    SELECT MAX(token), MAX(writer_use), MAX(writer)
        INTO seen, latest_use, occupant FROM chubby.fences WHERE `lock` = wanted;
    COMMIT AND NO CHAIN NO RELEASE;
    SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
    START TRANSACTION;
    SELECT MAX(token), IF(MAX(uses) >= latest_use, NULL, occupant) INTO settled, occupant
        FROM chubby.fences WHERE `lock` = wanted;
    COMMIT AND NO CHAIN NO RELEASE;
    SET occupant = IFNULL(occupant,
        IS_USED_LOCK(CONCAT_WS(' ', 'chubby', LEFT(SHA2(wanted, 256), 32), IFNULL(seen, 0))));
END";

-- Each transaction begins with this call, in place of START TRANSACTION:
--   CALL chubby.take_fence('/ls/berlin/job', TOKEN, 12000);
-- It sets the idle timeout, evicts older holders that block the fence, and passes the fence. It has
-- only the rights of its caller, who may have been granted each procedure separately. It therefore
-- repeats the error handling of chubby.begin_fenced() instead of calling a further procedure.
EXECUTE IMMEDIATE "
CREATE OR REPLACE PROCEDURE chubby.take_fence(
    IN wanted LONGTEXT CHARACTER SET utf8mb4, IN new_token LONGTEXT CHARACTER SET utf8mb4,
    IN idle_ms LONGTEXT CHARACTER SET utf8mb4)
    MODIFIES SQL DATA SQL SECURITY INVOKER
passing: BEGIN
    DECLARE idle, own_idle, own_read, own_write BIGINT;
    DECLARE usual BIGINT DEFAULT @@innodb_lock_wait_timeout;
    DECLARE deadline BIGINT DEFAULT UNIX_TIMESTAMP(SYSDATE()) + usual;
    -- The caller's own timeouts must leave time for the eviction. InnoDB waits for whole seconds.
    DECLARE grace, seconds BIGINT
        DEFAULT IF(NULLIF(@@max_statement_time, 0) < 2, 0, LEAST(1, usual));
    DECLARE presented, settled, seen, occupant BIGINT UNSIGNED;
    DECLARE is_callers BOOL DEFAULT FALSE;
    DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN
        IF NOT is_callers THEN
            ROLLBACK AND NO CHAIN NO RELEASE;
            START TRANSACTION READ ONLY;
            SAVEPOINT chubby_rejected;
        END IF;
        RESIGNAL;
    END;

    IF @@in_transaction THEN
        BEGIN
            DECLARE EXIT HANDLER FOR 1305 SET is_callers = TRUE;

            RELEASE SAVEPOINT chubby_rejected;
        END;
        IF is_callers THEN
            SIGNAL SQLSTATE 'CHF02' SET MESSAGE_TEXT =
                'a transaction is open already: roll it back before chubby.take_fence()';
        END IF;
        ROLLBACK AND NO CHAIN NO RELEASE;
    END IF;
    BEGIN
        -- An invalid number becomes NULL.
        DECLARE CONTINUE HANDLER FOR SQLEXCEPTION, SQLWARNING BEGIN END;

        SET presented = new_token;
        SET idle = IFNULL(idle_ms, 0);
    END;
    IF idle IS NULL OR idle < 0 THEN
        SIGNAL SQLSTATE '22023'
            SET MESSAGE_TEXT = 'the fence needs an idle timeout in milliseconds, or 0 for none';
    END IF;
    SET idle = IF(idle > 0, (idle + 999) DIV 1000, NULL);
    -- MariaDB has no settings that end with a transaction, so the timeouts remain set. A timeout
    -- that still has the value @chubby_set_X comes from an earlier call, and must not limit this
    -- one. @chubby_own_X is the connection's own value. The clients use these variables too.
    SET own_idle = IF(@@idle_write_transaction_timeout = @chubby_set_idle,
            @chubby_own_idle, @@idle_write_transaction_timeout),
        own_read = IF(@@net_read_timeout = @chubby_set_read, @chubby_own_read, @@net_read_timeout),
        own_write = IF(@@net_write_timeout = @chubby_set_write,
            @chubby_own_write, @@net_write_timeout);
    -- The network timeouts cover a client that is paused while it sends or receives.
    SET idle_write_transaction_timeout = IFNULL(LEAST(idle, COALESCE(
            NULLIF(own_idle, 0), NULLIF(@@idle_transaction_timeout, 0), @@wait_timeout)), own_idle),
        net_read_timeout = IFNULL(LEAST(idle, own_read), own_read),
        net_write_timeout = IFNULL(LEAST(idle, own_write), own_write);
    SET @chubby_own_idle = own_idle, @chubby_set_idle = @@idle_write_transaction_timeout,
        @chubby_own_read = own_read, @chubby_set_read = @@net_read_timeout,
        @chubby_own_write = own_write, @chubby_set_write = @@net_write_timeout;
    FOR attempt IN 1 .. 9223372036854775807 DO
        BEGIN
            -- These are a lock wait timeout and a deadlock.
            DECLARE EXIT HANDLER FOR 1205, 1213 BEGIN
                ROLLBACK AND NO CHAIN NO RELEASE;
                IF attempt > 2 AND UNIX_TIMESTAMP(SYSDATE()) >= deadline THEN
                    RESIGNAL;
                END IF;
            END;

            SET STATEMENT innodb_lock_wait_timeout = seconds FOR
                CALL chubby.occupy(LEFT(wanted, 701), presented);
            LEAVE passing;
        END;
        CALL chubby.find_occupant(wanted, settled, seen, occupant);
        IF seen < presented AND occupant <> CONNECTION_ID() THEN
            BEGIN
                -- The connection has ended already, or belongs to another user.
                DECLARE CONTINUE HANDLER FOR 1094 BEGIN END;
                DECLARE EXIT HANDLER FOR 1095 SIGNAL SQLSTATE '42501' SET MESSAGE_TEXT =
                    'a former holder blocks the fence: to evict it, connect as the same user, '
                    'or GRANT CONNECTION ADMIN to the current user';

                KILL CONNECTION occupant;
            END;
            -- Further transactions of that holder may be queued. They have had their time.
            SET seconds = 0;
        ELSE
            -- Once this token is committed, no older holder can pass the fence.
            SET seconds = IF(settled >= presented,
                GREATEST(deadline - UNIX_TIMESTAMP(SYSDATE()), 0), grace);
        END IF;
        DO SLEEP(IF(seconds = 0, 0.02, 0));
    END FOR;
END";

-- This upgrades the rows of an older fence by passing their tokens again. A path that it knows in
-- only one cell gets its alias, and a token that it stored under an alias reaches the real name.
EXECUTE IMMEDIATE "
BEGIN NOT ATOMIC
    DECLARE done INT DEFAULT 0;

    -- Open transactions of the older procedures count too.
    SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED;
    START TRANSACTION;
    FOR old IN (
        SELECT MIN(`lock`) AS name, MIN(token) AS token FROM chubby.fences
            WHERE `lock` LIKE '/ls/_%' AND CONCAT(`lock`, '/') NOT LIKE '/ls/local/%'
            GROUP BY SUBSTR(`lock`, LOCATE('/', CONCAT(`lock`, '/'), 5))
            HAVING COUNT(*) = 1 AND COUNT(alias_of) = 0
        UNION ALL
        SELECT f.`lock`, a.token FROM chubby.fences a JOIN chubby.fences f ON f.`lock` = a.alias_of
            WHERE f.token < a.token
    ) DO
        BEGIN
            DECLARE CONTINUE HANDLER FOR SQLSTATE 'CHF01', SQLSTATE '22023' BEGIN END;

            -- Short transactions keep writers from waiting long.
            IF done % 100 = 0 THEN
                COMMIT;
                START TRANSACTION;
            END IF;
            SET done = done + 1;
            CALL chubby.fence(old.name, old.token);
        END;
    END FOR;
    COMMIT;
END";
SET sql_mode = @chubby_sql_mode;
