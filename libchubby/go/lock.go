package chubby

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// An Option changes how a lock is taken.
type Option func(*options)

type options struct {
	shared, try, refuseDeadlock bool
	ephemeral                   bool
	owner, name                 string
	lockDelay                   *time.Duration
	claimID                     *string

	reuse     bool   // the handle may serve several grants
	probe     bool   // the wait is no part of a cycle
	guard     string // a sequencer on which the acquire depends
	directory bool   // the node is one
	watched   bool   // the holder may call awaitWaiter, which needs read access
	mustExist bool
	contents  string // of a file that is made

	giveUp <-chan struct{} // is closed when the time for waiting in the queue is over
	queued *atomic.Bool    // is set when the cell has reported that the lock is taken
}

// explain distinguishes a timeout in the lock's queue from a cell that did not answer.
func (o *options) explain(err error) error {
	if o.queued.Load() {
		return err
	}
	return unanswered(err)
}

// Shared takes the lock together with other shared holders. They all have the same token, so a
// fence does not keep them apart: let them only read.
func Shared() Option { return func(o *options) { o.shared = true } }

// Owner gives the lock a text of at most 256 bytes, which "chubby who" shows. For a worker of
// shards it is the address.
func Owner(text string) Option { return func(o *options) { o.owner = text } }

// LockDelay says how long the lock stays taken after its holder's session has expired. The default
// is 15 seconds, and the limit 60. With a fenced storage it may be 0.
func LockDelay(d time.Duration) Option { return func(o *options) { o.lockDelay = &d } }

// RefuseDeadlock fails with [ErrDeadlock] if the wait would close a cycle of clients that wait for
// each other. The cell cannot tell the goroutines of one client apart.
func RefuseDeadlock() Option { return func(o *options) { o.refuseDeadlock = true } }

func gather(list []Option) (o options, err error) {
	if err = o.apply(list); o.claimID != nil {
		err = fail(ErrInvalid, "ClaimID applies only to claims: remove the option, or call Claim")
	}
	return o, err
}

func (o *options) apply(list []Option) (err error) {
	for _, option := range list {
		option(o)
	}
	if len(o.owner) > maxOwner || !isText(o.owner) {
		err = fail(ErrInvalid, "an owner has at most %d bytes of UTF-8 without NUL", maxOwner)
	} else if d := o.lockDelay; d != nil && (*d < 0 || *d > time.Minute) {
		err = fail(ErrInvalid, "the lock-delay must be 0 to 60s, not %v", *d)
	}
	return err
}

const maxOwner = 256

func (o *options) mode() pb.LockMode {
	if o.shared {
		return pb.LockMode_LOCK_SHARED
	}
	return pb.LockMode_LOCK_EXCLUSIVE
}

func (o *options) lockDelayMs() *uint32 {
	if o.lockDelay == nil {
		return nil
	}
	ms := uint32(o.lockDelay.Milliseconds())
	return &ms
}

// A Lock is one grant of a lock. It belongs to no goroutine, and is not reentrant: a second
// [Client.Lock] of the path waits, also in the same client. A lock that was lost stays lost.
type Lock struct {
	session   *session
	ctx       context.Context
	cancel    context.CancelCauseFunc
	path      string
	handle    *handle
	ephemeral bool
	announced []byte // the handle of a leader's file
	revision  uint64
	token     int64
	sequencer string
	cleanup   *cleanup

	afterRelease func() // gives back what a semaphore keeps beside its slot; may be nil
	reportsLoss  bool   // decided when the release begins

	handedOver atomic.Bool // the application has received the lock

	// The session's mutex guards these.
	given     bool           // the grant counts
	lapsed    bool           // the lease ran out during the hold, and the cell may still keep the lock
	news      chan waitEnded // nil once it does
	released  chan struct{}  // nil until Unlock
	derived   map[*heldContext]struct{}
	conflicts uint64 // counts the events after which the lock may have a waiter
}

