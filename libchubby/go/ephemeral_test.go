package chubby_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
	"chubby.invalid/chubby.git/libchubby/go/chubbytest"
	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

const key = "/ls/local/key"

var ephemeral = chubby.Ephemeral()

// awaitEmpty waits until neither the directory nor the client has anything left of a lock.
func awaitEmpty(t *testing.T, c *chubby.Client, directory string) {
	t.Helper()
	eventually(t, "the locks to disappear", func() bool {
		return c.Remembered() == 0 && len(must(c.List(t.Context(), directory))) == 0
	})
}

func takeTurns(t *testing.T, r *relay, requests string) {
	ctx, cell, _, _ := start(t)
	cell.Config.Lease = time.Minute
	c := r.client(t, cell)
	first, next := must(c.Lock(ctx, key, ephemeral)), make(chan *chubby.Lock)
	go func() { next <- must(c.Lock(ctx, key, ephemeral, chubby.Owner("next-in-line"))) }()
	awaitWaiter(t, cell, "next-in-line")
	is(t, failure(c.TryLock(ctx, key, ephemeral)), chubby.ErrBusy)
	is(t, first.Unlock(ctx), nil)
	second := <-next
	equal(t, second.Token() > first.Token(), true)
	is(t, second.Unlock(ctx), nil)
	eventually(t, requests, func() bool { return len(r.requests()) >= len(requests) })
	equal(t, r.requests(), requests)
	awaitEmpty(t, c, "/ls/local")
}

func TestEphemeralRequestCount(t *testing.T) {
	takeTurns(t, new(relay), "open open open close close")
}

func TestEphemeralOnOlderCell(t *testing.T) {
	takeTurns(t, &relay{onRequest: func(request *pb.ClientEnvelope) *pb.Error {
		if open := request.GetOpen(); open != nil {
			open.Acquire = nil
		}
		return nil
	}}, "open acquire open acquire open acquire close close close")
}

func TestEphemeralGrantPushedWithReply(t *testing.T) {
	ctx, cell, _, _ := start(t)
	cell.Config.Lease = time.Minute
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var handles atomic.Uint64
	r := &relay{onReply: func(reply *pb.ServerEnvelope) *pb.ServerEnvelope {
		opened := reply.GetOpen()
		if opened == nil {
			return nil
		}
		push := &pb.WaitEnded{HandleNumber: handles.Add(1), Grant: opened.Grant}
		opened.Grant, opened.Ticket = nil, 1
		return &pb.ServerEnvelope{Reply: &pb.ServerEnvelope_WaitEnded{WaitEnded: push}}
	}}
	c := r.client(t, cell)
	for range 10 {
		is(t, must(c.Lock(ctx, key, ephemeral)).Unlock(ctx), nil)
	}
	equal(t, r.requests()+" ", strings.Repeat("open close ", 10))
}

func TestEphemeralLeavesNothing(t *testing.T) {
	ctx, cell, a, b := start(t)
	lock := must(a.Lock(ctx, path, ephemeral)) // Its parents are missing.
	waiting, cancel := context.WithCancel(ctx)
	result := make(chan error)
	go func() { result <- failure(b.Lock(waiting, path, ephemeral, chubby.Owner("impatient"))) }()
	awaitWaiter(t, cell, "impatient")
	cancel()
	is(t, <-result, context.Canceled)
	for i := range 40 { // The timeouts hit requests in every state, on a taken and on a free lock.
		if i == 20 {
			is(t, lock.Unlock(ctx), nil)
		}
		short, cancel := context.WithTimeout(ctx, time.Duration(i%20)*200*time.Microsecond)
		if won, err := b.Lock(short, path, ephemeral); err == nil && i >= 20 {
			is(t, won.Unlock(ctx), nil)
		} else {
			is(t, err, context.DeadlineExceeded)
		}
		cancel()
	}
	awaitEmpty(t, b, "/ls/local/a/b")

	lock = must(a.Lock(ctx, path, ephemeral, chubby.LockDelay(0)))
	is(t, tool(cell, "revoke", "--yes", path).Run(), nil)
	awaitEmpty(t, a, "/ls/local/a/b")
	is(t, lock.Unlock(ctx), chubby.ErrLockLost)
}

func TestEphemeralWithOtherUses(t *testing.T) {
	ctx, _, a, b := start(t)
	must(a.Write(ctx, path, []byte("kept")))
	first := must(a.Lock(ctx, path, ephemeral, chubby.Shared()))
	second := must(b.TryLock(ctx, path, ephemeral, chubby.Shared()))
	is(t, errors.Join(first.Unlock(ctx), second.Unlock(ctx)), nil)
	equal(t, string(must(a.Read(ctx, path)).Data), "kept")
	is(t, failure(a.Lock(ctx, path+"/c/d", ephemeral)), chubby.ErrNotDirectory)
	is(t, a.Lead(ctx, key, "me", nil, ephemeral), chubby.ErrInvalid)
	is(t, a.Shards(ctx, key, 1, nil, ephemeral), chubby.ErrInvalid)
}

func TestEphemeralContentionAndFailover(t *testing.T) {
	t.Parallel()
	ctx, cell := t.Context(), chubbytest.Start(t, chubbytest.Options{Replicas: 3})
	cell.Config.Lease = time.Minute
	c := cell.Client(t)
	var newest [4]atomic.Int64
	var cycles atomic.Int64
	var killed atomic.Bool
	var workers sync.WaitGroup
	for i := range 2 * len(newest) {
		workers.Go(func() {
			for left := 10; left > 0; cycles.Add(1) {
				lock := must(c.Lock(context.Background(), fmt.Sprint(key, i/2), ephemeral))
				if before := newest[i/2].Swap(lock.Token()); before >= lock.Token() {
					t.Errorf("VIOLATED token %d follows %d", lock.Token(), before)
				}
				must(c.CheckSequencer(ctx, lock.Sequencer()))
				if must(0, lock.Unlock(ctx)); killed.Load() {
					left--
				}
			}
		})
	}
	eventually(t, "some locks", func() bool { return cycles.Load() > 50 })
	master := strconv.Itoa(slices.Index(cell.Config.Servers, c.Master()) + 1)
	pid := strings.TrimSpace(string(must(os.ReadFile(filepath.Join(cell.Dir, master, "pid")))))
	is(t, must(os.FindProcess(must(strconv.Atoi(pid)))).Kill(), nil)
	killed.Store(true)
	workers.Wait()
	awaitEmpty(t, c, "/ls/local")
}
