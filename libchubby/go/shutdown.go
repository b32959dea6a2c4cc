package chubby

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"sync"
	"time"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// Close shuts the client down in this order:
//
//  1. It cancels the context of all work that [Client.Lead] and [Client.Shards] run.
//  2. It waits for that work to return. Locks stay held and the client stays usable, so the work
//     can save its state. Work that calls Close itself counts as finished.
//  3. It ends the contexts of all locks, releases them, and ends all calls with [ErrClosed].
//
// Close cannot wait for code that uses [Client.Lock] or [Client.Campaign], so stop that first.
//
// If work outlasts [Config.StopTimeout], Close marks all locks as lost, and waits one more
// second. If the work still runs, Close returns [ErrStillWorking]. If a cell does not answer within
// 3 seconds, or its master is responsive but does not commit within 10 seconds, Close returns
// [ErrUnavailable]. After either error, the locks stay taken until their lease has ended.
func (c *Client) Close() (err error) {
	c.work.stop()
	c.closing.Do(func() {
		c.work.wait(c.settings.StopTimeout)
		c.mu.Lock()
		c.cancel(ErrClosed)
		c.mu.Unlock()
		sessions := c.sessions()
		for s := range sessions {
			s.mu.Lock()
			s.checkLease()
			s.loseAll(ErrClosed)
			s.mu.Unlock()
		}
		if !c.work.wait(time.Second) { // Some work watches only the context of its lock.
			err = fail(ErrStillWorking, "the work did not stop within %v, so the locks stay taken "+
				"for their lease: make it return when its context ends, or raise StopTimeout",
				c.settings.StopTimeout)
			for s := range sessions {
				s.end(ErrClosed)
			}
			c.settings.Logger.Warn("chubby: " + err.Error())
		}
		results := make(chan error, len(sessions))
		for s := range sessions {
			c.tasks.Go(func() { results <- s.close() })
		}
		for range sessions {
			err = errors.Join(err, <-results)
		}
		c.tasks.Wait()
		names.addClients(-1)
	})
	return about("close", "client", err)
}

// sessions returns the latest session of each cell.
func (c *Client) sessions() map[*session]bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	sessions := map[*session]bool{}
	for _, cell := range c.cells {
		sessions[cell.session] = true
	}
	return sessions
}

func (s *session) close() error {
	defer s.end(ErrClosed)
	s.mu.Lock()
	exists := s.id != 0 && s.ctx.Err() == nil
	s.mu.Unlock()
	if !exists {
		return nil
	}
	ctx, stop := s.whileResponsive()
	defer stop()
	s.mu.Lock()
	_ = s.await(ctx, func() bool { return s.claiming == 0 }) // The next call reports a failure.
	s.mu.Unlock()
	_, err := s.call(ctx, insistent|held, func(h *pb.Header) *pb.ClientEnvelope {
		return &pb.ClientEnvelope{Request: &pb.ClientEnvelope_EndSession{
			EndSession: &pb.EndSessionRequest{Header: h, Report: s.finalReport()}}}
	})
	if err != nil && !errors.Is(err, errExpired) {
		return fail(ErrUnavailable,
			"the cell was not told, and keeps the locks for their lease: %v", err)
	}
	return nil
}

// whileResponsive returns a context that limits how long a shutdown waits for the cell.
func (s *session) whileResponsive() (context.Context, func()) {
	limited, stop := context.WithTimeout(context.Background(), 10*time.Second)
	ctx, cancel := context.WithCancelCause(limited)
	var prober sync.WaitGroup
	prober.Go(func() {
		s.awaitSilence(ctx)
		cancel(context.DeadlineExceeded)
	})
	return ctx, func() { stop(); prober.Wait() }
}

// A workGroup tracks the application's functions that Lead and Shards are running.
type workGroup struct {
	stopping context.Context
	cancel   context.CancelFunc
	returned chan struct{}

	mu      sync.Mutex
	running map[string]bool // by goroutine
}

