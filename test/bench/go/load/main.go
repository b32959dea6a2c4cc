// Load generates the load of test/bench/compare with the Go client or the HTTP API of chubby or
// of etcd.
//
//	load chubby|etcd|chubby-http|etcd-http SERVERS
//	load chubby-tls|etcd-tls SERVERS CERTIFICATES
//
// CERTIFICATES is a client's directory from `chubby pki issue`.
//
// The program reads commands from standard input; generators.py describes them.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"

	chubby "chubby.invalid/chubby.git/libchubby/go"
)

const writeInterval = 10 * time.Millisecond

var (
	ctx   = context.Background()
	value = strings.Repeat("x", 100)
	names atomic.Int64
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

// A locker has one connection.
type locker interface {
	lockAndUnlock(name string, options ...chubby.Option)
	Close() error
}

// A client has one session.
type client interface {
	locker
	write(name string) error
	read(name string, mayBeStale bool)
}

type chubbyClient struct{ *chubby.Client }

func (c chubbyClient) lockAndUnlock(name string, options ...chubby.Option) {
	check(must(c.Lock(ctx, "/ls/local/"+name, options...)).Unlock(ctx))
}

func (c chubbyClient) write(name string) error {
	_, err := c.Write(ctx, "/ls/local/"+name, []byte(value))
	return err
}

func (c chubbyClient) read(name string, _ bool) { must(c.Read(ctx, "/ls/local/"+name)) }

type etcdClient struct {
	*etcd.Client
	session *concurrency.Session
}

// An etcd lock is always ephemeral.
func (c etcdClient) lockAndUnlock(name string, _ ...chubby.Option) {
	mutex := concurrency.NewMutex(c.session, name)
	check(mutex.Lock(ctx))
	check(mutex.Unlock(ctx))
}

func (c etcdClient) write(name string) error {
	_, err := c.Put(ctx, name, value)
	return err
}

func (c etcdClient) read(name string, mayBeStale bool) {
	if mayBeStale {
		must(c.Get(ctx, name, etcd.WithSerializable()))
	} else {
		must(c.Get(ctx, name))
	}
}

func connect(servers string) client {
	list := strings.Split(servers, ",")
	system, hasTLS := strings.CutSuffix(os.Args[1], "-tls")
	certificates := "none"
	if hasTLS {
		certificates = os.Args[3]
	}
	if system == "chubby" {
		config := chubby.Config{Servers: list, Cell: "local", TLS: certificates}
		return chubbyClient{must(chubby.New(config))}
	}
	config := etcd.Config{Endpoints: list, Logger: zap.NewNop()}
	if hasTLS {
		config.TLS = must(transport.TLSInfo{
			TrustedCAFile: filepath.Join(certificates, "ca.crt"),
			CertFile:      filepath.Join(certificates, "tls.crt"),
			KeyFile:       filepath.Join(certificates, "tls.key"),
		}.ClientConfig())
	}
	c := must(etcd.New(config))
	return etcdClient{c, must(concurrency.NewSession(c))}
}

func prepare(server string, number int) locker {
	switch os.Args[1] {
	case "chubby-http":
		return chubbyHTTP{dial(server)}
	case "etcd-http":
		return newEtcdHTTP(dial(server))
	}
	c := connect(server)
	check(c.write(fmt.Sprint("key-", number)))
	return c
}

func operation(c locker, work string, worker int) func() {
	lock, key := fmt.Sprint("lock-", worker), fmt.Sprint("key-", worker)
	return map[string]func(){
		"lock":       func() { c.lockAndUnlock(lock) },
		"new-name":   func() { c.lockAndUnlock(fmt.Sprint("order-", names.Add(1)), chubby.Ephemeral()) },
		"contend":    func() { c.lockAndUnlock("contended") },
		"write":      func() { check(c.(client).write(key)) },
		"read":       func() { c.(client).read(key, false) },
		"stale-read": func() { c.(client).read(key, true) },
	}[work]
}

func measure(clients []locker, work string, workers int, window time.Duration) {
	var all sync.WaitGroup
	from := time.Now()
	times := make([][]time.Duration, workers)
	for i := range workers {
		step := operation(clients[i%len(clients)], work, i)
		all.Go(func() {
			for len(times[i]) == 0 || time.Since(from) < window {
				began := time.Now()
				step()
				times[i] = append(times[i], time.Since(began))
			}
		})
	}
	all.Wait()
	elapsed := time.Since(from)
	sorted := slices.Concat(times...)
	slices.Sort(sorted)
	n := len(sorted)
	fmt.Println(n, elapsed.Nanoseconds(), sorted[n/2].Nanoseconds(), sorted[n*99/100].Nanoseconds())
}

func outage() {
	c := connect(os.Args[2])
	defer c.Close()
	check(c.write("key-0"))
	var signalled, recovered atomic.Bool
	var mutex sync.Mutex
	var longest time.Duration
	last := time.Now()
	fmt.Println(0)
	go func() {
		must(fmt.Scan(new(string)))
		signalled.Store(true)
	}()
	for ; !recovered.Load(); time.Sleep(writeInterval) {
		isLate := signalled.Load()
		go func() {
			if c.write("key-0") != nil {
				return
			}
			mutex.Lock()
			defer mutex.Unlock()
			longest, last = max(longest, time.Since(last)), time.Now()
			recovered.CompareAndSwap(false, isLate)
		}()
	}
	mutex.Lock()
	defer mutex.Unlock()
	fmt.Println(longest.Nanoseconds())
}

func main() {
	var clients []locker
	for {
		var command, server string
		var workers, connections int
		var window time.Duration
		if _, err := fmt.Scan(&command); err != nil {
			return
		}
		switch command {
		case "connect":
			must(fmt.Scan(&server, &connections))
			for _, c := range clients {
				c.Close()
			}
			clients = make([]locker, connections)
			for i := range clients {
				clients[i] = prepare(server, i)
			}
			fmt.Println(connections)
		case "hold":
			must(fmt.Scan(&server, &connections))
			hold(server, connections)
			fmt.Println(0)
		case "outage":
			outage()
		default:
			must(fmt.Scan(&workers, &connections, &window))
			measure(clients[:connections], command, workers, window)
		}
	}
}
