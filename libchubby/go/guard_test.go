package chubby_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"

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

func TestCellRefusesLateGuardedChanges(t *testing.T) {
	ctx, cell, _, other := start(t)
	must(other.Write(ctx, path, []byte("new")))
	c := (&relay{onRequest: func(request *pb.ClientEnvelope) *pb.Error {
		if len(request.GetMulti().GetOps()) > 0 && request.GetMulti().Ops[0].Path == path {
			_ = tool(cell, "revoke", "--yes", key).Run()
		}
		return nil
	}}).client(t, cell)
	is(t, failure(must(c.Lock(ctx, key, chubby.LockDelay(0))).Write(ctx, path, nil)),
		chubby.ErrLockLost)
	is(t, must(c.Lock(ctx, key, chubby.LockDelay(0))).Delete(ctx, path), chubby.ErrLockLost)
	must(c.Write(ctx, key, nil)) // The cell has decided both earlier changes after this one.
	equal(t, string(must(other.Read(ctx, path)).Data), "new")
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

func TestGrantWaitsForDelete(t *testing.T) {
	ctx, cell, _, other := start(t)
	var seen, pass atomic.Bool
	c := (&relay{onRequest: func(request *pb.ClientEnvelope) *pb.Error {
		if request.GetMulti() == nil || pass.Load() {
			return nil
		}
		seen.Store(true)
		return &pb.Error{Code: pb.Code_UNAVAILABLE}
	}}).client(t, cell)
	must(other.Write(ctx, key, nil))
	deleted := async(func() error { return c.Delete(ctx, key) })
	eventually(t, "the delete", seen.Load)
	var lock *chubby.Lock
	locked := async(func() (err error) { lock, err = c.Lock(ctx, key); return err })
	eventually(t, "the grant", func() bool { return must(other.Read(ctx, key)).Locked })
	pass.Store(true)
	is(t, errors.Join(<-deleted, <-locked), nil)
	must(other.CheckSequencer(ctx, lock.Sequencer()))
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
