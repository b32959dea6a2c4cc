package chubby

import (
	"context"
	"errors"
	"strings"
	"time"

	"chubby.invalid/chubby.git/libchubby/go/internal/clock"
	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// The master holds a Claim request for at most this long. Repeating it keeps the queue position.
// The master answers early when the claim gets the lock, and the next request collects the grant.
const maxClaimWait = 5 * time.Second

// A claimWait is one call of Client.Claim. A session only carries its requests, so the wait
// continues with the same ID in the next session.
type claimWait struct {
	options
	path, id string
	ttl      time.Duration
	end      time.Time // of the wait; zero means no limit

	sendings  int
	sent      time.Duration // when the last request was sent, by clock.Now
	wasQueued bool
}

// run releases a random ID after a failure, because nobody else could. An ID that the application
// has chosen is left alone: another process may have repeated the request and got the lock.
func (w *claimWait) run(ctx context.Context, s *session) (*Claim, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.client.ctx, cancel)()
	s.countClaiming(1)
	claim, err := w.await(ctx, s)
	wasRefused := w.sendings == 1 && toldIn(err) != nil
	if err == nil || w.claimID != nil || w.sendings == 0 || wasRefused || s.ctx.Err() != nil {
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
		case errors.Is(err, errStale): // The node was deleted, and the next request creates it.
		case errors.Is(err, ErrNotFound) && strings.Count(w.path, "/") > 3:
			if err := s.makeParents(ctx, w.path); err != nil {
				return nil, err
			}
		case err != nil:
			return nil, err
		case reply.GetGrant() != nil:
			claim := newClaim(w.path, w.id, w.sent, reply)
			claim.alreadyHeld = reply.AlreadyHeld && w.sendings == 1
			return claim, nil
		case w.try || !w.end.IsZero() && !time.Now().Before(w.end):
			return nil, ErrBusy
		default:
			w.wasQueued = true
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
	a, err := s.call(ctx, how, func(h *pb.Header) *pb.ClientEnvelope {
		w.sendings, w.sent = w.sendings+1, clock.Now()
		return &pb.ClientEnvelope{Request: &pb.ClientEnvelope_Claim{Claim: &pb.ClaimRequest{
			Header: h, Path: w.path, Id: w.id, LifeMs: ceilMs(w.ttl), Mode: w.mode(),
			TryOnly: w.try, WaitMs: w.waitMs(), Owner: w.owner, Ephemeral: w.ephemeral,
			Host: s.process.host, Pid: s.process.pid, Command: s.process.command}}}
	})
	return a.GetClaim(), err
}

func (w *claimWait) waitMs() uint32 {
	if !w.wasQueued {
		return 0
	}
	wait := maxClaimWait
	if !w.end.IsZero() {
		wait = min(wait, time.Until(w.end))
	}
	return ceilMs(wait)
}
