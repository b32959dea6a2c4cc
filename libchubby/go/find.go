package chubby

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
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
	return f.reply != nil || f.err == errAsked || toldIn(f.err).GetCode() == pb.Code_UNAVAILABLE
}

var errAsked = fail(ErrUnavailable, "it has not answered yet")

// A search looks for the master, over new connections, since old ones may be silent. It asks two
// servers at once and the others a little later. In a crowd of clients, it asks one after the
// other, over the session's standby connections, and adds to these the ones that it opens.
//
// A connection costs both sides far more than a question. If a crowd answered each delay with new
// connections, the delays would grow until all leases had ended.
type search struct {
	*session
	question *pb.FindMasterRequest
	visiting sync.Map  // addresses of the servers that get no second connection now
	spared   time.Time // Until then the master has the session's link, and gets no other connection.

	backup atomic.Pointer[conn] // the latest connection beside a silent standby connection
}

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
	var spared time.Time
	if besideLink {
		spared = time.Now().Add(s.queueTime())
	}
	found, err := s.searchAndFollow(ctx, spared)
	if err != nil {
		return nil, err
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

// queueTime returns how long a server may need for the others of a crowd.
func (s *session) queueTime() time.Duration {
	if !s.isInCrowd() {
		return 0
	} else if left := s.leaseLeft(); left > 0 {
		return left / 2 // The rest is for another connection.
	}
	return 4 * time.Second
}

// servers returns all that are known in a random order, with the connected ones first and the lost
// master last.
func (h *search) servers() []string {
	members := h.members
	if h.id == 0 && h.cellID == nil && !slices.Contains(members, h.master) {
		members = nil // Behind a mapped port they may lead to another cell, and no id would tell.
	}
	servers := slices.Compact(slices.Sorted(slices.Values(slices.Concat(h.given, members))))
	rand.Shuffle(len(servers), func(i, j int) { servers[i], servers[j] = servers[j], servers[i] })
	connected := 0
	for i, server := range servers {
		if h.standby.isReady(server) {
			servers[i], servers[connected] = servers[connected], server
			connected++
		}
	}
	if i := slices.Index(servers, h.master); i >= 0 {
		servers = append(slices.Delete(servers, i, i+1), h.master)
	}
	return servers
}

func (h *search) run(ctx context.Context) (finding, error) {
	var askers sync.WaitGroup
	defer askers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	servers, atOnce := h.servers(), 2
	if h.isInCrowd() {
		atOnce = 1
	}
	findings, latest, asked := make(chan finding), map[string]finding{}, 0
	var askedAt time.Time
	askNext := func() {
		if askedAt = time.Now(); asked < len(servers) {
			server := servers[asked]
			asked++
			askers.Go(func() { h.keepAsking(ctx, server, findings) })
		}
	}
	for range atOnce {
		askNext()
	}
	for {
		select {
		case <-ctx.Done():
			return finding{}, ctx.Err()
		case <-h.called: // The gap may be shorter now.
		case <-time.After(h.gap(asked) - time.Since(askedAt)):
			askNext()
		case f := <-findings:
			if f.master != nil {
				return f, nil
			}
			// In a crowd only a server that cannot help passes its turn to the next.
			if _, again := latest[f.server]; !again && (!h.isInCrowd() || !f.helps()) {
				askNext()
			}
			latest[f.server] = f
			if err := h.judge(latest, len(servers)); err != nil {
				return finding{}, err
			}
		}
	}
}

// gap returns the time after which one more server is asked.
func (h *search) gap(asked int) time.Duration {
	gap := 200 * time.Millisecond
	if h.isInCrowd() && !h.isAwaited() { // It only has to be back before its lease ends.
		return min(max(h.queueTime(), 20*time.Millisecond), 8*time.Second)
	} else if h.isInCrowd() {
		gap = 500 * time.Millisecond << min(asked-1, 2)
	}
	if left := h.leaseLeft(); left > 0 { // Several servers may be silent.
		gap = min(gap, max(left/6, 20*time.Millisecond))
	}
	return gap
}

// judge returns an error if the answers so far show that no further search can help.
func (h *search) judge(latest map[string]finding, servers int) error {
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

func (h *search) keepAsking(ctx context.Context, server string, findings chan<- finding) {
	conns := &h.standby
	if !h.isInCrowd() {
		conns = new(pool)
		defer conns.clear()
	}
	for round := 0; ; round++ {
		f := h.ask(ctx, server, conns, time.Second<<min(round/2, 2))
		select {
		case findings <- f:
		case <-ctx.Done():
			f.master.close()
			return
		}
		// A cell comes back within moments. If it does not, its clients must not keep it busy.
		pause := 100 * time.Millisecond << min(round/8, 4)
		if h.isInCrowd() && !h.isAwaited() {
			pause = max(pause, time.Second, min(h.returnWithin, 8*time.Second))
		}
		if left := h.leaseLeft(); left > 0 {
			pause = min(pause, max(left/4, 200*time.Millisecond))
		}
		if !sleep(ctx, pause/2+rand.N(pause)) {
			return
		}
	}
}

// ask asks a server, and then the master that it names.
func (h *search) ask(ctx context.Context, server string, conns *pool,
	patience time.Duration) finding {
	f := h.visit(ctx, server, conns, h.question, patience)
	if f.master != nil || f.err != nil {
		return f
	}
	named := f.reply.Address
	there := h.visit(ctx, named, conns,
		&pb.FindMasterRequest{Cell: h.route.name, CellId: f.reply.CellId}, patience)
	if there.master != nil {
		return there
	}
	f.err = fail(ErrUnavailable, "it names the master %s: %v", named, cmp.Or(there.err, errAsked))
	return f
}

// visit asks one question. It leaves the connection in the pool if it is worth another one.
func (h *search) visit(ctx context.Context, server string, conns *pool,
	question *pb.FindMasterRequest, patience time.Duration) finding {
	f := finding{server: server, err: errAsked}
	if h.isInCrowd() || question != h.question {
		if _, taken := h.visiting.LoadOrStore(server, true); taken {
			return f
		}
		defer h.visiting.Delete(server)
	}
	if server == h.master && !sleep(ctx, time.Until(h.spared)) {
		return f
	}
	c, err := conns.get(ctx, server, h.route.tls)
	if err != nil {
		return finding{server: server, err: err}
	} else if patience += h.queueTime(); h.isInCrowd() && c.isReady() {
		c, f.reply, f.err = h.askStandby(ctx, c, question, patience)
	} else {
		f.reply, f.err = c.findMaster(ctx, question, patience)
	}
	if f.err == nil && h.route.id != nil && !bytes.Equal(f.reply.CellId, h.route.id) {
		f.err = fail(ErrWrongCell, "%s does not tell the id that the table of cells names", server)
	}
	switch {
	case f.err == nil && f.reply.Self && f.reply.Epoch >= h.question.LostEpoch && h.keepsName(server):
		conns.take(c)
		f.master = c
	case f.helps() || ctx.Err() != nil:
	case h.isInCrowd() && c.isInHandshake(): // A new one would start at the end of the same queue.
	default:
		conns.drop(c)
	}
	return f
}

// keepsName tells whether the cell knows the client at this server as it does at the others. At a
// UNIX socket it goes by the user ID, and the session would not be the client's at the next master.
func (h *search) keepsName(server string) bool {
	needsTLS := func(server string) bool { return !strings.HasPrefix(server, "unix:") }
	return h.route.tls == "" || needsTLS(server) || !slices.ContainsFunc(h.given, needsTLS)
}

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
		_, err = c.findMaster(ctx, &pb.FindMasterRequest{Cell: s.route.name, CellId: id}, 2*time.Second)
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
			ips := []string{""}
			if host, _, _ := net.SplitHostPort(server); host != "unix" {
				lookup, cancel := context.WithTimeout(ctx, 2*time.Second)
				defer cancel()
				ips, _ = net.DefaultResolver.LookupHost(lookup, host) // Each may be another machine.
			}
			for _, ip := range ips[:min(len(ips), maxServers)] {
				askers.Go(func() { askAt(server, ip) })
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
