package chubby

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"strconv"
	"sync"
	"time"
)

// A shard is the goroutine that waits for one lock and works under it, while that is wanted. The
// membership's mutex guards it.
type shard struct {
	stop context.CancelCauseFunc // nil: it is not wanted
	done chan struct{}           // of the latest goroutine

	assigned bool
	failures int                // in a row, since it was assigned
	running  *Lock              // of work that has not been told to stop
	endOffer context.CancelFunc // ends the wait for a successor
}

// want starts serve, after the goroutine of an earlier time has returned.
func (s *shard) want(ctx context.Context, tasks *sync.WaitGroup, serve func(context.Context)) {
	if s.stop != nil {
		return
	}
	before, done := s.done, make(chan struct{})
	ctx, s.stop = context.WithCancelCause(context.WithoutCancel(ctx))
	s.done = done
	tasks.Go(func() {
		defer close(done)
		if before != nil {
			<-before
		}
		serve(ctx)
	})
}

func (s *shard) handOver() {
	if s.withdrawOffer(); s.stop != nil {
		s.stop(ErrHandOver)
		s.stop, s.running = nil, nil
	}
}

func (s *shard) withdrawOffer() {
	if s.endOffer != nil {
		s.endOffer()
		s.endOffer = nil
	}
}

// assign applies a new list of members. A shard that cannot be served calls end.
func (m *membership) assign(ctx context.Context, tasks *sync.WaitGroup, names []string,
	end context.CancelCauseFunc) {
	chosen := m.assignment.compute(names)
	m.mu.Lock()
	defer m.mu.Unlock()
	for k, name := range chosen {
		s := &m.shards[k]
		if s.assigned = name == m.options.name; s.assigned {
			s.withdrawOffer()
			s.want(ctx, tasks, func(ctx context.Context) {
				if err := m.serve(ctx, k); err != nil {
					end(err)
				}
			})
		} else if s.failures = 0; s.running == nil {
			s.handOver()
		} else if s.endOffer == nil {
			m.offer(ctx, tasks, s)
		}
	}
	signal(m.healthChanged)
}

// offer lets the work continue until a successor waits for the lock. The caller holds mu.
func (m *membership) offer(ctx context.Context, tasks *sync.WaitGroup, s *shard) {
	l := s.running
	ctx, s.endOffer = context.WithCancel(ctx)
	tasks.Go(func() {
		_ = l.awaitWaiter(ctx) // A holder that cannot see its successor must not block it.
		m.mu.Lock()
		defer m.mu.Unlock()
		if ctx.Err() == nil {
			s.handOver()
		}
	})
}

// attempt runs the work once, and counts the shard's failures.
func (m *membership) attempt(ctx context.Context, k int, l *Lock) (unasked bool, err error) {
	s, began := &m.shards[k], time.Now()
	m.mu.Lock()
	if ctx.Err() == nil {
		s.running = l
	}
	m.mu.Unlock()
	timer := time.AfterFunc(healthyAfter, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		s.failures = 0
		signal(m.healthChanged)
	})
	unasked, err = m.workOn(ctx, k, l)
	timer.Stop()

	m.mu.Lock()
	defer m.mu.Unlock()
	switch s.running = nil; {
	case !s.assigned:
		s.handOver()
	case unasked && err != nil && time.Since(began) < healthyAfter:
		s.failures++
		m.hasNewFailure = true
	case unasked:
		s.failures = 0
	}
	signal(m.healthChanged)
	return unasked, err
}

// serve works on a shard until ctx ends. An error ends the membership.
func (m *membership) serve(ctx context.Context, k int) error {
	path := m.path + "/shard-" + strconv.Itoa(k)
	// Two workers may wait for each other's shards, which keeps neither from releasing. If the
	// lock of the number was revoked, the group may have another number by now.
	o := options{owner: m.options.owner, lockDelay: m.options.lockDelay, probe: true,
		guard: m.number.sequencer, watched: true}
	for pause := time.Duration(0); ctx.Err() == nil && m.number.Held(); {
		l, err := perform(ctx, m.client, path, false, func(*session) (*Lock, error) {
			l, err := m.session.lock(ctx, path, o)
			if errors.Is(err, errExpired) {
				err = fail(errRejoin, "%v", err)
			}
			return l, err
		}, (*Lock).abandon)
		if ctx.Err() != nil && err != nil {
			break
		} else if isPassing(err) || errors.Is(err, ErrRevoked) {
			m.log.Warn("chubby: asking again for a shard", "shard", k, "why", err)
			sleep(ctx, time.Second)
			continue
		} else if err != nil {
			return err
		}
		began := time.Now()
		if unasked, err := m.attempt(ctx, k, l); unasked {
			if pause = min(2*pause, 32*time.Second); pause == 0 || time.Since(began) > 32*time.Second {
				pause = time.Second
			}
			m.log.Warn(fmt.Sprintf("chubby: the work has ended by itself; beginning again in %.0f s",
				pause.Seconds()), "shard", k, "error", err)
			sleep(ctx, pause)
		} else if err != nil && !isAny(err, context.Canceled, ErrHandOver, ErrLockLost, ErrClosed) {
			m.log.Warn("chubby: the work failed while it was stopping", "shard", k, "error", err)
		}
	}
	return nil
}

func (m *membership) workOn(ctx context.Context, k int, l *Lock) (unasked bool, err error) {
	defer l.abandon()
	// A session that ends takes all its locks at once. Its work must not hear of a hand-over.
	held, stop := l.within(context.WithoutCancel(ctx))
	defer stop(nil)
	defer context.AfterFunc(ctx, func() {
		if held.Err() == nil {
			stop(ErrHandOver)
		}
	})()
	if held.Err() != nil || ctx.Err() != nil {
		return false, nil
	}
	l.handedOver.Store(true)
	done := make(chan struct{})
	go func() { // In its own goroutine, work that calls runtime.Goexit cannot orphan the shard.
		defer close(done)
		defer func() {
			if value := recover(); value != nil {
				m.crash(fmt.Errorf("chubby: shard %d panicked: %v\n\n%s", k, value, debug.Stack()))
				m.log.Error("chubby: stopping all shards after a panic", "shard", k, "panic", value)
				stop(ErrHandOver)
			}
		}()
		err = m.client.work.run(func() error { return m.work(held, k, l) })
	}()
	if <-done; m.client.work.isStopping() {
		stop(ErrHandOver)
	}
	return held.Err() == nil, err
}
