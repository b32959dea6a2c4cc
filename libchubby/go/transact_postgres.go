package chubby

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"encoding/binary"
	"fmt"
	"time"
)

// The fence's row does not show who has locked it. So each transaction publishes its lock and token
// in three advisory locks, whose keys come from a hash of the fence name. Two shared ones carry the
// halves of the token. The exclusive one shows without a wait whether the fence is occupied. If it
// is not, this statement passes the fence at once.
const postgresEnter = `SELECT pg_backend_pid(), (extract(epoch FROM now()) * 1000000)::bigint,
	CASE WHEN pg_try_advisory_xact_lock($3::bigint)
		THEN chubby.fence($1::text, $2::bigint)::text IS NOT NULL ELSE false END
FROM (SELECT pg_try_advisory_xact_lock_shared($4::int, ($2::bigint >> 31)::int),
	pg_try_advisory_xact_lock_shared($5::int, ($2::bigint & 2147483647)::int),
	CASE WHEN $6::int > 0 AND current_setting('idle_in_transaction_session_timeout')::interval
			NOT BETWEEN interval '1ms' AND $6::int * interval '1ms'
		THEN set_config('idle_in_transaction_session_timeout', $6::int::text, true) END
	OFFSET 0) AS prepared`

// This disconnects the transactions of older holders, and then waits for the fence to be free.
const postgresEvict = `DO $$ DECLARE older int; BEGIN
	FOR older IN
		WITH marks AS (SELECT * FROM pg_locks WHERE locktype = 'advisory' AND objsubid = 2
			AND database = (SELECT oid FROM pg_database WHERE datname = current_database()))
		SELECT pid FROM marks high JOIN marks low USING (pid)
		WHERE high.classid = %d AND low.classid = %d AND pid <> pg_backend_pid()
			AND (high.objid::bigint << 31) + low.objid::bigint < %d
	LOOP
		BEGIN
			PERFORM pg_terminate_backend(older);
		EXCEPTION WHEN insufficient_privilege THEN NULL;
		END;
	END LOOP;
	PERFORM pg_advisory_xact_lock(%d);
END $$`

// The start time spares later transactions of the connection. A transaction that is not running a
// statement is left to the ordinary rollback.
const postgresKill = `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
WHERE pid = %d AND (extract(epoch FROM xact_start) * 1000000)::bigint = %d AND state = 'active'`

// fencePostgres passes the fence, and returns a statement that ends the transaction from outside.
func fencePostgres[Tag any, Row PgxRow](ctx context.Context, l *Lock, o txOptions,
	exec func(context.Context, string, ...any) (Tag, error),
	query func(context.Context, string, ...any) Row) (kill string, err error) {
	name := l.FenceName()
	hash := sha256.Sum256([]byte(name))
	key := int64(binary.BigEndian.Uint64(hash[:]) >> 1)
	high := int32(binary.BigEndian.Uint32(hash[8:])>>1) | 1
	low := int32(binary.BigEndian.Uint32(hash[12:])>>1) &^ 1
	var pid, began int64
	var passed bool
	err = ofFirstQuery(query(ctx, postgresEnter, name, l.token, key, high, low,
		(o.idle+time.Millisecond-1).Milliseconds()).Scan(&pid, &began, &passed))
	if err == nil && !passed {
		if _, err = exec(ctx, fmt.Sprintf(postgresEvict, high, low, l.token, key)); err == nil {
			_, err = exec(ctx, fenceStatements[PostgreSQL], name, l.token)
		}
	}
	return fmt.Sprintf(postgresKill, pid, began), l.fenceError(err, sqlState(err) == "CHF01")
}

// joinPostgres applies all options to a transaction that has begun, and passes the fence.
func joinPostgres[Tag any, Row PgxRow](ctx context.Context, l *Lock, o txOptions,
	exec func(context.Context, string, ...any) (Tag, error),
	query func(context.Context, string, ...any) Row) (err error) {
	if o.isolation != sql.LevelDefault {
		_, err = exec(ctx, "SET TRANSACTION ISOLATION LEVEL "+o.isolation.String())
	}
	if err == nil {
		_, err = fencePostgres(ctx, l, o, exec, query)
	}
	return err
}

