// The Go worker of fence_pauses_test.py, which describes the protocol. It is built in the module
// test/go/user.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
	"github.com/jackc/pgx/v5"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func duration(name string) time.Duration { return must(time.ParseDuration(os.Getenv(name) + "ms")) }

func increment(ctx context.Context, tx pgx.Tx) (value int64, err error) {
	if err = tx.QueryRow(ctx, os.Getenv("QUERY")).Scan(&value, nil); err != nil {
		return 0, err
	}
	if path := os.Getenv("COPY_FILE"); path != "" {
		file := must(os.Open(path))
		defer file.Close()
		if _, err = tx.Conn().PgConn().CopyFrom(ctx, file, "COPY bulk FROM STDIN"); err != nil {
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
		value, err = increment(ctx, tx)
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

func main() {
	ctx := context.Background()
	client := must(chubby.New(chubby.Config{Lease: duration("LEASE_MS")}))
	defer client.Close()
	lock := must(client.Lock(ctx, os.Getenv("LOCK"), chubby.LockDelay(0)))
	fmt.Println("held")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if err := batch(ctx, lock, must(strconv.Atoi(lines.Text()))); err != nil {
			log.Print(err)
			fmt.Println("failed")
		} else {
			fmt.Println("done")
		}
	}
}
