// Holder holds etcd locks for test/bench/takeover.
//
//	holder SERVERS TTL_SECONDS
//
// The program supports the commands lock and close of test/lib/holders.py.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"

	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	ttl, err := strconv.Atoi(os.Args[2])
	check(err)
	client, err := etcd.New(etcd.Config{Endpoints: strings.Split(os.Args[1], ",")})
	check(err)
	var session *concurrency.Session
	for input := bufio.NewScanner(os.Stdin); input.Scan(); fmt.Println("ok") {
		if path, locks := strings.CutPrefix(input.Text(), "lock "); locks {
			session, err = concurrency.NewSession(client, concurrency.WithTTL(ttl))
			check(err)
			check(concurrency.NewMutex(session, path).Lock(context.Background()))
		} else {
			check(session.Close())
		}
	}
}
