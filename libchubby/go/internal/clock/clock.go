// Package clock tells the time by which leases end. Go's own monotonic clock stands still while
// the machine sleeps, and the cell's does not.
package clock

import (
	"sync/atomic"
	"time"
)

var skipped atomic.Int64

// Now returns the time since a fixed moment in the past, including that in which the machine slept.
func Now() time.Duration { return elapsed() + time.Duration(skipped.Load()) }

// Skip moves the clock ahead, as a sleep of the machine does. It is for tests.
func Skip(d time.Duration) { skipped.Add(int64(d)) }
