// Package clock tells the time by which leases end. Go's own monotonic clock stands still while
// the machine sleeps, and the cell's does not.
package clock

import (
	"context"
	"sync/atomic"
	"time"
)

var (
	skipped              atomic.Int64
	unskipped, firstSkip = context.WithCancel(context.Background()) // The kernel sees no Skip.
)

// Now returns the time since a fixed moment in the past, including that in which the machine slept.
func Now() time.Duration { return elapsed() + time.Duration(skipped.Load()) }

// Skip moves the clock ahead, as a sleep of the machine does. It is for tests.
func Skip(d time.Duration) {
	skipped.Add(int64(d))
	firstSkip()
}

// SleepUntil returns when Now has reached end, or ctx has ended.
//
// Go's timers stand still while the machine sleeps. If the kernel has no better one, SleepUntil
// checks the clock repeatedly. All processes of a machine do that at the same moments, which saves
// much of the cost of waking up.
func SleepUntil(ctx context.Context, end time.Duration) {
	const period = 200 * time.Millisecond
	if unskipped.Err() == nil {
		awaitAlarm(ctx, end)
	}
	for now := Now(); now < end && ctx.Err() == nil; now = Now() {
		select {
		case <-time.After(min(end-now, period-now%period)):
		case <-ctx.Done():
		}
	}
}