func newWorkGroup() *workGroup {
	g := &workGroup{returned: make(chan struct{}, 1), running: map[string]bool{}}
	g.stopping, g.cancel = context.WithCancel(context.Background())
	return g
}

// goroutineID lets Close recognize a call from inside the work, since Close takes no context.
func goroutineID() string {
	var trace [64]byte
	id, _, _ := strings.Cut(string(trace[:runtime.Stack(trace[:], false)]), " [")
	return id
}

func (g *workGroup) isStopping() bool { return g.stopping.Err() != nil }

// run calls work, unless the client is closing.
func (g *workGroup) run(work func() error) error {
	id := goroutineID()
	g.mu.Lock()
	if !g.running[id] { // Otherwise this is an election inside other work.
		g.running[id] = true
		defer g.forget(id)
	}
	g.mu.Unlock()
	if g.isStopping() {
		return ErrClosed
	}
	return work()
}

func (g *workGroup) forget(id string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.running, id)
	signal(g.returned)
}

// stop signals all work. The caller's own work is not waited for, since that would be a deadlock.
func (g *workGroup) stop() {
	g.cancel()
	g.forget(goroutineID())
}

// wait reports whether all work has returned within the limit.
func (g *workGroup) wait(limit time.Duration) bool {
	for over := time.After(limit); ; {
		g.mu.Lock()
		left := len(g.running)
		g.mu.Unlock()
		if left == 0 {
			return true
		}
		select {
		case <-g.returned:
		case <-over:
			return false
		}
	}
}

// A cleanup counts the background tasks that give back the locks, queue positions and files of one
// call of Lead or Shards. It travels in that call's context. Other calls have a nil cleanup.
type cleanup struct {
	ended chan struct{}

	mu      sync.Mutex
	tasks   int
	session *session // of the latest task
}

type cleanupKey struct{}

func cleanupOf(ctx context.Context) *cleanup {
	u, _ := ctx.Value(cleanupKey{}).(*cleanup)
	return u
}

// beginRecipe returns a context that Close ends too, and a function that waits for its cleanup.
func (c *Client) beginRecipe(ctx context.Context) (context.Context, func()) {
	u := &cleanup{ended: make(chan struct{}, 1)}
	ctx, cancel := context.WithCancelCause(context.WithValue(ctx, cleanupKey{}, u))
	forget := context.AfterFunc(c.work.stopping, func() { cancel(ErrClosed) })
	return ctx, func() {
		forget()
		cancel(nil)
		if !u.wait() {
			c.settings.Logger.Warn("chubby: the cell has not confirmed a release; " +
				"if the process exits now, its successor waits for the lease to end")
		}
	}
}

func (u *cleanup) begin(s *session) {
	if u != nil {
		u.mu.Lock()
		defer u.mu.Unlock()
		u.tasks, u.session = u.tasks+1, s
	}
}

func (u *cleanup) end() {
	if u != nil {
		u.mu.Lock()
		defer u.mu.Unlock()
		u.tasks--
		signal(u.ended)
	}
}

// spawn is Client.spawn for a task that counts. In a closed client, the end of the session takes
// the place of the task.
func (u *cleanup) spawn(s *session, task func()) bool {
	if u == nil {
		return s.client.spawn(task)
	}
	u.begin(s)
	started := s.client.spawn(func() { task(); u.end() })
	if !started {
		context.AfterFunc(s.ctx, u.end)
	}
	return started
}

// pending returns the session that the cleanup is waiting for, or nil.
func (u *cleanup) pending() *session {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.tasks == 0 {
		return nil
	}
	return u.session
}

// wait reports whether all tasks have ended in time.
func (u *cleanup) wait() bool {
	s := u.pending()
	if s == nil {
		return true
	}
	ctx, stop := s.whileResponsive()
	defer stop()
	for u.pending() != nil {
		select {
		case <-u.ended:
		case <-ctx.Done():
			return false
		}
	}
	return true
}
