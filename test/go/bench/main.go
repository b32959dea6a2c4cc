// Bench is the load of the script run beside it. For each number on its input, it measures once
// and prints one line.
//
//	bench pairs SERVERS 1         one goroutine takes and releases a lock so many times: the nanoseconds of each pair
//	bench locks SERVERS N         N goroutines lock and unlock for so many ms: pairs per second
//	bench writes SERVERS N        likewise, with writes
//	bench reads SERVERS N         likewise, with reads
//	bench crowd SERVERS N         N clients hold a lock each: the locks that are lost
//	bench writer SERVERS 1        one client writes for so many seconds: the longest write in seconds
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
)

var ctx = context.Background()

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func newClient(servers []string) *chubby.Client {
	return must(chubby.New(chubby.Config{Servers: servers, Cell: "local", TLS: "none"}))
}

func path(i int) string { return fmt.Sprint("/ls/local/go-", i) }

func chubbyPair(servers []string) func(int) {
	client := newClient(servers)
	return func(i int) { must(0, must(client.Lock(ctx, path(i))).Unlock(ctx)) }
}

func times(pair func(int)) func(int) {
	return func(count int) {
		for range count {
			began := time.Now()
			pair(0)
			fmt.Print(time.Since(began).Nanoseconds(), " ")
		}
	}
}

// rate uses a context that can be cancelled, as applications do.
func rate(client *chubby.Client, kind string, goroutines int) func(int) {
	step := map[string]func(context.Context, string){
		"locks":  func(c context.Context, p string) { must(0, must(client.Lock(c, p)).Unlock(c)) },
		"writes": func(c context.Context, p string) { must(client.Write(c, p, []byte("x"))) },
		"reads":  func(c context.Context, p string) { must(client.Read(c, p)) },
	}[kind]
	return func(ms int) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var all sync.WaitGroup
		for i := range goroutines {
			all.Go(func() { must(client.Write(ctx, path(i), nil)) })
		}
		all.Wait()
		var count atomic.Int64
		began := time.Now()
		for i := range goroutines {
			all.Go(func() {
				for p := path(i); time.Since(began).Milliseconds() < int64(ms); count.Add(1) {
					step(ctx, p)
				}
			})
		}
		all.Wait()
		fmt.Print(float64(count.Load()) / time.Since(began).Seconds())
	}
}

func crowd(servers []string, clients int) func(int) {
	const atOnce = 20
	var all sync.WaitGroup
	locks := make([]*chubby.Lock, clients)
	for first := range atOnce {
		all.Go(func() {
			for i := first; i < clients; i += atOnce {
				locks[i] = must(newClient(servers).Lock(ctx, path(i)))
			}
		})
	}
	all.Wait()
	return func(int) {
		lost := 0
		for _, lock := range locks {
			if !lock.Held() {
				lost++
			}
		}
		fmt.Print(lost)
	}
}

func writer(client *chubby.Client) func(int) {
	return func(seconds int) {
		var longest time.Duration
		for began := time.Now(); time.Since(began).Seconds() < float64(seconds); {
			sent := time.Now()
			must(client.Write(ctx, "/ls/local/written", nil))
			longest = max(longest, time.Since(sent))
			time.Sleep(10 * time.Millisecond)
		}
		fmt.Print(longest.Seconds())
	}
}

func main() {
	servers, n := strings.Split(os.Args[2], ","), must(strconv.Atoi(os.Args[3]))
	var measure func(int)
	switch os.Args[1] {
	case "pairs":
		measure = times(chubbyPair(servers))
	case "locks", "writes", "reads":
		measure = rate(newClient(servers), os.Args[1], n)
	case "writer":
		measure = writer(newClient(servers))
	case "crowd":
		measure = crowd(servers, n)
	}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); fmt.Println() {
		measure(must(strconv.Atoi(input.Text())))
	}
}
