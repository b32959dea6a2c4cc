package chubby

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// When a master fails, all its clients need its successor within their leases, and hundreds of TLS
// handshakes can take longer than that. In a crowd, a holder therefore connects to the other
// replicas in advance. These standby connections carry only FindMaster until one of them becomes
// the link, so they cannot affect a lease or a lock.

const (
	// A process that holds a lock only for a moment opens no standby connections.
	standbyAfter = time.Second
	// A question at this interval finds dead connections, and keeps load balancers from forgetting
	// live ones.
	standbyTestInterval = 30 * time.Second
	// A standby connection is given up after this long without an answer. The replicas and gRPC
	// allow a handshake the same time.
	standbyTimeout = 20 * time.Second
)

// standbyPeriod returns the time within which a holder opens or restores all its standby
// connections. A replica then sees about a hundred handshakes per second. The rule is that of
// libchubby/wire/renewal.h, by which the replicas also time a planned stop.
func standbyPeriod(returnWithin time.Duration) time.Duration {
	return min(max(10*returnWithin, 5*time.Second), 5*time.Minute)
}

func (s *session) isInCrowd() bool { return s.returnWithin > 0 }

// isHolder reports whether the session holds or awaits a lock, or keeps an ephemeral node. The
// caller holds mu.
func (s *session) isHolder() bool { return len(s.locks)+len(s.ephemerals) > 0 }

// adjustStandby starts or stops the upkeep of standby connections after an answer on the link.
func (s *session) adjustStandby(k *link) {
	// A client on a UNIX socket may have no certificate for the other replicas.
	if !s.isInCrowd() || strings.HasPrefix(s.master, "unix:") {
		if k.stopUpkeep != nil {
			k.stopUpkeep()
			k.stopUpkeep = nil
		}
		s.standby.clear()
	} else if k.stopUpkeep == nil {
		u := &upkeep{session: s, linked: []string{s.master, s.masterAs}, tls: s.route.tls,
			question: &pb.FindMasterRequest{Cell: s.route.name, CellId: s.cellID}}
		u.learn(s.members)
		var ctx context.Context
		ctx, k.stopUpkeep = context.WithCancel(k.ctx)
		// After a failover, the other clients still need the replicas' time.
		delay := standbyAfter + s.returnWithin
		s.client.tasks.Go(func() { u.run(ctx, delay) })
	}
}

// retireConn disposes of the connection of a link that has ended. If the replica only had to give
// up its mastership or its stream, the connection becomes a standby connection.
func (s *session) retireConn(c *conn, why error) {
	code := toldIn(why).GetCode()
	if s.isInCrowd() && c.isReady() && why != errSilent && (errors.Is(why, errNoAnswer) ||
		code == pb.Code_NOT_MASTER || code == pb.Code_EPOCH_CHANGED || code == pb.Code_UNAVAILABLE) {
		s.standby.put(c)
	} else {
		c.close()
	}
}

// askStandby asks over an established connection, and returns the one that has answered.
//
// Silence may mean that the connection has died unnoticed, or that the replica is slow. After at
// most half of the remaining lease, the question is therefore repeated over a backup connection,
// and the first answer counts. While the backup waits for its handshake, the cell is probably slow,
// so only a replica that was named as the master gets another one.
func (h *search) askStandby(ctx context.Context, c *conn, question *pb.FindMasterRequest,
	patience time.Duration) (*conn, *pb.FindMasterReply, error) {
	isNamed := question != h.question
	if left := h.leaseLeft(); left > 0 {
		patience = min(patience, max(left/3, time.Second))
		question = proto.CloneOf(question)
		question.WaitMs = min(question.WaitMs, uint32(max(left/6, time.Second/2).Milliseconds()))
	}
	type result struct {
		from  *conn
		reply *pb.FindMasterReply
		err   error
	}
	results := make(chan result, 2)
	var askers sync.WaitGroup
	defer askers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ask := func(c *conn) {
		askers.Go(func() {
			reply, err := c.findMaster(ctx, question, standbyTimeout)
			results <- result{c, reply, err}
		})
	}
	ask(c)
	var backup *conn
	for overdue := time.After(millis(question.WaitMs) + patience); ; {
		select {
		case <-overdue:
			if other := h.backup.Load(); !isNamed && other != nil && other.isInHandshake() {
				overdue = time.After(patience)
			} else if backup, _ = dial(c.address, "", h.route.tls); backup != nil {
				h.backup.Store(backup)
				ask(backup)
			}
		case r := <-results:
			hasAnswer := r.err == nil || toldIn(r.err) != nil
			switch {
			case backup == nil:
			case r.from == c && !hasAnswer && ctx.Err() == nil: // It was dead: the backup remains.
				h.standby.put(backup)
				c, backup = backup, nil
				continue
			case r.from == backup && hasAnswer:
				h.standby.put(backup)
			case r.from == backup && ctx.Err() == nil: // The replica may only refuse new connections.
				backup.close()
				backup = nil
				continue
			default:
				backup.close()
				r.from = c
			}
			return r.from, r.reply, r.err
		}
	}
}

// An upkeep maintains the standby connections for as long as one link lasts.
type upkeep struct {
	session  *session
	linked   []string // the addresses of the link's replica
	tls      string
	question *pb.FindMasterRequest
	others   []string // the other replicas; guarded by the session's mutex
}

func (u *upkeep) learn(members []string) {
	u.session.mu.Lock()
	defer u.session.mu.Unlock()
	u.others = slices.DeleteFunc(slices.Sorted(slices.Values(members)),
		func(server string) bool { return slices.Contains(u.linked, server) })
}

// run visits one replica after the other. It closes the connections of a session that has not been
// a holder for two periods, including those that a search has left.
func (u *upkeep) run(ctx context.Context, delay time.Duration) {
	s, heldAt := u.session, time.Now()
	for turn := rand.N(1 << 16); ; turn, delay = turn+1, 0 {
		s.mu.Lock()
		period, others := standbyPeriod(s.returnWithin), u.others
		s.mu.Unlock()
		step := period / time.Duration(max(len(others), 1))
		if !sleep(ctx, delay+step/2+rand.N(step/2)) {
			return
		}
		s.mu.Lock()
		isHolder, isConnected := s.isHolder(), s.isConnected()
		s.mu.Unlock()
		switch {
		case !isConnected: // A search may be using the connections.
		case isHolder && len(others) > 0:
			heldAt = time.Now()
			s.standby.clear(others...)
			u.visit(ctx, others[turn%len(others)])
		case time.Since(heldAt) > 2*period:
			s.standby.clear()
		}
	}
}

// visit opens the connection to a replica if necessary, and tests it when that is due. It does not
// wait, so a silent replica does not delay the visits to the others.
func (u *upkeep) visit(ctx context.Context, server string) {
	standby := &u.session.standby
	c, err := standby.get(ctx, server, u.tls)
	if err != nil {
		return
	} else if last := c.testedAt.Load(); last != nil && time.Since(*last) < standbyTestInterval {
		return
	}
	now := time.Now()
	c.testedAt.Store(&now)
	u.session.client.tasks.Go(func() {
		reply, err := c.findMaster(ctx, u.question, standbyTimeout)
		if len(reply.GetServers()) > 0 {
			u.learn(reply.Servers)
		} else if ctx.Err() == nil && !(finding{reply: reply, err: err}).helps() {
			standby.drop(c)
		}
	})
}
