// Package chubby is a client for chubby, a distributed lock service.
//
// A [Client] takes locks, elects leaders, divides shards, and reads, writes and watches small
// files. It follows the master through failovers, and makes a new session when it needs one.
//
// A process can lose a lock at any moment, for example while it is paused. So each [Lock] has a
// context that ends before the cell can give the lock to another, and a token by which the storage
// refuses an older holder: see [Lock.Transact].
//
// Paths begin with /ls/CELL, and /ls/local is the default cell. The package has no cache, and none
// of the recipes semaphore, queue and barrier.
package chubby

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// A Client is safe for use by many goroutines, and a program needs only one. It has one session
// and one connection for each cell that it uses.
type Client struct {
	settings *settings
	tasks    sync.WaitGroup // all goroutines of the client
	ctx      context.Context
	cancel   context.CancelCauseFunc
	closing  sync.Once

	mu    sync.Mutex
	cells map[string]*cell // by the name in a path; "" is the cell of the default servers
}

// A cell is what outlasts the sessions in one cell.
type cell struct {
	name     string
	session  *session // guarded by the client's mutex
	answered atomic.Bool
	agreed   atomic.Pointer[[]byte] // the id that a survey of the servers has found
}

func (c *cell) surveyed() []byte {
	if id := c.agreed.Load(); id != nil {
		return *id
	}
	return nil
}

// New returns a client, or [ErrConfig]. It asks no server: the first call connects.
func New(config Config) (*Client, error) {
	settings, err := settle(config)
	if err != nil {
		return nil, about("new", "client", err)
	}
	c := &Client{settings: settings, cells: map[string]*cell{}}
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	return c, nil
}

// Close ends the contexts of all locks, releases them, and ends all calls with [ErrClosed]. It does
// not wait for work under a lock, so stop that first. If a cell does not answer within 3 seconds,
// or its master is responsive but does not commit within 10 seconds, Close returns [ErrUnavailable],
// and the locks there stay taken until their lease has ended.
func (c *Client) Close() (err error) {
	c.closing.Do(func() {
		c.mu.Lock()
		c.cancel(ErrClosed)
		sessions := map[*session]bool{}
		for _, cell := range c.cells {
			sessions[cell.session] = true
		}
		c.mu.Unlock()
		results := make(chan error, len(sessions))
		for s := range sessions {
			c.tasks.Go(func() { results <- s.close() })
		}
		for range sessions {
			err = errors.Join(err, <-results)
		}
		c.tasks.Wait()
	})
	return about("close", "client", err)
}

func (s *session) close() error {
	defer s.end(ErrClosed)
	s.mu.Lock()
	s.loseAll(ErrClosed)
	exists := s.id != 0 && s.ctx.Err() == nil
	s.mu.Unlock()
	if !exists {
		return nil
	}
	var prober sync.WaitGroup
	defer prober.Wait()
	limited, stop := context.WithTimeout(context.Background(), 10*time.Second)
	defer stop()
	ctx, cancel := context.WithCancelCause(limited)
	prober.Go(func() {
		s.awaitSilence(ctx)
		cancel(context.DeadlineExceeded)
	})
	_, err := s.call(ctx, insistent|held, func(h *pb.Header) *pb.ClientEnvelope {
		return &pb.ClientEnvelope{Request: &pb.ClientEnvelope_EndSession{
			EndSession: &pb.EndSessionRequest{Header: h}}}
	})
	if err != nil && !errors.Is(err, errExpired) {
		return fail(ErrUnavailable, "the cell was not told, and keeps the locks for their lease: %v", err)
	}
	return nil
}

// spawn runs a goroutine for which Close waits. It returns false if the client is closed.
func (c *Client) spawn(task func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() == nil {
		c.tasks.Go(task)
	}
	return c.ctx.Err() == nil
}

// logLater is for callers that hold a mutex: a slow logger must not delay the news of a loss.
func (c *Client) logLater(level slog.Level, message string, args ...any) {
	c.spawn(func() { c.settings.Logger.Log(context.Background(), level, message, args...) })
}

