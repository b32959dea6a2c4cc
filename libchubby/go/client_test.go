package chubby_test

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"iter"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/reflect/protoregistry"

	chubby "chubby.invalid/chubby.git/libchubby/go"
	"chubby.invalid/chubby.git/libchubby/go/chubbytest"
	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

const path = "/ls/local/a/b/job"

// must is for calls that a test only builds on.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func failure[T any](_ T, err error) error { return err }

func is(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got the error %v, want %v", err, want)
	}
}

func equal[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !holds(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("waited in vain for", what)
		}
	}
}

func start(t *testing.T) (context.Context, *chubbytest.Cell, *chubby.Client, *chubby.Client) {
	t.Parallel()
	cell := chubbytest.Start(t, chubbytest.Options{Name: "berlin"})
	cell.Config.ConnectTimeout = time.Minute
	return t.Context(), cell, cell.Client(t), cell.Client(t)
}

func tool(cell *chubbytest.Cell, args ...string) *exec.Cmd {
	command := exec.Command(cmp.Or(os.Getenv("CHUBBY"), "chubby"), args...)
	command.Env = append(os.Environ(), cell.Env...)
	return command
}

func awaitWaiter(t *testing.T, cell *chubbytest.Cell, owner string) {
	t.Helper()
	eventually(t, "the waiter "+owner, func() bool {
		said, _ := tool(cell, "locks", "--json").Output()
		return strings.Contains(string(said), owner)
	})
}

// until returns a function that advances the watch until an item is as wanted.
func until[T any](t *testing.T, watch iter.Seq2[T, error]) func(func(T) bool) {
	next, stop := iter.Pull2(watch)
	t.Cleanup(stop)
	return func(wanted func(T) bool) {
		t.Helper()
		for {
			item, err, _ := next()
			if is(t, err, nil); wanted(item) {
				return
			}
		}
	}
}

func TestLock(t *testing.T) {
	ctx, _, a, b := start(t)
	first := must(a.Lock(ctx, path))
	equal(t, first.FenceName(), "/ls/berlin/a/b/job")
	equal(t, must(b.CheckSequencer(ctx, first.Sequencer())),
		chubby.Grant{Path: first.FenceName(), Token: first.Token()})
	is(t, failure(a.TryLock(ctx, path)), chubby.ErrBusy)
	is(t, failure(b.TryLock(ctx, path, chubby.Shared())), chubby.ErrBusy)
	is(t, b.Delete(ctx, path), chubby.ErrBusy)
	short, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	is(t, failure(b.Lock(short, path)), context.DeadlineExceeded)

	is(t, first.Unlock(ctx), nil)
	is(t, first.Unlock(ctx), nil)
	is(t, context.Cause(first.Context()), chubby.ErrUnlocked)
	is(t, failure(b.CheckSequencer(ctx, first.Sequencer())), chubby.ErrStaleToken)
	second := must(a.Lock(ctx, path, chubby.Shared())) // The wait that timed out is not in the way.
	equal(t, must(b.TryLock(ctx, path, chubby.Shared())).Token(), second.Token())
	equal(t, second.Token() > first.Token(), true)
}

func TestHandleServesAgain(t *testing.T) {
	ctx, _, a, b := start(t)
	var last *chubby.Lock
	eventually(t, "a lock without a new handle", func() bool { // A handle is kept for a second.
		last = must(a.Lock(ctx, path))
		is(t, last.Unlock(ctx), nil)
		before, _ := a.Handles()
		next := must(a.Lock(ctx, path))
		is(t, last.Unlock(ctx), nil) // This must not release the next grant.
		is(t, failure(b.TryLock(ctx, path)), chubby.ErrBusy)
		equal(t, !last.Held() && next.Held() && next.Token() > last.Token(), true)
		is(t, next.Unlock(ctx), nil)
		after, _ := a.Handles()
		return after == before
	})
	is(t, b.Delete(ctx, path), nil)
	anew := must(a.Lock(ctx, path))
	is(t, failure(b.TryLock(ctx, path)), chubby.ErrBusy)
	is(t, anew.Unlock(ctx), nil)
	eventually(t, "no idle handle", func() bool { _, idle := a.Handles(); return idle == 0 })

	b.MakeEphemeral("/ls/local/e")
	is(t, must(a.TryLock(ctx, "/ls/local/e")).Unlock(ctx), nil)
	_, idle := a.Handles()
	equal(t, idle, 0)
}

