package chubby

import (
	"context"
	"slices"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

const conflictEvent = pb.EventKind_EVENT_CONFLICTING_LOCK_REQUEST

// awaitWaiter returns nil when another client waits for the lock. It fails if ctx or the hold ends.
//
// The reply to a new watch says whether there is a waiter now. A pushed event is only a reason to
// ask again, because the request that caused it may already have ended.
func (l *Lock) awaitWaiter(ctx context.Context) error {
	s := l.session
	ctx, cancel := l.within(ctx)
	defer cancel(nil)
	for {
		s.mu.Lock()
		seen := l.conflicts
		s.mu.Unlock()
		a, err := s.call(ctx, insistent|calm, func(h *pb.Header) *pb.ClientEnvelope {
			return &pb.ClientEnvelope{Request: &pb.ClientEnvelope_Watch{Watch: &pb.WatchRequest{
				Header: h, Handle: l.handle.bytes, Events: []pb.EventKind{conflictEvent}}}}
		})
		if err != nil || slices.ContainsFunc(a.GetWatch().GetEvents(),
			func(event *pb.Event) bool { return event.Kind == conflictEvent }) {
			return err
		}
		s.mu.Lock()
		// The watch of a handle ends with its link.
		err = s.await(ctx, func() bool { return l.conflicts != seen || s.link != a.link })
		s.mu.Unlock()
		if err != nil {
			return err
		}
	}
}

// noteConflicts wakes the callers of awaitWaiter that a push concerns.
func (s *session) noteConflicts(k *link, push *pb.WatchReply) {
	if push == nil {
		return
	}
	s.mu.Lock()
	for _, event := range push.Events {
		if l := s.locks[event.HandleNumber]; l != nil {
			l.conflicts++
			s.notify()
		}
	}
	header := s.header()
	s.mu.Unlock()
	if push.More { // The master holds back further events until it has this acknowledgment.
		k.send(&pb.ClientEnvelope{Request: &pb.ClientEnvelope_Watch{
			Watch: &pb.WatchRequest{Header: header, After: push.Revision}}})
	}
}
