//go:build unix

package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	chubby "chubby.invalid/chubby.git/libchubby/go"
)

// acquire runs the commands lock and slot.
func acquire(ctx context.Context, client *chubby.Client, words []string) (*chubby.Lock, error) {
	if words[0] == "lock" {
		return client.Lock(ctx, words[2], optionsOf(words)...)
	}
	semaphore := client.Semaphore(words[2], must(strconv.Atoi(words[3])))
	take := semaphore.Acquire
	if words[len(words)-1] == "try" {
		take = semaphore.TryAcquire
	}
	slot, err := take(ctx, chubby.LockDelay(0), chubby.Owner(words[1]))
	if err != nil {
		return nil, err
	}
	return slot.Lock, nil
}

// obeyDiscovery runs the commands register and members.
func obeyDiscovery(ctx context.Context, client *chubby.Client, words []string) {
	id, path := words[1], words[2]
	if words[0] == "register" {
		registration, err := client.Register(ctx, path,
			chubby.Member{Name: strings.TrimPrefix(words[3], "-"), Value: words[4]})
		if err != nil {
			failed(id, err)
			return
		}
		fmt.Println(id, "written")
		<-ctx.Done()
		_ = registration.Close(context.Background())
		fmt.Println(id, "released")
		return
	}
	for members, err := range client.WatchMembers(ctx, path) {
		if err != nil {
			failed(id, err)
			return
		}
		var line strings.Builder
		for _, member := range members {
			line.WriteString(" " + member.Name + "=" + member.Value)
		}
		fmt.Println(id, "members"+line.String())
	}
}
