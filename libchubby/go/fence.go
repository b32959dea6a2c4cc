package chubby

import (
	"context"
	"database/sql"
	"errors"
	"reflect"
)

// A Dialect names a kind of database, in which "chubby fence install" has installed the fence.
type Dialect int

// These are the databases that have a fence. Any of their drivers for database/sql will do.
const (
	PostgreSQL Dialect = iota + 1
	MariaDB
	SQLite
)

var fenceStatements = map[Dialect]string{
	PostgreSQL: "CALL chubby.enter_fence($1, $2)",
	MariaDB:    "CALL chubby.fence(?, ?)",
	SQLite:     "INSERT INTO chubby_fence VALUES (?, ?)",
}

// Fence shows the lock's token to the database. It must be the first statement of the transaction.
// From then on the database refuses all older holders, and a newer one waits until the transaction
// has ended. If it has seen a newer token, the error is [ErrStaleToken]. Roll back after any error.
func (l *Lock) Fence(ctx context.Context, tx *sql.Tx, dialect Dialect) error {
	statement, name := fenceStatements[dialect], l.FenceName()
	if statement == "" {
		return about("fence", name, fail(ErrInvalid, "want PostgreSQL, MariaDB or SQLite"))
	}
	_, err := tx.ExecContext(ctx, statement, name, l.token)
	if err == nil {
		return nil
	}
	stale := sqlState(err) == "CHF01"
	if dialect == SQLite { // Its triggers have no codes, and their failure keeps the transaction.
		_ = tx.QueryRowContext(ctx, "SELECT count(*) > 0 FROM chubby_fences WHERE token > ? AND "+
			"lock IN (?, (SELECT alias FROM chubby_aliases WHERE lock = ?))",
			l.token, name, name).Scan(&stale)
	}
	if stale {
		err = fail(ErrStaleToken, "the database has seen a newer token than %d: %w", l.token, err)
	}
	return about("fence", name, err)
}

// Transact runs work in a transaction that begins with [Lock.Fence], and commits it if work returns
// nil. The transaction is rolled back if ctx ends, or the lock is lost.
func (l *Lock) Transact(ctx context.Context, db *sql.DB, dialect Dialect,
	work func(tx *sql.Tx) error) (err error) {
	held, end := l.within(ctx)
	defer end(nil)
	defer func() {
		if err != nil && !l.Held() && !isAny(err, ErrLockLost, ErrUnlocked) {
			err = fail(context.Cause(l.ctx), "%w; %v", err, context.Cause(l.ctx))
		}
	}()
	if err := held.Err(); err != nil {
		return err
	}
	tx, err := db.BeginTx(held, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := l.Fence(held, tx, dialect); err != nil {
		return err
	}
	if err := work(tx); err != nil {
		return err
	}
	return tx.Commit()
}

// sqlState finds the code without importing a driver. Those for PostgreSQL have a method, and the
// one for MariaDB has a field.
func sqlState(err error) string {
	var coded interface{ SQLState() string }
	if errors.As(err, &coded) {
		return coded.SQLState()
	}
	for ; err != nil; err = errors.Unwrap(err) {
		if v := reflect.Indirect(reflect.ValueOf(err)); v.Kind() == reflect.Struct {
			if field := v.FieldByName("SQLState"); field.IsValid() {
				if state, ok := field.Interface().([5]byte); ok {
					return string(state[:])
				}
			}
		}
	}
	return ""
}
