package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
)

type row = func(*scene, command) error

var rows map[string]row

func (c command) path() string   { return c.values["path"] }
func (c command) target() string { return c.values["target"] }
func (c command) data() []byte   { return []byte(c.values["data"]) }

func (c command) options() (list []chubby.Option) {
	all := map[string]chubby.Option{
		"shared": chubby.Shared(), "owner": chubby.Owner(c.values["owner"]),
		"delay": chubby.LockDelay(c.time("delay")), "ephemeral": chubby.Ephemeral(),
		"deadlock": chubby.RefuseDeadlock(), "id": chubby.ClaimID(c.values["id"]),
		"name": chubby.WorkerName(c.values["name"]),
	}
	for _, name := range c.names {
		if option, found := all[name]; found {
			list = append(list, option)
		}
	}
	return list
}

func (c command) ops() (list []chubby.Op) {
	guards := map[string]chubby.Op{
		"token":     chubby.IfToken(c.values["lock"], c.number("token")),
		"exists":    chubby.IfExists(c.values["exists"]),
		"absent":    chubby.IfAbsent(c.values["absent"]),
		"unchanged": chubby.IfGeneration(c.target(), c.number("unchanged")),
	}
	for _, name := range c.names {
		if guard, found := guards[name]; found {
			list = append(list, guard)
		}
	}
	return append(list, chubby.OpWrite(c.target(), c.data()), chubby.OpDelete(c.values["old"]),
		chubby.OpCreate(c.values["new"], c.data()), chubby.OpMkdir(c.values["folder"]))
}

func (s *scene) serveLock(lock *chubby.Lock) context.Context {
	s.locks = append(s.locks, lock)
	return s.serve(lock, "", func() bool { return lock.Held() || lock.Context().Err() == nil })
}

func (s *scene) lock(c command) *chubby.Lock {
	if c.has("former") {
		return s.locks[0]
	}
	return s.locks[len(s.locks)-1]
}

// withDeadline makes the command's wait a deadline, for the calls that have no parameter for it.
func withDeadline(r row) row {
	return func(s *scene, c command) error {
		var cancel context.CancelFunc
		c.ctx, cancel = limited(c, c.time("wait"))
		defer cancel()
		return r(s, c)
	}
}

func locking(take func(*chubby.Client, command) (*chubby.Lock, error)) row {
	return func(s *scene, c command) error {
		lock, err := take(s.client, c)
		if err != nil {
			return err
		}
		return lock.Unlock(s.serveLock(lock))
	}
}

func entering(take func(*chubby.Semaphore, context.Context,
	...chubby.Option) (*chubby.Slot, error)) row {
	return locking(func(k *chubby.Client, c command) (*chubby.Lock, error) {
		slot, err := take(k.Semaphore(c.path(), int(c.number("slots"))), c.ctx, c.options()...)
		if err != nil {
			return nil, err
		}
		return slot.Lock, nil
	})
}

// working runs the work once, and then ends the context.
func working(run func(*chubby.Client, command, func(context.Context, *chubby.Lock) error) error) row {
	return func(s *scene, c command) error {
		ctx, cancel := context.WithCancel(c.ctx)
		defer cancel()
		c.ctx = ctx
		err := run(s.client, c, func(_ context.Context, lock *chubby.Lock) error {
			if len(s.locks) == 0 {
				s.serveLock(lock)
			}
			cancel()
			return nil
		})
		if err == nil && len(s.locks) == 0 {
			return context.Canceled
		}
		return err
	}
}

func detailsOf(claim *chubby.Claim) string {
	return fmt.Sprintf("id=%s left=%d", claim.ID(), claim.Remaining().Milliseconds())
}

func claiming(take func(*chubby.Client, command) (*chubby.Claim, error)) row {
	return func(s *scene, c command) error {
		claim, err := take(s.client, c)
		if err == nil {
			_, err = s.client.Release(s.serve(claim, detailsOf(claim), nil), c.path(), claim.ID())
		}
		return err
	}
}

func failure(_ int64, err error) error { return err }

func connect(s *scene, c command) (err error) {
	s.timeout = c.time("timeout")
	s.client, err = chubby.New(chubby.Config{Servers: []string{c.values["servers"]},
		Lease: time.Minute, Logger: slog.New(slog.DiscardHandler)})
	return err
}

