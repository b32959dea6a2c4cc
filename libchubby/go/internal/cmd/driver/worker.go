//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
)

func runWorker(path, count, name, lease, lockDelay string) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	reports := must(os.OpenFile("log", os.O_WRONLY|os.O_APPEND, 0))
	client := must(chubby.New(chubby.Config{Lease: must(time.ParseDuration(lease + "s"))}))
	err := client.Shards(ctx, path, must(strconv.Atoi(count)),
		func(ctx context.Context, shard int, lock *chubby.Lock) error {
			if _, err := os.Stat("fail-" + name); err == nil {
				return errors.New("the test makes this worker fail")
			}
			work(ctx, shard, lock, func(what string, more any) {
				fmt.Fprintln(reports, what, shard, lock.Token(), name, more)
			})
			return nil
		}, chubby.WorkerName(name), chubby.LockDelay(must(time.ParseDuration(lockDelay+"s"))))
	_ = client.Close()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func work(ctx context.Context, shard int, lock *chubby.Lock, report func(string, any)) {
	has := func(what string) bool {
		_, err := os.Stat(fmt.Sprint(what, "-", shard))
		return err == nil
	}
	report("begin", lock.Sequencer())
	if !has("quit") {
		for has("count") && ctx.Err() == nil {
			countOnce(fmt.Sprint("count-", shard), lock.Token(), report)
		}
		if <-ctx.Done(); errors.Is(context.Cause(ctx), chubby.ErrLockLost) {
			report("told", "lost")
		} else {
			report("told", "hand-over")
		}
	}
	for has("linger") {
		time.Sleep(20 * time.Millisecond)
	}
	report("end", "-")
}

// countOnce writes whatever has become of the shard since its read: only the fence protects that.
func countOnce(file string, token int64, report func(string, any)) {
	var value int
	passed := fenced(file, token, func() {
		value = must(strconv.Atoi(strings.TrimSpace(string(must(os.ReadFile(file)))))) + 1
	})
	time.Sleep(100*time.Millisecond + rand.N(400*time.Millisecond))
	if passed && fenced(file, token, func() {
		must(0, os.WriteFile(file+".part-go", fmt.Appendln(nil, value), 0o666))
		must(0, os.Rename(file+".part-go", file))
	}) {
		report("wrote", value)
	}
}

// fenced is the fence of a file in docs/fences.md.
func fenced(file string, token int64, use func()) bool {
	fence := must(os.OpenFile(file+".fence", os.O_RDWR|os.O_CREATE, 0o666))
	defer fence.Close()
	must(0, syscall.Flock(int(fence.Fd()), syscall.LOCK_EX))
	seen, _ := strconv.ParseInt(strings.TrimSpace(string(must(io.ReadAll(fence)))), 10, 64)
	if seen > token {
		return false
	}
	must(fence.WriteAt(fmt.Appendf(nil, "%020d\n", token), 0))
	use()
	return true
}
