package chubby

import (
	"bytes"
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

const (
	minStep = 200 * time.Millisecond
	// recoveryTime is enough for a connection to recover if its retransmission timeout is capped.
	recoveryTime = 1250 * time.Millisecond
)

// A search looks for the master, by the rule for all clients in docs/design.md. One goroutine makes
// the decisions, and each pending question has another. The connections are in the session's pool.
//
// A handshake costs both sides far more than a question. If a crowd answered each delay with new
// connections, the delays would grow until all leases had ended.
type search struct {
	*session
	besideLink bool // The link to the lost master is silent, but still open.
	began      time.Time

	targets []*target // in the order of their turns
	results chan result
	askers  sync.WaitGroup
	latest  map[string]finding // by server, except for the answers to referrals

	advertised []string
	named      string    // the master, according to the latest answer
	spared     time.Time // No connection races the link before this time.
	forgotten  bool      // An established connection has lost a race, so others may be dead too.

	freeTurns  int // so many more servers may be asked at once
	turnAt     time.Time
	acceptedAt atomic.Pointer[time.Time] // of the latest connection that may start its handshake
	// quietUntil spares a large cell the races of its clients while it elects a master.
	quietUntil atomic.Pointer[time.Time]
}

// A target is the state of a search at one address.
type target struct {
	server   string
	isListed bool                  // Otherwise it is asked only after a referral.
	referral *pb.FindMasterRequest // is due at once, because a server has named this one
	turnAt   time.Time             // zero: it has not had a turn
	next     time.Time             // of its next regular question
	round    int
	err      error // of its last question
	asked    *conn // carried its last question

	// These describe the pending question, if conn is not nil.
	conn, racer *conn
	question    *pb.FindMasterRequest
	isReferred  bool
	hasTurn     bool
	since       time.Time
}

type result struct {
	finding
	target *target
	from   *conn
}

var errYielded = fail(errNoAnswer, "another server has accepted a connection first")

// bound limits a wait that began at since to 1/parts of the lease that was left then, and returns
// the end of the wait.
func (s *session) bound(since time.Time, wait, parts time.Duration) time.Time {
	if left := s.leaseLeft() + time.Since(since); left > 0 {
		wait = min(wait, max(left/parts, minStep))
	}
	return since.Add(wait)
}

// step limits a wait to a quarter of the remaining lease.
func (s *session) step(wait time.Duration) time.Duration {
	now := time.Now()
	return s.bound(now, wait, 4).Sub(now)
}

func (h *search) run(ctx context.Context) (finding, error) {
	h.began = time.Now()
	h.results, h.latest, h.advertised = make(chan result), map[string]finding{}, h.members
	if h.freeTurns = 2; h.isInCrowd() {
		if h.freeTurns = 1; h.besideLink { // The master may only be busy.
			h.spared = time.Now().Add(h.step(4 * time.Second))
		}
	}
	if h.quietUntil.Store(new(time.Time)); !h.besideLink && h.silent.Load() {
		h.beQuiet() // The link has ended after a silence, so its packets arrive again.
	}
	servers := h.servers()
	for _, server := range servers {
		h.target(server).isListed = true
	}
	defer h.finish()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for {
		wait := time.Second // Connections change their states without notice.
		slices.SortStableFunc(h.targets, func(a, b *target) int { return a.turnAt.Compare(b.turnAt) })
		for _, t := range h.targets {
			if t.conn == nil && (t.isListed || t.referral != nil) {
				wait = min(wait, h.askIfDue(ctx, t))
			} else if t.conn != nil {
				wait = min(wait, h.raceIfDue(ctx, t))
			}
		}
		select {
		case <-ctx.Done():
			return finding{}, ctx.Err()
		case <-h.called: // The gaps may be shorter now.
		case <-time.After(wait):
		case r := <-h.results:
			if h.settleRace(r) && h.receive(r) {
				r.master = r.from
				return r.finding, nil
			}
		}
		if err := h.judge(h.latest, len(servers)); err != nil {
			return finding{}, err
		}
	}
}

// finish ends the races and the unanswered connects. Other handshakes keep their places.
func (h *search) finish() {
	h.askers.Wait()
	for _, t := range h.targets {
		t.racer.close()
		if c := h.standby.find(t.server); c != nil && (!c.isAccepted() || h.hasLink(t.server)) {
			h.standby.drop(c)
		}
	}
}

func (h *search) target(server string) *target {
	i := slices.IndexFunc(h.targets, func(t *target) bool { return t.server == server })
	if i < 0 {
		i, h.targets = len(h.targets), append(h.targets, &target{server: server})
	}
	return h.targets[i]
}

func (h *search) hasLink(server string) bool   { return h.besideLink && server == h.master }
func (h *search) isReached(server string) bool { return h.standby.find(server).isAccepted() }

// count returns the number of connections in a state, apart from those to the lost master.
func (h *search) count(state func(*conn) bool) int {
	return h.countTargets(func(t *target) bool {
		return state(h.standby.find(t.server)) || state(t.racer)
	})
}

// isCalm reports whether the session only has to be back in a large cell before its lease ends.
func (h *search) isCalm() bool { return h.isInCrowd() && !h.isAwaited() }

// beQuiet notes that the network works. Silence then most likely means a busy replica.
func (h *search) beQuiet() {
	until := h.bound(time.Now(), 4*time.Second, 2)
	h.quietUntil.Store(&until)
}

// countTargets returns the number of targets in a state, apart from the lost master.
func (h *search) countTargets(state func(*target) bool) (n int) {
	for _, t := range h.targets {
		if t.server != h.master && state(t) {
			n++
		}
	}
	return n
}

// hasAskedEnough reports whether further questions would only add to those that an election awaits.
func (h *search) hasAskedEnough() bool {
	isPending := func(t *target) bool { return t.conn.isReady() && (h.besideLink || t.err != errSilent) }
	return h.isCalm() && h.countTargets(isPending) >= max(2, len(h.advertised)/2)
}

// isBusy reports whether the cell is large or slow, and so gets one handshake at a time.
func (h *search) isBusy() bool { return h.isInCrowd() || h.isSlow() }

func (h *search) isSlow() bool {
	return h.count((*conn).isInHandshake) >= 3 ||
		h.standby.find(h.named).isInHandshake() && h.count((*conn).isReady) > 0
}

// needsRedial reports whether the address may be a load balancer, and the only way to the master.
func (h *search) needsRedial(t *target) bool {
	if !slices.Contains(h.given, t.server) || slices.Contains(h.advertised, t.server) ||
		h.advertised == nil && len(h.given) > 1 {
		return false
	} else if reply := h.latest[t.server].reply; reply != nil {
		return !reply.Self && !h.isReached(reply.Address) && time.Now().After(h.spared)
	}
	return !slices.ContainsFunc(h.advertised, h.isReached)
}

// gap returns the time until a busy cell gets another attempt, if so many may still succeed.
func (h *search) gap(since *time.Time, attempts int) time.Duration {
	if since == nil || attempts == 0 {
		return 0
	}
	one, several := 8*time.Second, 8*time.Second
	if h.isAwaited() {
		one, several = 500*time.Millisecond, 2*time.Second
	}
	if attempts >= max(2, len(h.advertised)/2) && h.isSlow() {
		return several - time.Since(*since)
	}
	return time.Until(h.bound(*since, one, 2))
}

// untilTurn returns the time until a server may get its first question, or a new connection.
func (h *search) untilTurn(t *target) time.Duration {
	reached := h.count((*conn).isAccepted)
	switch {
	case h.freeTurns > 0:
		return 0
	case h.isBusy() && reached > 0 && h.isReached(t.server):
		return h.gap(&h.turnAt, 1)
	case h.isBusy() && reached > 0:
		return max(h.gap(&h.turnAt, reached), h.gap(h.acceptedAt.Load(), reached))
	case !t.turnAt.IsZero():
		return 0
	}
	gap := minStep
	if left := h.leaseLeft(); left > 0 { // A short lease must suffice for several silent servers.
		gap = min(gap, max(left/6, 20*time.Millisecond))
	}
	return gap - time.Since(h.turnAt)
}

// askIfDue asks a server that has no pending question, or returns the time until that is due.
func (h *search) askIfDue(ctx context.Context, t *target) time.Duration {
	racesLink := h.hasLink(t.server) && h.isInCrowd()
	if wait := time.Until(h.spared); racesLink && wait > 0 {
		return wait
	}
	c := h.standby.find(t.server)
	t.question, t.isReferred, t.referral, t.hasTurn = t.referral, t.referral != nil, nil, false
	if !t.isReferred {
		if wait := time.Until(t.next); wait > 0 {
			return wait
		} else if !racesLink && h.hasAskedEnough() {
			return time.Second
		} else if t.round > 0 && c.isReady() && h.needsRedial(t) {
			c = nil
		} else if !racesLink && (t.turnAt.IsZero() || !c.isAccepted()) {
			if wait := h.untilTurn(t); wait > 0 {
				return wait
			}
			if t.hasTurn = t.turnAt.IsZero() || h.isBusy(); t.hasTurn {
				h.freeTurns, h.turnAt, t.turnAt = max(h.freeTurns-1, 0), time.Now(), time.Now()
			}
		}
		t.question = &pb.FindMasterRequest{Cell: h.route.name, LostEpoch: h.epoch, CellId: h.cellID,
			WaitMs: uint32(max(h.step(4*time.Second).Milliseconds()/2, 500))}
		if h.isInCrowd() && !h.quietUntil.Load().IsZero() {
			t.question.WaitMs = 2000 // A short wait serves only to detect a dead connection.
		}
	}
	if !c.isAccepted() {
		if c = h.open(t, racesLink && t.round == 0); c == nil {
			return minStep
		}
		h.standby.put(c)
	}
	t.conn = c
	h.ask(ctx, t, c)
	return 0
}

// raceIfDue repeats an overdue question on a second connection, or returns the time until then.
func (h *search) raceIfDue(ctx context.Context, t *target) time.Duration {
	newest, since, patience := cmp.Or(t.racer, t.conn), t.since, time.Second<<min(t.round/2, 2)
	if at := newest.advancedAt.Load(); at != nil && at.After(since) {
		since = *at
	}
	if h.forgotten && newest.isReady() && newest.advancedAt.Load().Before(t.since) {
		patience = minStep
	} else if h.isInCrowd() {
		patience += 4 * time.Second
	}
	if wait := time.Until(h.bound(since, patience, 4)) + millis(t.question.WaitMs); wait > 0 {
		return wait
	}
	hasLease, isNamed := h.leaseLeft() > 0, t.server == h.named
	if t.err = errSilent; !hasLease && !t.isReferred {
		h.latest[t.server] = finding{server: t.server, err: errSilent}
	}
	switch {
	case !newest.isAccepted(): // Its connect is being repeated.
		return h.step(time.Second)
	case hasLease && h.needsRedial(t), !h.isBusy():
	case t.racer != nil, newest.isInHandshake() && (h.isInCrowd() || !hasLease):
		return h.step(time.Second) // A new one would start at the end of the same queue.
	case !isNamed && h.isCalm() && time.Until(*h.quietUntil.Load()) > 0:
		return time.Until(*h.quietUntil.Load())
	case !isNamed:
		if wait := h.gap(h.acceptedAt.Load(), h.count((*conn).isInHandshake)); wait > 0 {
			return wait
		}
	}
	t.racer.close()
	if t.racer = h.open(t, t.conn.isReady()); t.racer != nil {
		h.ask(ctx, t, t.racer)
	}
	return minStep
}

// open returns a new connection or nil. When an outage ends, all pending connects succeed together.
// In a busy cell only the first continues, and it gives the connection that it races time to recover.
func (h *search) open(t *target, isRacer bool) *conn {
	c, err := dial(t.server, "", h.route.tls)
	if err != nil {
		return nil
	}
	before, began, isCalm := h.acceptedAt.Load(), time.Now(), h.isCalm()
	yields, waits := h.isBusy() && t.server != h.named, isRacer && h.isInCrowd() && !h.forgotten
	c.tried = t.asked.triedNext()
	if h.isInCrowd() {
		c.handshakeGap = h.gap(&began, 1)
	}
	c.connectTimeout = func() time.Duration { return h.step(3 * time.Second) }
	c.hasLease = func() bool { return h.leaseLeft() > 0 }
	c.admit = func(ctx context.Context) error {
		now := time.Now()
		headStart := recoveryTime
		if isCalm && now.Sub(began) > minStep { // An outage has just ended.
			headStart = 4 * time.Second
			h.beQuiet()
		}
		if !h.acceptedAt.CompareAndSwap(before, &now) && yields {
			return errYielded
		} else if waits {
			sleep(ctx, time.Until(h.bound(now, headStart, 2)))
		}
		return ctx.Err()
	}
	return c
}

// ask sends the target's question, which stays pending at least while the lease lasts.
func (h *search) ask(ctx context.Context, t *target, c *conn) {
	question := t.question
	t.since, t.asked = time.Now(), c
	h.askers.Go(func() {
		r := result{finding{server: c.address}, t, c}
		r.reply, r.err = c.findMaster(ctx, question, max(h.leaseLeft(), standbyTimeout))
		if ctx.Err() == nil {
			select {
			case h.results <- r:
			case <-ctx.Done():
			}
		}
	})
}

// settleRace closes the loser of a race, and reports whether the result ends the pending question.
func (h *search) settleRace(r result) bool {
	t, hasAnswer := r.target, r.err == nil || toldIn(r.err) != nil
	if t.racer == nil || r.from != t.conn && r.from != t.racer {
		return r.from == t.conn
	}
	if hasAnswer == (r.from == t.racer) { // The racer has an answer, or the old connection has failed.
		h.forgotten = h.forgotten || hasAnswer && t.conn.isReady()
		h.standby.put(t.racer)
		t.conn = t.racer
	} else {
		t.racer.close()
	}
	t.racer = nil
	return hasAnswer
}

// checkCell keeps a new session from joining another cell that has taken over a remembered address.
// Without TLS, only the cell's ID reveals that.
func (h *search) checkCell(c *conn, reply *pb.FindMasterReply) error {
	if len(reply.CellId) == 0 || hostName(c.address) == "" {
		return nil
	} else if !c.mayBeMisdirected(h.began) {
		names.noteCell(reply.CellId, append([]string{c.address}, reply.Servers...)...)
	} else if id := names.cellOf(c.address); h.id == 0 && h.route.id == nil && id != nil &&
		!bytes.Equal(id, reply.CellId) {
		return fail(errNoAnswer, "another cell answers at its former address %s", *c.ip.Load())
	}
	return nil
}

// receive reports whether the result comes from the master. If not, it plans the next questions.
func (h *search) receive(r result) bool {
	t, f := r.target, r.finding
	if t.conn = nil; f.err == errYielded {
		h.standby.drop(r.from)
		return false
	} else if f.err == nil && h.route.id != nil && !bytes.Equal(f.reply.CellId, h.route.id) {
		f.err = fail(ErrWrongCell, "%s does not tell the id that the table of cells names", t.server)
	} else if f.err == nil && h.route.tls == "" {
		if f.err = h.checkCell(r.from, f.reply); f.err != nil {
			f.reply = nil
		}
	}
	if isAny(f.err, ErrWrongCell, ErrCertificate) && r.from.mayBeMisdirected(h.began) {
		// The server is rejected, but that is no reason to give up on its name.
		f.err = fail(errNoAnswer, "at its former address %s: %v", *r.from.ip.Load(), f.err)
	}
	if f.err == nil && f.reply.Self && f.reply.Epoch >= h.epoch && h.keepsName(t.server) {
		h.standby.take(r.from)
		return true
	} else if !f.helps() {
		if h.standby.drop(r.from); t.hasTurn && (h.freeTurns == 0 || !h.isBusy()) {
			h.freeTurns++
		}
	} else if f.reply.GetAddress() == t.server && !f.reply.Self {
		h.standby.drop(r.from) // Another replica has taken over the master's former address.
	}
	if t.err = f.err; t.isReferred {
		return false
	} else if f.err == nil {
		h.named, h.advertised = f.reply.Address, f.reply.Servers
		named := h.target(h.named)
		named.referral = &pb.FindMasterRequest{Cell: h.route.name, CellId: f.reply.CellId}
		f.err = fail(ErrUnavailable, "it names the master %s: %v", h.named, cmp.Or(named.err, errAsked))
		t.since = time.Now() // Otherwise the time for which it held the question counts as a pause.
	}
	if h.latest[t.server] = f; f.helps() {
		h.beQuiet()
	}

	// A cell comes back within moments. If it does not, its clients must not keep it busy.
	pause := 130 * time.Millisecond << min(t.round/8, 4)
	if f.reply != nil && h.needsRedial(t) {
		pause = max(pause/2, minStep)
	} else if h.isCalm() {
		pause = max(pause, min(max(h.returnWithin, time.Second), 8*time.Second)*3/2)
	}
	if f.reply != nil && h.isCalm() && !h.needsRedial(t) {
		// The master is probably busy, so a late crowd must not ask more often.
		pause = h.bound(h.began, pause, 4).Sub(h.began)
	} else {
		pause = h.step(pause)
	}
	t.round, t.next = t.round+1, t.since.Add(pause-rand.N(pause/2))
	return false
}
