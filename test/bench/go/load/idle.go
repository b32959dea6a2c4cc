package main

import (
	"fmt"
	"sync"

	chubby "chubby.invalid/chubby.git/libchubby/go"
)

// So many clients connect at the same time.
const openers = 8

// hold keeps a lock with each of count new clients, until the next line of input.
func hold(servers string, count int) {
	clients, locks := make([]chubbyClient, count), make([]*chubby.Lock, count)
	var all sync.WaitGroup
	for first := range openers {
		all.Go(func() {
			for i := first; i < count; i += openers {
				clients[i] = connect(servers).(chubbyClient)
				locks[i] = must(clients[i].Lock(ctx, fmt.Sprint("/ls/local/idle-", i)))
			}
		})
	}
	all.Wait()
	fmt.Println(count)
	must(fmt.Scan(new(string)))
	for i, lock := range locks {
		// A holder that has lost its lock would have made the sample cheaper.
		check(lock.Context().Err())
		all.Go(func() { clients[i].Close() })
	}
	all.Wait()
}