func TestUnlockPassesStalledChange(t *testing.T) {
	ctx, _, a, b := start(t)
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	must(a.Write(ctx, path, nil))
	for range a.Stall() - 1 {
		must(a.Write(ctx, path, nil))
	}
	is(t, must(a.Lock(ctx, path)).Unlock(ctx), nil)
	must(b.TryLock(ctx, path))
}

// Unlock returns at its deadline. The release continues, and is repeated after a refusal.
func TestReleaseOutlastsUnlock(t *testing.T) {
	ctx, cell, _, b := start(t)
	short, cancel := context.WithCancel(ctx)
	defer cancel()
	returned := make(chan struct{})
	r := &relay{onRequest: func(request *pb.ClientEnvelope) *pb.Error {
		if request.GetRelease() == nil && request.GetClose() == nil || short.Err() != nil {
			return nil
		}
		cancel()
		<-returned
		return &pb.Error{Code: pb.Code_UNAVAILABLE}
	}}
	a := r.client(t, cell)
	lock := must(a.Lock(ctx, path))
	err := lock.Unlock(short)
	close(returned)
	is(t, err, context.Canceled)
	is(t, lock.Unlock(ctx), nil)
	must(b.TryLock(ctx, path))
	eventually(t, "nothing to be left", func() bool { return a.Remembered() == 0 })
}

func TestLoss(t *testing.T) {
	ctx, cell, a, _ := start(t)
	revoked := must(a.Lock(ctx, path, chubby.LockDelay(0)))
	must(tool(cell, "revoke", "--yes", path).Output())
	<-revoked.Context().Done()
	is(t, revoked.Unlock(ctx), chubby.ErrLockLost)

	expired := must(a.Lock(ctx, path))
	a.Expire()
	is(t, context.Cause(expired.Context()), chubby.ErrLockLost)
	closed := must(a.Lock(ctx, path))
	equal(t, expired.Held(), false)
	is(t, a.Close(), nil)
	is(t, context.Cause(closed.Context()), chubby.ErrClosed)
	is(t, failure(a.Lock(ctx, path)), chubby.ErrClosed)
}

func TestDeadlock(t *testing.T) {
	ctx, cell, a, b := start(t)
	must(a.Lock(ctx, "/ls/local/x"))
	y := must(b.Lock(ctx, "/ls/local/y"))
	granted := make(chan error)
	go func() { granted <- failure(a.Lock(ctx, "/ls/local/y", chubby.Owner("order-4711"))) }()
	awaitWaiter(t, cell, "order-4711")
	is(t, failure(b.Lock(ctx, "/ls/local/x", chubby.RefuseDeadlock())), chubby.ErrDeadlock)
	is(t, y.Unlock(ctx), nil)
	is(t, <-granted, nil)
}

