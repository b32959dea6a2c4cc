package chubby

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// Delete deletes a file or an empty directory. It returns [ErrBusy] while another client holds the
// node's lock. A lock of this client is lost, whichever goroutine holds it: Delete ends the lock's
// context and logs a warning before it sends the request, even if the cell then refuses that.
//
// To clean up after a lock, use [Ephemeral] or [Client.DeleteIfUnused] instead.
func (c *Client) Delete(ctx context.Context, path string) error {
	_, err := perform(ctx, c, path, true,
		func(s *session) (int64, error) {
			return s.multiDeleting(ctx, &pb.MultiOp{Kind: pb.MultiOp_DELETE, Path: path})
		}, nil)
	return about("delete", path, unanswered(err))
}

// withinCell removes /ls/CELL, because a cell has two names.
func withinCell(path string) string {
	_, rest, _ := strings.Cut(strings.TrimPrefix(path, "/ls/"), "/")
	return rest
}

// isAt reports whether path names the node of this granted lock.
func (l *Lock) isAt(path string) bool {
	return withinCell(path) == withinCell(l.path) &&
		(strings.HasPrefix(path, "/ls/local/") || path == l.FenceName())
}

// isDeleting reports whether a grant must wait for the result of a delete. The caller holds mu.
func (s *session) isDeleting(path string) bool {
	return len(s.deleting) > 0 && s.deleting[withinCell(path)] > 0
}

// multiDeleting is multi for ops that may delete nodes whose locks this session holds or awaits.
func (s *session) multiDeleting(ctx context.Context, ops ...*pb.MultiOp) (int64, error) {
	why := errors.New("this client deletes the lock's node; use Ephemeral or DeleteIfUnused " +
		"to clean up after locks")
	var own *Lock // Its loss has ended ctx.
	var paths []string
	s.mu.Lock()
	for _, op := range ops {
		if op.Kind == pb.MultiOp_DELETE {
			paths = append(paths, op.Path)
			s.deleting[withinCell(op.Path)]++
		}
	}
	for _, l := range s.locks {
		if l.given && slices.ContainsFunc(paths, l.isAt) && s.checkLease() {
			l.lose(why)
			select {
			case <-ctx.Done():
				if own == nil {
					own = l
				}
			default:
			}
		}
	}
	s.mu.Unlock()
	if own != nil && errors.Is(context.Cause(ctx), why) {
		// A holder deletes its node under the lock's own context. The cell's guard takes the place
		// of that context, so that a late request cannot harm a successor.
		end := time.Now().Add(s.leaseLeft())
		if deadline, limited := ctx.Deadline(); limited && deadline.Before(end) {
			end = deadline
		}
		if ctx = context.WithoutCancel(ctx); guardOf(ctx) == nil {
			ctx = context.WithValue(ctx, guardKey{}, own)
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, end)
		defer cancel()
	}
	revision, err := s.multi(ctx, ops...)
	for _, path := range paths {
		if errors.Is(err, ErrOutcomeUnknown) {
			s.client.spawn(func() { s.settleDelete(path, err) })
		} else {
			s.settleDelete(path, err)
		}
	}
	return revision, err
}

// settleDelete lets the path be locked again. Unless the delete was refused, the attempts that
// overlapped it start again, because their grants may be for the deleted node.
func (s *session) settleDelete(path string, result error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	node, unknown := withinCell(path), errors.Is(result, ErrOutcomeUnknown)
	if last := s.number; unknown {
		// After this wait, each new acquire tells the cell to refuse the delete if it arrives late.
		_ = s.await(s.ctx, func() bool { return len(s.unanswered) == 0 || s.unanswered[0] > last })
	}
	for _, l := range s.locks {
		if (result == nil || unknown) && !l.given && withinCell(l.path) == node {
			l.lose(errStale)
		}
	}
	if s.deleting[node]--; s.deleting[node] == 0 {
		delete(s.deleting, node)
	}
	s.notify()
}

// DeleteIfUnused deletes the empty file that a lock has left behind. It returns [ErrBusy] if any
// client, including this one, holds the lock, waits for it or has the file open. Other clients may
// keep the file open for a second after a release. It also returns ErrBusy during a lock-delay, and
// for a node that has contents or its own ACL, or belongs to a recipe.
//
// A cell with a data format before 8 deletes nothing, and the error is [ErrUnsupported].
func (c *Client) DeleteIfUnused(ctx context.Context, path string) error {
	_, err := perform(ctx, c, path, true,
		func(s *session) (any, error) { return nil, s.deleteIfUnused(ctx, path) }, nil)
	return about("delete", path, unanswered(err))
}

func (s *session) deleteIfUnused(ctx context.Context, path string) error {
	opened := performAside(ctx, s, func(*session) ([]byte, error) {
		s.closeIdleHandles(path)
		reply, err := s.open(ctx, &pb.OpenRequest{Path: path, Write: true})
		return reply.GetHandle(), err
	}, s.closeHandle)
	if opened.err != nil {
		return opened.err
	}
	// The caller waits for this if it can, because the handle would make its next attempt fail.
	defer performAside(ctx, s, func(*session) (any, error) {
		s.closeHandle(opened.result)
		return nil, nil
	}, nil)
	a, err := s.mutate(ctx, func(h *pb.Header) *pb.ClientEnvelope {
		return &pb.ClientEnvelope{Request: &pb.ClientEnvelope_Delete{
			Delete: &pb.DeleteRequest{Header: h, HandleIfUnused: opened.result}}}
	})
	switch a.GetError().GetCode() {
	case pb.Code_GUARD_FAILED:
		return fail(ErrBusy, "%v", err)
	case pb.Code_HANDLE_INVALID:
		return fail(ErrUnsupported, "the cell is too old to delete a node only if it is unused: "+
			"upgrade it, and run `chubby upgrade finish`")
	}
	return err
}

// closeIdleHandles closes the handles that the session keeps for a node, under either of its names.
func (s *session) closeIdleHandles(path string) {
	found := map[string]*handle{}
	s.mu.Lock()
	for name, h := range s.idle {
		if withinCell(name) == withinCell(path) {
			found[name] = h
		}
	}
	s.mu.Unlock()
	for name, h := range found {
		s.closeIfIdle(name, h)
	}
}
