//go:build unix

// Driver is the program by which chubby's own tests use this module. Without arguments it is the
// driver of test/conformance/driver.md. With five it is the worker of test/cell/shards/group.py.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
	"chubby.invalid/chubby.git/libchubby/go/internal/clock"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	if len(os.Args) == 6 {
		runWorker(os.Args[1], os.Args[2], os.Args[3], os.Args[4], os.Args[5])
		return
	}
	lease := time.Duration(must(strconv.Atoi(os.Getenv("LEASE_MS")))) * time.Millisecond
	client := must(chubby.New(chubby.Config{Lease: lease}))
	defer client.Close()
	fmt.Println("- ready")

	var locks sync.Map
	cancels := map[string]context.CancelFunc{}
	lockOf := func(id string) *chubby.Lock {
		lock, _ := locks.Load(id)
		return lock.(*chubby.Lock)
	}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		words := strings.Fields(input.Text())
		switch id := words[1]; words[0] {
		case "lock":
			ctx, cancel := context.WithCancel(context.Background())
			cancels[id] = cancel
			options := []chubby.Option{chubby.LockDelay(0)}
			if len(words) > 3 && words[3] == "ephemeral" {
				options = append(options, chubby.Ephemeral())
			}
			go func() {
				lock, err := client.Lock(ctx, words[2], options...)
				if err != nil {
					fmt.Println(id, "failed", strings.ReplaceAll(err.Error(), "\n", " "))
					return
				}
				locks.Store(id, lock)
				fmt.Println(id, "granted", lock.Token())
				<-lock.Context().Done()
				if cause := context.Cause(lock.Context()); errors.Is(cause, chubby.ErrLockLost) &&
					!errors.Is(cause, chubby.ErrClosed) {
					fmt.Println(id, "lost")
				}
			}()
		case "cancel":
			cancels[id]()
		case "held":
			fmt.Println(id, "held", lockOf(id).Held())
		case "unlock":
			go func() {
				_ = lockOf(id).Unlock(context.Background())
				fmt.Println(id, "released")
			}()
		case "sleep":
			clock.Skip(time.Duration(must(strconv.Atoi(words[2]))) * time.Millisecond)
			fmt.Println(id, "slept")
		}
	}
}
