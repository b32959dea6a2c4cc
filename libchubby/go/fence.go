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
//
// Fence sets no timeout, does not evict a former holder, and cannot be evicted. So a holder that is
// paused in its transaction blocks its successors. Prefer [Lock.TransactContext] or [Lock.TakeFence],
// unless the lock is released before the commit.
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
	return l.fenceError(err, stale)
}

func (l *Lock) fenceError(err error, stale bool) error {
	if stale {
		err = fail(ErrStaleToken, "the database has seen a newer token than %d: %w", l.token, err)
	}
	return about("fence", l.FenceName(), err)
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
