package chubby

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// A finding is what came of asking one server.
type finding struct {
	server string
	master *conn               // it has itself said that it is the master
	reply  *pb.FindMasterReply // nil: the server named no master
	err    error
}

// helps tells whether the server names the master, or will when there is one.
func (f finding) helps() bool {
	return f.reply != nil || toldIn(f.err).GetCode() == pb.Code_UNAVAILABLE
}

var errAsked = fail(ErrUnavailable, "it has not answered yet")

// find returns a connection to the master. It fails only if ctx ends, or the session must.
func (s *session) find(ctx context.Context, besideLink bool) (*conn, error) {
	for {
		r, err := s.lookUp(ctx)
		if err == nil {
			s.follow(r)
		} else if s.given == nil && !errors.Is(err, ErrUnavailable) {
			return nil, err
		}
		if s.given != nil {
			break
		}
		s.noteTrouble(err.Error())
		if !sleep(ctx, time.Second) {
			return nil, ctx.Err()
		}
	}
	found, err := s.searchAndFollow(ctx, besideLink)
	if err != nil {
		return nil, err
	}
	if !slices.Equal(s.members, found.reply.Servers) {
		s.membersHash = 0
	}
	s.members, s.masterAs, s.reachedBy = found.reply.Servers, found.reply.Address, s.given
	if s.id == 0 {
		if err = s.survey(ctx, found); err != nil {
			found.master.close()
			return nil, err
		}
	}
	return found.master, nil
}

// servers returns all that are known: the connected ones, the configured ones, the learnt ones, and
// the lost master. Each group is in a random order.
func (h *search) servers() []string {
	members := h.members
	if h.id == 0 && h.cellID == nil && !slices.Contains(members, h.master) {
		members = nil // Behind a mapped port they may lead to another cell, and no id would tell.
	}
	servers := slices.Compact(slices.Sorted(slices.Values(slices.Concat(h.given, members))))
	rand.Shuffle(len(servers), func(i, j int) { servers[i], servers[j] = servers[j], servers[i] })
	rank := map[string]int{}
	for _, server := range servers {
		switch {
		case server == h.master && !slices.Equal(h.given, []string{server}):
			rank[server] = 3
		case h.standby.find(server).isReady():
		case slices.Contains(h.given, server):
			rank[server] = 1
		default:
			rank[server] = 2
		}
	}
	slices.SortStableFunc(servers, func(a, b string) int { return rank[a] - rank[b] })
	return servers
}

// judge returns an error if the answers so far show that no further search can help.
func (h *search) judge(latest map[string]finding, servers int) error {
	if len(latest) == 0 {
		return nil
	}
	var troubles []string
	var foreign, refused error
	hope := len(latest) < servers
	for server, f := range latest {
		troubles = append(troubles, server+": "+f.err.Error())
		switch {
		case errors.Is(f.err, ErrWrongCell):
			if h.id == 0 || h.wasOwn(server, latest) || h.hasMoved() {
				foreign = f.err
			}
		case isAny(f.err, ErrCertificate, ErrConfig):
			refused = f.err
		case f.helps() || toldIn(f.err) != nil:
			hope = true
		case h.id == 0 && h.cellID != nil && refused == nil:
			hope = true // A silent server may be of the cell with the id that the table names.
		}
	}
	slices.Sort(troubles)
	h.noteTrouble(strings.Join(troubles, "; "))
	switch {
	case foreign != nil && h.id == 0 && (h.cellID == nil || !hope):
		return foreign
	case foreign != nil && !hope:
		return fail(errExpired, "the cell is gone: its servers belong to another cell now")
	case refused != nil && !hope && h.leaseLeft() <= 0:
		return refused // While the lease runs, a renewed certificate can still save the locks.
	}
	return nil
}

// wasOwn reports whether a server that now belongs to another cell once led to the session's cell.
// A stranger in the application's list never did. If the session used an address that the cell does
// not advertise, such as a mapped port, the advertised addresses may never have led there either.
func (h *search) wasOwn(server string, latest map[string]finding) bool {
	isForeign := func(given string) bool { return errors.Is(latest[given].err, ErrWrongCell) }
	isMapped := slices.Contains(h.given, h.master) && !slices.Contains(h.members, h.master) &&
		!slices.ContainsFunc(h.given, isForeign)
	return server == h.master || slices.Contains(h.members, server) && !isMapped
}

// keepsName tells whether the cell knows the client at this server as it does at the others. At a
// UNIX socket it goes by the user ID, and the session would not be the client's at the next master.
func (h *search) keepsName(server string) bool {
	needsTLS := func(server string) bool { return !strings.HasPrefix(server, "unix:") }
	return h.route.tls == "" || needsTLS(server) || !slices.ContainsFunc(h.given, needsTLS)
}

const surveyTimeout = 2 * time.Second

// survey refuses to begin a session if the application's servers belong to several cells of one
// name, since each of them would grant the lock. Servers that are silent prove nothing.
func (s *session) survey(ctx context.Context, found finding) error {
	id := found.reply.CellId
	if len(id) == 0 || s.route.id != nil || bytes.Equal(id, s.cell.surveyed()) {
		return nil
	}
	var askers sync.WaitGroup
	ctx, object := context.WithCancelCause(ctx)
	defer object(nil)
	askAt := func(server, ip string) {
		c, err := dial(server, ip, s.route.tls)
		if err != nil {
			return
		}
		defer c.close()
		_, err = c.findMaster(ctx, &pb.FindMasterRequest{Cell: s.route.name, CellId: id}, surveyTimeout)
		if errors.Is(err, ErrWrongCell) {
			object(fail(ErrWrongCell, "%s and %s are servers of different cells: correct the list, "+
				"or run `chubbyd init` once for all machines", found.server, server))
		}
	}
	for _, server := range s.given {
		if slices.Contains(found.reply.Servers, server) {
			continue
		}
		askers.Go(func() {
			host := hostName(server)
			if host == "" {
				askAt(server, "")
				return
			}
			l, _ := names.lookUp(host)
			select {
			case <-l.done:
			case <-time.After(surveyTimeout):
				return
			case <-ctx.Done():
				return
			}
			_, port, _ := net.SplitHostPort(server)
			for _, ip := range l.ips[:min(len(l.ips), maxServers)] { // Each may be another machine.
				if !slices.Contains(found.reply.Servers, net.JoinHostPort(ip, port)) {
					askers.Go(func() { askAt(server, ip) })
				}
			}
		})
	}
	askers.Wait()
	if ctx.Err() == nil {
		s.cell.agreed.Store(&id)
	}
	return context.Cause(ctx)
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
