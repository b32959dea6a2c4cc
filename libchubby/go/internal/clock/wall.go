package clock

import (
	"sync"
	"time"
)

// Smaller differences between the two clocks are noise.
const shortestSleep = 100 * time.Millisecond

var (
	mu    sync.Mutex
	last  = time.Now()
	total time.Duration
)

// elapsedByWall follows the monotonic clock, and takes each jump of the wall clock ahead for a
// sleep. A clock that is set ahead may thus cost a lock, but none that is set back prolongs one.
func elapsedByWall() time.Duration {
	mu.Lock()
	defer mu.Unlock()
	now := time.Now()
	step := now.Sub(last)
	if wall := now.Round(0).Sub(last.Round(0)); wall > step+shortestSleep {
		step = wall
	}
	last, total = now, total+step
	return total
}