func extend(s *scene, c command) error {
	claim, err := s.client.Extend(c.ctx, c.path(), c.values["id"], c.time("ttl"), c.number("token"))
	if err == nil {
		s.details = detailsOf(claim)
	}
	return err
}

func release(s *scene, c command) error {
	wasThere, err := s.client.Release(c.ctx, c.path(), c.values["id"])
	if err == nil && !wasThere {
		return errors.New("there was no such claim")
	}
	return err
}

func deleteNode(s *scene, c command) error {
	if c.verb != "Client.Delete/context" {
		return s.client.Delete(c.ctx, c.target())
	}
	deadline, isLimited := c.ctx.Deadline()
	if !isLimited {
		deadline = time.Now().Add(time.Hour)
	}
	ctx, cancel := context.WithDeadline(s.lock(c).Context(), deadline)
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()
	return s.client.Delete(ctx, c.target())
}

func init() {
	type client = *chubby.Client
	type work = func(context.Context, *chubby.Lock) error
	rows = map[string]row{
		"connect": connect,
		"ping":    func(s *scene, c command) error { return s.client.Ping(c.ctx) },
		"Client.Lock": withDeadline(locking(func(k client, c command) (*chubby.Lock, error) {
			return k.Lock(c.ctx, c.path(), c.options()...)
		})),
		"Client.TryLock": locking(func(k client, c command) (*chubby.Lock, error) {
			return k.TryLock(c.ctx, c.path(), c.options()...)
		}),
		"Client.TryLockFor": locking(func(k client, c command) (*chubby.Lock, error) {
			return k.TryLockFor(c.ctx, c.path(), c.time("wait"), c.options()...)
		}),
		"Client.Campaign": withDeadline(locking(func(k client, c command) (*chubby.Lock, error) {
			return k.Campaign(c.ctx, c.path(), c.values["address"], c.options()...)
		})),
		"Client.Lead": working(func(k client, c command, w work) error {
			return k.Lead(c.ctx, c.path(), c.values["address"], w, c.options()...)
		}),
		"Client.Shards": working(func(k client, c command, w work) error {
			return k.Shards(c.ctx, c.path(), int(c.number("shards")),
				func(ctx context.Context, _ int, lock *chubby.Lock) error { return w(ctx, lock) },
				c.options()...)
		}),
		"Semaphore.Acquire":    withDeadline(entering((*chubby.Semaphore).Acquire)),
		"Semaphore.TryAcquire": entering((*chubby.Semaphore).TryAcquire),
		"Client.Claim": withDeadline(claiming(func(k client, c command) (*chubby.Claim, error) {
			return k.Claim(c.ctx, c.path(), c.time("ttl"), c.options()...)
		})),
		"Client.TryClaim": claiming(func(k client, c command) (*chubby.Claim, error) {
			return k.TryClaim(c.ctx, c.path(), c.time("ttl"), c.options()...)
		}),
		"Client.TryClaimFor": claiming(func(k client, c command) (*chubby.Claim, error) {
			return k.TryClaimFor(c.ctx, c.path(), c.time("ttl"), c.time("wait"), c.options()...)
		}),
		"Client.Extend":  extend,
		"Client.Release": release,
		"Lock.Write": func(s *scene, c command) error {
			return failure(s.lock(c).Write(c.ctx, c.target(), c.data()))
		},
		"Lock.WriteIf": func(s *scene, c command) error {
			return failure(s.lock(c).WriteIf(c.ctx, c.target(), c.data(), c.number("generation")))
		},
		"Lock.Delete": func(s *scene, c command) error { return s.lock(c).Delete(c.ctx, c.target()) },
		"Client.WriteIf": func(s *scene, c command) error {
			return failure(s.client.WriteIf(c.ctx, c.target(), c.data(), c.number("generation")))
		},
		"Client.Delete": deleteNode,
		"Client.DeleteIfUnused": func(s *scene, c command) error {
			return s.client.DeleteIfUnused(c.ctx, c.target())
		},
		"Client.Multi": func(s *scene, c command) error {
			return failure(s.client.Multi(c.ctx, c.ops()...))
		},
	}
}
