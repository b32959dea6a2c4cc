package chubby

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// A running client must not need DNS to keep its session, because DNS may fail together with the
// master. The process therefore resolves the members of its cells in advance, and remembers their
// addresses. docs/design.md states this rule for all clients.

const (
	// addressDelay is how long a dial waits for a lookup before it uses the remembered addresses,
	// and for one address before it also tries the next.
	addressDelay = 250 * time.Millisecond
	// resolveAfter spares short jobs the background lookups. It is also the first backoff of a name
	// that has no address yet.
	resolveAfter    = time.Second
	resolveInterval = 30 * time.Second
	// A cell's return time grows by a millisecond for each session. With pauseFactor return times
	// between two lookups, a fleet of any size looks a name up about seven times per second at most.
	pauseFactor = 150

	maxNames     = 1024
	maxAddresses = 64 // of one name
)

// names is shared by all clients of the process.
var names nameTable

// A nameTable remembers the addresses of host names. The zero value is an empty table.
type nameTable struct {
	mu      sync.Mutex
	entries map[string]*nameEntry
	uses    uint64
	clients int           // that are not closed
	factor  time.Duration // of the least pause between lookups; 0 until it is drawn
}

type nameEntry struct {
	ips        []string  // of the last answer that had any; never changed in place
	answeredAt time.Time // zero if the latest lookup has failed
	pending    *lookup
	endedAt    time.Time     // of the latest lookup; zero if the next one is due at once
	backoff    time.Duration // from then to a retry, while there is no address; 0 at first
	lastUse    uint64
	cellID     []byte // only in the entry of a server, whose key includes the port
}

// A lookup is one call of the resolver, which all its users share.
type lookup struct {
	began  time.Time
	cancel context.CancelFunc
	done   chan struct{}
	ips    []string // Read ips and err only after done is closed.
	err    error
}

// hostName returns the host name of a server, or "" if its address needs no lookup.
func hostName(server string) string {
	host, _, _ := net.SplitHostPort(server)
	if _, err := netip.ParseAddr(host); err == nil || host == "unix" {
		return ""
	}
	return host
}

// entry finds or adds a name. A full table forgets the least recently used one. The caller holds mu.
func (t *nameTable) entry(host string) *nameEntry {
	if t.entries == nil {
		t.entries = map[string]*nameEntry{}
	}
	if t.entries[host] == nil {
		if len(t.entries) >= maxNames {
			oldest := ""
			for name, e := range t.entries {
				if oldest == "" || e.lastUse < t.entries[oldest].lastUse {
					oldest = name
				}
			}
			t.entries[oldest].abandon()
			delete(t.entries, oldest)
		}
		t.entries[host] = new(nameEntry)
	}
	t.uses++
	t.entries[host].lastUse = t.uses
	return t.entries[host]
}

func (e *nameEntry) abandon() {
	if e.pending != nil {
		e.pending.cancel()
		e.pending, e.endedAt = nil, time.Time{}
	}
}

// addClients counts the open clients. When the last one closes, the pending lookups are cancelled.
func (t *nameTable) addClients(n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.clients += n; t.clients == 0 {
		for _, e := range t.entries {
			e.abandon()
		}
	}
}

// lookUp starts a lookup, or joins the pending one. It also returns the remembered addresses.
func (t *nameTable) lookUp(host string) (*lookup, []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.entry(host)
	if e.pending == nil {
		t.start(host, e)
	}
	return e.pending, e.ips
}

// refresh starts a lookup if one is due, and returns the time until it should be called again.
func (t *nameTable) refresh(host string, returnWithin time.Duration) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.factor == 0 { // Processes that started together must not stay in step.
		t.factor = pauseFactor + rand.N[time.Duration](pauseFactor)
	}
	e := t.entry(host)
	pause := max(resolveInterval, t.factor*returnWithin)
	if e.ips == nil {
		pause = min(pause, max(e.backoff, resolveAfter))
	}
	dueAt := e.endedAt.Add(pause)
	if e.pending == nil && !time.Now().Before(dueAt) {
		// Only retries double the backoff. A burst of dials would raise it to minutes at once.
		if !e.endedAt.IsZero() {
			e.backoff = 2 * pause
		}
		t.start(host, e)
	}
	if e.pending != nil {
		return resolveAfter // Its result decides when the next one is due.
	}
	return time.Until(dueAt)
}

// start runs a lookup that may outlive its users, so that slow DNS works. The caller holds mu.
func (t *nameTable) start(host string, e *nameEntry) {
	ctx, cancel := context.WithCancel(context.Background())
	l := &lookup{began: time.Now(), cancel: cancel, done: make(chan struct{})}
	e.pending = l
	resolver := net.DefaultResolver
	go func() {
		defer close(l.done)
		defer cancel()
		var found []net.IPAddr
		found, l.err = resolver.LookupIPAddr(ctx, host)
		for _, ip := range found {
			if len(l.ips) < maxAddresses && !slices.Contains(l.ips, ip.String()) {
				l.ips = append(l.ips, ip.String())
			}
		}
		t.mu.Lock()
		defer t.mu.Unlock()
		if e.pending == l {
			e.finish(l.ips)
		}
	}()
}

// finish keeps the addresses after any failure: the name of a pod vanishes while it restarts.
func (e *nameEntry) finish(ips []string) {
	now := time.Now()
	e.pending, e.answeredAt, e.endedAt = nil, time.Time{}, now
	if len(ips) > 0 {
		e.ips, e.answeredAt = ips, now
	}
}

// lacksAddress reports whether a server has a name that no lookup has found yet.
func (t *nameTable) lacksAddress(server string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	host := hostName(server)
	return host != "" && t.entry(host).ips == nil
}

// confirms reports whether the latest lookup of a name has ended after since, and has found ip.
func (t *nameTable) confirms(host, ip string, since time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.entries[host]
	return e != nil && !e.answeredAt.Before(since) && slices.Contains(e.ips, ip)
}

// noteCell remembers the cell to which these servers belong.
func (t *nameTable) noteCell(id []byte, servers ...string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, server := range servers {
		if hostName(server) != "" {
			t.entry(server).cellID = id
		}
	}
}

// cellOf returns the ID of the cell to which a server last belonged, or nil.
func (t *nameTable) cellOf(server string) []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.entry(server).cellID
}

// keepResolving resolves the configured servers and these members in the background, until the
// session ends or the next call replaces them. The caller holds mu.
func (s *session) keepResolving(members []string) {
	var hosts []string
	for _, server := range slices.Concat(s.route.servers, members) {
		if host := hostName(server); host != "" {
			hosts = append(hosts, host)
		}
	}
	if s.stopResolving != nil {
		s.stopResolving()
	}
	if hosts == nil {
		return
	}
	ctx, stop := context.WithCancel(s.ctx)
	s.stopResolving = stop
	wait := resolveAfter - time.Since(s.createdAt)
	s.client.tasks.Go(func() {
		for sleep(ctx, wait) {
			s.mu.Lock()
			returnWithin := s.returnWithin
			s.mu.Unlock()
			wait = resolveInterval
			for _, host := range hosts {
				wait = min(wait, names.refresh(host, returnWithin))
			}
		}
	})
}