func TestFiles(t *testing.T) {
	ctx, _, a, _ := start(t)
	is(t, failure(a.Read(ctx, path)), chubby.ErrNotFound)
	is(t, failure(a.WriteIf(ctx, path, nil, 5)), chubby.ErrNotFound)
	made := must(a.WriteIf(ctx, path, []byte("one"), 0))
	is(t, failure(a.WriteIf(ctx, path, nil, 0)), chubby.ErrExists)
	written := must(a.WriteIf(ctx, path, []byte("two"), made))
	is(t, failure(a.WriteIf(ctx, path, nil, made)), chubby.ErrGeneration)
	file := must(a.Read(ctx, path))
	equal(t, fmt.Sprint(file.Name, string(file.Data), file.Generation), fmt.Sprint("jobtwo", written))
	is(t, failure(a.Read(ctx, "/ls/local/a")), chubby.ErrIsDirectory)
	is(t, failure(a.List(ctx, path)), chubby.ErrNotDirectory)
	is(t, a.Delete(ctx, "/ls/local/a"), chubby.ErrNotEmpty)
	is(t, a.Delete(ctx, path), nil)
	is(t, a.Delete(ctx, path), chubby.ErrNotFound)

	var writers sync.WaitGroup
	for i := range 600 { // They are more than the window of changes, and than a page of a listing.
		writers.Go(func() { must(a.Write(ctx, fmt.Sprintf("/ls/local/many/%03d", i), nil)) })
	}
	writers.Wait()
	list := must(a.List(ctx, "/ls/local/many"))
	equal(t, fmt.Sprint(len(list), " ", list[599].Name), "600 599")
}

func TestZnode(t *testing.T) {
	const root = "/ls/local/zookeeper"
	ctx, _, a, b := start(t)
	is(t, a.MakeZnode(root), nil)
	stat := must(b.Read(ctx, root)).Stat
	equal(t, stat.IsZnode && stat.IsDir, true)
	equal(t, slices.Contains(must(b.List(ctx, "/ls/local")), stat), true)
	equal(t, len(must(b.List(ctx, root))), 0)
	is(t, failure(b.Write(ctx, root, nil)), chubby.ErrWrongKind)
	is(t, failure(b.Write(ctx, root+"/a/b", nil)), chubby.ErrWrongKind)
	is(t, failure(b.Lock(ctx, root)), chubby.ErrWrongKind)
	is(t, failure(b.Lock(ctx, root+"/a/b")), chubby.ErrWrongKind)
}

func TestBadInput(t *testing.T) {
	ctx, _, a, _ := start(t)
	for _, bad := range []string{"", "job", "/ls//x", "/ls/local/../x", "/ls/local/\xff", "/ls/local/a\x00",
		"/ls/local/" + strings.Repeat("x", 256), "/ls/local/" + strings.Repeat("x/", 1<<20)} {
		is(t, failure(a.Lock(ctx, bad)), chubby.ErrInvalidPath)
		is(t, failure(a.Write(ctx, bad, nil)), chubby.ErrInvalidPath)
	}
	is(t, failure(a.Lock(ctx, "/ls/tokyo/x")), chubby.ErrWrongCell)
	is(t, failure(a.Lock(ctx, path, chubby.Owner("\xff"))), chubby.ErrInvalid)
	is(t, failure(a.Lock(ctx, path, chubby.LockDelay(time.Hour))), chubby.ErrInvalid)
	is(t, failure(a.Write(ctx, path, make([]byte, 256<<10+1))), chubby.ErrLimit)
	is(t, failure(a.CheckSequencer(ctx, "nonsense")), chubby.ErrInvalid)
	is(t, failure(a.Campaign(ctx, "/ls/local", "")), chubby.ErrInvalidPath)
	must(a.Write(ctx, path, make([]byte, 256<<10)))
	is(t, failure(a.Campaign(ctx, path, "")), chubby.ErrNotDirectory)
	is(t, failure(a.Leader(ctx, path)), chubby.ErrNotDirectory)
}

// firstCall returns the error of a new client's first call.
func firstCall(ctx context.Context, config chubby.Config) error {
	client := must(chubby.New(config))
	defer client.Close()
	return failure(client.List(ctx, "/ls/local"))
}