type waitEnded struct {
	link *link
	*pb.WaitEnded
}

// Lock waits until it has the lock of the node at path, which it makes with its parents if they
// are missing. It keeps its position in the queue through failovers, and queues again if the
// session expires. The context limits the wait, and not the hold. If its deadline passes while the
// cell is not answering, the error also matches [ErrUnavailable].
//
// The node remains after Unlock. For one lock per key, pass [Ephemeral].
func (c *Client) Lock(ctx context.Context, path string, opts ...Option) (*Lock, error) {
	return c.lock(ctx, path, false, opts)
}

// TryLock is like [Client.Lock], but returns [ErrBusy] if the lock is taken.
func (c *Client) TryLock(ctx context.Context, path string, opts ...Option) (*Lock, error) {
	return c.lock(ctx, path, true, opts)
}

// TryLockFor is like [Client.TryLock], but waits up to the given time for a lock that is taken.
// Unlike a deadline of ctx, even the shortest wait gets a free lock. It returns [ErrBusy] only if
// the cell confirms at the end of the wait that the lock is taken. If the cell has not answered
// [Config.ConnectTimeout] after that, it returns [ErrUnavailable].
func (c *Client) TryLockFor(ctx context.Context, path string, wait time.Duration,
	opts ...Option) (*Lock, error) {
	end := time.Now().Add(max(wait, 0))
	waiting, stop := context.WithDeadline(context.Background(), end)
	defer stop()
	ctx, cancel := context.WithDeadlineCause(ctx, end.Add(c.settings.ConnectTimeout), ErrUnavailable)
	defer cancel()
	return c.lock(ctx, path, wait <= 0,
		append([]Option{func(o *options) { o.giveUp = waiting.Done() }}, opts...))
}

func (c *Client) lock(ctx context.Context, path string, try bool, opts []Option) (*Lock, error) {
	o, err := gather(opts)
	if err != nil {
		return nil, about("lock", path, err)
	}
	o.try, o.reuse, o.queued = try, true, new(atomic.Bool)
	return c.observe(ctx, path, func() (*Lock, error) {
		l, err := perform(ctx, c, path, false,
			func(s *session) (*Lock, error) { return s.lock(ctx, path, o) }, (*Lock).abandon)
		return l, about("lock", path, o.explain(err))
	})
}

// Path returns the path under which the lock was taken.
func (l *Lock) Path() string { return l.path }

// Token returns the fencing token, which is larger for each new exclusive holder. It never changes.
func (l *Lock) Token() int64 { return l.token }

// Sequencer returns a text that names this grant, for [Client.CheckSequencer].
func (l *Lock) Sequencer() string { return l.sequencer }

// FenceName returns the path with the real name of the cell. Give it to a fence with the token.
func (l *Lock) FenceName() string { return fenceName(l.path, l.sequencer) }

func fenceName(path, sequencer string) string {
	name, _ := cellOf(path)
	return "/ls/" + cellOfSequencer(sequencer) + path[len("/ls/"+name):]
}

func cellOfSequencer(sequencer string) string {
	_, rest, _ := strings.Cut(sequencer, "/ls/")
	return rest[:len(rest)-len(strings.TrimLeft(rest, "abcdefghijklmnopqrstuvwxyz0123456789._-"))]
}

// Context returns a context that ends when the lock may be lost, before the end of its lease lets
// the cell give it to another. Then [context.Cause] is [ErrLockLost], with the reason. After Unlock
// it is [ErrUnlocked]. An operator who revokes a lock does not wait for its holder.
//
// It has the values of the context under which the lock was acquired, such as a trace span.
func (l *Lock) Context() context.Context { return lockContext{l.ctx, l.session} }

// Held tells whether the lock is still held. It looks at the clock, so it is right even directly
// after a pause of the process.
func (l *Lock) Held() bool { return l.Context().Err() == nil }

// valuesOf passes on the application's values, but not those that describe one call of this package.
type valuesOf struct{ context.Context }

