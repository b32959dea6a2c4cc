package chubby

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"
)

// NewTestLock returns a held lock that belongs to no cell, for the unit tests of code that takes a
// [Lock]. Calling lose has the same effects as a real loss. The lock excludes nobody, and its
// methods that need a cell, such as [Lock.Write], return [ErrClosed]. It panics if the path is
// invalid. To test with a real cell, use the package chubbytest.
func NewTestLock(path string, token int64) (lock *Lock, lose func()) {
	if _, err := cellOf(path); err != nil {
		panic(about("test lock", path, err))
	}
	closed, cancel := context.WithCancelCause(context.Background())
	cancel(fail(ErrClosed, "a test lock has no cell"))
	s := &session{client: &Client{ctx: closed, settings: &settings{}}, ctx: closed, held: 1,
		leaseEnd: math.MaxInt64, inFlight: make(chan struct{}, 1)}
	s.client.settings.Lease = 12 * time.Second
	l := &Lock{session: s, path: path, handle: &handle{}, token: token, given: true,
		sequencer: fmt.Sprintf("test:%d:%s", token, path)}
	l.ctx, l.cancel = context.WithCancelCause(context.Background())
	return l, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		l.lose(errors.New("the test has triggered the loss"))
	}
}