func TestWrongAddress(t *testing.T) {
	t.Parallel()
	silent := must(net.Listen("tcp", "127.0.0.1:0"))
	defer silent.Close()
	config := chubby.Config{Servers: []string{silent.Addr().String()}, TLS: "none",
		ConnectTimeout: 200 * time.Millisecond}
	err := firstCall(t.Context(), config)
	is(t, err, chubby.ErrUnavailable)
	equal(t, strings.Contains(err.Error(), config.Servers[0]), true)

	config.ConnectTimeout = time.Hour
	short, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	is(t, firstCall(short, config), context.DeadlineExceeded)
}

func TestTwoCellsOfOneName(t *testing.T) {
	ctx, one, _, _ := start(t)
	config := chubbytest.Start(t, chubbytest.Options{Name: "berlin"}).Config
	config.Servers = append(config.Servers, one.Config.Servers...)
	eventually(t, "the refusal", func() bool { // On a busy machine a server may count as silent.
		return errors.Is(firstCall(ctx, config), chubby.ErrWrongCell)
	})
	one.Config.Cell = "tokyo"
	is(t, firstCall(ctx, one.Config), chubby.ErrWrongCell)
}

// lateServer returns an address that hangs up until isUp is set, and then leads to target.
func lateServer(t *testing.T, target string, isUp *atomic.Bool) string {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { listener.Close() })
	forward := func(near net.Conn) {
		defer near.Close()
		if !isUp.Load() {
			return
		}
		if far, err := net.Dial("tcp", target); err == nil {
			go func() { io.Copy(far, near); far.Close() }()
			io.Copy(near, far)
		}
	}
	go func() {
		for near, err := listener.Accept(); err == nil; near, err = listener.Accept() {
			go forward(near)
		}
	}()
	return listener.Addr().String()
}

func TestOtherCellEndsNoSession(t *testing.T) {
	ctx, own, _, _ := start(t)
	other := chubbytest.Start(t, chubbytest.Options{Name: "berlin"})
	must(other.Client(t).Write(ctx, path, []byte("other")))
	var isUp atomic.Bool
	own.Config.Servers = append(own.Config.Servers, lateServer(t, other.Config.Servers[0], &isUp))
	own.Config.Lease = time.Minute
	client := own.Client(t)
	must(client.Write(ctx, path, []byte("own")))
	lock := must(client.Lock(ctx, path))

	isUp.Store(true)
	pid := strings.TrimSpace(string(must(os.ReadFile(filepath.Join(own.Dir, "1", "pid")))))
	is(t, must(os.FindProcess(must(strconv.Atoi(pid)))).Kill(), nil) // It is started again.
	equal(t, string(must(client.Read(ctx, path)).Data), "own")
	is(t, lock.Unlock(ctx), nil)
}

func TestTableOfCells(t *testing.T) {
	ctx, file := t.Context(), filepath.Join(t.TempDir(), "cells")
	berlin := chubbytest.Start(t, chubbytest.Options{Name: "berlin"}).Config
	tokyo := chubbytest.Start(t, chubbytest.Options{Name: "tokyo", TLS: true}).Config
	for _, name := range []string{"CHUBBY_SERVERS", "CHUBBY_CELL", "CHUBBY_TLS"} {
		t.Setenv(name, "")
	}
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv("CHUBBY_CELLS", file)
	table := fmt.Sprintf("[tokyo]\nservers=%s\ntls=%s\n[berlin]\nservers=%s\n",
		tokyo.Servers[0], tokyo.TLS, berlin.Servers[0])
	is(t, os.WriteFile(file, []byte(table), 0o600), nil)
	client := must(chubby.New(chubby.Config{Cell: "berlin"}))
	defer client.Close()
	must(client.TryLock(ctx, "/ls/local/job"))
	is(t, failure(client.TryLock(ctx, "/ls/berlin/job")), chubby.ErrBusy)
	must(client.CheckSequencer(ctx, must(client.TryLock(ctx, "/ls/tokyo/job")).Sequencer()))

	is(t, os.WriteFile(file, []byte(table+"id="+strings.Repeat("0", 32)), 0o600), nil)
	is(t, firstCall(ctx, chubby.Config{Cell: "berlin"}), chubby.ErrWrongCell)
}

