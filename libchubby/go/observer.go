package chubby

import (
	"context"
	"errors"
	"runtime/debug"
	"time"
)

// A LockEventKind says how a wait or a hold has ended.
type LockEventKind string

// Each wait ends with one of the first two, and each hold with one of the last two.
const (
	LockAcquired    LockEventKind = "acquired"
	LockNotAcquired LockEventKind = "not_acquired" // The lock was busy, or the wait has failed.
	LockReleased    LockEventKind = "released"
	LockLost        LockEventKind = "lost"
)

// A LockEvent tells [Config.Observer] that a wait or a hold has ended.
type LockEvent struct {
	Kind     LockEventKind
	Path     string        // of the lock, the semaphore or the election
	Duration time.Duration // of the wait or the hold
	Token    int64         // 0 if the lock was not acquired
	Err      error         // why the lock was not acquired, or was lost
}

// callObserver recovers from a panic, which would leave a lock that the caller cannot release.
func (c *Client) callObserver(ctx context.Context, event LockEvent) {
	defer func() {
		if why := recover(); why != nil {
			c.settings.Logger.Error("chubby: the observer panicked", "path", event.Path,
				"why", why, "stack", string(debug.Stack()))
		}
	}()
	c.settings.Observer(ctx, event)
}

// observe hands the result of acquire to the application. It reports that result to the observer,
// and later the end of the hold.
func (c *Client) observe(ctx context.Context, path string,
	acquire func() (*Lock, error)) (*Lock, error) {
	began := time.Now()
	l, err := acquire()
	if err == nil {
		l.handedOver.Store(true)
	}
	if c.settings.Observer == nil {
		return l, err
	}
	event, granted := LockEvent{LockNotAcquired, path, time.Since(began), 0, err}, time.Now()
	if err != nil {
		c.callObserver(ctx, event)
		return nil, err
	}
	event.Kind, event.Token = LockAcquired, l.token
	c.callObserver(ctx, event)
	reportEnd := func() {
		<-l.ctx.Done()
		event.Kind, event.Duration = LockReleased, time.Since(granted)
		if cause := context.Cause(l.ctx); errors.Is(cause, ErrLockLost) {
			event.Kind, event.Err = LockLost, cause
		}
		c.callObserver(context.WithoutCancel(ctx), event)
	}
	if !c.spawn(reportEnd) {
		reportEnd() // Close is ending the lock.
	}
	return l, nil
}
