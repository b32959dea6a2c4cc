package chubby

import "chubby.invalid/chubby.git/libchubby/go/internal/pb"

// Master returns the address of the master of the default cell, to which the client is linked.
func (c *Client) Master() string {
	s, _ := c.sessionFor("/ls/local")
	s.mu.Lock()
	defer s.mu.Unlock()
	_ = s.await(s.ctx, s.isLinked)
	return s.link.conn.address
}

// Standby returns the number of standby connections that are ready.
func (c *Client) Standby() (ready int) {
	s, _ := c.sessionFor("/ls/local")
	s.standby.mu.Lock()
	defer s.standby.mu.Unlock()
	for _, c := range s.standby.conns {
		if c.isReady() {
			ready++
		}
	}
	return ready
}

// Expire has the cell end the session, and returns when the client knows.
func (c *Client) Expire() {
	s, _ := c.sessionFor("/ls/local")
	_, _ = s.call(s.ctx, look, func(h *pb.Header) *pb.ClientEnvelope {
		return &pb.ClientEnvelope{Request: &pb.ClientEnvelope_EndSession{
			EndSession: &pb.EndSessionRequest{Header: h}}}
	})
	<-s.ctx.Done()
}

// Watches returns the number of calls that wait for a change.
func (c *Client) Watches() int64 {
	s, _ := c.sessionFor("/ls/local")
	return s.watches.Load()
}

// Handles returns how many handles the session has opened, and how many of them are idle.
func (c *Client) Handles() (opened uint64, idle int) {
	s, _ := c.sessionFor("/ls/local")
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.handles.Load(), len(s.idle)
}

// MakeEphemeral makes a file that ends with the session.
func (c *Client) MakeEphemeral(path string) {
	s, _ := c.sessionFor(path)
	_, _ = s.open(s.ctx, &pb.OpenRequest{
		Path: path, Read: true, Ephemeral: true, Create: pb.OpenRequest_CREATE_MUST})
}

// MakeZnode makes a root of znodes, as a gateway does.
func (c *Client) MakeZnode(path string) error {
	s, _ := c.sessionFor(path)
	_, err := s.open(s.ctx, &pb.OpenRequest{Path: path, Read: true, Write: true,
		Kind: pb.NodeKind_NODE_ZNODE, Create: pb.OpenRequest_CREATE_MUST})
	return err
}

// Stall leaves a change without an answer, like one that waits for the caches of other clients. It
// returns how many further changes can be sent.
func (c *Client) Stall() int {
	s, _ := c.sessionFor("/ls/local")
	_, _, _ = s.turn(s.ctx, change, new(uint64))
	return window - 1
}

// Remembered returns the number of locks, handles and unanswered changes that the session keeps.
func (c *Client) Remembered() int {
	s, _ := c.sessionFor("/ls/local")
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.locks) + len(s.idle) + len(s.unanswered)
}

// StallDisk blocks the creation of session files until the channel is closed.
func (c *Client) StallDisk(until <-chan struct{}) {
	create := c.settings.createFile
	c.settings.createFile = func(path string) (func(), error) {
		<-until
		return create(path)
	}
}
