// The Go worker of fence_pauses_test.py, which describes the protocol. It is built in the module
// test/go/user.
package main

import (
	"bufio"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func duration(name string) time.Duration { return must(time.ParseDuration(os.Getenv(name) + "ms")) }

func increment(ctx context.Context, tx *pgx.Conn) (value int64, err error) {
	if err = tx.QueryRow(ctx, os.Getenv("QUERY")).Scan(&value, nil); err != nil {
		return 0, err
	}
	if path := os.Getenv("COPY_FILE"); path != "" {
		file := must(os.Open(path))
		defer file.Close()
		if _, err = tx.PgConn().CopyFrom(ctx, file, "COPY bulk FROM STDIN"); err != nil {
			return 0, err
		}
	}
	_, err = tx.Exec(ctx, "CALL store($1, $2, $3)", os.Getenv("COUNTER"), value+1,
		os.Getenv("PGAPPNAME"))
	return value + 1, err
}

func batch(ctx context.Context, lock *chubby.Lock, count int) error {
	// PgBouncer before 1.21 does not support named prepared statements.
	db := must(pgx.Connect(ctx, "default_query_exec_mode=exec"))
	defer db.Close(ctx)
	var value int64
	work := func(ctx context.Context, tx pgx.Tx) (err error) {
		value, err = increment(ctx, tx.Conn())
		return err
	}
	for range count {
		err := chubby.TransactPgx(ctx, lock, db.Begin, work, chubby.IdleTimeout(duration("IDLE_MS")))
		if err != nil {
			return err
		}
		fmt.Println("committed", value)
	}
	return nil
}

// take runs one transaction of database/sql.
func take(ctx context.Context, lock *chubby.Lock, db *sql.Conn) (value int64, err error) {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return 0, err
	}
	defer tx.Rollback()
	err = lock.TakeFence(ctx, tx, chubby.PostgreSQL, chubby.IdleTimeout(duration("IDLE_MS")))
	if err != nil {
		return 0, err
	}
	var failure error // Raw would wait for the open transaction if it saw a broken connection.
	err = db.Raw(func(conn any) error {
		value, failure = increment(ctx, conn.(*stdlib.Conn).Conn())
		return nil
	})
	if err = errors.Join(err, failure); err != nil {
		return 0, err
	}
	return value, tx.Commit()
}

func takeBatch(ctx context.Context, lock *chubby.Lock, count int) error {
	pool := must(sql.Open("pgx", "default_query_exec_mode=exec"))
	defer pool.Close()
	db := must(pool.Conn(ctx))
	defer db.Close()
	for range count {
		value, err := take(ctx, lock, db)
		if err != nil {
			return err
		}
		fmt.Println("committed", value)
	}
	return nil
}

func main() {
	run := batch
	if len(os.Args) > 1 {
		run = takeBatch
	}
	ctx := context.Background()
	client := must(chubby.New(chubby.Config{Lease: duration("LEASE_MS")}))
	defer client.Close()
	lock := must(client.Lock(ctx, os.Getenv("LOCK"), chubby.LockDelay(0)))
	fmt.Println("held")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if err := run(ctx, lock, must(strconv.Atoi(lines.Text()))); err != nil {
			log.Print(err)
			fmt.Println("failed")
		} else {
			fmt.Println("done")
		}
	}
}
