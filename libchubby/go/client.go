// Package chubby is a client for chubby, a distributed lock service.
//
// A [Client] takes locks and semaphores, elects leaders, divides shards, registers and discovers
// services, and reads, writes and watches small files. It follows the master through failovers, and
// makes a new session when it needs one.
//
// A process can lose a lock at any moment, for example while it is paused. So each [Lock] has a
// context that ends before the cell can give the lock to another, and a token by which the storage
// refuses an older holder: see [Lock.TransactContext].
//
// Paths begin with /ls/CELL, and /ls/local is the default cell. The package has no cache, queues
// or barriers.
package chubby

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"unicode/utf8"
)

// A Client is safe for use by many goroutines, and a program needs only one. It has one session
// and one connection for each cell that it uses. In a large cell (docs/large-fleets.md), a client
// that holds or awaits a lock also keeps an idle connection to each other replica.
type Client struct {
	settings *settings
	tasks    sync.WaitGroup // all goroutines of the client
	ctx      context.Context
	cancel   context.CancelCauseFunc
	closing  sync.Once
	work     *workGroup

	mu    sync.Mutex
	cells map[string]*cell // by the name in a path; "" is the cell of the default servers
}

// A cell is what outlasts the sessions in one cell.
type cell struct {
	name     string
	session  *session // guarded by the client's mutex
	answered atomic.Bool
	agreed   atomic.Pointer[[]byte] // the id that a survey of the servers has found
	route    atomic.Pointer[route]  // the last good one from the table of cells, with its servers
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
	c := &Client{settings: settings, cells: map[string]*cell{}, work: newWorkGroup()}
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	names.addClients(1)
	return c, nil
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
		return nil, context.Cause(c.ctx)
	}
	found := c.cells[name]
	if found != nil && found.session.ctx.Err() == nil {
		return found.session, nil
	}
	var r route
	if found != nil && found.answered.Load() && found.route.Load() != nil {
		r = *found.route.Load() // The session rereads the table, and falls back to this.
	} else if r, err = c.settings.route(name); err != nil {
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
// A call that obtains a handle or a lock must be finished, so work has its own goroutine, and may
// outlast ctx. If it succeeds after the caller has left, undo gets the result. With mayChange, work
// is a change that cannot be taken back. It must return when ctx ends, and report its outcome.
func perform[T any](ctx context.Context, c *Client, path string, mayChange bool,
	work func(*session) (T, error), undo func(T)) (T, error) {
	var none T
	for ctx.Err() == nil {
		s, err := c.sessionFor(path)
		if err != nil {
			return none, err
		}
		var o outcome[T]
		if mayChange || ctx.Done() == nil {
			o.result, o.err = work(s)
		} else {
			o = performAside(ctx, s, work, undo)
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
func performAside[T any](ctx context.Context, s *session,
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
			cleanupOf(ctx).end()
		}
	}) {
		return outcome[T]{err: ErrClosed}
	}
	select {
	case o = <-done:
	case <-ctx.Done():
		cleanupOf(ctx).begin(s)
		close(left)
		o.err = ended(ctx)
	}
	return o
}

// inspect is perform for work that changes nothing.
func inspect[T any](ctx context.Context, c *Client, path string,
	work func(*session) (T, error)) (T, error) {
	result, err := perform(ctx, c, path, false, work, nil)
	return result, unanswered(err)
}
