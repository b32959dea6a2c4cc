package chubby

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// ErrCommitUnknown means that a transaction may or may not have been committed, for example because
// the connection broke during COMMIT. It also matches [ErrOutcomeUnknown].
var ErrCommitUnknown = fmt.Errorf("the commit is in doubt: %w", ErrOutcomeUnknown)

// A TxOption changes a fenced transaction.
type TxOption func(*txOptions)

type txOptions struct {
	isolation sql.IsolationLevel
	idle      time.Duration
}

// Isolation sets the isolation level. The default is that of the database.
func Isolation(level sql.IsolationLevel) TxOption {
	return func(o *txOptions) { o.isolation = level }
}

// IdleTimeout sets how long the database waits for the transaction's next statement before it rolls
// back and disconnects. The default is [Config.Lease], the limit is 24 hours, and 0 sets no
// timeout. A stricter setting of the connection stays in force. MariaDB counts whole seconds, and
// SQLite has no such timeout.
func IdleTimeout(d time.Duration) TxOption { return func(o *txOptions) { o.idle = d } }

func (l *Lock) txOptions(lease time.Duration, list []TxOption) (txOptions, error) {
	o := txOptions{idle: lease}
	for _, option := range list {
		option(&o)
	}
	if o.idle < 0 || o.idle > 24*time.Hour {
		return o, l.fenceError(fail(ErrInvalid, "IdleTimeout must be 0 to 24h, not %v", o.idle), false)
	}
	return o, nil
}

// TransactContext runs work in a transaction that begins with the fence, and commits it if work
// returns nil. Work must return the errors of its statements, close its rows, and not end the
// transaction itself, as DDL does in MariaDB. There are three outcomes:
//
//   - nil: the transaction was committed.
//   - [ErrCommitUnknown]: it may have been committed. Check before you repeat it.
//   - Any other error: it was not committed. [ErrStaleToken] means that the database has seen a
//     newer holder, and [ErrLockLost] that the lock was lost.
//
// When ctx or the lock ends, so does the context of work, and the transaction is rolled back with
// its running statement. A COMMIT that is under way has one more second to complete.
//
// If the process is paused, the database ends the transaction after the [IdleTimeout]. That timeout
// does not run during a statement. So in PostgreSQL and MariaDB, the next holder's TransactContext
// also disconnects the transaction, provided that its database user is permitted to.
func (l *Lock) TransactContext(ctx context.Context, db *sql.DB, dialect Dialect,
	work func(ctx context.Context, tx *sql.Tx) error, opts ...TxOption) error {
	t := &sqlTransaction{lock: l, db: db, dialect: dialect}
	return l.transact(ctx, t, opts, func(ctx context.Context) error {
		if err := work(ctx, t.tx); err != nil || t.maria == nil {
			return t.explain(ctx, err)
		}
		return t.maria.checkOpen(ctx, t.tx)
	})
}

// Transact is [Lock.TransactContext] without a context for work, and without an idle timeout. In
// MariaDB, it checks whether a statement has ended the transaction only if work fails.
//
// It also works with a driver that supports only Exec, such as a mock in a unit test. That driver
// sees the statement of [Lock.Fence], followed by those of work.
func (l *Lock) Transact(ctx context.Context, db *sql.DB, dialect Dialect,
	work func(tx *sql.Tx) error) error {
	t := &sqlTransaction{lock: l, db: db, dialect: dialect, acceptsExecOnly: true}
	return l.transact(ctx, t, []TxOption{IdleTimeout(0)},
		func(ctx context.Context) error { return t.explain(ctx, work(t.tx)) })
}

// A transaction hides the differences between database/sql and pgx. All methods get the same
// context, whose end aborts the transaction.
type transaction interface {
	begin(context.Context, txOptions) error // It also passes the fence.
	commit(context.Context) error
	// close rolls back if necessary, and reports whether the transaction had been ended before.
	close(context.Context) (wasOver bool)
}

// databaseGrace limits each step that goes on after the caller's context has ended.
const databaseGrace = time.Second

func (l *Lock) transact(ctx context.Context, t transaction, opts []TxOption,
	work func(context.Context) error) (err error) {
	o, err := l.txOptions(l.session.client.settings.Lease, opts)
	if err != nil {
		return err
	}
	held, end := l.within(ctx)
	defer end(nil)
	// Cancelling a COMMIT would make its outcome unknown, so the database gets its own context.
	life, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer abort()
	detach := context.AfterFunc(held, abort)
	committing := false
	defer func() {
		if !committing && held.Err() != nil {
			abort() // The work may have noticed the end before the function above has run.
		}
		if wasOver := t.close(life); wasOver && !committing && life.Err() == nil && err != nil {
			err = fail(ErrCommitUnknown, "%w; the work has ended the transaction itself", err)
		}
		if err != nil && held.Err() != nil && !isAny(err, ErrCommitUnknown, context.Cause(held)) {
			err = fail(ended(held), "%w; %v", err, context.Cause(held))
		}
	}()
	if err := held.Err(); err != nil {
		return err
	} else if err := t.begin(life, o); err != nil {
		return err
	} else if err := work(held); err != nil {
		return err
	} else if held.Err() != nil || !detach() {
		return held.Err()
	}
	committing = true
	defer context.AfterFunc(held, func() { sleep(life, databaseGrace); abort() })()
	if err = t.commit(life); err != nil && !refusesCommit(err) {
		if life.Err() != nil { // Callers take the error of a context to mean a rollback.
			err = errors.New(err.Error())
		}
		return commitUnknown(err)
	}
	return err
}

