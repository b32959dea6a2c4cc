package chubby

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

const (
	maxSlots = 256
	// Each waiter in the master's line is an open call, so further ones queue in the client.
	maxInLine = 32
	// After a reduction, the file "slots" is closed: it has this prefix until the slots fit again.
	closedPrefix = "0 then "
)

// A Semaphore admits a limited number of holders, which may be programs in any language. Goroutines
// should share one value.
type Semaphore struct {
	client *Client
	path   string
	slots  int
	inLine chan struct{}
}

// A Slot is one hold of a semaphore: the lock of a file in its directory. Unlock releases it.
type Slot struct {
	*Lock
	Number int // from 1; each slot has its own fencing tokens
}

// Semaphore names the semaphore in the directory path, without contacting the cell. All users must
// give the same number of slots, 1 to 256, unless "chubby semaphore" has changed it.
func (c *Client) Semaphore(path string, slots int) *Semaphore {
	return &Semaphore{c, path, slots, make(chan struct{}, maxInLine)}
}

// Acquire waits for a slot in the order of arrival, as [Client.Lock] waits for a lock. It accepts
// the options [Owner] and [LockDelay]. With more than 32 waiting goroutines, one that is within
// 250 ms of its deadline may be overtaken.
func (m *Semaphore) Acquire(ctx context.Context, opts ...Option) (*Slot, error) {
	return m.acquire(ctx, false, opts)
}

// TryAcquire is like [Semaphore.Acquire], but returns [ErrBusy] if all slots are taken.
func (m *Semaphore) TryAcquire(ctx context.Context, opts ...Option) (*Slot, error) {
	return m.acquire(ctx, true, opts)
}

func (m *Semaphore) acquire(ctx context.Context, try bool, opts []Option) (*Slot, error) {
	o, err := gather(opts)
	if err == nil {
		err = checkRecipePath(m.path)
	}
	if err == nil && (m.slots < 1 || m.slots > maxSlots) {
		err = fail(ErrInvalid, "a semaphore has 1 to %d slots, not %d", maxSlots, m.slots)
	} else if err == nil && (o.shared || o.ephemeral || o.refuseDeadlock) {
		err = fail(ErrInvalid, "a semaphore accepts only the options Owner and LockDelay")
	}
	if err != nil {
		return nil, about("acquire", m.path, err)
	}
	o.try, o.queued = try, new(atomic.Bool)
	arrived := time.Now()
	l, err := m.client.observe(ctx, m.path, func() (*Lock, error) {
		if !try {
			if err := m.joinLine(ctx, o); err != nil {
				return nil, about("acquire", m.path, err)
			}
			defer func() { <-m.inLine }()
		}
		l, err := perform(ctx, m.client, m.path, false, func(s *session) (*Lock, error) {
			return (&entrant{Semaphore: m, session: s, options: o, arrived: arrived}).enter(ctx)
		}, (*Lock).abandon)
		return l, about("acquire", m.path, o.explain(err))
	})
	if err != nil {
		return nil, err
	}
	return &Slot{l, slotOf(l.path[len(m.path)+1:])}, nil
}

// joinLine waits in the client until there is room in the master's line. Under overload, each
// waiter would get there too late to take a slot, so one that is about to time out yields once.
func (m *Semaphore) joinLine(ctx context.Context, o options) error {
	select {
	case m.inLine <- struct{}{}:
		return nil
	default:
	}
	// A full line means that the semaphore is busy, unless the cell does not answer.
	defer func() { o.queued.Store(m.client.ConnectionState() == Connected) }()
	deadline, mayYield := ctx.Deadline()
	for margin := min(time.Until(deadline)/4, time.Second/4); ; mayYield = false {
		select {
		case m.inLine <- struct{}{}:
		case <-ctx.Done():
			return ended(ctx)
		}
		if !mayYield || time.Until(deadline) > margin {
			return nil
		}
		<-m.inLine
	}
}

// An entrant is one attempt to get a slot, within one session. It follows the steps in
// docs/recipes/node-layouts.md.
type entrant struct {
	*Semaphore
	session *session
	options options
	arrived time.Time
	leaveAt time.Time // zero: the entrant stays in line until its context ends
}

func (e *entrant) enter(ctx context.Context) (*Lock, error) {
	began := time.Now()
	agreement, err := e.lockCount(ctx)
	if err != nil {
		return nil, err
	}
	// The first in line is nearest to its deadline. If it were offered a slot that it has no time to
	// take, an overloaded semaphore would grant almost nothing. Taking needs twice the time so far.
	if deadline, limited := ctx.Deadline(); limited {
		e.leaveAt = deadline.Add(-min(2*time.Since(began), time.Until(deadline)/2))
	}
	e.options.queued.Store(!e.options.try)
	l, hasOlderWaiters, err := e.awaitSlot(ctx)
	if err != nil {
		agreement.abandon()
		return nil, err
	}
	var held *pb.OpenReply
	if hasOlderWaiters { // They also poll, so a failure does no harm.
		held, _ = e.session.open(ctx, &pb.OpenRequest{Path: fmt.Sprint(e.path, "/held-", l.token),
			Read: true, Create: pb.OpenRequest_CREATE_MAY, Ephemeral: true})
	}
	l.afterRelease = func() {
		released := agreement.release()
		e.session.closeHandle(held.GetHandle())
		<-released
	}
	return l, nil
}

