package chubby_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
	"chubby.invalid/chubby.git/libchubby/go/chubbytest"
)

func timeout(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

func TestTryLockFor(t *testing.T) {
	ctx, cell, a, b := start(t)
	lock := must(a.TryLockFor(ctx, path, time.Nanosecond))
	must(a.TryLockFor(ctx, key, time.Nanosecond, ephemeral))
	for _, wait := range []time.Duration{-1, 0, 1, 50 * time.Millisecond} {
		is(t, failure(b.TryLockFor(ctx, path, wait)), chubby.ErrBusy)
		is(t, failure(b.TryLockFor(ctx, key, wait, ephemeral)), chubby.ErrBusy)
	}
	eventually(t, "a timeout in the queue", func() bool {
		return !errors.Is(failure(b.Lock(timeout(t, time.Second/4), path)), chubby.ErrUnavailable)
	})
	result := async(func() error {
		return failure(b.TryLockFor(ctx, path, 1<<63-1, chubby.Owner("patient")))
	})
	awaitWaiter(t, cell, "patient")
	is(t, lock.Unlock(ctx), nil)
	is(t, <-result, nil)
}

func TestSilentCellIsNotBusy(t *testing.T) {
	ctx, cell, _, _ := start(t)
	cell.Config.Lease, cell.Config.ConnectTimeout = 3*time.Second, time.Second
	c := cell.Client(t)
	connected := func() bool { return c.Ping(ctx) == nil && c.ConnectionState() == chubby.Connected }
	equal(t, c.ConnectionState(), chubby.Idle)
	eventually(t, "a connection", connected)
	pid := strings.TrimSpace(string(must(os.ReadFile(filepath.Join(cell.Dir, "1", "pid")))))
	is(t, exec.Command("sh", "-c", "kill -STOP "+pid).Run(), nil)
	resume := exec.Command("sh", "-c", "kill -CONT "+pid).Run
	defer resume()
	eventually(t, "a ping to fail", func() bool {
		return errors.Is(c.Ping(timeout(t, time.Second/2)), chubby.ErrUnavailable)
	})
	for _, err := range []error{
		failure(c.Lock(timeout(t, time.Millisecond), path)),
		failure(c.TryLock(timeout(t, time.Millisecond), path)),
		failure(c.Campaign(timeout(t, time.Millisecond), key, "me")),
		failure(c.TryLockFor(ctx, path, time.Millisecond)),
	} {
		is(t, err, chubby.ErrUnavailable)
		equal(t, errors.Is(err, chubby.ErrBusy), false)
	}
	eventually(t, "the state", func() bool { return c.ConnectionState() == chubby.Connecting })
	is(t, resume(), nil)
	eventually(t, "a connection", connected)
	_ = c.Close()
	equal(t, c.ConnectionState(), chubby.Closed)
}

func TestDroppedWatches(t *testing.T) {
	ctx, _, a, b := start(t)
	lock, leader := must(a.Lock(ctx, key)), until(t, a.WatchLeader(ctx, path))
	for range 1100 { // They exceed both the limit of watches and that of open calls on a stream.
		poll, drop := context.WithCancel(ctx)
		for _, err := range a.Watch(poll, key) {
			if time.AfterFunc(time.Millisecond, drop); err != nil {
				is(t, err, context.Canceled)
			}
		}
		drop()
	}
	must(b.Campaign(ctx, path, "me"))
	leader(func(l chubby.Leader) bool { return l.Address == "me" })
	is(t, lock.Unlock(ctx), nil)
}

func TestRecipesNeedNoRightToParent(t *testing.T) {
	eachRecipe(t, func(t *testing.T, run recipe, _ string) {
		cell, team := chubbytest.Start(t, chubbytest.Options{TLS: true}), t.TempDir()+"/team"
		for _, args := range [][]string{
			{"pki", "issue", "client", "team", "--pki", cell.Dir + "/tls/authority", "--out", team},
			{"mkdir", "-p", path}, {"mkdir", "/ls/local/acl"},
			{"acl", "set", "/ls/local/a/b", "--write", "administer"},
			{"acl", "set", "/ls/local", "--write", "administer"},
		} {
			must(tool(cell, args...).Output())
		}
		cell.Config.TLS, cell.Config.ConnectTimeout = team, time.Minute
		c, written := cell.Client(t), errors.New("the work did not run")
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		is(t, failure(c.Write(ctx, key, nil)), chubby.ErrPermission)
		is(t, run(ctx, c, func(ctx context.Context, lock *chubby.Lock) error {
			written = failure(lock.Write(ctx, path+"/state/position", nil))
			stop()
			return nil
		}), nil)
		is(t, written, nil)
	})
}