func isText(s string) bool { return utf8.ValidString(s) && !strings.Contains(s, "\x00") }

// cellOf returns the cell's name in a path. The cell checks the rest.
func cellOf(path string) (string, error) {
	rest, ok := strings.CutPrefix(path, "/ls/")
	name, _, _ := strings.Cut(rest, "/")
	if !ok || name != "local" && !cellName.MatchString(name) {
		return "", fail(ErrInvalidPath, "a path begins with /ls/local/, or with /ls/ and a cell's name")
	} else if len(rest)-len(name) > 1024 || !isText(path) {
		return "", fail(ErrInvalidPath, "a path is UTF-8 without NUL, of at most 1024 bytes after the cell")
	}
	return name, nil
}

// sessionFor returns the session for a path, and begins one if the last has ended.
func (c *Client) sessionFor(path string) (*session, error) {
	name, err := cellOf(path)
	if err != nil {
		return nil, err
	} else if name == "local" || len(c.settings.Servers) > 0 {
		name = c.settings.Cell
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() != nil {
		return nil, ErrClosed
	}
	found := c.cells[name]
	if found != nil && found.session.ctx.Err() == nil {
		return found.session, nil
	}
	r, err := c.settings.route(name)
	if err != nil {
		return nil, err
	}
	key := ""
	if r.listed {
		key = name
	}
	if found = c.cells[key]; found == nil || found.name != key {
		found = &cell{name: key}
	}
	if found.session == nil || found.session.ctx.Err() != nil {
		found.session = newSession(c, found, r)
	}
	c.cells[key], c.cells[name] = found, found
	return found.session, nil
}

// perform runs work in the session of the path, and again in the next one if that ends.
//
// A call that has been sent must be finished, so work has its own goroutine, and may outlast ctx.
// If it succeeds after the caller has left, undo gets the result. Without undo, work is a change
// that cannot be taken back, or only a read, which mayChange tells.
func perform[T any](ctx context.Context, c *Client, path string, mayChange bool,
	work func(*session) (T, error), undo func(T)) (T, error) {
	var none T
	for ctx.Err() == nil {
		s, err := c.sessionFor(path)
		if err != nil {
			return none, err
		}
		var o outcome[T]
		if ctx.Done() == nil { // The caller cannot leave, so work needs no goroutine.
			o.result, o.err = work(s)
		} else {
			o = performAside(ctx, s, mayChange, work, undo)
		}
		switch {
		case o.err == nil:
			return o.result, nil
		case ctx.Err() != nil && errors.Is(o.err, ctx.Err()):
			if why := s.unavailable(); why != nil {
				return none, fmt.Errorf("%w: %w", o.err, why)
			}
			return none, o.err
		case mayChange && errors.Is(o.err, ErrOutcomeUnknown):
			return none, o.err
		case c.ctx.Err() != nil:
			return none, ErrClosed
		case !errors.Is(o.err, errExpired):
			return none, o.err
		}
	}
	return none, ended(ctx)
}

type outcome[T any] struct {
	result T
	err    error
}

// performAside runs one attempt of perform in a goroutine, and waits for it until ctx ends.
func performAside[T any](ctx context.Context, s *session, mayChange bool,
	work func(*session) (T, error), undo func(T)) (o outcome[T]) {
	done, left := make(chan outcome[T]), make(chan struct{})
	if !s.client.spawn(func() {
		result, err := work(s)
		select {
		case done <- outcome[T]{result, err}:
		case <-left:
			if err == nil && undo != nil {
				undo(result)
			}
		}
	}) {
		return outcome[T]{err: ErrClosed}
	}
	select {
	case o = <-done:
	case <-ctx.Done():
		close(left)
		if o.err = ended(ctx); mayChange && s.cell.answered.Load() {
			o.err = fail(ErrOutcomeUnknown, "%w, so %v", o.err, ErrOutcomeUnknown)
		}
	}
	return o
}

// inspect is perform for work that changes nothing.
func inspect[T any](ctx context.Context, c *Client, path string,
	work func(*session) (T, error)) (T, error) {
	return perform(ctx, c, path, false, work, nil)
}