// lockCount takes a shared lock that prevents the deletion of the file "slots".
func (e *entrant) lockCount(ctx context.Context) (*Lock, error) {
	s, o := e.session, e.options
	o.shared, o.mustExist = true, true
	l, err := s.lock(ctx, e.path+"/slots", o)
	if !errors.Is(err, ErrNotFound) {
		return l, err
	}
	u, err := e.usage(ctx)
	switch {
	case err != nil:
		return nil, err
	case u.names["shards"] && u.names["members"]:
		return nil, fail(ErrInvalid, "this is a group of shards: use another path")
	case !u.names["slots"] && len(u.taken) > 0: // The count that its holder relies on is unknown.
		return nil, fail(ErrBusy, `its file "slots" was removed, and slot-%d is in use: try again `+
			"when all slots are free", u.last)
	}
	o.mustExist, o.contents = false, fmt.Sprintln(e.slots)
	return s.lock(ctx, e.path+"/slots", o)
}

// take returns [ErrBusy] if another client was faster, or a reduction has left no room.
func (e *entrant) take(ctx context.Context, slot int) (*Lock, error) {
	o := e.options
	o.try = true
	l, err := e.session.lock(ctx, fmt.Sprint(e.path, "/slot-", slot), o)
	if err != nil {
		return nil, err
	}
	if err = e.admit(ctx, slot); err == nil && !l.Held() {
		err = ErrBusy
	}
	if err != nil {
		<-l.release() // The next round must not find the slot still taken.
		return nil, err
	}
	return l, nil
}

// admit reads the count after the slot was locked. So of all holders, the one that has read it last
// has seen the slots of all others.
func (e *entrant) admit(ctx context.Context, slot int) error {
	count, err := e.readCount(ctx)
	var u slotUsage
	if err == nil && count.closed {
		u, err = e.usage(ctx)
	}
	if err != nil {
		return err
	} else if slot > count.slots || len(u.taken) > count.slots {
		return ErrBusy
	} else if count.closed && u.last <= count.slots {
		_, err = e.session.multi(ctx, &pb.MultiOp{Kind: pb.MultiOp_WRITE, Path: e.path + "/slots",
			Number: uint64(count.generation), Contents: fmt.Appendln(nil, count.slots)})
	}
	if errors.Is(err, ErrGeneration) {
		return nil
	}
	return err
}

type slotCount struct {
	slots      int
	closed     bool
	generation int64
}

func (e *entrant) readCount(ctx context.Context) (count slotCount, err error) {
	file, err := e.session.read(ctx, e.path+"/slots")
	if errors.Is(err, ErrNotFound) {
		return count, fail(ErrLockLost, `its file "slots" was removed meanwhile: try again`)
	} else if err != nil {
		return count, err
	}
	text, closed := strings.CutPrefix(string(file.Data), closedPrefix)
	digits := text[:len(text)-len(strings.TrimLeft(text, "0123456789"))]
	slots, _ := strconv.Atoi(digits)
	if slots < 1 || slots > maxSlots {
		err = fail(ErrInvalid, `its file "slots" holds no number from 1 to %d: use another path`, maxSlots)
	} else if resized := file.Generation != file.Instance; !resized && slots != e.slots {
		err = fail(ErrInvalid, "its number of slots is %d, not %d. All users must name the same "+
			"number; `chubby semaphore PATH N` changes it", slots, e.slots)
	}
	return slotCount{slots, closed, file.Generation}, err
}

type slotUsage struct {
	names map[string]bool
	taken map[int]bool
	last  int // the largest slot that is taken
}

func (e *entrant) usage(ctx context.Context) (slotUsage, error) {
	u := slotUsage{names: map[string]bool{}, taken: map[int]bool{}}
	list, err := e.session.list(ctx, e.path)
	if errors.Is(err, ErrNotFound) {
		return u, nil
	}
	for _, node := range list {
		u.names[node.Name] = true
		if slot := slotOf(node.Name); slot != 0 && node.Locked {
			u.taken[slot], u.last = true, max(u.last, slot)
		}
	}
	return u, err
}

// slotOf returns 0 if the name is not that of a slot.
func slotOf(name string) int {
	digits, isSlot := strings.CutPrefix(name, "slot-")
	if slot, err := strconv.ParseUint(digits, 10, 16); isSlot && err == nil && slot <= maxSlots {
		return int(slot)
	}
	return 0
}