func (c valuesOf) Value(key any) any {
	switch key.(type) {
	case cleanupKey, guardKey:
		return nil
	}
	return c.Context.Value(key)
}

// A lockContext looks at the clock in Err, since its timer may not be the first to run.
type lockContext struct {
	context.Context
	session *session
}

func (c lockContext) Err() error {
	if c.Context.Err() == nil {
		c.session.mu.Lock()
		c.session.checkLease()
		c.session.mu.Unlock()
	}
	return c.Context.Err()
}

// Unlock ends the lock's context, and releases the lock. Call it also after a loss: the cell may
// still keep the lock for this client. It returns [ErrLockLost] if the lock was lost before.
//
// Unlock waits for the cell until ctx ends, but not for a lock that is lost, and no longer than the
// lease runs. The release goes on in the background then. Further calls do no harm.
func (l *Lock) Unlock(ctx context.Context) error {
	if l.beginRelease(true) && l.tryRelease(ctx) {
		return nil
	} else if cause := context.Cause(l.ctx); cause != ErrUnlocked {
		return about("unlock", l.path, cause)
	}
	return about("unlock", l.path, l.session.awaitRelease(ctx, l.released))
}

// awaitRelease waits until released is closed, or ctx or the lease ends.
func (s *session) awaitRelease(ctx context.Context, released <-chan struct{}) error {
	for left := s.leaseLeft(); left > 0; left = s.leaseLeft() {
		select {
		case <-released:
			return nil
		case <-ctx.Done():
			return ended(ctx)
		case <-time.After(left):
		}
	}
	select {
	case <-released:
		return nil
	default:
		return fail(ErrUnavailable, "the cell does not answer, and is told when it does")
	}
}

func (l *Lock) abandon() { l.release() }

// release returns a channel that is closed when the cell has the lock back.
func (l *Lock) release() <-chan struct{} {
	l.beginRelease(false)
	return l.released
}

// beginRelease ends the hold, and releases the lock in the background. If the caller can wait, and
// one Release request should be enough, it returns true instead, and the caller must call tryRelease.
func (l *Lock) beginRelease(canWait bool) bool {
	s := l.session
	s.mu.Lock()
	defer s.mu.Unlock()
	if l.released != nil {
		return false
	}
	s.checkLease()
	l.finish(ErrUnlocked)
	delete(s.locks, l.handle.number)
	l.released = make(chan struct{})
	if l.reportsLoss = l.mustReportLoss(); l.reportsLoss {
		s.pendingReports++
	}
	wasHeld := l.given && context.Cause(l.ctx) == ErrUnlocked
	if canWait && wasHeld && l.handle.isReusable() &&
		l.announced == nil && l.afterRelease == nil && l.cleanup == nil {
		return true
	}
	l.releaseInBackground(wasHeld, nil)
	return false
}

// tryRelease releases the lock without starting a goroutine. If it returns false, one continues.
func (l *Lock) tryRelease(ctx context.Context) bool {
	first, succeeded := l.session.tryChange(ctx, l.handle.releaseRequest)
	if succeeded && l.session.keep(l.path, l.handle) {
		close(l.released)
		return true
	}
	l.releaseInBackground(!succeeded, first)
	return false
}

func (l *Lock) releaseInBackground(isHeld bool, first *begun) {
	s := l.session
	if !l.cleanup.spawn(s, func() {
		s.closeHandle(l.announced)
		if l.reportsLoss {
			s.closeLost(l.handle.bytes)
		} else if !isHeld || !s.releaseAndKeep(l.path, l.handle, first) {
			s.closeHandle(l.handle.bytes)
		}
		if l.afterRelease != nil {
			l.afterRelease()
		}
		close(l.released)
	}) {
		close(l.released) // Close ends the session.
	}
}

// finish ends the context, unless it has ended. The caller holds the session's mutex.
func (l *Lock) finish(cause error) {
	if l.ctx.Err() == nil && l.given {
		l.session.held--
	}
	l.cancel(cause)
	for c := range l.derived {
		c.cancel(cause)
	}
	l.derived = nil
}

