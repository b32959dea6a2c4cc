package chubby

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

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

// retireConn disposes of the connection of a link that has ended. Unless it has failed, or has lost a
// race to the next link's connection, it becomes a standby connection.
func (s *session) retireConn(c, next *conn, why error) {
	isReplaced := next != nil && next.address == c.address
	code := toldIn(why).GetCode()
	if s.isInCrowd() && c.isReady() && !isReplaced && (errors.Is(why, errNoAnswer) ||
		code == pb.Code_NOT_MASTER || code == pb.Code_EPOCH_CHANGED || code == pb.Code_UNAVAILABLE) {
		c.testedAt.Store(nil)
		s.standby.put(c)
	} else {
		c.close()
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
	u.session.keepResolving(members)
}

// run visits one replica after the other. It closes the connections of a session that has not been
// a holder for two periods, including those that a search has left.
func (u *upkeep) run(ctx context.Context, delay time.Duration) {
	s, heldAt := u.session, time.Now()
	for turn := rand.N(1 << 16); ; delay = 0 {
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
		isOpening := func(server string) bool { // A frozen replica delays the others by one period.
			c := s.standby.find(server)
			return c.isInHandshake() && time.Since(*c.advancedAt.Load()) < period
		}
		switch {
		case !isConnected: // A search may be using the connections.
		case isHolder && len(others) > 0:
			heldAt = time.Now()
			s.standby.clear(others...)
			if !slices.ContainsFunc(others, isOpening) {
				turn++
				u.visit(ctx, others[turn%len(others)])
			}
		case time.Since(heldAt) > 2*period:
			s.standby.clear()
		}
	}
}

// visit opens the connection to a replica if necessary, and tests it when that is due. It does not
// wait for the answer. A connection that fails the test is closed, unless a search may be using it.
func (u *upkeep) visit(ctx context.Context, server string) {
	if names.lacksAddress(server) {
		return // It is left to the background lookups, because each dial would query DNS again.
	}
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
		} else if ctx.Err() == nil && !u.session.silent.Load() &&
			!(finding{reply: reply, err: err}).helps() {
			standby.drop(c)
		}
	})
}