// TakeFence is [Lock.Fence] with the protection against paused holders of [Lock.TransactContext],
// for a PostgreSQL transaction that you or a framework have begun. It sets the [IdleTimeout], and
// disconnects the transactions of older holders that block the fence. Newer holders disconnect this
// transaction in turn, so commit before you release the lock.
//
// Only the database judges the token: a lost lock passes until a newer holder has. Run the
// statements that follow under [Lock.Context].
//
// For a dialect other than [PostgreSQL], the error is [ErrInvalid]. After any error, the
// transaction has been rolled back, so that its later statements fail with [sql.ErrTxDone].
func (l *Lock) TakeFence(ctx context.Context, tx *sql.Tx, dialect Dialect, opts ...TxOption) error {
	return l.takeFence(ctx, tx, dialect, l.session.client.settings.Lease, opts)
}

func (l *Lock) takeFence(ctx context.Context, tx *sql.Tx, dialect Dialect, lease time.Duration,
	opts []TxOption) error {
	o, err := l.txOptions(lease, opts)
	if dialect != PostgreSQL {
		err = l.fenceError(fail(ErrInvalid,
			"TakeFence supports only PostgreSQL: use TransactContext or Fence"), false)
	} else if err == nil {
		err = joinPostgres(ctx, l, o, tx.ExecContext, tx.QueryRowContext)
	}
	if err != nil {
		// An error that the server has not seen, such as the end of ctx, leaves tx writable.
		_ = tx.Rollback()
	}
	return err
}

// PgxRow describes pgx.Row, so that this module need not import pgx.
type PgxRow interface{ Scan(dest ...any) error }

// PgxTx describes pgx.Tx. The compiler infers the type arguments.
type PgxTx[Tag any, Row PgxRow] interface {
	Exec(ctx context.Context, sql string, args ...any) (Tag, error)
	QueryRow(ctx context.Context, sql string, args ...any) Row
	Commit(ctx context.Context) error
	Rollback(ctx context.Context) error
}

// FencePgx is [Lock.Fence] for a transaction of native pgx. It also applies the options, and
// protects against paused holders as [Lock.TransactContext] does. Run the statements that follow
// under [Lock.Context].
//
//	err := chubby.FencePgx(ctx, lock, tx)
func FencePgx[Tx PgxTx[Tag, Row], Tag any, Row PgxRow](ctx context.Context, lock *Lock, tx Tx,
	opts ...TxOption) error {
	o, err := lock.txOptions(lock.session.client.settings.Lease, opts)
	if err != nil {
		return err
	}
	return joinPostgres(ctx, lock, o, tx.Exec, tx.QueryRow)
}

// TransactPgx is [Lock.TransactContext] for native pgx. Pass it the Begin method of a pool or a
// connection. Work must run its statements under the context that it is given.
//
//	err := chubby.TransactPgx(ctx, lock, pool.Begin, work)
func TransactPgx[Tx PgxTx[Tag, Row], Tag any, Row PgxRow](ctx context.Context, lock *Lock,
	begin func(context.Context) (Tx, error), work func(ctx context.Context, tx Tx) error,
	opts ...TxOption) error {
	t := &pgxTransaction[Tx, Tag, Row]{lock: lock, open: begin}
	return lock.transact(ctx, t, opts, func(ctx context.Context) error { return work(ctx, t.tx) })
}

type pgxTransaction[Tx PgxTx[Tag, Row], Tag any, Row PgxRow] struct {
	lock  *Lock
	open  func(context.Context) (Tx, error)
	tx    Tx
	begun bool
}

func (t *pgxTransaction[Tx, Tag, Row]) begin(ctx context.Context, o txOptions) (err error) {
	if t.tx, err = t.open(ctx); err != nil {
		return err
	}
	t.begun = true
	return joinPostgres(ctx, t.lock, o, t.tx.Exec, t.tx.QueryRow)
}

func (t *pgxTransaction[Tx, Tag, Row]) commit(ctx context.Context) error { return t.tx.Commit(ctx) }

func (t *pgxTransaction[Tx, Tag, Row]) close(ctx context.Context) (wasOver bool) {
	if !t.begun {
		return false
	}
	// An interrupted rollback closes the connection, so the limit starts only when ctx has ended.
	limited, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { sleep(limited, databaseGrace); cancel() })()
	err := t.tx.Rollback(limited)
	return err != nil && err.Error() == "tx is closed" // This is pgx.ErrTxClosed.
}
