package chubby_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
)

// An attempt waits at most for the given time, and returns a function that releases its result.
type attempt func(ctx context.Context, c *chubby.Client, path string,
	wait time.Duration) (release func(), err error)

func unlocking(l *chubby.Lock, err error) (func(), error) {
	return func() { must(0, l.Unlock(context.Background())) }, err
}

func locking(opts ...chubby.Option) attempt {
	return func(ctx context.Context, c *chubby.Client, path string, wait time.Duration) (func(), error) {
		return unlocking(c.TryLockFor(ctx, path, wait, opts...))
	}
}

func claiming(ctx context.Context, c *chubby.Client, path string, wait time.Duration) (func(), error) {
	claim, err := c.TryClaimFor(ctx, path, time.Hour, wait)
	return func() { must(c.Release(context.Background(), path, claim.ID())) }, err
}

func entering(ctx context.Context, c *chubby.Client, path string, wait time.Duration) (func(), error) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	slot, err := c.Semaphore(path, 1).Acquire(ctx)
	if err != nil {
		return nil, err
	}
	return unlocking(slot.Lock, nil)
}

func campaigning(ctx context.Context, c *chubby.Client, path string, wait time.Duration) (func(), error) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	return unlocking(c.Campaign(ctx, path, "address"))
}

// giveUp runs an attempt that ends after the delay: by its own limit, a deadline or a cancellation.
func giveUp(ctx context.Context, how int, delay time.Duration,
	run func(context.Context, time.Duration) (func(), error)) (func(), error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	switch how {
	case 0:
		return run(ctx, delay)
	case 1:
		ctx, cancel = context.WithTimeout(ctx, delay)
		defer cancel()
	default:
		time.AfterFunc(delay, cancel)
	}
	return run(ctx, time.Hour)
}

// A caller that gives up while the lock is being released leaves neither a holder nor a waiter.
func TestGivingUpLeavesNothing(t *testing.T) {
	ctx, cell, a, b := start(t)
	random := rand.New(rand.NewPCG(1, 0))
	attempts := []attempt{locking(), locking(chubby.Shared()), locking(chubby.Ephemeral()),
		claiming, entering, campaigning}
	for round := range 120 {
		try, path := attempts[round%len(attempts)], fmt.Sprint("/ls/local/round-", round)
		span := int64(time.Millisecond) << random.IntN(5)
		blocker := try
		if round%len(attempts) == 1 {
			blocker = locking() // A shared holder would not block a shared request.
		}
		unblock, unblocked := must(blocker(ctx, b, path, time.Hour)), make(chan struct{})
		time.AfterFunc(time.Duration(random.Int64N(span)), func() { unblock(); close(unblocked) })
		release, err := giveUp(ctx, random.IntN(3), time.Duration(random.Int64N(2*span)),
			func(ctx context.Context, wait time.Duration) (func(), error) { return try(ctx, a, path, wait) })
		if err == nil {
			release()
		} else if !errors.Is(err, chubby.ErrBusy) && !errors.Is(err, context.Canceled) {
			is(t, err, context.DeadlineExceeded)
		}
		<-unblocked
	}
	eventually(t, "a cell without holders and waiters", func() bool {
		return !strings.Contains(string(must(tool(cell, "locks", "--json").Output())), "/ls/")
	})
}
