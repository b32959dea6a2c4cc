package chubby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"chubby.invalid/chubby.git/libchubby/go/internal/clock"
	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// A KeepAlive with this hash asks for the members, because no list has it.
const unknownMembersHash = 1

// A session lasts until the cell ends it, or the client is closed. One goroutine, run, finds the
// master and renews the lease. Calls use the link that it has published.
type session struct {
	client *Client
	cell   *cell
	route  route // Only run changes it, with mu held. Its name never changes.
	ctx    context.Context
	cancel context.CancelCauseFunc

	outageLog sync.Once

	process process
	standby pool // connections to other replicas, in a crowd or during a search

	handles  atomic.Uint64            // the last number of a handle
	urgent   atomic.Int64             // calls for whose answer somebody waits
	stamp    atomic.Pointer[pb.Stamp] // the latest that a master has given about claims
	watches  atomic.Int64             // calls that wait for a change
	silent   atomic.Bool              // the master has missed a probe, and the client searches beside the link
	called   chan struct{}            // such a call has begun
	inFlight chan struct{}            // has an item for each call that the master answers at once
	holding  chan struct{}            // a lock is held now

	// Only run and its search use these.
	given, members []string // the servers as the application and as the cell name them
	membersHash    uint64   // 0 unless the members are from a KeepAlive
	reachedBy      []string // given, at the time when a master was last found
	master         string
	masterAs       string // the master's address as the cell names it
	cellID         []byte
	nonce          uint64
	returnWithin   time.Duration // Run changes it with mu held, so that others can read it too.
	roundTrip      time.Duration

	mu         sync.Mutex
	changed    chan struct{} // is closed when link, leaseEnd or the window has changed
	link       *link
	id, epoch  uint64 // Only run writes these two.
	createdAt  time.Time
	awaitsFile bool // calls wait for the session file
	leaseEnd   time.Duration
	bookmark   bookmark
	number     uint64   // of the last change
	unanswered []uint64 // numbers of changes, in ascending order
	locks      map[uint64]*Lock
	idle       map[string]*handle // by path
	ephemerals map[string]bool    // handles of ephemeral nodes, apart from those in locks
	held       int                // locks that the application has, and that are not lost
	deleting   map[string]int     // unsettled deletes, by the path within the cell
	claiming   int                // calls of Client.Claim, including their cleanup
	trouble    string             // why there is no link
	refused    error              // why the last link has ended

	pendingReports int // releases of lost locks that the cell has not answered; guarded by mu

	stopResolving context.CancelFunc // ends the background lookups; guarded by mu
}

func newSession(client *Client, c *cell, r route) *session {
	s := &session{client: client, cell: c, route: r, cellID: r.id, locks: map[uint64]*Lock{},
		called: make(chan struct{}, 1), holding: make(chan struct{}, 1),
		inFlight: make(chan struct{}, maxInFlight), idle: map[string]*handle{},
		ephemerals: map[string]bool{}, deleting: map[string]int{}, process: thisProcess(),
		nonce: client.settings.newNonce()}
	s.ctx, s.cancel = context.WithCancelCause(context.Background())
	client.tasks.Go(s.run)
	client.tasks.Go(s.guardLease)
	return s
}

// end ends the session on this side. Its locks are lost first.
func (s *session) end(why error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.loseAll(why)
	s.cancel(why)
}

func (s *session) loseAll(why error) {
	for _, l := range s.locks {
		if l.given {
			l.lapsed = l.lapsed || l.ctx.Err() == nil && errors.Is(why, errLeaseOver)
			l.lose(why)
		}
	}
}

func (s *session) notify() {
	if s.changed != nil {
		close(s.changed)
		s.changed = nil
	}
}