func commitUnknown(why error) error {
	return fail(ErrCommitUnknown, "chubby: the transaction may or may not have been committed; "+
		"check before you repeat it: %w", why)
}

// refusesCommit reports whether an error of COMMIT proves that nothing was committed.
func refusesCommit(err error) bool {
	if state := sqlState(err); len(state) == 5 {
		// These classes cover constraints, triggers, serialization failures and the idle timeout.
		return state != "40003" &&
			slices.Contains([]string{"22", "23", "25", "40", "42", "CH", "P0"}, state[:2])
	}
	// These errors of lib/pq, pgx and SQLite have no SQLSTATE. If a text changes, the outcome is
	// reported as unknown, which is safe.
	return slices.ContainsFunc([]string{"operation in a failed transaction",
		"commit unexpectedly resulted in rollback", "constraint failed", "database is locked"},
		func(text string) bool { return strings.Contains(err.Error(), text) })
}

// A queryRefusal is a failure of a transaction's first query that does not come from a database.
type queryRefusal struct{ error }

func (r *queryRefusal) Unwrap() error { return r.error }

// ofFirstQuery marks the error as a queryRefusal unless it has an SQLSTATE.
func ofFirstQuery(err error) error {
	if err != nil && sqlState(err) == "" {
		return &queryRefusal{err}
	}
	return err
}

// An sqlTransaction is a transaction of database/sql.
type sqlTransaction struct {
	lock    *Lock
	db      *sql.DB
	dialect Dialect
	tx      *sql.Tx
	maria   *mariaSession

	acceptsExecOnly bool

	rollback func() error // A second caller waits for the first.
	spare    func() bool  // prevents the disconnect, or reports that it has begun
	kill     func()
	killed   chan struct{}
}

func (t *sqlTransaction) begin(ctx context.Context, o txOptions) (err error) {
	options := &sql.TxOptions{Isolation: o.isolation}
	if t.dialect == MariaDB {
		t.maria, t.tx, err = beginMaria(ctx, t.db, options)
	} else {
		t.tx, err = t.db.BeginTx(ctx, options)
	}
	if err != nil {
		return err
	}
	t.rollback = sync.OnceValue(t.tx.Rollback)
	var kill string
	switch t.dialect {
	case PostgreSQL:
		kill, err = fencePostgres(ctx, t.lock, o, t.tx.ExecContext, t.tx.QueryRowContext)
	case MariaDB:
		kill, err = t.maria.fence(ctx, t.lock, o, t.tx)
	default:
		return t.lock.Fence(ctx, t.tx, t.dialect)
	}
	if refused := new(queryRefusal); t.acceptsExecOnly && errors.As(err, &refused) {
		// The fence alone rejects former holders. If the connection is broken, it fails too.
		if fenced := t.lock.Fence(ctx, t.tx, t.dialect); fenced != nil {
			return fmt.Errorf("%w (after: %w)", fenced, refused.error)
		}
		return nil
	} else if err != nil {
		return err
	}
	// A rollback waits for the running statement, and some drivers never cancel that on the server.
	t.killed = make(chan struct{})
	t.kill = func() {
		defer close(t.killed)
		go t.rollback()
		limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
		defer cancel()
		_, _ = t.db.ExecContext(limited, kill) // It may fail if the rollback was faster.
	}
	t.spare = context.AfterFunc(ctx, t.kill)
	return nil
}

func (t *sqlTransaction) explain(ctx context.Context, result error) error {
	if result == nil || t.maria == nil {
		return result
	}
	return t.maria.explain(ctx, t.tx, result)
}

func (t *sqlTransaction) commit(context.Context) error { return t.tx.Commit() }

func (t *sqlTransaction) close(ctx context.Context) (wasOver bool) {
	if t.tx == nil {
		return false
	}
	wasOver = errors.Is(t.rollback(), sql.ErrTxDone)
	killing := t.spare != nil && !t.spare()
	if t.kill != nil && !killing && !wasOver && t.rollback() != nil {
		killing = true // A driver has closed the connection, but its statement may still run.
		go t.kill()
	}
	if t.maria != nil {
		t.maria.close(ctx)
	}
	if killing {
		select {
		case <-t.killed:
		case <-time.After(databaseGrace):
		}
	}
	return wasOver
}