func TestTLS(t *testing.T) {
	t.Parallel()
	ctx, config := t.Context(), chubbytest.Start(t, chubbytest.Options{TLS: true}).Config
	right, other := config.TLS, chubbytest.Start(t, chubbytest.Options{TLS: true}).Config.TLS
	config.TLS, config.ConnectTimeout = t.TempDir(), time.Minute
	client := must(chubby.New(config))
	defer client.Close()
	listWith := func(from string, names ...string) error {
		for _, name := range names {
			text := must(os.ReadFile(filepath.Join(from, name)))
			is(t, os.WriteFile(filepath.Join(config.TLS, name), text, 0o600), nil)
		}
		return failure(client.List(ctx, "/ls/local"))
	}
	is(t, listWith(right), chubby.ErrConfig)
	is(t, listWith(other, "ca.crt", "tls.crt", "tls.key"), chubby.ErrCertificate)
	is(t, listWith(right, "ca.crt"), chubby.ErrCertificate)
	is(t, listWith(right, "tls.crt", "tls.key"), nil)

	// cert-manager writes this form of a key.
	file := filepath.Join(config.TLS, "tls.key")
	block, _ := pem.Decode(must(os.ReadFile(file)))
	key := must(x509.ParsePKCS8PrivateKey(block.Bytes)).(*ecdsa.PrivateKey)
	block = &pem.Block{Type: "EC PRIVATE KEY", Bytes: must(x509.MarshalECPrivateKey(key))}
	is(t, os.WriteFile(file, pem.EncodeToMemory(block), 0o600), nil)
	is(t, firstCall(ctx, config), nil)
}

func TestWatch(t *testing.T) {
	_, _, a, b := start(t)
	ctx := timeout(t, time.Minute)
	file, directory := until(t, a.Watch(ctx, path)), until(t, a.WatchDir(ctx, "/ls/local/a/b"))
	file(func(f *chubby.File) bool { equal(t, f, nil); return true })
	directory(func(list []chubby.Stat) bool { equal(t, len(list), 0); return true })
	for _, text := range []string{"one", "two", "three"} {
		generation := must(b.Write(ctx, path, []byte(text)))
		file(func(f *chubby.File) bool { equal(t, string(f.Data), text); return true })
		directory(func(list []chubby.Stat) bool { equal(t, list[0].Generation, generation); return true })
		if text == "two" {
			a.Expire()
		}
	}
	is(t, b.Delete(ctx, path), nil)
	file(func(f *chubby.File) bool { equal(t, f, nil); return true })
}

func TestWatchAfterLostEvents(t *testing.T) {
	_, cell, _, b := start(t)
	// All writes seem to happen in one millisecond, and the events never say what has changed.
	a := (&relay{onReply: func(reply *pb.ServerEnvelope) *pb.ServerEnvelope {
		if stat := reply.GetRead().GetStat(); stat != nil {
			stat.ModifiedUnixMs = 1
		} else if feed := reply.GetWatch(); len(feed.GetEvents()) > 0 {
			feed.Events = []*pb.Event{{Kind: pb.EventKind_EVENT_LOST, Revision: feed.Revision}}
		}
		return nil
	}}).client(t, cell)
	ctx := timeout(t, time.Minute)
	members := until(t, a.WatchMembers(ctx, "/ls/local/service"))
	members(func(list []chubby.Member) bool { equal(t, len(list), 0); return true })
	must(b.Register(ctx, "/ls/local/service", chubby.Member{Value: "x"}))
	members(func(list []chubby.Member) bool { return len(list) == 1 })

	file := until(t, a.Watch(ctx, path))
	for _, text := range []string{"one", "two"} {
		must(b.Write(ctx, path, []byte(text)))
		file(func(f *chubby.File) bool { equal(t, string(f.Data), text); return true })
	}
}

