package chubby_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

func TestGuardedChanges(t *testing.T) {
	ctx, _, a, _ := start(t)
	lock := must(a.Lock(ctx, key))
	generation := must(lock.Write(ctx, path, []byte("one")))
	must(lock.WriteIf(ctx, path, []byte("two"), generation))
	is(t, failure(lock.WriteIf(ctx, path, nil, generation)), chubby.ErrGeneration)
	is(t, lock.Delete(ctx, path), nil)
	is(t, lock.Delete(ctx, "job"), chubby.ErrInvalidPath)
	is(t, lock.Unlock(ctx), nil)
	next := must(a.Lock(ctx, key))
	is(t, failure(lock.Write(ctx, path, nil)), chubby.ErrUnlocked)
	is(t, lock.Delete(ctx, key), chubby.ErrUnlocked)
	is(t, next.Delete(ctx, key), nil)
	equal(t, next.Held(), false)
}

// A holder that has not heard of its loss cannot change its successor's data by any guarded call.
func TestFormerHolderChangesNothing(t *testing.T) {
	ctx, cell, _, other := start(t)
	r := new(relay)
	r.losesPushes.Store(true)
	c := r.client(t, cell)
	var lock *chubby.Lock
	var generation int64
	for name, change := range map[string]func() error{
		"Write":             func() error { return failure(lock.Write(ctx, path, nil)) },
		"Write, new file":   func() error { return failure(lock.Write(ctx, path+"-new/file", nil)) },
		"Write, own node":   func() error { return failure(lock.Write(ctx, key, nil)) },
		"WriteIf":           func() error { return failure(lock.WriteIf(ctx, path, nil, generation)) },
		"Delete":            func() error { return lock.Delete(ctx, path) },
		"Delete, own node":  func() error { return lock.Delete(ctx, key) },
		"Delete, real name": func() error { return lock.Delete(ctx, lock.FenceName()) },
		"Client.Delete":     func() error { return c.Delete(lock.Context(), key) },
		"Client.Delete with a deadline": func() error {
			limited, cancel := context.WithTimeout(lock.Context(), time.Hour)
			defer cancel()
			return c.Delete(limited, key)
		},
		"Client.Multi": func() error {
			return failure(c.Multi(lock.Context(), chubby.OpWrite(path, nil), chubby.OpDelete(key)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			lock = must(c.Lock(ctx, key, chubby.LockDelay(0)))
			defer lock.Unlock(ctx)
			must(0, tool(cell, "revoke", "--yes", key).Run())
			successor := must(other.Lock(ctx, key))
			must(successor.Write(ctx, key, []byte("new")))
			generation = must(successor.Write(ctx, path, []byte("new")))
			is(t, successor.Unlock(ctx), nil)
			if err := change(); !errors.Is(err, chubby.ErrStaleToken) {
				is(t, err, chubby.ErrLockLost)
			}
			equal(t, lock.Held(), false)
			equal(t, string(must(other.Read(ctx, key)).Data), "new")
			equal(t, string(must(other.Read(ctx, path)).Data), "new")
			is(t, failure(other.Read(ctx, path+"-new")), chubby.ErrNotFound)
		})
	}
}

func TestDeleteEndsHoldFirst(t *testing.T) {
	ctx, cell, _, _ := start(t)
	var lock atomic.Pointer[chubby.Lock]
	c := (&relay{onRequest: func(request *pb.ClientEnvelope) *pb.Error {
		if request.GetMulti() != nil && lock.Load().Held() {
			t.Error("the delete was sent while the lock counted as held")
		}
		return nil
	}}).client(t, cell)
	lock.Store(must(c.Lock(ctx, key)))
	is(t, c.Delete(ctx, "/ls/berlin/key"), nil)
	is(t, context.Cause(lock.Load().Context()), chubby.ErrLockLost)
	lock.Store(must(c.Lock(ctx, key)))
	is(t, c.Delete(lock.Load().Context(), key), nil)
	is(t, failure(c.Read(ctx, key)), chubby.ErrNotFound)
}

// A grant arrives during a delete of its node. However that ends, the caller gets a valid lock.
func TestGrantWaitsForDelete(t *testing.T) {
	ctx, cell, _, other := start(t)
	for _, ending := range []string{"repeated", "unanswered", "late", "revoked"} {
		t.Run(ending, func(t *testing.T) {
			node := key + "-" + ending
			r, withheld := withholdingFirst((*pb.ClientEnvelope).GetMulti)
			r.losesPushes.Store(true)
			c := r.client(t, cell)
			must(other.Write(ctx, node, nil))
			deleting, giveUp := context.WithCancel(ctx)
			defer giveUp()
			deleted := async(func() error {
				if ending == "revoked" {
					return failure(c.Multi(deleting, chubby.IfAbsent(node), chubby.OpDelete(node)))
				}
				return c.Delete(deleting, node)
			})
			request := <-withheld
			refuse := func(code pb.Code) {
				r.answer(&pb.ServerEnvelope{CallId: request.CallId, Error: &pb.Error{Code: code}})
			}
			var lock *chubby.Lock
			locked := async(func() (err error) {
				lock, err = c.Lock(ctx, node, chubby.LockDelay(0))
				return err
			})
			eventually(t, "the grant", func() bool { return must(c.Read(ctx, node)).Locked })
			switch ending {
			case "repeated":
				refuse(pb.Code_UNAVAILABLE)
				is(t, <-deleted, nil)
			case "unanswered":
				equal(t, r.deliver(request).GetError(), nil)
				fallthrough
			case "late":
				giveUp()
				is(t, <-deleted, chubby.ErrOutcomeUnknown)
			case "revoked":
				must(0, tool(cell, "revoke", "--yes", node).Run())
				must(c.Read(ctx, node)) // The relay has dropped the news.
				r.losesPushes.Store(false)
				refuse(pb.Code_NOT_MASTER) // The client reconnects.
				is(t, <-deleted, chubby.ErrGuardFailed)
			}
			is(t, <-locked, nil)
			if ending == "late" {
				r.deliver(request)
			}
			is(t, failure(other.CheckSequencer(ctx, lock.Sequencer())), nil)
		})
	}
}

func TestDeleteIfUnused(t *testing.T) {
	ctx, _, a, _ := start(t)
	lock := must(a.Lock(ctx, key))
	is(t, a.DeleteIfUnused(ctx, key), chubby.ErrBusy)
	is(t, lock.Unlock(ctx), nil)
	eventually(t, "the delete", func() bool { return a.DeleteIfUnused(ctx, key) == nil })
	is(t, a.DeleteIfUnused(ctx, key), chubby.ErrNotFound)
	must(a.Write(ctx, path, []byte("data")))
	is(t, a.DeleteIfUnused(ctx, path), chubby.ErrBusy)

	var workers sync.WaitGroup
	for range 3 {
		workers.Go(func() {
			for range 20 {
				lock := must(a.Lock(ctx, key))
				must(a.CheckSequencer(ctx, lock.Sequencer()))
				must(0, lock.Unlock(ctx))
				if err := a.DeleteIfUnused(ctx, key); !errors.Is(err, chubby.ErrBusy) &&
					!errors.Is(err, chubby.ErrNotFound) {
					must(0, err)
				}
			}
		})
	}
	workers.Wait()
}

func TestDeleteIfUnusedOnOlderCell(t *testing.T) {
	ctx, cell, _, _ := start(t)
	c := (&relay{onRequest: func(request *pb.ClientEnvelope) *pb.Error {
		if deletion := request.GetDelete(); deletion != nil {
			deletion.HandleIfUnused = nil
		}
		return nil
	}}).client(t, cell)
	lock := must(c.Lock(ctx, key))
	is(t, c.DeleteIfUnused(ctx, key), chubby.ErrUnsupported)
	must(c.CheckSequencer(ctx, lock.Sequencer()))
}