// lose is finish for a loss.
func (l *Lock) lose(why error) {
	if l.ctx.Err() != nil {
		return
	}
	l.finish(fail(ErrLockLost, "%v: %w", ErrLockLost, why))
	if l.given {
		l.session.client.logLater(slog.LevelWarn, "chubby: a lock is lost", "path", l.path, "why", why)
	}
}

// lock takes a lock in this session. No two attempts share a handle at a time, so closing that is
// the way back from every state.
func (s *session) lock(ctx context.Context, path string, o options) (*Lock, error) {
	for {
		h, err := s.handleFor(ctx, path, o)
		if err != nil {
			return nil, err
		}
		l := &Lock{session: s, path: path, handle: h, ephemeral: o.ephemeral,
			news: make(chan waitEnded, 1), cleanup: cleanupOf(ctx)}
		l.ctx, l.cancel = context.WithCancelCause(valuesOf{context.WithoutCancel(ctx)})
		s.mu.Lock()
		s.locks[l.handle.number] = l
		s.mu.Unlock()
		if o.ephemeral {
			err = l.openAndAcquire(ctx, o)
		} else {
			err = l.acquire(ctx, o)
		}
		if err == nil {
			return l, nil
		}
		l.abandon()
		if !isAny(err, errStale, ErrLockLost) { // The node was deleted, or the grant revoked unseen.
			return nil, err
		}
	}
}

func (l *Lock) acquire(ctx context.Context, o options) error {
	s := l.session
	a, err := s.call(ctx, change, func(h *pb.Header) *pb.ClientEnvelope {
		h.GuardSequencer = []byte(o.guard)
		request := &pb.AcquireRequest{Header: h, Handle: l.handle.bytes, Mode: o.mode(), TryOnly: o.try,
			LockDelayMs: o.lockDelayMs(), Owner: o.owner, RefuseDeadlock: o.refuseDeadlock, Probe: o.probe}
		return &pb.ClientEnvelope{Request: &pb.ClientEnvelope_Acquire{Acquire: request}}
	})
	if err != nil {
		return err
	}
	return l.awaitGrant(ctx, o, a, a.GetAcquire().GetGrant())
}

// awaitGrant continues from an answer that has granted the lock, or else has queued the handle.
func (l *Lock) awaitGrant(ctx context.Context, o options, a answer, grant *pb.Grant) (err error) {
	s := l.session
	// The answer to a repetition may be older than what has become of the wait or the grant.
	k, stale := a.link, a.unsure
	wasGranted := grant != nil
	if !wasGranted || stale {
		l.handle.reusableUntil = time.Time{} // The push of this wait could come during the next one.
	}
	if !wasGranted && o.queued != nil {
		o.queued.Store(true)
	}
	for how, overdue := insistent|calm, false; err == nil; {
		switch {
		case stale:
			a, err = s.call(ctx, how, func(h *pb.Header) *pb.ClientEnvelope {
				// A grant that comes later is pushed on this link.
				return &pb.ClientEnvelope{Request: &pb.ClientEnvelope_Wait{
					Wait: &pb.WaitRequest{Header: h, Handle: l.handle.bytes, WaitMs: 1}}}
			})
			grant, k, stale = a.GetWait().GetGrant(), a.link, false
			if code := a.GetError().GetCode(); code == pb.Code_DEADLINE_EXCEEDED {
				if err = nil; overdue {
					err = ErrBusy
				}
			} else if code == pb.Code_CANCELLED {
				err, stale = nil, true // If that was an operator, the next answer is NOT_HELD.
			} else if code == pb.Code_NOT_HELD && (wasGranted || l.ctx.Err() != nil) {
				err = ErrLockLost
			}
		case grant != nil:
			wasGranted = true
			if stale, err = l.adopt(ctx, grant, k); !stale {
				return err
			}
		default:
			select {
			case news := <-l.news:
				if grant, stale = news.Grant, news.link != k; news.Error != nil {
					err = refusal(news.Error)
				}
			case <-k.ctx.Done():
				stale = true
			case <-o.giveUp:
				how, overdue, stale = insistent, true, true
			case <-ctx.Done():
				err = ended(ctx)
			}
		}
	}
	return err
}