func TestManyWatches(t *testing.T) {
	ctx, _, a, _ := start(t)
	lock := must(a.Lock(ctx, path))
	for range 3 { // Together they leave more calls behind than a stream may have.
		round, cancel := context.WithCancelCause(ctx)
		var watchers sync.WaitGroup
		for range 513 {
			watchers.Go(func() {
				for _, err := range a.Watch(round, path) {
					if err != nil {
						cancel(err)
					}
				}
			})
		}
		watchers.Wait()
		is(t, context.Cause(round), chubby.ErrLimit)
		cancel(nil)
		must(a.Read(ctx, path))
		eventually(t, "the watches to end", func() bool { return a.Watches() == 0 })
	}
	is(t, lock.Unlock(ctx), nil)
}

func TestFailover(t *testing.T) {
	t.Parallel()
	ctx, cell := t.Context(), chubbytest.Start(t, chubbytest.Options{Replicas: 3})
	cell.Config.Lease = time.Minute
	a, b := cell.Client(t), cell.Client(t)
	lock, file := must(a.Lock(ctx, "/ls/local/lock")), until(t, a.Watch(ctx, path))
	must(b.Write(ctx, path, []byte("0")))
	var counters sync.WaitGroup
	for range 4 { // A write that took effect twice would fail by its generation, and be repeated.
		counters.Go(func() {
			for done := 0; done < 25; {
				f := must(b.Read(ctx, path))
				next := strconv.Itoa(must(strconv.Atoi(string(f.Data))) + 1)
				_, err := b.WriteIf(ctx, path, []byte(next), f.Generation)
				if !errors.Is(err, chubby.ErrGeneration) {
					done += must(1, err)
				}
			}
		})
	}
	counted := func(n int) func(*chubby.File) bool {
		return func(f *chubby.File) bool { return must(strconv.Atoi(string(f.Data))) >= n }
	}
	file(counted(10))
	master := strconv.Itoa(slices.Index(cell.Config.Servers, a.Master()) + 1)
	pid := strings.TrimSpace(string(must(os.ReadFile(filepath.Join(cell.Dir, master, "pid")))))
	is(t, must(os.FindProcess(must(strconv.Atoi(pid)))).Kill(), nil)
	counters.Wait()
	equal(t, string(must(b.Read(ctx, path)).Data), "100")
	must(b.Write(ctx, path, []byte("1000")))
	file(counted(1000))
	is(t, lock.Unlock(ctx), nil)
}

func TestSilentCell(t *testing.T) {
	ctx, cell, a, _ := start(t)
	must(a.Write(ctx, path, nil))
	pid := strings.TrimSpace(string(must(os.ReadFile(filepath.Join(cell.Dir, "1", "pid")))))
	is(t, exec.Command("sh", "-c", "kill -STOP "+pid).Run(), nil)
	defer exec.Command("sh", "-c", "kill -CONT "+pid).Run()
	eventually(t, "a read to time out", func() bool {
		short, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
		defer cancel()
		return errors.Is(failure(a.Read(short, path)), context.DeadlineExceeded)
	})
	short, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	is(t, failure(a.Write(short, path, nil)), chubby.ErrOutcomeUnknown)
	is(t, a.Close(), chubby.ErrUnavailable)
}