// await waits until ready is true, or ctx or the session ends. The caller holds mu.
func (s *session) await(ctx context.Context, ready func() bool) error {
	for {
		if s.ctx.Err() != nil {
			return context.Cause(s.ctx)
		} else if ready() {
			return nil
		}
		if s.changed == nil {
			s.changed = make(chan struct{})
		}
		changed := s.changed
		s.mu.Unlock()
		select {
		case <-changed:
		case <-s.ctx.Done():
		case <-ctx.Done():
		}
		// The context may be that of a lock, whose Err takes mu.
		var err error
		if ctx.Err() != nil && ctx != s.ctx {
			err = ended(ctx)
		}
		s.mu.Lock()
		if err != nil {
			return err
		}
	}
}

func (s *session) isLinked() bool  { return s.link != nil && s.link.ctx.Err() == nil }
func (s *session) isAwaited() bool { return s.urgent.Load() > 0 }

func (s *session) noteTrouble(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.trouble = text
}

// unavailable says why there is no master, or returns nil if there is one.
func (s *session) unavailable() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isConnected() {
		return nil
	} else if s.id == 0 && errors.Is(s.refused, ErrLimit) {
		return s.refused
	}
	trouble := s.trouble
	if trouble == "" {
		trouble = "silence from " + cmp.Or(s.route.service, strings.Join(s.route.servers, ", "))
	}
	return fail(ErrUnavailable, "no master answers; check the addresses and the TLS setting, and "+
		"that most replicas run and are not overloaded (%s)", trouble)
}

// ---- the lease ----

var errLeaseOver = errors.New("the lease ended before the cell renewed it")

// checkLease tells whether the lease runs. If not, all held locks are lost. The caller holds mu.
func (s *session) checkLease() bool {
	if clock.Now() < s.leaseEnd {
		return true
	}
	if s.held > 0 && s.trouble != "" {
		s.loseAll(fmt.Errorf("%w (%s)", errLeaseOver, s.trouble))
	} else if s.held > 0 {
		s.loseAll(errLeaseOver)
	}
	return false
}

func (s *session) leaseLeft() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.leaseEnd - clock.Now()
}

// guardLease ends the contexts of locks in time. The end of the lease only ever moves ahead, so a
// renewal need not wake it.
func (s *session) guardLease() {
	for s.ctx.Err() == nil {
		s.mu.Lock()
		guards, end := s.checkLease() && s.held > 0, s.leaseEnd
		s.mu.Unlock()
		if guards {
			clock.SleepUntil(s.ctx, end)
			continue
		}
		select {
		case <-s.holding:
		case <-s.ctx.Done():
		}
	}
}

// renew counts from the sending of the request, and allows both clocks to be wrong by 1 %.
func (s *session) renew(sent, granted time.Duration) {
	s.checkLease() // A gap counts, even if nobody has noticed it yet.
	s.silent.Store(false)
	s.leaseEnd = max(s.leaseEnd, sent+granted/100*98)
	s.notify()
}

// ---- the master ----

func (s *session) run() {
	if !s.cell.answered.Load() {
		s.client.tasks.Go(func() {
			if sleep(s.ctx, s.client.settings.ConnectTimeout) && !s.cell.answered.Load() {
				if err := s.unavailable(); err != nil {
					s.end(err)
				}
			}
		})
	}
	var next *conn
	for vain := 0; s.ctx.Err() == nil; vain++ {
		var err error
		if next == nil {
			if next, err = s.find(s.ctx, false); err != nil {
				s.end(err)
				break
			}
		}
		k := newLink(s, next)
		s.master = next.address
		next, err = s.serve(k, vain)
		k.drop(err)
		s.retireConn(k.conn, next, err)
		s.mu.Lock()
		wasLive := s.link == k
		s.link, s.refused, s.trouble = nil, err, s.master+": "+err.Error()
		s.notify()
		s.mu.Unlock()
		if errors.Is(err, errExpired) ||
			s.id == 0 && isAny(err, ErrCertificate, ErrPermission, ErrInvalid, ErrWrongCell,
				ErrStorageFull) {
			s.end(err)
		}
		if wasLive && s.ctx.Err() == nil {
			vain = -1
			s.client.logLater(slog.LevelDebug, "chubby: looking for the master",
				"lost", s.master, "why", err)
		}
		if next == nil {
			s.pause(vain, err)
		}
	}
	next.close()
	s.standby.clear()
}

