package chubby

// The gate keeps new workers out of a group while a crashed member's shards are unavailable. See
// "Pass the gate" in docs/recipes/node-layouts.md.

import (
	"context"
	"errors"
	"slices"
	"time"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

const (
	maxRollCalls     = 16
	gatePollInterval = 500 * time.Millisecond
	defaultLockDelay = 15 * time.Second
)

// enterThroughGate joins the group. The worker then answers roll calls until closeGate is called.
func (m *membership) enterThroughGate(ctx context.Context) error {
	gated, closeGate := m.number.within(ctx)
	m.closeGate = closeGate
	members, _ := m.session.list(ctx, m.path+"/members") // A new group has no such directory.
	if slices.ContainsFunc(members, func(node Stat) bool { return node.Name == m.options.name }) {
		// The worker replaces this member and will receive the same shards, so it is not new.
		if err := m.enter(ctx); err != nil {
			return err
		}
		return m.passGate(gated, 0)
	}
	lockDelay := defaultLockDelay
	if m.options.lockDelay != nil {
		lockDelay = *m.options.lockDelay
	}
	if err := m.passGate(gated, m.client.settings.Lease+lockDelay+time.Second); err != nil {
		return err
	}
	return m.enter(ctx)
}

// passGate starts holdGate, and waits up to the limit until the worker may join.
func (m *membership) passGate(ctx context.Context, limit time.Duration) error {
	waiting, admit := context.WithTimeout(ctx, limit)
	defer admit()
	m.cleanup.spawn(m.session, func() {
		defer admit()
		if err := m.holdGate(ctx, waiting, admit); err != nil && ctx.Err() == nil {
			m.log.Debug("chubby: continuing without the gate", "why", err)
		}
	})
	for polls := 1; sleep(waiting, gatePollInterval); polls++ {
		if deserted, err := m.isDeserted(waiting); err != nil {
			break
		} else if deserted {
			sleep(waiting, time.Second) // The other waiting workers notice it too.
			break
		} else if polls == 2 {
			m.log.Warn("chubby: waiting to join, because a member has crashed or is not responding",
				"limit", limit)
		}
	}
	return context.Cause(ctx)
}

// holdGate makes a roll call unless waiting ends first, and then holds the gate in shared mode.
func (m *membership) holdGate(ctx, waiting context.Context, admit func()) error {
	path := m.path + "/gate"
	o := options{owner: m.options.name, lockDelay: new(time.Duration), probe: true,
		guard: m.number.sequencer}
	if l, err := m.session.lock(waiting, path, o); err == nil {
		<-l.release()
	} else if waiting.Err() == nil {
		return err
	}
	o.shared, o.watched, o.lockDelay = true, true, m.options.lockDelay
	for range maxRollCalls {
		l, err := m.session.lock(ctx, path, o)
		if err != nil {
			return err
		}
		admit()
		err = l.awaitWaiter(ctx)
		if <-l.release(); err != nil {
			return err
		}
		o.mustExist = true
	}
	return nil
}

// isDeserted reports whether no member has answered the roll call.
func (m *membership) isDeserted(ctx context.Context) (bool, error) {
	members, err := m.session.stat(ctx, m.path+"/members")
	if err != nil && !errors.Is(err, ErrNotFound) {
		return false, err
	}
	gate, err := m.session.stat(ctx, m.path+"/gate")
	var silent uint32
	if gate.GetLockMode() == pb.LockMode_LOCK_SHARED {
		silent = gate.GetHolderCount()
	}
	return members.GetChildCount() <= silent, err
}

func (s *session) stat(ctx context.Context, path string) (*pb.Stat, error) {
	opened, err := s.open(ctx, &pb.OpenRequest{Path: path, Read: true})
	s.closeHandle(opened.GetHandle())
	return opened.GetStat(), err
}
