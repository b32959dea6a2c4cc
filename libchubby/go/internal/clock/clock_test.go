package clock

import (
	"context"
	"testing"
	"time"
)

func TestSleepUntil(t *testing.T) {
	returns := func(what string, ctx context.Context, end time.Duration, event func()) {
		t.Helper()
		done := make(chan struct{})
		go func() { SleepUntil(ctx, end); close(done) }()
		defer time.AfterFunc(20*time.Millisecond, event).Stop()
		select {
		case <-done:
		case <-time.After(time.Minute):
			t.Fatal("it has missed", what)
		}
		if ctx.Err() == nil && Now() < end {
			t.Fatal("it has returned before", what)
		}
	}
	for range 2 { // After the first Skip, it uses no timer of the kernel.
		returns("a time in the past", t.Context(), 0, func() {})
		returns("its time", t.Context(), Now()+50*time.Millisecond, func() {})
		ctx, cancel := context.WithCancel(t.Context())
		returns("the end of its context", ctx, Now()+time.Hour, cancel)
		returns("a sleep of the machine", t.Context(), Now()+time.Hour, func() { Skip(time.Hour) })
	}
}
