package clock

import (
	"time"

	"golang.org/x/sys/unix"
)

var hasBootTime = unix.ClockGettime(unix.CLOCK_BOOTTIME, new(unix.Timespec)) == nil

func elapsed() time.Duration {
	if !hasBootTime {
		return elapsedByWall()
	}
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &now) // It fails only for a clock that is missing.
	return time.Duration(now.Nano())
}
