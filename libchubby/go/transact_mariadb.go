package chubby

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"time"
)

// A mariaSession is the connection of a transaction in MariaDB. Timeouts and named locks belong to
// the connection there, so they must be undone before it returns to the pool.
type mariaSession struct {
	conn   *sql.Conn
	cancel context.CancelFunc
	undo   []string
}

// beginMaria lets ctx limit only the beginning. Otherwise database/sql could close the connection
// in the background while close is using it.
func beginMaria(ctx context.Context, db *sql.DB,
	options *sql.TxOptions) (*mariaSession, *sql.Tx, error) {
	for retries := db.Stats().Idle; ; retries-- { // Each idle connection may have been broken.
		conn, err := db.Conn(ctx)
		if err != nil {
			return nil, nil, err
		}
		own, cancel := context.WithCancel(context.WithoutCancel(ctx))
		detach := context.AfterFunc(ctx, cancel)
		tx, err := conn.BeginTx(own, options)
		if detach() && err == nil {
			return &mariaSession{conn: conn, cancel: cancel}, tx, nil
		}
		cancel()
		if _ = conn.Close(); retries == 0 || !errors.Is(err, driver.ErrBadConn) {
			return nil, nil, cmp.Or(err, ctx.Err())
		}
	}
}

// fence passes the fence, and returns a statement that ends the transaction from outside.
//
// The fence's row does not show who has locked it. So a transaction first takes named locks that
// stand for the transaction, the token and the fence. The transactions of one grant
// queue for a fourth lock. If they queued for the row, each would get it in turn while their
// process is paused, and block the successor for another idle timeout.
func (m *mariaSession) fence(ctx context.Context, l *Lock, o txOptions,
	tx *sql.Tx) (kill string, err error) {
	hash := sha256.Sum256([]byte(l.FenceName()))
	fence := fmt.Sprintf("'chubby %x'", hash[:16])
	token := fmt.Sprintf("'chubby %x %d'", hash[:16], l.token)
	queue := fmt.Sprintf("'chubby %x'",
		sha256.Sum224(fmt.Append(nil, token, l.handle.bytes))) // Shared holders have one token.
	own := "'chubby " + rand.Text() + "'"
	var idle, idleWrite, ownWrite int64
	if o.idle > 0 {
		// A timeout that chubby.take_fence() has left behind is not the connection's own.
		err = tx.QueryRowContext(ctx, "SELECT @@idle_transaction_timeout, "+
			"@@idle_write_transaction_timeout, IF(@@idle_write_transaction_timeout = @chubby_set_idle, "+
			"@chubby_own_idle, @@idle_write_transaction_timeout)").Scan(&idle, &idleWrite, &ownWrite)
	}
	if err == nil && o.idle > 0 {
		const set = "SET idle_transaction_timeout = %d, idle_write_transaction_timeout = %d"
		limit := max(int64(o.idle/time.Second), 1)
		m.undo = append(m.undo, fmt.Sprintf(set, idle, idleWrite))
		_, err = tx.ExecContext(ctx,
			fmt.Sprintf(set, min(cmp.Or(idle, limit), limit), min(ownWrite, limit)))
	}
	if err != nil {
		return "", l.fenceError(err, false)
	}
	// This is NULL if the transaction has got the fence's named lock. Otherwise it is the connection
	// that has that lock with another token, or 0.
	var rival sql.NullInt64
	err = tx.QueryRowContext(ctx, fmt.Sprintf(
		"SELECT IF(GET_LOCK(%s, 0) AND GET_LOCK(%s, @@innodb_lock_wait_timeout) AND GET_LOCK(%s, 0), "+
			"IF(GET_LOCK(%s, 0), NULL, IFNULL(IS_USED_LOCK(%[4]s), 0)), 0)",
		own, queue, token, fence)).Scan(&rival)
	if err != nil && sqlState(err) == "" { // No server has answered, so there is nothing to undo.
		return "", l.fenceError(ofFirstQuery(err), false)
	} else if sqlState(err) != "42000" { // A server may not support named locks.
		m.undo = append(m.undo, fmt.Sprintf(
			"DO RELEASE_LOCK(%s), RELEASE_LOCK(%s), RELEASE_LOCK(%s), RELEASE_LOCK(%s)",
			fence, token, queue, own))
		if err != nil {
			return "", l.fenceError(err, false)
		}
	}
	if rival.Int64 != 0 {
		// The other token is older if this grant is still valid after that token was seen.
		if _, err := l.session.check(ctx, l.sequencer); err == nil {
			// Without the permission to do this, the fence waits for the idle timeout.
			_, _ = tx.ExecContext(ctx,
				fmt.Sprintf("KILL IF(IS_USED_LOCK(%s) = %d, %[2]d, 0)", fence, rival.Int64))
		}
	}
	if err := l.Fence(ctx, tx, MariaDB); err != nil {
		return "", err
	}
	if rival.Valid {
		// The previous transaction releases its named locks just after it ends, hence the short
		// wait. They only speed up a takeover, so the transaction goes on if it cannot get them.
		if _, err := tx.ExecContext(ctx, fmt.Sprintf(
			"DO IF(IS_USED_LOCK(%s) <=> CONNECTION_ID() OR GET_LOCK(%[1]s, 0.1), GET_LOCK(%s, 0.1), 0)",
			token, fence)); err != nil {
			return "", l.fenceError(err, false)
		}
	}
	return fmt.Sprintf("KILL IFNULL(IS_USED_LOCK(%s), 0)", own), nil
}

// checkOpen detects an implicit commit or rollback, after which COMMIT would still succeed.
func (m *mariaSession) checkOpen(ctx context.Context, tx *sql.Tx) error {
	var open bool
	err := tx.QueryRowContext(ctx, "SELECT @@in_transaction").Scan(&open)
	if err == nil && !open {
		return commitUnknown(errors.New("DDL or an ignored deadlock error ended it early, " +
			"and the later statements ran without the fence"))
	}
	return err
}

// explain marks an error of the work as an unknown outcome if a rollback would come too late.
func (m *mariaSession) explain(ctx context.Context, tx *sql.Tx, failed error) error {
	// The server itself can roll back after a deadlock, a lock wait timeout or a snapshot conflict.
	for _, code := range []string{"Error 1213", "Error 1205", "Error 1020"} {
		if strings.Contains(failed.Error(), code) {
			return failed
		}
	}
	if err := m.checkOpen(ctx, tx); errors.Is(err, ErrCommitUnknown) {
		return fmt.Errorf("%w; %w", failed, err)
	}
	return failed
}

// close returns the connection to the pool in its former state, or else discards it.
func (m *mariaSession) close(ctx context.Context) {
	defer m.cancel()
	err := ctx.Err() // A KILL may be on its way.
	ctx, cancel := context.WithTimeout(ctx, 5*databaseGrace)
	defer cancel()
	for i := len(m.undo) - 1; i >= 0 && err == nil; i-- {
		_, err = m.conn.ExecContext(ctx, m.undo[i])
	}
	if err != nil {
		_ = m.conn.Raw(func(any) error { return driver.ErrBadConn })
	}
	_ = m.conn.Close()
}
