package chubby

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"time"
)

// rereadInterval is how often a session without a master rereads the table of cells and DNS.
const rereadInterval = 3 * time.Second

// lookUp returns the cell's current route with its servers. If the table has become invalid or has
// lost the entry, or if DNS fails, the last good information stays in use.
func (s *session) lookUp(ctx context.Context) (route, error) {
	r := s.route
	if r.listed {
		if current, err := s.client.settings.route(r.name); err == nil && current.listed {
			r = current
		}
	}
	if s.id != 0 {
		r.id = s.route.id // An existing session is tied to its cell.
	}
	// If DNS is silent, most of the lease must be left for the servers that are already known.
	if left := s.leaseLeft(); left > 0 && s.given != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, left/8)
		defer cancel()
	}
	var err error
	if r.servers, err = r.addresses(ctx); err != nil && s.route.servers != nil {
		r.servers, err = s.route.servers, nil
	}
	return r, err
}

// follow adopts a route that lookUp has returned. No search may be running.
func (s *session) follow(r route) {
	if r.tls != s.route.tls {
		s.standby.clear()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.route.servers, s.route.service, s.route.tls, s.route.id = r.servers, r.service, r.tls, r.id
	if s.given = r.servers; s.id == 0 {
		s.cellID = r.id
	}
	if r.listed {
		s.cell.route.Store(&r)
	}
}

// searchAndFollow searches for the master, and starts over whenever the cell's route changes.
func (s *session) searchAndFollow(ctx context.Context, besideLink bool) (finding, error) {
	for {
		h := &search{session: s, besideLink: besideLink}
		searching, stop := context.WithCancel(ctx)
		var changed *route
		var reader sync.WaitGroup
		if s.route.listed {
			reader.Go(func() { changed = s.awaitNewRoute(searching); stop() })
		}
		found, err := h.run(searching)
		stop()
		if reader.Wait(); err == nil || changed == nil {
			return found, err
		}
		s.follow(*changed)
	}
}

// awaitNewRoute returns nil if ctx ends first.
func (s *session) awaitNewRoute(ctx context.Context) *route {
	known := slices.Sorted(slices.Values(s.given))
	for sleep(ctx, rereadInterval) {
		r, err := s.lookUp(ctx)
		if err == nil && (r.tls != s.route.tls || !bytes.Equal(r.id, s.route.id) ||
			!slices.Equal(slices.Sorted(slices.Values(r.servers)), known)) {
			return &r
		}
	}
	return nil
}

// hasMoved reports whether the lease has expired, and the route no longer has any of the servers
// through which the session found its cell. If the new servers belong to another cell, such as one
// restored from a backup, the session must end so that the next one can use them.
func (s *session) hasMoved() bool {
	return s.reachedBy != nil && s.leaseLeft() <= 0 && !slices.ContainsFunc(s.given,
		func(server string) bool { return slices.Contains(s.reachedBy, server) })
}
