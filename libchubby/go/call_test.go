package chubby

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// refusing returns a session whose master refuses with these codes in turn, and then answers.
func refusing(t *testing.T, codes []pb.Code) (s *session, attempts *int) {
	k := &link{queued: make(chan struct{}, 1), pending: map[uint64]chan *pb.ServerEnvelope{}}
	k.ctx, k.drop = context.WithCancelCause(t.Context())
	s, attempts = &session{ctx: t.Context(), link: k, inFlight: make(chan struct{}, 1)}, new(int)
	context.AfterFunc(k.ctx, func() { signal(k.queued) })
	go func() {
		for <-k.queued; k.ctx.Err() == nil; <-k.queued {
			request := k.queue[*attempts]
			if number := request.GetMulti().GetHeader().GetNumber(); number != 1 {
				t.Errorf("an attempt has the number %d", number)
			}
			reply := &pb.ServerEnvelope{CallId: request.CallId}
			if *attempts < len(codes) {
				reply.Error = &pb.Error{Code: codes[*attempts], RetryAfterMs: 1000}
			}
			*attempts++
			k.deliver(reply, s)
		}
	}()
	return s, attempts
}

// The clock is simulated, and each refusal asks for a pause of a second.
func TestLimitEndsChange(t *testing.T) {
	unanswered := []pb.Code{pb.Code_UNAVAILABLE}
	limit := func(n int) []pb.Code { return slices.Repeat([]pb.Code{pb.Code_RESOURCE_EXHAUSTED}, n) }
	for name, c := range map[string]struct {
		codes            []pb.Code
		attempts         int
		limited, unknown bool
	}{
		"at the first attempt":      {limit(100), 1, true, false},
		"after an unanswered one":   {slices.Concat(unanswered, limit(100)), 5, true, true},
		"not if the answer follows": {slices.Concat(unanswered, limit(3)), 5, false, false},
		"not right after a second unanswered one": {
			slices.Concat(unanswered, limit(3), unanswered, limit(3)), 9, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, attempts := refusing(t, c.codes)
				_, err := s.multi(t.Context())
				if *attempts != c.attempts || errors.Is(err, ErrLimit) != c.limited ||
					errors.Is(err, ErrOutcomeUnknown) != c.unknown || len(s.unanswered) > 0 {
					t.Fatalf("after %d attempts: %v; unanswered: %v", *attempts, err, s.unanswered)
				}
			})
		})
	}
}
