-- The fence of chubby for MariaDB. It is safe to run this again: every token stays.
-- Then GRANT EXECUTE ON chubby.* to everybody who writes.
CREATE DATABASE IF NOT EXISTS chubby;
-- `uses` makes each call change the row, even if the token is the same. With
-- innodb_snapshot_isolation, a transaction that read before its fence then fails.
-- The collation tells names apart that differ only in case, or in blanks at their end.
CREATE TABLE IF NOT EXISTS chubby.fences (
    `lock` VARCHAR(700) CHARACTER SET utf8mb4 COLLATE utf8mb4_nopad_bin PRIMARY KEY,
    token BIGINT UNSIGNED NOT NULL,
    uses BIGINT UNSIGNED NOT NULL
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC;

-- This is the fence for a transaction that has just begun:
--   CALL chubby.fence('/ls/local/job', TOKEN);
DELIMITER //
CREATE OR REPLACE PROCEDURE chubby.fence(
    IN wanted VARCHAR(701) CHARACTER SET utf8mb4, IN new_token BIGINT UNSIGNED)
    MODIFIES SQL DATA
BEGIN
    IF @@autocommit AND NOT @@in_transaction THEN
        SIGNAL SQLSTATE 'CHF02'
            SET MESSAGE_TEXT = 'chubby.fence() guards nothing outside a transaction';
    END IF;
    -- The row stays locked until the transaction ends, so a newer holder waits for that end.
    UPDATE chubby.fences SET uses = uses + 1 WHERE `lock` = wanted AND token = new_token;
    IF ROW_COUNT() = 0 THEN
        -- Without a strict sql_mode, MariaDB cuts a long name, and turns a bad token into 0 or
        -- into the largest number, which would keep every later holder out.
        IF (new_token BETWEEN 1 AND 9223372036854775807 AND CHAR_LENGTH(wanted) <= 700) IS NOT TRUE
        THEN
            SIGNAL SQLSTATE '22023' SET MESSAGE_TEXT =
                'the fence needs a lock of at most 700 characters, and a token from 1 to 2^63 - 1';
        END IF;
        INSERT INTO chubby.fences VALUES (wanted, new_token, 1) ON DUPLICATE KEY UPDATE
            uses = uses + (token <= new_token), token = GREATEST(token, new_token);
        IF (SELECT token FROM chubby.fences WHERE `lock` = wanted FOR UPDATE) > new_token THEN
            SIGNAL SQLSTATE 'CHF01' SET MESSAGE_TEXT = 'the fencing token is too old';
        END IF;
    END IF;
END //

-- This replaces START TRANSACTION, and so saves a round trip:
--   CALL chubby.begin_fenced('/ls/local/job', TOKEN);
CREATE OR REPLACE PROCEDURE chubby.begin_fenced(
    IN wanted VARCHAR(701) CHARACTER SET utf8mb4, IN new_token BIGINT UNSIGNED)
    MODIFIES SQL DATA
BEGIN
    IF @@in_transaction THEN
        -- START TRANSACTION would commit what was written without the fence.
        SIGNAL SQLSTATE 'CHF02' SET MESSAGE_TEXT =
            'a transaction is open already: roll it back before chubby.begin_fenced()';
    END IF;
    START TRANSACTION;
    UPDATE chubby.fences SET uses = uses + 1 WHERE `lock` = wanted AND token = new_token;
    IF ROW_COUNT() = 0 THEN
        CALL chubby.fence(wanted, new_token);
    END IF;
END //
DELIMITER ;