// pause spreads the return of a crowd of clients if the master has asked for that. A
// client for which somebody waits returns at once.
func (s *session) pause(vain int, why error) {
	if vain >= 0 {
		pause := max(20*time.Millisecond<<min(vain, 6), millis(toldIn(why).GetRetryAfterMs()))
		pause = s.step(2*pause) / 2
		sleep(s.ctx, pause+rand.N(pause))
		return
	}
	most := min(s.returnWithin, s.leaseLeft()/2) // The rest of the lease is for the search.
	if most <= 0 || s.silent.Load() {            // After silence, the search has already begun.
		return
	}
	over := time.After(rand.N(most))
	for !s.isAwaited() {
		select {
		case <-s.called:
		case <-over:
			return
		case <-s.ctx.Done():
			return
		}
	}
}

// patience is the time after which a silent master is suspected. It doubles with each unanswered
// link, but leaves most of a running lease for the search.
func (s *session) patience(vain int) time.Duration {
	lease := s.client.settings.Lease
	least := min(lease/8, time.Second)
	patience := least << min(vain, 3)
	if left := s.leaseLeft(); left > 0 {
		patience = min(patience, max(least, left/4))
	}
	return patience + min(s.returnWithin/4, lease/8)
}

// overdueAfter returns how long the client waits for the answer to a held KeepAlive. The master
// renews a holder's lease after a sixth of it, but at most every two seconds.
func overdueAfter(lease time.Duration) time.Duration {
	return min(lease/4, max(lease/6, 2*time.Second)+lease/24)
}

// serve renews the lease over one link, until that fails. It may have found the next master then.
func (s *session) serve(k *link, vain int) (*conn, error) {
	lease := s.client.settings.Lease
	patience := s.patience(vain)
	if s.id == 0 {
		if next, err := s.create(k); err != nil {
			return next, err
		}
	}
	s.mu.Lock()
	s.keepResolving(s.members)
	s.mu.Unlock()
	var replaced <-chan *pb.ServerEnvelope // of the KeepAlive that a probe has followed
	for attached, immediate := false, true; ; {
		request, sent := s.keepAlive(immediate, !attached), clock.Now()
		answer := k.send(request)
		var reply *pb.ServerEnvelope
		if immediate {
			var next *conn
			var err error
			if reply, next, err = s.expect(k, answer, patience+s.roundTrip); err != nil {
				return next, err
			}
			s.roundTrip = min(clock.Now()-sent, lease/8)
		} else {
			// A master without power is as silent as one that holds the call.
			select {
			case reply = <-answer:
			case <-k.ctx.Done():
				return nil, context.Cause(k.ctx)
			case <-time.After(overdueAfter(lease)):
				immediate, replaced = true, answer
				continue
			}
		}
		if told := reply.Error; told.GetCode() == pb.Code_EPOCH_CHANGED && !attached &&
			told.Epoch > s.epoch {
			s.mu.Lock()
			s.epoch = told.Epoch
			s.mu.Unlock()
			continue
		} else if told != nil {
			return nil, refusal(told)
		}
		alive := reply.GetKeepAlive()
		failedOver := alive.GetFailedOver()
		select {
		case earlier := <-replaced: // It may have crossed the probe, and the master says it only once.
			failedOver = failedOver || earlier.GetKeepAlive().GetFailedOver()
		default:
		}
		if attached && (alive.GetEpoch() != s.epoch || failedOver) {
			// Pushes may have been lost. On a new link, holders and waiters ask again.
			return nil, fail(errNoAnswer, "the replica has become master again")
		}
		s.cell.answered.Store(true)
		s.mu.Lock()
		s.returnWithin = millis(alive.GetReturnWithinMs())
		s.link, s.epoch, s.trouble = k, alive.GetEpoch(), ""
		s.renew(sent, millis(alive.GetHeldMs())+millis(alive.GetLeftMs()))
		if len(alive.GetServers()) > 0 {
			s.members, s.membersHash = alive.Servers, alive.ServersHash
			s.keepResolving(s.members)
		}
		s.mu.Unlock()
		s.adjustStandby(k)
		// After a late answer the lease ends much earlier here than at the master, which could
		// hold the next KeepAlive beyond that end.
		attached, immediate = true, clock.Now()-sent-millis(alive.GetHeldMs()) > lease/2
	}
}

