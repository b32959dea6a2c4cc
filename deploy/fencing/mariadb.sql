-- The fence of chubby for MariaDB. It is safe to run this again: every token stays.
-- Then GRANT EXECUTE ON PROCEDURE chubby.fence to everybody who writes.
CREATE DATABASE IF NOT EXISTS chubby;
-- `uses` makes each call change the row, even if the token is the same. With
-- innodb_snapshot_isolation, a transaction that read before its fence then fails.
-- The collation tells names apart that differ only in case, or in blanks at their end.
CREATE TABLE IF NOT EXISTS chubby.fences (
    `lock` VARCHAR(700) CHARACTER SET utf8mb4 COLLATE utf8mb4_nopad_bin PRIMARY KEY,
    token BIGINT UNSIGNED NOT NULL,
    uses BIGINT UNSIGNED NOT NULL
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC;

-- Each transaction begins with: CALL chubby.fence('/ls/local/job', TOKEN);
DELIMITER //
CREATE OR REPLACE PROCEDURE chubby.fence(
    IN wanted VARCHAR(700) CHARACTER SET utf8mb4, IN new_token BIGINT UNSIGNED)
    MODIFIES SQL DATA
BEGIN
    IF @@autocommit AND NOT @@in_transaction THEN
        SIGNAL SQLSTATE 'CHF02'
            SET MESSAGE_TEXT = 'chubby.fence() guards nothing outside a transaction';
    END IF;
    -- The row stays locked until the transaction ends, so a newer holder waits for that end.
    UPDATE chubby.fences SET token = new_token, uses = uses + 1
        WHERE `lock` = wanted AND token <= new_token;
    IF ROW_COUNT() = 0 THEN
        -- The lock is new, or the token is too old.
        INSERT INTO chubby.fences VALUES (wanted, new_token, 1) ON DUPLICATE KEY UPDATE
            uses = uses + (token <= new_token), token = GREATEST(token, new_token);
        IF (SELECT token FROM chubby.fences WHERE `lock` = wanted FOR UPDATE) > new_token THEN
            SIGNAL SQLSTATE 'CHF01' SET MESSAGE_TEXT = 'the fencing token is too old';
        END IF;
    END IF;
END //
DELIMITER ;
