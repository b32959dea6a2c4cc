package chubby

import (
	"context"
	"slices"
	"sync"
)

// A pool has at most one connection to each server. Its users share them, and ask only FindMaster.
// The zero value is an empty pool.
type pool struct {
	mu    sync.Mutex
	conns map[string]*conn // by address
}

// get returns the connection to a server, or a new one if there is none that works. It fails after
// ctx has ended, so a pool that is cleared then stays empty.
func (p *pool) get(ctx context.Context, server, tlsDirectory string) (*conn, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if ctx.Err() != nil {
		return nil, ctx.Err()
	} else if c := p.conns[server]; c != nil && !c.hasEnded() {
		return c, nil
	}
	c, err := dial(server, "", tlsDirectory)
	if err == nil {
		p.replace(c)
	}
	return c, err
}

// put takes a connection over.
func (p *pool) put(c *conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.replace(c)
}

// replace is put for a caller that holds mu.
func (p *pool) replace(c *conn) {
	if p.conns == nil {
		p.conns = map[string]*conn{}
	}
	p.conns[c.address].close()
	p.conns[c.address] = c
}

// take hands a connection over to the caller. It returns false if the pool no longer has it.
func (p *pool) take(c *conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	has := p.conns[c.address] == c
	if has {
		delete(p.conns, c.address)
	}
	return has
}

// drop closes a connection, unless another user has taken it.
func (p *pool) drop(c *conn) {
	if p.take(c) {
		c.close()
	}
}

// clear closes all connections except those to the given servers.
func (p *pool) clear(except ...string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for server, c := range p.conns {
		if !slices.Contains(except, server) {
			delete(p.conns, server)
			c.close()
		}
	}
}

// find returns the connection to a server, or nil.
func (p *pool) find(server string) *conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.conns[server]
}