// A process identifies this program to operators.
type process struct {
	host, command string
	pid           uint32
}

func thisProcess() process {
	host, _ := os.Hostname()
	program, _ := os.Executable()
	return process{host: strings.ToValidUTF8(host, "?"), pid: uint32(os.Getpid()),
		command: strings.ToValidUTF8(filepath.Base(program), "?")}
}

func (s *session) create(k *link) (*conn, error) {
	request := &pb.CreateSessionRequest{
		Cell: s.route.name, CellId: s.cellID, Pid: s.process.pid,
		LeaseMs: uint32(s.client.settings.Lease.Milliseconds()),
		Host:    s.process.host,
		Command: s.process.command,
		Nonce:   s.nonce,
	}
	reply, next, err := s.expectCommit(k, k.send(&pb.ClientEnvelope{
		Request: &pb.ClientEnvelope_CreateSession{CreateSession: request}}))
	if err != nil {
		return next, err
	} else if reply.Error != nil {
		return nil, refusal(reply.Error)
	}
	made := reply.GetCreateSession()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.id, s.epoch, s.cellID = made.GetSessionId(), made.GetEpoch(), made.GetCellId()
	s.createdAt = time.Now()
	s.keepFile()
	s.client.logLater(slog.LevelDebug, "chubby: new session", "session", s.id, "master", s.master)
	return nil, nil
}

// expectCommit waits for an answer that needs the disks of a quorum, for as long as the server
// confirms that it is the master. Repeating the request would only add to the work of a slow cell.
func (s *session) expectCommit(k *link,
	answer <-chan *pb.ServerEnvelope) (*pb.ServerEnvelope, *conn, error) {
	for {
		select {
		case reply := <-answer:
			return reply, nil, nil
		case <-k.ctx.Done():
			return nil, nil, context.Cause(k.ctx)
		case <-time.After(probeInterval):
		}
		reply, next, err := s.expect(k, s.probe(k), probeTimeout)
		switch {
		case err != nil:
			return nil, next, err
		case reply.GetFindMaster().GetSelf():
			s.noteTrouble(s.master + " is the master, but did not complete the request in time: " +
				"run `chubby status`")
		case len(answer) == 0:
			return nil, nil, fail(errNoAnswer, "the replica is no longer the master")
		}
	}
}

const (
	probeInterval = 500 * time.Millisecond
	probeTimeout  = 2500 * time.Millisecond
)

// probe asks whether the server of the link is the master. The answer needs no session and no disk.
func (s *session) probe(k *link) <-chan *pb.ServerEnvelope {
	return k.send(&pb.ClientEnvelope{Request: &pb.ClientEnvelope_FindMaster{
		FindMaster: &pb.FindMasterRequest{Cell: s.route.name}}})
}

// awaitSilence returns when ctx ends, or when no master has answered a probe in time.
func (s *session) awaitSilence(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	timer := time.AfterFunc(probeInterval+probeTimeout, cancel)
	defer timer.Stop()
	for sleep(ctx, probeInterval) {
		s.mu.Lock()
		k := s.link
		s.mu.Unlock()
		if k == nil {
			continue
		}
		select {
		case reply := <-s.probe(k):
			if reply.GetFindMaster().GetSelf() {
				timer.Reset(probeInterval + probeTimeout)
			}
		case <-k.ctx.Done():
		case <-ctx.Done():
		}
	}
}