// adopt makes a grant count. The lease must run, and the link that brought the grant must stand:
// the next link names only the locks that count, and so would not hear of this one's loss.
func (l *Lock) adopt(ctx context.Context, grant *pb.Grant, k *link) (stale bool, err error) {
	s := l.session
	s.mu.Lock()
	defer s.mu.Unlock()
	ready := func() bool { return k.ctx.Err() != nil || s.checkLease() && !s.isDeleting(l.path) }
	if err := s.await(ctx, ready); err != nil {
		return false, err
	}
	switch {
	case s.client.ctx.Err() != nil:
		return false, ErrClosed
	case l.ctx.Err() != nil:
		return false, context.Cause(l.ctx)
	case k.ctx.Err() != nil:
		return true, nil
	}
	l.token, l.sequencer = int64(grant.FencingToken), string(grant.Sequencer)
	l.revision, l.given, l.news = grant.Revision, true, nil
	if s.held++; s.held == 1 {
		signal(s.holding)
	}
	return false, nil
}

// A Grant is what a valid sequencer stands for.
type Grant struct {
	Path   string // with the real name of the cell
	Token  int64
	Shared bool
}

// CheckSequencer asks the cell whether a grant is valid at this moment. If it is over, the error
// is [ErrStaleToken].
func (c *Client) CheckSequencer(ctx context.Context, sequencer string) (Grant, error) {
	name := cellOfSequencer(sequencer)
	if name == "" || len(sequencer) > 1536 {
		return Grant{}, about("check", "sequencer", fail(ErrInvalid, "this text is no sequencer"))
	}
	grant, err := inspect(ctx, c, "/ls/"+name,
		func(s *session) (Grant, error) { return s.check(ctx, sequencer) })
	return grant, about("check", "sequencer", err)
}

func (s *session) check(ctx context.Context, sequencer string) (Grant, error) {
	a, err := s.call(ctx, look, func(h *pb.Header) *pb.ClientEnvelope {
		return &pb.ClientEnvelope{Request: &pb.ClientEnvelope_CheckSequencer{
			CheckSequencer: &pb.CheckSequencerRequest{Sequencer: []byte(sequencer), Cell: h.Cell}}}
	})
	told := a.GetCheckSequencer()
	if err != nil {
		return Grant{}, err
	} else if !told.GetValid() {
		return Grant{}, ErrStaleToken
	}
	return Grant{told.Path, int64(told.FencingToken), told.Mode == pb.LockMode_LOCK_SHARED}, nil
}

// within returns a context that ends with ctx, and with the lock. It ends in the same step as the
// lock, so that no request of a derived context can be sent in between.
func (l *Lock) within(ctx context.Context) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	c, s := &heldContext{ctx, cancel, l}, l.session
	s.mu.Lock()
	defer s.mu.Unlock()
	if l.ctx.Err() != nil {
		cancel(context.Cause(l.ctx))
		return c, cancel
	} else if l.derived == nil {
		l.derived = map[*heldContext]struct{}{}
	}
	l.derived[c] = struct{}{}
	return c, func(cause error) {
		cancel(cause)
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(l.derived, c)
	}
}

// A heldContext looks at its lock in Err, and so never lags behind it.
type heldContext struct {
	context.Context
	cancel context.CancelCauseFunc
	lock   *Lock
}

func (c *heldContext) Err() error {
	if !c.lock.Held() {
		c.cancel(context.Cause(c.lock.ctx))
	}
	return c.Context.Err()
}

func (l *Lock) isLost() bool { return !l.Held() && errors.Is(context.Cause(l.ctx), ErrLockLost) }