func TestElection(t *testing.T) {
	ctx, cell, a, b := start(t)
	is(t, failure(b.Leader(ctx, path)), chubby.ErrNoLeader)
	leader := until(t, b.WatchLeader(ctx, path))
	terms, result := make(chan int64), make(chan error)
	leading, resign := context.WithCancel(ctx)
	defer resign()
	go func() {
		result <- a.Lead(leading, path, "go:1", func(ctx context.Context, lock *chubby.Lock) error {
			terms <- lock.Token()
			<-ctx.Done()
			return context.Cause(ctx)
		}, chubby.LockDelay(0))
	}()
	first := <-terms
	leader(func(l chubby.Leader) bool { return l == chubby.Leader{Address: "go:1", Token: first} })
	equal(t, string(must(tool(cell, "leader", path).Output())), "go:1\n")

	rival := tool(cell, "elect", "--address", "tool:2", path, "--", "cat")
	input := must(rival.StdinPipe())
	is(t, rival.Start(), nil)
	defer rival.Wait()
	defer input.Close()
	awaitWaiter(t, cell, "tool:2")
	must(tool(cell, "revoke", "--yes", path).Output())
	leader(func(l chubby.Leader) bool { return l.Address == "tool:2" })
	input.Close()
	equal(t, chubby.Leader{Address: "go:1", Token: <-terms}, must(b.Leader(ctx, path)))
	resign()
	is(t, <-result, context.Canceled)
	leader(func(l chubby.Leader) bool { return l.Token == 0 })

	// The file of a deposed leader outlives its lock.
	must(a.Campaign(ctx, path, "go:3"))
	must(tool(cell, "revoke", "--yes", path).Output())
	must(b.Read(ctx, path+"/leader"))
	is(t, failure(b.Leader(ctx, path)), chubby.ErrNoLeader)
}

func TestCloseLeavesNoGoroutine(t *testing.T) {
	ctx, cell := t.Context(), chubbytest.Start(t, chubbytest.Options{})
	client, results, working := cell.Client(t), make(chan error), make(chan bool, 1)
	must(client.Lock(ctx, path))
	go func() { results <- failure(client.Lock(ctx, path, chubby.Owner("second"))) }()
	go func() {
		for _, err := range client.Watch(ctx, path) {
			if err != nil {
				results <- err
			}
		}
	}()
	go func() {
		results <- client.Shards(ctx, "/ls/local/g", 1, func(ctx context.Context, _ int, _ *chubby.Lock) error {
			working <- true
			<-ctx.Done()
			return nil
		})
	}()
	<-working
	awaitWaiter(t, cell, "second")
	is(t, client.Close(), nil)
	for range 3 {
		is(t, <-results, chubby.ErrClosed)
	}
	awaitNoGoroutines(t)
}

func awaitNoGoroutines(t *testing.T) {
	t.Helper()
	eventually(t, "all goroutines to end", func() bool {
		stacks := make([]byte, 1<<20)
		text := string(stacks[:runtime.Stack(stacks, true)])
		return !strings.Contains(text, "/grpc") && !strings.Contains(text, "/go.(*")
	})
}

func TestManyLocks(t *testing.T) {
	ctx, client := t.Context(), chubbytest.Start(t, chubbytest.Options{}).Client(t)
	const limit = 10000 // of handles in a session
	locks := make([]*chubby.Lock, 1000)
	if os.Getenv("CHUBBY_TEST_LONG") == "1" {
		locks = make([]*chubby.Lock, limit)
	}
	used := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc + m.StackInuse)
	}
	must(client.Write(ctx, path, nil))
	before := used()
	var takers sync.WaitGroup
	for first := range 20 {
		takers.Go(func() {
			for i := first; i < len(locks); i += 20 {
				locks[i] = must(client.Lock(ctx, fmt.Sprint(path, "-", i)))
				locks[i].Context().Done()
			}
		})
	}
	takers.Wait()
	each := (used() - before) / len(locks)
	if t.Logf("%d locks take %d bytes each", len(locks), each); each > 4000 {
		t.Fail()
	}
	if len(locks) == limit {
		is(t, failure(client.Lock(ctx, path)), chubby.ErrLimit)
	}
	runtime.KeepAlive(locks)
}

func TestOwnCopyOfProtocolFits(t *testing.T) {
	is(t, failure(protoregistry.GlobalFiles.FindFileByPath("chubby/v1/chubby.proto")),
		protoregistry.NotFound)
	equal(t, protoregistry.GlobalFiles.NumFilesByPackage("chubby.v1"), 0)
}