// keepAlive names the held locks on a new link, since the news of a loss may have been lost.
func (s *session) keepAlive(immediate, newLink bool) *pb.ClientEnvelope {
	s.mu.Lock()
	defer s.mu.Unlock()
	request := &pb.KeepAliveRequest{Header: s.header(), Immediate: immediate,
		ServersHash: cmp.Or(s.membersHash, unknownMembersHash)}
	if newLink {
		request.CellId = s.cellID
		request.BookmarkSlot, request.BookmarkMark = s.bookmark.slot, s.bookmark.mark
		for number, l := range s.locks {
			// A lapsed lock is named too, so that it is not reported if the cell has revoked it.
			if l.given && l.ctx.Err() == nil || l.lapsed {
				request.Held = append(request.Held,
					&pb.HeldLock{Instance: l.handle.instance, HandleNumber: number, Revision: l.revision})
			}
		}
	}
	return &pb.ClientEnvelope{Request: &pb.ClientEnvelope_KeepAlive{KeepAlive: request}}
}

// A bookmark identifies the latest state that an answer has shown. The next master refuses the
// session if a rollback of the cell has lost that state.
type bookmark struct{ slot, mark uint64 }

func (s *session) noteBookmark(b bookmark) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if b.slot > s.bookmark.slot {
		s.bookmark = b
	}
}

var errSilent = fail(errNoAnswer, "the connection is silent")

// expect waits for an answer that a master gives at once. If the link is silent for too long, it
// searches beside it: the master may only be slow, and then its answer comes first.
func (s *session) expect(k *link, answer <-chan *pb.ServerEnvelope,
	patience time.Duration) (*pb.ServerEnvelope, *conn, error) {
	for heard, isExtended, due := k.answers.Load(), false, s.bound(time.Now(), patience, 2); ; {
		select {
		case reply := <-answer:
			return reply, nil, nil
		case <-k.ctx.Done():
			return nil, nil, context.Cause(k.ctx)
		case <-time.After(time.Until(due)):
		}
		if now := k.answers.Load(); now != heard {
			heard, isExtended, due = now, false, s.bound(time.Now(), patience, 2)
		} else if isExtended {
			break
		} else { // If this process is late itself, the answer may only be waiting to be read.
			isExtended, due = true, s.bound(time.Now(), min(time.Since(due), patience), 4)
		}
	}
	s.silent.Store(true)
	ctx, stop := context.WithCancel(s.ctx)
	defer stop()
	var reply *pb.ServerEnvelope
	var listener sync.WaitGroup
	listener.Go(func() {
		select {
		case reply = <-answer:
		case <-k.ctx.Done():
		case <-ctx.Done():
		}
		stop()
	})
	next, err := s.find(ctx, true)
	stop()
	listener.Wait()
	switch {
	case reply != nil:
		next.close()
		return reply, nil, nil
	case errors.Is(err, context.Canceled) && k.ctx.Err() != nil:
		return nil, nil, context.Cause(k.ctx)
	case err != nil:
		s.end(err)
		return nil, nil, err
	}
	return nil, next, errSilent
}

// ---- pushes ----

func (s *session) pushed(k *link, push *pb.ServerEnvelope) {
	s.noteLosses(push.GetWatch().GetEvents())
	s.noteConflicts(k, push.GetWatch())
	if over := push.GetWaitEnded(); over != nil {
		s.mu.Lock()
		if l := s.locks[over.HandleNumber]; l != nil && l.news != nil {
			select {
			case l.news <- waitEnded{k, over}:
			default: // The waiter has news of an older link, and so will ask.
			}
		}
		s.mu.Unlock()
	} else if over := push.GetSessionEnded(); over != nil {
		s.end(fail(errExpired, "the cell has ended the session: %s", over.GetError().GetMessage()))
	} else if push.Error != nil {
		k.drop(refusal(push.Error))
	}
}

// noteLosses also marks locks whose grant is still on its way. A handle that has lost one gets no
// other.
func (s *session) noteLosses(events []*pb.Event) {
	for _, event := range events {
		if event.Kind == pb.EventKind_EVENT_LOCK_LOST {
			s.mu.Lock()
			l := s.locks[event.HandleNumber]
			if l != nil {
				l.lapsed = false
				l.lose(errors.New(event.Message))
			}
			keepsNode := l != nil && l.given && l.ephemeral
			s.mu.Unlock()
			if keepsNode {
				l.abandon()
			}
		}
	}
}
