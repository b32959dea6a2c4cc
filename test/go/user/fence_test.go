// This module uses the client with real drivers of databases, which the client must not require.
// go_test.py starts the databases.
package user

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"testing"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/lib/pq"
	_ "github.com/mattn/go-sqlite3"

	chubby "chubby.invalid/chubby.git/libchubby/go"
	"chubby.invalid/chubby.git/libchubby/go/chubbytest"
)

func TestFence(t *testing.T) {
	ctx, client := t.Context(), chubbytest.Start(t, chubbytest.Options{}).Client(t)
	for driver, dialect := range map[string]chubby.Dialect{
		"postgres": chubby.PostgreSQL, "mysql": chubby.MariaDB, "sqlite3": chubby.SQLite} {
		t.Run(driver, func(t *testing.T) {
			is := func(err, want error) {
				t.Helper()
				if !errors.Is(err, want) {
					t.Fatalf("got the error %v, want %v", err, want)
				}
			}
			db, err := sql.Open(driver, os.Getenv("DSN_"+driver))
			is(err, nil)
			defer db.Close()
			count := func(tx *sql.Tx) error {
				_, err := tx.Exec("UPDATE number SET value = value + 1")
				return err
			}
			old, err := client.Lock(ctx, "/ls/local/job")
			is(err, nil)
			is(old.Transact(ctx, db, dialect, count), nil)
			is(old.Transact(ctx, db, dialect, func(tx *sql.Tx) error {
				return errors.Join(count(tx), os.ErrInvalid)
			}), os.ErrInvalid)
			is(old.Unlock(ctx), nil)
			is(old.Transact(ctx, db, dialect, count), chubby.ErrUnlocked)

			next, err := client.Lock(ctx, "/ls/local/job")
			is(err, nil)
			defer next.Unlock(context.Background())
			is(next.Transact(ctx, db, dialect, count), nil)
			tx, err := db.Begin()
			is(err, nil)
			is(old.Fence(ctx, tx, dialect), chubby.ErrStaleToken)
			is(tx.Rollback(), nil)
			if err := next.Fence(ctx, tx, dialect); err == nil || errors.Is(err, chubby.ErrStaleToken) {
				t.Fatal("another failure gives", err)
			}

			var value int
			if is(db.QueryRow("SELECT value FROM number").Scan(&value), nil); value != 2 {
				t.Fatal("the counter is", value)
			}
		})
	}
}
