package clock

import (
	"context"
	"os"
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

// awaitAlarm waits for a timer that also runs while the machine sleeps. After any failure it returns
// early.
func awaitAlarm(ctx context.Context, end time.Duration) {
	if !hasBootTime || end <= 0 { // A time of zero would disarm the timer.
		return
	}
	fd, err := unix.TimerfdCreate(unix.CLOCK_BOOTTIME, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return
	}
	alarm := os.NewFile(uintptr(fd), "alarm")
	defer alarm.Close()
	at := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(end))}
	if unix.TimerfdSettime(fd, unix.TFD_TIMER_ABSTIME, &at, nil) != nil {
		return
	}
	interrupt := func() { _ = alarm.SetReadDeadline(time.Now()) }
	defer context.AfterFunc(ctx, interrupt)()
	defer context.AfterFunc(unskipped, interrupt)()
	_, _ = alarm.Read(make([]byte, 8))
}
