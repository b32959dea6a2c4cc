package chubby

import (
	"cmp"
	"context"
	"errors"
	"math"
	"strings"
	"time"

	"chubby.invalid/chubby.git/libchubby/go/internal/clock"
	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// The master holds a Claim request for at most this long. Repeating it keeps the queue position.
// The master answers early when the claim gets the lock, and the next request collects the grant.
const maxClaimWait = 5 * time.Second

// A request that collects a grant gets this long for its answer after the caller's context has ended.
const collectTimeout = time.Second

// A claimWait is one call of Client.Claim. A session only carries its requests, so the wait
// continues with the same ID in the next session.
type claimWait struct {
	options
	path, id string
	ttl      time.Duration
	end      time.Time // of the wait; zero means no limit

	sendings  int
	sent      time.Duration // when the last request was sent, by clock.Now
	roundTrip time.Duration // of the request that joined the queue
	wasQueued bool
	place     uint64 // marks a request as continuing the wait, so that it cannot undo a release
	isNext    bool   // the next request collects the grant
	isOver    bool   // the master knows that the wait has ended
}

// run releases a random ID after a failure, because nobody else could. An ID that the application
// has chosen is not released: another process may have repeated the request and got the lock. The
// master then only learns that this caller has stopped waiting.
func (w *claimWait) run(ctx context.Context, s *session) (*Claim, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.client.ctx, cancel)()
	s.countClaiming(1)
	claim, err := w.await(ctx, s)
	wasRefused := w.sendings == 1 && toldIn(err) != nil
	if err == nil || w.claimID != nil || w.sendings == 0 || wasRefused || s.ctx.Err() != nil {
		if err != nil && w.sendings > 0 && !w.try && !w.isOver && toldIn(err) == nil {
			s.client.spawn(func() { _, _ = s.extend(s.ctx, w.path, w.id, w.ttl, math.MaxInt64) })
		}
		s.countClaiming(-1)
		return claim, explainOldCell(err)
	}
	release := func() {
		defer s.countClaiming(-1)
		_, _ = s.unclaim(s.ctx, w.path, w.id)
	}
	if !s.client.spawn(release) {
		release() // Close waits for this before it ends the session.
	}
	return nil, explainOldCell(err)
}

func (s *session) countClaiming(delta int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.claiming += delta; s.claiming == 0 {
		s.notify()
	}
}

func (w *claimWait) await(ctx context.Context, s *session) (*Claim, error) {
	for s.client.ctx.Err() == nil {
		reply, err := w.ask(ctx, s)
		switch {
		case errors.Is(err, errStale) || toldIn(err).GetCode() == pb.Code_LOCK_LOST:
			w.place = 0 // The node was deleted or the place has expired, so the claim joins again.
		case errors.Is(err, ErrNotFound) && strings.Count(w.path, "/") > 3:
			if err := s.makeParents(ctx, w.path); err != nil {
				return nil, err
			}
		case err != nil:
			return nil, err
		case reply.GetGrant() != nil:
			claim := s.newClaim(w.path, w.id, w.sent, reply)
			claim.alreadyHeld = reply.AlreadyHeld && w.sendings == 1
			return claim, nil
		case w.try || !w.isNext && !w.end.IsZero() && !time.Now().Before(w.end):
			return nil, ErrBusy
		case w.isOver && isNear(ctx, w.roundTrip):
			<-ctx.Done()
			return nil, ended(ctx)
		default:
			w.wasQueued, w.place = true, cmp.Or(reply.GetPlace(), w.place)
		}
	}
	return nil, ErrClosed
}

// ask sends one request. The first does not wait, so that a later timeout can distinguish a lock
// that is taken from a cell that is silent.
func (w *claimWait) ask(ctx context.Context, s *session) (*pb.ClaimReply, error) {
	how := look
	if w.wasQueued {
		how = held
	}
	// The first waiter is usually close to its deadline. If it gave up now, nobody would use the
	// lock, and a chosen ID would even hold it for the whole time to live.
	if w.isNext && ctx.Err() == nil {
		var cancel context.CancelFunc
		ctx, cancel = outlasting(ctx, collectTimeout)
		defer cancel()
	}
	var waitMs uint32
	a, sendings, err := s.callAboutClaim(ctx, how,
		func(h *pb.Header, stamp *pb.Stamp) *pb.ClientEnvelope {
			waitMs, w.sent = w.waitMs(ctx), clock.Now()
			return &pb.ClientEnvelope{Request: &pb.ClientEnvelope_Claim{Claim: &pb.ClaimRequest{
				Header: h, Stamp: stamp, Path: w.path, Id: w.id, Place: w.place,
				LifeMs: ceilMs(w.ttl), Mode: w.mode(), TryOnly: w.try, WaitMs: waitMs,
				Owner: w.owner, Ephemeral: w.ephemeral,
				Host: s.process.host, Pid: s.process.pid, Command: s.process.command}}}
		})
	w.sendings += sendings
	if a.late != nil && w.claimID != nil {
		s.client.spawn(func() { w.undo(s, a.link.receive(s.ctx, a.late).GetClaim()) })
	}
	if !w.wasQueued {
		w.roundTrip = clock.Now() - w.sent
	}
	w.isNext = a.GetClaim().GetIsNext()
	w.isOver = err == nil && !w.isNext && waitMs > 0 && millis(waitMs) < maxClaimWait
	return a.GetClaim(), err
}

// undo gives back a grant that came too late for the caller. The master keeps that grant if anyone
// has used the ID since.
func (w *claimWait) undo(s *session, late *pb.ClaimReply) {
	if late.GetGrant() == nil || late.AlreadyHeld || late.Stamp == nil {
		return
	}
	_, _, _ = s.callAboutClaim(s.ctx, look, func(h *pb.Header, stamp *pb.Stamp) *pb.ClientEnvelope {
		return &pb.ClientEnvelope{Request: &pb.ClientEnvelope_Extend{Extend: &pb.ExtendRequest{
			Header: h, Stamp: stamp, Path: w.path, Id: w.id, LifeMs: ceilMs(w.ttl),
			FencingToken: math.MaxInt64, Undoes: late.Stamp}}}
	})
}

// isNear reports whether the context's deadline is at most that far away.
func isNear(ctx context.Context, within time.Duration) bool {
	deadline, ok := ctx.Deadline()
	return ok && time.Until(deadline) <= within
}

// outlasting returns a context that ends the given time after its parent, with the same cause.
func outlasting(parent context.Context, by time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(parent))
	stop := context.AfterFunc(parent, func() {
		time.AfterFunc(by, func() { cancel(ended(parent)) })
	})
	return ctx, func() { stop(); cancel(nil) }
}

func (w *claimWait) waitMs(ctx context.Context) uint32 {
	if !w.wasQueued {
		return 0
	}
	wait := maxClaimWait
	if !w.end.IsZero() {
		wait = min(wait, time.Until(w.end))
	}
	// The answer must arrive before the deadline, because it may announce the grant.
	if deadline, ok := ctx.Deadline(); ok {
		left := time.Until(deadline)
		wait = min(wait, left-min(w.roundTrip, left/2))
	}
	return max(ceilMs(wait), 1)
}
