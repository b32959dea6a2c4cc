package chubby

import (
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"chubby.invalid/chubby.git/libchubby/go/internal/clock"
	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

const (
	maxClaimID  = 128
	maxClaimTTL = 7 * 24 * time.Hour
)

// A Claim describes a lock that is held for a time to live instead of by a session. Nothing renews
// it, and closing the client does not release it. Any client of the same principal that knows its
// path and ID can call [Client.Extend] and [Client.Release]. A Claim value never changes.
type Claim struct {
	path, id, sequencer string
	token               int64
	end                 time.Duration // by clock.Now
	lease               time.Duration // of the client, for the default idle timeout
	alreadyHeld         bool
}

// newClaim counts from the sending of the request, and allows both clocks to be wrong by 1 %.
func (s *session) newClaim(path, id string, sent time.Duration, reply *pb.ClaimReply) *Claim {
	return &Claim{path: path, id: id, sequencer: string(reply.GetGrant().GetSequencer()),
		token: int64(reply.GetGrant().GetFencingToken()),
		lease: s.client.settings.Lease,
		end:   sent + (millis(reply.GetHeldMs())+millis(reply.GetLeftMs()))/100*98}
}

// Path returns the path under which the lock was claimed.
func (c *Claim) Path() string { return c.path }

// ID returns the ID that is needed to extend or release the claim. Keep it out of logs.
func (c *Claim) ID() string { return c.id }

// Token returns the fencing token. Extending the claim does not change it.
func (c *Claim) Token() int64 { return c.token }

// Sequencer returns a text that names this grant, for [Client.CheckSequencer].
func (c *Claim) Sequencer() string { return c.sequencer }

// FenceName returns the path with the real name of the cell. Give it to a fence with the token.
func (c *Claim) FenceName() string { return fenceName(c.path, c.sequencer) }

// Fence is [Lock.Fence] for a claim. It sets no timeout, does not evict, and cannot be evicted.
func (c *Claim) Fence(ctx context.Context, tx *sql.Tx, dialect Dialect) error {
	return c.grant().Fence(ctx, tx, dialect)
}

// TakeFence is [Lock.TakeFence] for a claim. Commit before the claim is released or expires.
func (c *Claim) TakeFence(ctx context.Context, tx *sql.Tx, dialect Dialect, opts ...TxOption) error {
	return c.grant().takeFence(ctx, tx, dialect, c.lease, opts)
}

// grant returns a Lock that has no session, and is good only for passing a fence.
func (c *Claim) grant() *Lock { return &Lock{path: c.path, sequencer: c.sequencer, token: c.token} }

// Remaining returns a lower bound of the time until the claim expires, without asking the cell. It
// does not reflect a later extension, release or revocation.
func (c *Claim) Remaining() time.Duration { return max(c.end-clock.Now(), 0) }

// AlreadyHeld reports whether this ID held the lock before [Client.Claim] was called. Unless the
// call was a retry, two jobs are using the same ID and do not exclude each other.
func (c *Claim) AlreadyHeld() bool { return c.alreadyHeld }

// String describes the claim without its ID.
func (c *Claim) String() string { return fmt.Sprintf("claim of %s with token %d", c.path, c.token) }

// ClaimID sets the ID of a claim: 1 to 128 bytes that are used for only one hold, such as the run
// and attempt of a job. The default is a random ID.
func ClaimID(id string) Option { return func(o *options) { o.claimID = &id } }

// Claim waits in the queue of the lock at path, and then holds it for ttl: 1 second to 7 days. It
// creates the node and its parents if necessary. The options are [ClaimID], [Shared], [Owner] and
// [Ephemeral]. The context limits only the wait, as for [Client.Lock].
//
// With [ClaimID] the call is idempotent. If it fails, the lock may still have been granted, so
// repeat the call or use [Client.Release]. A random ID is released automatically after a failure.
func (c *Client) Claim(ctx context.Context, path string, ttl time.Duration,
	opts ...Option) (*Claim, error) {
	return c.claim(ctx, &claimWait{path: path, ttl: ttl}, opts)
}

// TryClaim is like [Client.Claim], but returns [ErrBusy] if the lock is taken.
func (c *Client) TryClaim(ctx context.Context, path string, ttl time.Duration,
	opts ...Option) (*Claim, error) {
	return c.claim(ctx, &claimWait{path: path, ttl: ttl, try: true}, opts)
}

// TryClaimFor is like [Client.TryClaim], but waits for a limited time, as [Client.TryLockFor] does.
func (c *Client) TryClaimFor(ctx context.Context, path string, ttl, wait time.Duration,
	opts ...Option) (*Claim, error) {
	w := &claimWait{path: path, ttl: ttl, end: time.Now().Add(max(wait, 0))}
	w.try = wait <= 0
	ctx, cancel := context.WithDeadlineCause(ctx, w.end.Add(c.settings.ConnectTimeout), ErrUnavailable)
	defer cancel()
	return c.claim(ctx, w, opts)
}

func (c *Client) claim(ctx context.Context, w *claimWait, opts []Option) (*Claim, error) {
	err := w.apply(opts)
	if w.claimID != nil {
		w.id = *w.claimID
	} else {
		w.id = rand.Text()
	}
	if w.refuseDeadlock || w.lockDelay != nil && *w.lockDelay != 0 {
		err = fail(ErrInvalid, "a claim has no lock-delay or deadlock detection: remove the option")
	}
	if err = errors.Join(err, checkClaimID(w.id), checkTTL(w.ttl)); err != nil {
		return nil, about("claim", w.path, err)
	}
	claim, err := perform(ctx, c, w.path, true,
		func(s *session) (*Claim, error) { return w.run(ctx, s) }, nil)
	if !w.wasQueued {
		err = unanswered(err)
	}
	if err == nil && claim.alreadyHeld {
		c.settings.Logger.Warn("chubby: this claim ID already held the lock; unless this is a "+
			"retry, give each job its own ID", "path", w.path)
	}
	return claim, about("claim", w.path, err)
}

// Extend makes a claim last at least ttl from now. It never shortens a claim or acquires a lock. It
// returns [ErrLockLost] unless the claim holds the lock with this fencing token; 0 accepts any.
func (c *Client) Extend(ctx context.Context, path, id string, ttl time.Duration,
	token int64) (*Claim, error) {
	if err := errors.Join(checkClaimID(id), checkTTL(ttl)); err != nil {
		return nil, about("extend", path, err)
	} else if token < 0 {
		return nil, about("extend", path, fail(ErrInvalid, "a fencing token cannot be negative"))
	}
	claim, err := perform(ctx, c, path, true, func(s *session) (*Claim, error) {
		return s.extend(ctx, path, id, ttl, token)
	}, nil)
	return claim, about("extend", path, unanswered(err))
}

func (s *session) extend(ctx context.Context, path, id string, ttl time.Duration,
	token int64) (*Claim, error) {
	var sent time.Duration
	a, _, err := s.callAboutClaim(ctx, look, func(h *pb.Header, stamp *pb.Stamp) *pb.ClientEnvelope {
		sent = clock.Now()
		return &pb.ClientEnvelope{Request: &pb.ClientEnvelope_Extend{Extend: &pb.ExtendRequest{
			Header: h, Stamp: stamp, Path: path, Id: id, LifeMs: ceilMs(ttl),
			FencingToken: uint64(token)}}}
	})
	return s.newClaim(path, id, sent, a.GetExtend()), explainOldCell(err)
}

// Release ends a claim's hold or wait. It succeeds even if there is no such claim. The result tells
// whether the claim existed, but can be false if the client had to repeat the request.
func (c *Client) Release(ctx context.Context, path, id string) (bool, error) {
	if err := checkClaimID(id); err != nil {
		return false, about("release", path, err)
	}
	released, err := perform(ctx, c, path, true,
		func(s *session) (bool, error) { return s.unclaim(ctx, path, id) }, nil)
	return released, about("release", path, unanswered(err))
}

func (s *session) unclaim(ctx context.Context, path, id string) (bool, error) {
	a, _, err := s.callAboutClaim(ctx, insistent,
		func(h *pb.Header, stamp *pb.Stamp) *pb.ClientEnvelope {
			return &pb.ClientEnvelope{Request: &pb.ClientEnvelope_Unclaim{
				Unclaim: &pb.UnclaimRequest{Header: h, Stamp: stamp, Path: path, Id: id}}}
		})
	return a.GetUnclaim().GetReleased(), explainOldCell(err)
}

// callAboutClaim is call with a stamp, by which the master refuses copies that arrive late. It also
// returns the number of attempts that may have taken effect.
func (s *session) callAboutClaim(ctx context.Context, how manner,
	build func(*pb.Header, *pb.Stamp) *pb.ClientEnvelope) (a answer, sendings int, err error) {
	for {
		a, err = s.call(ctx, how, func(h *pb.Header) *pb.ClientEnvelope {
			sendings++
			if stamp := s.stamp.Load(); stamp != nil && stamp.Epoch >= h.Epoch {
				return build(h, stamp)
			}
			return build(h, &pb.Stamp{Epoch: h.Epoch})
		})
		if stamp := cmp.Or(a.GetError().GetStamp(), a.GetClaim().GetStamp(),
			a.GetExtend().GetStamp(), a.GetUnclaim().GetStamp()); stamp != nil {
			s.stamp.Store(stamp)
		}
		if a.GetError().GetStamp() == nil {
			return a, sendings, err
		}
		sendings--
	}
}

func checkClaimID(id string) error {
	if id == "" || len(id) > maxClaimID || !isText(id) {
		return fail(ErrInvalid, "a claim ID must be 1 to %d bytes of UTF-8 without NUL", maxClaimID)
	}
	return nil
}

func checkTTL(ttl time.Duration) error {
	if ttl < time.Second || ttl > maxClaimTTL {
		return fail(ErrInvalid, "a claim's time to live must be 1 second to 7 days, not %v", ttl)
	}
	return nil
}

func explainOldCell(err error) error {
	if errors.Is(err, ErrUnsupported) {
		return fail(ErrUnsupported, "the cell does not support claims yet: upgrade all replicas, "+
			"and run `chubby upgrade finish`")
	}
	return err
}

func ceilMs(d time.Duration) uint32 {
	return uint32((max(d, 0) + time.Millisecond - 1).Milliseconds())
}
