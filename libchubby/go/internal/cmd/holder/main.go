// Holder is the Go counterpart of test/fleet/holder.c.
//
//	holder PATH
//
// It holds that lock with default settings until it is killed. It prints "held", then "lapsed" if it
// is told to stop, and "expired" if it also loses its session. If it cannot acquire the lock, it
// prints "failed MESSAGE". LEASE_MS and CALL_MS have the same meaning as for the C program.
package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
)

func check(err error) {
	if err != nil {
		fmt.Println("failed", strings.ReplaceAll(err.Error(), "\n", " "))
		os.Exit(1)
	}
}

func setting(name string) time.Duration {
	ms, _ := strconv.Atoi(os.Getenv(name))
	return time.Duration(ms) * time.Millisecond
}

func main() {
	if len(os.Args) != 2 {
		fmt.Println("failed usage: holder PATH")
		os.Exit(64)
	}
	client, err := chubby.New(chubby.Config{Lease: setting("LEASE_MS"),
		Logger: slog.New(slog.DiscardHandler)})
	check(err)
	lock, err := client.Lock(context.Background(), os.Args[1])
	check(err)
	fmt.Println("held")
	go func() {
		for pause := setting("CALL_MS"); pause > 0; time.Sleep(pause) {
			_, _ = client.Read(context.Background(), os.Args[1])
		}
	}()
	<-lock.Context().Done()
	fmt.Println("lapsed")
	for client.ConnectionState() != chubby.Idle {
		time.Sleep(time.Second)
	}
	fmt.Println("expired")
}
