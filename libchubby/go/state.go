package chubby

import (
	"context"
	"errors"
	"time"

	"chubby.invalid/chubby.git/libchubby/go/internal/clock"
	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// A ConnectionState describes the client's contact with its cells.
type ConnectionState int

const (
	// Idle means that the client has no session, and opens one at its next call.
	Idle ConnectionState = iota
	// Connected means that the master answers, and the session's lease is valid.
	Connected
	// Connecting means that the client is looking for the master, or that its last attempt to open
	// a session failed. Locks stay held until their lease ends.
	Connecting
	// Closed means that [Client.Close] has ended the client.
	Closed
)

// String returns the name of the state in lower case.
func (s ConnectionState) String() string {
	return map[ConnectionState]string{
		Idle: "idle", Connected: "connected", Connecting: "connecting", Closed: "closed"}[s]
}

// ConnectionState returns the state without asking a server. The client notices a silent master
// within about half a lease. With several cells, the state is [Connecting] if it is so for any.
func (c *Client) ConnectionState() ConnectionState {
	if c.ctx.Err() != nil {
		return Closed
	}
	state := Idle
	for s := range c.sessions() {
		s.mu.Lock()
		if s.isConnected() {
			state = max(state, Connected)
		} else if !errors.Is(context.Cause(s.ctx), errExpired) { // The cell ends idle sessions.
			state = Connecting
		}
		s.mu.Unlock()
	}
	return state
}

// isConnected reports whether the master answers, as far as is known. The caller holds mu.
func (s *session) isConnected() bool {
	return s.isLinked() && !s.silent.Load() && clock.Now() < s.leaseEnd
}

// logOutages makes the session log each outage that outlasts a failover. Registrations and watches
// of members need that, because they wait for the cell without returning an error.
func (s *session) logOutages() {
	const warnAfter = 3 // seconds
	monitor := func() {
		log := s.client.settings.Logger
		for seconds := 0; sleep(s.ctx, time.Second); {
			if err := s.unavailable(); err == nil {
				if seconds >= warnAfter {
					log.Info("chubby: the cell is reachable again")
				}
				seconds = 0
			} else if seconds++; seconds == warnAfter {
				log.Warn("chubby: the cell is unreachable; registrations may expire, and lists "+
					"of members are not updated", "why", err)
			}
		}
	}
	s.outageLog.Do(func() { s.client.spawn(monitor) })
}

// Ping checks that the master of the default cell answers, and opens a session if there is none.
// It needs no permission for any node. At the deadline of ctx, the error matches [ErrUnavailable].
func (c *Client) Ping(ctx context.Context) error {
	_, err := inspect(ctx, c, "/ls/local", func(s *session) (answer, error) {
		a, err := s.call(ctx, look, func(h *pb.Header) *pb.ClientEnvelope {
			return &pb.ClientEnvelope{Request: &pb.ClientEnvelope_FindMaster{
				FindMaster: &pb.FindMasterRequest{Cell: h.Cell}}}
		})
		if err == nil && !a.GetFindMaster().GetSelf() {
			err = fail(ErrUnavailable, "the master has changed: try again")
		}
		return a, err
	})
	return about("ping", "/ls/local", err)
}
