//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
)

func try(client *chubby.Client, id, path, ms string, options []chubby.Option) {
	wait := must(time.ParseDuration(ms + "ms"))
	limit := must(time.ParseDuration(os.Getenv("CALL_MS") + "ms"))
	ctx, cancel := context.WithTimeout(context.Background(), wait+limit)
	defer cancel()
	switch lock, err := client.TryLockFor(ctx, path, wait, options...); {
	case err == nil:
		fmt.Println(id, "granted", lock.Token())
	case errors.Is(err, chubby.ErrBusy),
		errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, chubby.ErrUnavailable):
		fmt.Println(id, "busy")
	default:
		failed(id, err)
	}
}

func write(ctx context.Context, client *chubby.Client, id, path, text string) {
	if _, err := client.Write(ctx, path, []byte(text)); err != nil {
		failed(id, err)
	} else {
		fmt.Println(id, "written")
	}
}

// serve is the driver's service mode.
func serve(client *chubby.Client, recipe, path, checkpoint string) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	work := func(ctx context.Context, lock *chubby.Lock) error {
		fmt.Println("work granted", lock.Token())
		<-ctx.Done()
		fmt.Println("work stopping")
		var text string
		must(fmt.Scanln(&text))
		write(lock.Context(), client, "work", checkpoint, text)
		return nil
	}
	var err error
	if recipe == "shards" {
		err = client.Shards(ctx, path, 1, func(ctx context.Context, _ int, l *chubby.Lock) error {
			return work(ctx, l)
		}, chubby.LockDelay(0))
	} else {
		err = client.Lead(ctx, path, "driver", work, chubby.LockDelay(0))
	}
	if err != nil {
		log.Fatal(err)
	}
}
