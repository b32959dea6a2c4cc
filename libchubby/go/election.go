package chubby

import (
	"context"
	"errors"
	"iter"
	"strings"
	"sync/atomic"

	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

// A Leader is the winner of an election.
type Leader struct {
	Address string
	Token   int64 // 0: nobody leads
}

func checkRecipePath(path string) error {
	if _, err := cellOf(path); err != nil {
		return err
	} else if len(path) > 900 || strings.Count(path, "/") < 3 {
		return fail(ErrInvalidPath, "name a directory below the cell's root, in at most 900 bytes")
	}
	return nil
}

// Campaign waits until this client leads the election in the directory path, and announces its
// address, a text of at most 1024 bytes. Unlock resigns. Candidates and followers may be written
// in any language, or be "chubby elect" and "chubby leader".
func (c *Client) Campaign(ctx context.Context, path, address string, opts ...Option) (*Lock, error) {
	o, err := gather(opts)
	if err == nil {
		err = checkRecipePath(path)
	}
	if err == nil && o.ephemeral {
		err = errNotEphemeral
	}
	if err == nil && (o.shared || len(address) > 1024) {
		err = fail(ErrInvalid, "a leader's lock is not shared, and its address has at most 1024 bytes")
	}
	if err != nil {
		return nil, about("campaign", path, err)
	}
	if o.directory = true; o.owner == "" {
		o.owner = strings.ToValidUTF8(address[:min(len(address), maxOwner)], "")
	}
	o.queued = new(atomic.Bool)
	return c.observe(ctx, path, func() (*Lock, error) {
		l, err := perform(ctx, c, path, false,
			func(s *session) (*Lock, error) { return s.campaign(ctx, path, address, o) }, (*Lock).abandon)
		return l, about("campaign", path, o.explain(err))
	})
}

func (s *session) campaign(ctx context.Context, path, address string, o options) (*Lock, error) {
	for {
		l, err := s.lock(ctx, path, o)
		if err != nil {
			return nil, err
		}
		if err = l.announce(ctx, address); err == nil && l.Held() {
			return l, nil
		}
		if l.abandon(); err != nil && !isAny(err, ErrLockLost, ErrGuardFailed, errStale) {
			return nil, err
		}
	}
}

// announce makes the leader's file. Nobody writes it, and only the holder deletes it, so a deposed
// leader cannot replace the address of its successor.
func (l *Lock) announce(ctx context.Context, address string) error {
	file := l.path + "/leader"
	for {
		opened, err := l.session.open(ctx, &pb.OpenRequest{Path: file, Read: true, Ephemeral: true,
			Create: pb.OpenRequest_CREATE_MUST, Contents: []byte(l.sequencer + "\n" + address)})
		if !errors.Is(err, ErrExists) {
			l.announced = opened.GetHandle()
			return err
		}
		_, err = l.session.multi(ctx, &pb.MultiOp{Kind: pb.MultiOp_GUARD_HOLDER, Handle: l.handle.bytes},
			&pb.MultiOp{Kind: pb.MultiOp_DELETE, Path: file})
		if err != nil && !errors.Is(err, ErrNotFound) {
			return err
		}
	}
}

// Lead campaigns, and calls work whenever this client leads. The context of work ends with ctx,
// with [Client.Close], and when the lead may be lost. After a loss, Lead waits for work to return,
// and campaigns again. Otherwise it keeps the lock until work has returned, resigns, and returns
// the result of work. Work must not call Unlock.
//
// Before Lead returns or passes on a panic of work, it waits until the cell has released its lock
// or its place in the queue, so the process may exit at once. This wait has the limits of Close.
func (c *Client) Lead(ctx context.Context, path, address string,
	work func(ctx context.Context, lock *Lock) error, opts ...Option) error {
	running, finish := c.beginRecipe(ctx)
	defer finish()
	for {
		l, err := c.Campaign(running, path, address, opts...)
		lost := false
		if err == nil {
			lost, err = l.serveTerm(running, work)
		}
		if c.work.isStopping() && ctx.Err() == nil {
			if isAny(err, context.Canceled, ErrClosed) {
				err = nil
			}
			return errors.Join(about("lead", path, ErrClosed), err)
		} else if !lost || ctx.Err() != nil {
			return err
		}
	}
}

func (l *Lock) serveTerm(ctx context.Context,
	work func(context.Context, *Lock) error) (lost bool, err error) {
	defer l.abandon()
	term, end := l.within(ctx)
	defer end(nil)
	err = l.session.client.work.run(func() error { return work(term, l) })
	if errors.Is(err, ErrStaleToken) && l.Held() {
		// After a revocation, the storage may know of the successor before this client does.
		_, checked := l.session.client.CheckSequencer(term, l.sequencer)
		if errors.Is(checked, ErrStaleToken) {
			return true, err
		}
	}
	return l.isLost(), err
}

// Leader returns who leads the election in the directory path, or [ErrNoLeader].
func (c *Client) Leader(ctx context.Context, path string) (leader Leader, err error) {
	if err = checkRecipePath(path); err == nil {
		leader, err = inspect(ctx, c, path,
			func(s *session) (Leader, error) { return s.leader(ctx, path) })
	}
	if err == nil && leader.Token == 0 {
		err = ErrNoLeader
	}
	return leader, about("leader of", path, err)
}

// WatchLeader yields the leader as [Client.Watch] yields a file, and the zero value while nobody
// leads. It may take half a minute to notice that an operator has revoked a leader without a
// successor.
func (c *Client) WatchLeader(ctx context.Context, path string) iter.Seq2[Leader, error] {
	if err := checkRecipePath(path); err != nil {
		return func(yield func(Leader, error) bool) { yield(Leader{}, about("watch", path, err)) }
	}
	return follow(ctx, c, path+"/leader",
		func(s *session) (Leader, error) { return s.leader(ctx, path) },
		func(l Leader) []int64 { return []int64{l.Token} })
}

// leader believes the file only after the cell has confirmed its sequencer: it may outlive the lock.
func (s *session) leader(ctx context.Context, path string) (Leader, error) {
	file, err := s.read(ctx, path+"/leader")
	if errors.Is(err, ErrNotFound) {
		if _, err := s.read(ctx, path); err == nil {
			return Leader{}, fail(ErrNotDirectory, "this is a file, and a directory is needed")
		}
		return Leader{}, nil
	} else if err != nil {
		return Leader{}, err
	}
	sequencer, address, _ := strings.Cut(string(file.Data), "\n")
	grant, err := s.check(ctx, sequencer)
	if isAny(err, ErrStaleToken, ErrInvalid) {
		return Leader{}, nil
	} else if err != nil {
		return Leader{}, err
	}
	return Leader{address, grant.Token}, nil
}
