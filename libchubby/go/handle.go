package chubby

import (
	"context"
	"errors"
	"time"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

const (
	// The cell checks rights when a handle is opened, so none is used again after this time.
	reuseTime = time.Second
	// Idle handles count for the cell's limit, so a session with more than this keeps none.
	maxKept = 1024
)

// A handle is the open node of a lock. A program that takes one lock again and again saves a third
// of its calls if the handle stays open in between.
type handle struct {
	bytes            []byte
	number, instance uint64
	reusableUntil    time.Time // zero: it serves only one attempt
	expires          bool      // a goroutine will close it if it is idle at that time
}

// handleFor returns the idle handle of the path, or opens one. The handle of an ephemeral lock
// only gets its number here, and is never reused.
func (s *session) handleFor(ctx context.Context, path string, o options) (*handle, error) {
	if o.ephemeral {
		return &handle{number: s.handles.Add(1)}, nil
	}
	s.mu.Lock()
	h := s.idle[path]
	if o.reuse && h != nil && h.isReusable() {
		delete(s.idle, path)
		s.mu.Unlock()
		return h, nil
	}
	s.mu.Unlock()
	request := &pb.OpenRequest{Path: path, Read: o.watched, Write: true,
		Contents: []byte(o.contents)}
	open, until := s.openOrMake, time.Now().Add(reuseTime)
	if o.directory {
		request.Kind = pb.NodeKind_NODE_DIRECTORY
	} else if o.mustExist {
		open = s.open
	}
	opened, err := open(ctx, request)
	if o.watched && errors.Is(err, ErrPermission) {
		o.watched = false // The lock itself needs only write access.
		return s.handleFor(ctx, path, o)
	}
	if !o.reuse || opened.GetStat().GetEphemeral() { // An idle handle would keep that node alive.
		until = time.Time{}
	}
	return &handle{bytes: opened.GetHandle(), number: request.HandleNumber,
		instance: opened.GetStat().GetInstance(), reusableUntil: until}, err
}

func (h *handle) isReusable() bool { return time.Now().Before(h.reusableUntil) }

func (h *handle) releaseRequest(header *pb.Header) *pb.ClientEnvelope {
	return &pb.ClientEnvelope{Request: &pb.ClientEnvelope_Release{
		Release: &pb.ReleaseRequest{Header: header, Handle: h.bytes}}}
}

// releaseAndKeep releases the handle's lock, and keeps the handle for the next one. If it returns
// false, the handle must be closed. first is the result of tryChange, or nil.
func (s *session) releaseAndKeep(path string, h *handle, first *begun) bool {
	if first == nil && !h.isReusable() {
		return false
	}
	// Unlike a Close, a Release needs a number, for which it may wait behind an unanswered change.
	ctx, cancel := context.WithDeadline(s.ctx, h.reusableUntil)
	defer cancel()
	_, err := s.resume(ctx, change, h.releaseRequest, first)
	return err == nil && s.keep(path, h)
}

// keep makes a handle idle, or returns false if it must be closed. Its release must have succeeded.
// That proves that the grant was not lost, so no news of a loss can come that the next grant would
// take for its own.
func (s *session) keep(path string, h *handle) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.idle[path] != nil || len(s.idle)+len(s.locks) >= maxKept || !h.isReusable() {
		return false
	}
	if s.idle[path] = h; !h.expires {
		until := h.reusableUntil
		h.expires = s.client.spawn(func() {
			sleep(s.ctx, time.Until(until))
			s.closeIfIdle(path, h)
		})
	}
	return true
}

func (s *session) closeIfIdle(path string, h *handle) {
	s.mu.Lock()
	isIdle := s.idle[path] == h
	if isIdle {
		delete(s.idle, path)
	}
	s.mu.Unlock()
	if isIdle {
		s.closeHandle(h.bytes)
	}
}
