package chubby

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

const (
	maxValue       = 16 << 10
	discoveryRetry = time.Second
	// Beyond this many watches of a session, registrations poll, which leaves the remaining watches
	// to the application.
	maxOwnWatches = 128
	ownPoll       = 30 * time.Second
)

// A Member is one entry of a service.
type Member struct {
	Name  string // unique within the service
	Value string // usually an address, or JSON
}

// A Registration keeps a [Member] published.
type Registration struct {
	client *Client
	path   string
	value  string
	cancel context.CancelFunc
	done   chan struct{}

	session atomic.Pointer[session] // of the latest attempt to publish
}

// An entry is the published file, which the session keeps open.
type entry struct {
	session  *session
	handle   []byte
	instance int64
	after    uint64 // the file was there after this revision
}

// Register publishes a member in the directory path, and returns when it is visible. The client
// publishes it again after a lost session or a deletion, until [Registration.Close] or
// [Client.Close]. The context limits only the first publication.
//
// The value is 1 byte to 16 KiB of UTF-8. The default name is the [KeyName] of the value.
// Registrations with the same name and value share one entry. If the name has another value,
// Register waits until that entry is gone.
func (c *Client) Register(ctx context.Context, path string, member Member) (*Registration, error) {
	name := cmp.Or(member.Name, KeyName(member.Value))
	err := checkRecipePath(path)
	if err == nil && (member.Value == "" || len(member.Value) > maxValue || !isText(member.Value)) {
		err = fail(ErrInvalid, "a member's value is 1 byte to 16 KiB of UTF-8 without NUL")
	} else if err == nil && strings.Contains(name, "/") {
		err = fail(ErrInvalidPath, `a member's name cannot contain "/": use KeyName`)
	}
	if err != nil {
		return nil, about("register", path, err)
	}
	r := &Registration{client: c, path: path + "/" + name, value: member.Value,
		done: make(chan struct{})}
	e, err := r.publish(ctx)
	if err != nil {
		return nil, about("register", r.path, err)
	}
	var life context.Context
	life, r.cancel = context.WithCancel(c.work.stopping)
	if !c.spawn(func() { r.keep(life, e) }) {
		return nil, about("register", r.path, ErrClosed)
	}
	return r, nil
}

// Close withdraws the member. Like [Lock.Unlock], it waits for the cell until ctx or the lease
// ends. The withdrawal then continues in the background. Further calls do no harm.
func (r *Registration) Close(ctx context.Context) error {
	r.cancel()
	return about("withdraw", r.path, unanswered(r.session.Load().awaitRelease(ctx, r.done)))
}

func (r *Registration) publish(ctx context.Context) (*entry, error) {
	return perform(ctx, r.client, r.path, false, func(s *session) (*entry, error) {
		r.session.Store(s)
		s.logOutages()
		for after, hasWarned := uint64(0), false; ; hasWarned = true {
			var err error
			if after, err = s.awaitChange(ctx, r.path, after); err != nil {
				return nil, err
			}
			if e, err := r.open(ctx, s, after); e != nil || err != nil {
				return e, err
			}
			if !hasWarned {
				r.client.settings.Logger.Warn("chubby: a member's name is registered with another "+
					"value; waiting until that entry is gone", "path", r.path)
			}
		}
	}, (*entry).close)
}

// open creates the file, or shares one with the same value. It returns nil if the name is taken.
func (r *Registration) open(ctx context.Context, s *session, after uint64) (*entry, error) {
	request := &pb.OpenRequest{Path: r.path, Read: true, Create: pb.OpenRequest_CREATE_MAY,
		Ephemeral: true, Contents: []byte(r.value)}
	opened, err := s.open(ctx, request)
	if errors.Is(err, ErrNotFound) {
		if err = s.makeParents(ctx, r.path); err == nil {
			opened, err = s.open(ctx, request)
		}
	}
	if errors.Is(err, ErrNotFound) { // The previous entry was deleted during the request.
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	e := &entry{s, opened.Handle, int64(opened.Stat.GetInstance()), after}
	if opened.Created {
		return e, nil
	}
	file, err := s.read(ctx, r.path)
	if err == nil && !file.Ephemeral {
		err = fail(ErrExists, "a persistent file has this name: delete it, or use another name")
	} else if err == nil && file.Instance == e.instance && string(file.Data) == r.value {
		return e, nil
	} else if errors.Is(err, ErrNotFound) {
		err = nil
	}
	e.close()
	return nil, err
}

func (r *Registration) keep(ctx context.Context, e *entry) {
	defer close(r.done)
	for hasWarned := false; ctx.Err() == nil; {
		var err error
		if e == nil {
			e, err = r.publish(ctx)
		} else if err = r.awaitLoss(ctx, e); err == nil || errors.Is(err, errExpired) {
			r.client.settings.Logger.Warn("chubby: a member's entry is gone; publishing it again",
				"path", r.path)
			e.close()
			e, err = nil, nil
		} else if e.session.ctx.Err() != nil {
			e = nil
		}
		if err != nil && !hasWarned && ctx.Err() == nil {
			r.client.settings.Logger.Warn("chubby: a registration is retrying", "path", r.path, "why", err)
		}
		if hasWarned = err != nil; hasWarned {
			sleep(ctx, discoveryRetry)
		}
	}
	if e != nil {
		e.close()
	}
}

// awaitLoss returns nil when the file has been deleted.
func (r *Registration) awaitLoss(ctx context.Context, e *entry) error {
	for s := e.session; ; {
		if s.watches.Load() < maxOwnWatches {
			after, err := s.awaitChange(ctx, r.path, e.after)
			if err != nil {
				return err
			}
			e.after = after
		} else {
			select {
			case <-time.After(ownPoll):
			case <-s.ctx.Done():
			case <-ctx.Done():
			}
		}
		file, err := s.read(ctx, r.path)
		if isAny(err, ErrNotFound, ErrIsDirectory) || err == nil && file.Instance != e.instance {
			return nil
		} else if err != nil {
			return err
		}
	}
}

func (e *entry) close() { e.session.closeHandle(e.handle) }
