// The lock holder in Go. test/lib/holders.py describes its commands.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](result T, err error) T {
	check(err)
	return result
}

func main() {
	lease := must(time.ParseDuration(os.Args[1] + "s"))
	lockDelay := must(time.ParseDuration(os.Args[2] + "s"))
	var clients []*chubby.Client
	for input := bufio.NewScanner(os.Stdin); input.Scan(); fmt.Println("ok") {
		switch command, path, _ := strings.Cut(input.Text(), " "); command {
		case "lock":
			client := must(chubby.New(chubby.Config{Lease: lease}))
			must(client.Lock(context.Background(), path, chubby.LockDelay(lockDelay)))
			clients = append(clients, client)
		case "close":
			check(clients[len(clients)-1].Close())
			clients = clients[:len(clients)-1]
		case "reopen":
			must(os.ReadFile(path))
		case "spawn":
			check(exec.Command("true").Run())
		case "collect":
			clients = nil
			runtime.GC()
			runtime.GC() // Finalizers of the first collection may have freed more objects.
		case "ping":
		default:
			log.Fatalf("unknown command %q", command)
		}
	}
}
