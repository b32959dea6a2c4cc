package chubby_test

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

type work = func(context.Context, *chubby.Lock) error
type recipe = func(context.Context, *chubby.Client, work) error

func async(call func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- call() }()
	return result
}

func lead(ctx context.Context, c *chubby.Client, w work) error {
	return c.Lead(ctx, path, "candidate-1", w)
}

func oneShard(ctx context.Context, c *chubby.Client, w work) error {
	return c.Shards(ctx, path, 1,
		func(ctx context.Context, _ int, lock *chubby.Lock) error { return w(ctx, lock) })
}

func eachRecipe(t *testing.T, test func(t *testing.T, run recipe, locked string)) {
	t.Parallel()
	t.Run("Lead", func(t *testing.T) { test(t, lead, path) })
	t.Run("Shards", func(t *testing.T) { test(t, oneShard, path+"/shard-0") })
}

// slowToClose defers each Close once, so that a release in the background comes too late.
func slowToClose() *relay {
	seen := map[string]bool{}
	return &relay{onRequest: func(request *pb.ClientEnvelope) *pb.Error {
		if handle := string(request.GetClose().GetHandle()); handle != "" && !seen[handle] {
			seen[handle] = true
			return &pb.Error{Code: pb.Code_UNAVAILABLE, RetryAfterMs: 150}
		}
		return nil
	}}
}

func TestRecipeReleasesBeforeItEnds(t *testing.T) {
	eachRecipe(t, func(t *testing.T, run recipe, locked string) {
		ctx, cell, _, other := start(t)
		c := slowToClose().client(t, cell)
		running, stop := context.WithCancel(ctx)
		is(t, run(running, c, func(context.Context, *chubby.Lock) error { stop(); return nil }), nil)
		is(t, must(other.TryLock(ctx, locked)).Unlock(ctx), nil)

		defer func() {
			equal(t, strings.Contains(fmt.Sprint(recover()), "a bug"), true)
			must(other.TryLock(ctx, locked))
		}()
		_ = run(ctx, c, func(context.Context, *chubby.Lock) error { panic("a bug") })
	})
}

func TestCandidateLeavesQueueBeforeItEnds(t *testing.T) {
	ctx, cell, _, other := start(t)
	c, leader := slowToClose().client(t, cell), must(other.Campaign(ctx, path, "first"))
	running, stop := context.WithCancel(ctx)
	result := async(func() error { return lead(running, c, nil) })
	awaitWaiter(t, cell, "candidate-1")
	stop()
	is(t, <-result, context.Canceled)
	is(t, leader.Unlock(ctx), nil)
	must(other.TryLock(ctx, path))
}

func TestCloseWaitsForWork(t *testing.T) {
	eachRecipe(t, func(t *testing.T, run recipe, locked string) {
		ctx, cell, _, other := start(t)
		cell.Config.StopTimeout = time.Minute
		c := cell.Client(t)
		var closed <-chan error
		var saved, tried error
		is(t, run(ctx, c, func(term context.Context, lock *chubby.Lock) error {
			closed = async(c.Close)
			<-term.Done()
			saved = failure(c.Write(lock.Context(), key, []byte("checkpoint")))
			tried = failure(other.TryLock(ctx, locked))
			return nil
		}), chubby.ErrClosed)
		must(other.TryLock(ctx, locked))
		is(t, saved, nil)
		is(t, tried, chubby.ErrBusy)
		is(t, <-closed, nil)
	})
}

func TestCloseKeepsLockOfStuckWork(t *testing.T) {
	eachRecipe(t, func(t *testing.T, run recipe, locked string) {
		ctx, cell, _, other := start(t)
		cell.Config.StopTimeout, cell.Config.Lease = time.Millisecond, time.Minute
		c, held := cell.Client(t), true
		var closed error
		is(t, run(ctx, c, func(_ context.Context, lock *chubby.Lock) error {
			closed = <-async(c.Close)
			held = lock.Held()
			return nil
		}), chubby.ErrClosed)
		is(t, closed, chubby.ErrStillWorking)
		equal(t, held, false)
		is(t, failure(other.TryLock(ctx, locked)), chubby.ErrBusy)
	})
}

func TestCloseInsideWork(t *testing.T) {
	eachRecipe(t, func(t *testing.T, run recipe, locked string) {
		ctx, _, c, other := start(t)
		is(t, run(ctx, c, func(context.Context, *chubby.Lock) error { return c.Close() }),
			chubby.ErrClosed)
		must(other.TryLock(ctx, locked))
	})
}

func TestShardSurvivesGoexit(t *testing.T) {
	ctx, _, c, _ := start(t)
	running, stop := context.WithTimeout(ctx, time.Minute)
	defer stop()
	var runs atomic.Int64
	is(t, oneShard(running, c, func(context.Context, *chubby.Lock) error {
		if runs.Add(1) == 1 {
			runtime.Goexit()
		}
		stop()
		return nil
	}), nil)
	equal(t, runs.Load() > 1, true)
}

func TestAbandonedWriteIsNotResent(t *testing.T) {
	ctx, cell, _, other := start(t)
	must(other.Write(ctx, key, []byte("new")))
	var attempts atomic.Int64
	c := (&relay{onRequest: func(request *pb.ClientEnvelope) *pb.Error {
		ops := request.GetMulti().GetOps()
		if len(ops) == 0 || ops[0].Path != key || attempts.Add(1) > 1 {
			return nil
		}
		// The relay passes no replies now, so the client hears of the loss on its next link.
		must(tool(cell, "revoke", "--yes", path).Output())
		return &pb.Error{Code: pb.Code_NOT_MASTER}
	}}).client(t, cell)
	derived, cancel := context.WithCancel(must(c.Lock(ctx, path)).Context())
	defer cancel()
	is(t, failure(c.Write(derived, key, []byte("old"))), chubby.ErrOutcomeUnknown)
	for range 70 { // The abandoned number does not block the window of 64 changes.
		must(c.Write(ctx, path, nil))
	}
	equal(t, attempts.Load(), 1)
	equal(t, string(must(other.Read(ctx, key)).Data), "new")
}
