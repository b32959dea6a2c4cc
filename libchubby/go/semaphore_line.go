package chubby

import (
	"context"
	"errors"
	"time"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// awaitSlot asks the master for offers until it has taken a slot. It never queues for the lock of a
// slot, because the cell would grant that even to a paused process.
func (e *entrant) awaitSlot(ctx context.Context) (l *Lock, hasOlderWaiters bool, err error) {
	for misses, backoff := 0, 10*time.Millisecond; ; {
		offer, err := e.awaitOffer(ctx, misses)
		switch {
		case err == nil && offer.Number != 0:
			if l, err = e.take(ctx, int(offer.Number)); !errors.Is(err, ErrBusy) {
				return l, offer.HasOlderWaiters, err
			}
			misses++
			continue
		case errors.Is(err, ErrUnsupported): // A master before release 0.6 keeps no line.
			if l, err = e.search(ctx); !errors.Is(err, ErrBusy) {
				return l, true, err
			}
		case errors.Is(err, ErrNotFound): // The master has found another count, or none.
			if _, err = e.readCount(ctx); err != nil {
				return nil, false, err
			}
		case err != nil:
			return nil, false, err
		case !e.options.try && e.waitMs() > 1:
			continue
		case !e.options.try:
			<-ctx.Done()
			return nil, false, ended(ctx)
		}
		if e.options.try {
			return nil, false, fail(ErrBusy, "all slots are taken")
		} else if !sleep(ctx, backoff) {
			return nil, false, ended(ctx)
		}
		backoff = min(2*backoff, 500*time.Millisecond)
	}
}

// waitMs returns how long the master may hold the next call.
func (e *entrant) waitMs() uint32 {
	if e.options.try {
		return 0
	} else if e.leaveAt.IsZero() {
		return 30000
	}
	return uint32(min(max(time.Until(e.leaveAt).Milliseconds(), 1), 30000))
}

func (e *entrant) awaitOffer(ctx context.Context, misses int) (*pb.OfferReply, error) {
	s := e.session
	how, waiter := look, s.handles.Add(1)
	if !e.options.try {
		how = insistent | calm | held
		defer s.watches.Add(-1)
		if s.watches.Add(1) > maxWatches {
			return nil, fail(ErrLimit, "a client may have %d watches and semaphore waiters in a "+
				"cell: let goroutines share one Semaphore", maxWatches)
		}
	}
	a, err := s.call(ctx, how, func(h *pb.Header) *pb.ClientEnvelope {
		return &pb.ClientEnvelope{Request: &pb.ClientEnvelope_Offer{Offer: &pb.OfferRequest{
			Header: h, Path: e.path, Slots: uint32(e.slots), Owner: e.options.owner, Waiter: waiter,
			WaitMs: e.waitMs(), WaitedMs: uint64(time.Since(e.arrived).Milliseconds()),
			TakeMs: 200 << min(misses, 4)}}} // A slow client gets more time, so it does not starve.
	})
	if err != nil && ctx.Err() != nil {
		_, _ = s.call(s.ctx, look, func(h *pb.Header) *pb.ClientEnvelope {
			return &pb.ClientEnvelope{Request: &pb.ClientEnvelope_Offer{Offer: &pb.OfferRequest{
				Header: h, Path: e.path, Waiter: waiter, Withdraw: true}}}
		})
	}
	return a.GetOffer(), err
}

// search tries the slots that look free. A listing does not show lock-delays.
func (e *entrant) search(ctx context.Context) (*Lock, error) {
	count, err := e.readCount(ctx)
	if err != nil {
		return nil, err
	}
	u, err := e.usage(ctx)
	if err != nil {
		return nil, err
	}
	for slot := 1; slot <= count.slots && len(u.taken) < count.slots; slot++ {
		if !u.taken[slot] {
			if l, err := e.take(ctx, slot); !errors.Is(err, ErrBusy) {
				return l, err
			}
		}
	}
	return nil, ErrBusy
}
