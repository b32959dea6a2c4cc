package chubby

import (
	"context"
	"errors"
	"strings"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// Ephemeral creates the lock's node as an ephemeral file, which the cell deletes when the lock has
// no holder, waiter or lock-delay. Use it for one lock per order, user or other key. Acquiring and
// releasing take one request each.
//
// An existing persistent node stays persistent, and so do the parent directories. Elections and
// shards reject this option with [ErrInvalid].
func Ephemeral() Option { return func(o *options) { o.ephemeral = true } }

var errNotEphemeral = fail(ErrInvalid, "Ephemeral applies only to locks and claims, because "+
	"elections and shards need persistent nodes: remove the option")

// openAndAcquire opens the handle of an ephemeral lock, and acquires the lock in the same request.
// The session must already know the Lock by its handle number, because a push can arrive before
// this goroutine has seen the reply.
func (l *Lock) openAndAcquire(ctx context.Context, o options) error {
	s := l.session
	acquire := &pb.OpenAcquire{Mode: o.mode(), TryOnly: o.try, LockDelayMs: o.lockDelayMs(),
		Owner: o.owner, RefuseDeadlock: o.refuseDeadlock}
	a, err := s.call(ctx, change, func(h *pb.Header) *pb.ClientEnvelope {
		return &pb.ClientEnvelope{Request: &pb.ClientEnvelope_Open{Open: &pb.OpenRequest{
			Header: h, Path: l.path, HandleNumber: l.handle.number, Write: true,
			Create: pb.OpenRequest_CREATE_MAY, Ephemeral: true, Acquire: acquire}}}
	})
	if errors.Is(err, ErrNotFound) {
		// A parent is missing, or the previous holder's node was deleted during the request.
		if strings.Count(l.path, "/") > 3 {
			if err := s.makeParents(ctx, l.path); err != nil {
				return err
			}
		}
		return errStale // The caller starts again with a new handle.
	} else if err != nil {
		return err
	}
	opened := a.GetOpen()
	l.handle.bytes, l.handle.instance = opened.GetHandle(), opened.GetStat().GetInstance()
	if opened.GetGrant() == nil && opened.GetTicket() == 0 { // Older cells only open the node.
		return l.acquire(ctx, o)
	}
	return l.awaitGrant(ctx, o, a, opened.GetGrant())
}
