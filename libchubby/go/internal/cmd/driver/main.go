//go:build unix

// Driver is the program by which chubby's own tests use this module. With five arguments it is the
// worker of test/cell/shards/group.py. Otherwise it is the driver of test/conformance/driver.md.
package main

import (
	"bufio"
	"context"
	"encoding/hex"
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

func failed(id string, err error) {
	fmt.Println(id, "failed", strings.ReplaceAll(err.Error(), "\n", " "))
}

func optionsOf(words []string) []chubby.Option {
	if words[len(words)-1] == "ephemeral" {
		return []chubby.Option{chubby.LockDelay(0), chubby.Ephemeral()}
	}
	return []chubby.Option{chubby.LockDelay(0)}
}

func main() {
	if len(os.Args) == 6 {
		runWorker(os.Args[1], os.Args[2], os.Args[3], os.Args[4], os.Args[5])
		return
	}
	lease := time.Duration(must(strconv.Atoi(os.Getenv("LEASE_MS")))) * time.Millisecond
	client := must(chubby.New(chubby.Config{Lease: lease}))
	fmt.Println("- ready")
	if len(os.Args) == 4 {
		serve(client, os.Args[1], os.Args[2], os.Args[3])
		return // As after log.Fatal(client.Lead(...)), the client is not closed.
	}
	defer client.Close()

	var locks sync.Map
	cancels := map[string]context.CancelFunc{}
	lockOf := func(id string) *chubby.Lock {
		lock, _ := locks.Load(id)
		return lock.(*chubby.Lock)
	}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		words := strings.Fields(input.Text())
		switch id := words[1]; words[0] {
		case "lock", "slot":
			ctx, cancel := context.WithCancel(context.Background())
			cancels[id] = cancel
			go func() {
				lock, err := acquire(ctx, client, words)
				if errors.Is(err, chubby.ErrBusy) {
					fmt.Println(id, "busy")
					return
				}
				if err != nil {
					failed(id, err)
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
		case "try":
			go try(client, id, words[2], words[3], optionsOf(words))
		case "write":
			ctx, cancel := context.WithCancel(context.Background())
			cancels[id] = cancel
			go write(ctx, client, id, words[2], words[3])
		case "claim", "extend", "release":
			ctx, cancel := context.WithCancel(context.Background())
			cancels[id] = cancel
			go obeyClaim(ctx, client, words)
		case "left":
			fmt.Println(id, "left", latestClaim.Load().Remaining().Milliseconds())
		case "key":
			fmt.Println(id, "name", chubby.KeyName(string(must(hex.DecodeString(words[2][1:])))))
		case "register", "members":
			ctx, cancel := context.WithCancel(context.Background())
			cancels[id] = cancel
			go obeyDiscovery(ctx, client, words)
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
