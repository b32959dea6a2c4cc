package chubby_test

import (
	"context"
	"database/sql"
	"errors"
	"log"
	"strconv"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
)

// The examples take these from the rest of the program.
var (
	ctx    context.Context
	client *chubby.Client
	db     *sql.DB
	serve  func(ctx context.Context, token int64) error
)

func Example() {
	client, err := chubby.New(chubby.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	wait, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	lock, err := client.Lock(wait, "/ls/local/job")
	if err != nil {
		log.Print(err)
		return
	}
	defer lock.Unlock(ctx)
	log.Print(serve(lock.Context(), lock.Token()))
}

func ExampleClient_Lead() {
	log.Print(client.Lead(ctx, "/ls/local/database", "db1:5432",
		func(ctx context.Context, lock *chubby.Lock) error { return serve(ctx, lock.Token()) }))
}

func ExampleClient_Shards() {
	log.Print(client.Shards(ctx, "/ls/local/orders", 64,
		func(ctx context.Context, shard int, lock *chubby.Lock) error {
			log.Print("order-4711 is here: ", chubby.ShardOf("order-4711", 64) == shard)
			return serve(ctx, lock.Token())
		}))
}

func ExampleLock_TransactContext() {
	lock, err := client.Lock(ctx, "/ls/local/job", chubby.LockDelay(0))
	if err != nil {
		log.Fatal(err)
	}
	defer lock.Unlock(ctx)
	err = lock.TransactContext(ctx, db, chubby.PostgreSQL, func(ctx context.Context, tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, "UPDATE counter SET value = value + 1")
		return err
	})
	if errors.Is(err, chubby.ErrStaleToken) || errors.Is(err, chubby.ErrLockLost) {
		log.Print("somebody else may have the lock now")
	}
}

func ExampleClient_Watch() {
	for file, err := range client.Watch(ctx, "/ls/local/app/config") {
		if err != nil {
			log.Fatal(err)
		} else if file != nil {
			log.Printf("the settings are %s", file.Data)
		}
	}
}

func ExampleClient_WriteIf() {
	for {
		file, err := client.Read(ctx, "/ls/local/counter")
		if err != nil {
			log.Fatal(err)
		}
		count, _ := strconv.Atoi(string(file.Data))
		_, err = client.WriteIf(ctx, "/ls/local/counter", []byte(strconv.Itoa(count+1)), file.Generation)
		if !errors.Is(err, chubby.ErrGeneration) {
			break
		}
	}
}
