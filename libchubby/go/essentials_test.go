package chubby_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
	"chubby.invalid/chubby.git/libchubby/go/internal/pb"
)

func TestMulti(t *testing.T) {
	ctx, _, a, b := start(t)
	const top, x, y = "/ls/local/top", "/ls/local/top/x", "/ls/berlin/top/y"
	first := must(a.Multi(ctx, chubby.IfAbsent(top), chubby.OpMkdir(top), chubby.OpCreate(x, nil)))
	_, err := a.Multi(ctx, chubby.IfExists(x), chubby.IfGeneration(x, first+1), chubby.OpCreate(y, nil))
	var failed *chubby.OpError
	is(t, err, chubby.ErrGuardFailed)
	equal(t, errors.As(err, &failed) && failed.Index == 1, true)
	is(t, failure(b.Read(ctx, y)), chubby.ErrNotFound)
	l := must(a.Lock(ctx, x))
	is(t, failure(a.Multi(ctx, chubby.IfToken(x, l.Token()-1), chubby.OpCreate(y, nil))),
		chubby.ErrGuardFailed)
	must(a.Multi(ctx, chubby.IfToken(x, l.Token()), chubby.OpCreate(y, nil),
		chubby.OpWrite(y, []byte("2")), chubby.OpDelete(x)))
	equal(t, l.Held(), false)
	equal(t, string(must(b.Read(ctx, y)).Data), "2")
	is(t, failure(a.Multi(ctx)), chubby.ErrInvalid)
	is(t, failure(a.Multi(ctx, chubby.OpWrite(y, make([]byte, 256<<10+1)))), chubby.ErrLimit)
}

func TestContenders(t *testing.T) {
	ctx, cell, a, b := start(t)
	equal(t, len(must(b.Contenders(ctx, path))), 0)
	l := must(a.Lock(ctx, path, chubby.Owner("first")))
	go b.Lock(ctx, path, chubby.Shared(), chubby.Owner("second"))
	awaitWaiter(t, cell, "second")
	var said string
	for _, c := range must(b.Contenders(ctx, path)) {
		said += fmt.Sprintln(c.Owner, c.Token, c.Shared)
	}
	equal(t, said, fmt.Sprintf("first %d false\nsecond 0 true\n", l.Token()))
}

type span struct{}

func TestObserverAndValues(t *testing.T) {
	ctx, cell, _, _ := start(t)
	events := make(chan string, 10)
	cell.Config.Observer = func(ctx context.Context, e chubby.LockEvent) {
		events <- fmt.Sprint(e.Kind, " ", e.Path == path, e.Err != nil, ctx.Value(span{}))
		panic("this must affect neither the caller nor the lock")
	}
	c := cell.Client(t)
	request, cancel := context.WithCancel(context.WithValue(ctx, span{}, 7))
	is(t, must(c.Lock(request, path)).Unlock(ctx), nil)
	equal(t, <-events+"; "+<-events, "acquired true false 7; released true false 7")
	l := must(c.Lock(request, path))
	cancel()
	equal(t, l.Held() && l.Context().Value(span{}) == 7, true)
	is(t, failure(c.TryLock(ctx, path)), chubby.ErrBusy)
	is(t, tool(cell, "revoke", "--yes", path).Run(), nil)
	equal(t, <-events+"; "+<-events+"; "+<-events,
		"acquired true false 7; not_acquired true true <nil>; lost true true 7")
	is(t, context.Cause(l.Context()), chubby.ErrLockLost)
}

func TestGoroutinesShareASemaphore(t *testing.T) {
	ctx, _, a, b := start(t)
	semaphore := a.Semaphore(path, 2)
	first, second := must(semaphore.Acquire(ctx)), must(semaphore.Acquire(ctx))
	equal(t, first.Number+second.Number, 3)
	is(t, failure(b.Semaphore(path, 2).Acquire(timeout(t, 100*time.Millisecond))),
		context.DeadlineExceeded)
	is(t, errors.Join(first.Unlock(ctx), second.Unlock(ctx)), nil)
	var inside atomic.Int32
	var all sync.WaitGroup
	for range 600 { // These are more than a session may have open calls.
		all.Go(func() {
			slot := must(semaphore.Acquire(ctx))
			if inside.Add(1) > 2 {
				t.Error("three are inside")
			}
			must(a.CheckSequencer(ctx, slot.Sequencer()))
			inside.Add(-1)
			_ = slot.Unlock(ctx)
		})
	}
	all.Wait()
	eventually(t, "the release of the count",
		func() bool { return len(must(b.Contenders(ctx, path+"/slots"))) == 0 })
}

// The master has offered a free slot, and a reduction comes before the client has taken it.
func TestSemaphoreIsReducedAfterOffer(t *testing.T) {
	ctx, cell, a, _ := start(t)
	semaphore := a.Semaphore(path, 2)
	first := must(semaphore.Acquire(ctx))
	equal(t, must(semaphore.Acquire(ctx)).Number, 2)
	is(t, first.Unlock(ctx), nil)
	late := (&relay{onRequest: func(request *pb.ClientEnvelope) *pb.Error {
		if request.GetOpen().GetPath() == first.Path() {
			must(tool(cell, "semaphore", path, "1").Output())
		}
		return nil
	}}).client(t, cell)
	is(t, failure(late.Semaphore(path, 2).TryAcquire(ctx)), chubby.ErrBusy)
	equal(t, string(must(a.Read(ctx, path+"/slots")).Data), "0 then 1\n")
}

func TestManyRegistrationsLeaveRoomForWatches(t *testing.T) {
	ctx, _, a, b := start(t)
	var all sync.WaitGroup
	for i := range 600 {
		all.Go(func() { must(a.Register(ctx, path, chubby.Member{Value: fmt.Sprint(i)})) })
	}
	all.Wait()
	advance := until(t, a.WatchMembers(ctx, path))
	advance(func(list []chubby.Member) bool { return len(list) == 600 })
	must(b.Register(ctx, path, chubby.Member{Name: "last", Value: "x"}))
	advance(func(list []chubby.Member) bool { return list[len(list)-1].Name == "last" })
	is(t, a.Close(), nil)
	equal(t, fmt.Sprint(must(b.Members(ctx, path))), "[{last x}]")
}

// execOnly is a database driver like the mocks of applications. It records its statements.
type execOnly struct {
	mu      sync.Mutex // database/sql rolls back in its own goroutine when a context ends.
	log     []string
	refusal error // the result of every statement
}

// staleToken is the error of a fence that has seen a newer token.
type staleToken struct{ error }

func (staleToken) SQLState() string { return "CHF01" }

func (d *execOnly) Connect(context.Context) (driver.Conn, error) { return d, nil }
func (d *execOnly) Driver() driver.Driver                        { return nil }
func (d *execOnly) Prepare(string) (driver.Stmt, error)          { return nil, errors.ErrUnsupported }
func (d *execOnly) Begin() (driver.Tx, error)                    { return d, nil }
func (d *execOnly) Commit() error                                { return d.note("commit") }
func (d *execOnly) Rollback() error                              { return d.note("rollback") }
func (d *execOnly) Close() error                                 { return d.note("close") }

func (d *execOnly) note(statement string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.log = append(d.log, statement)
	return nil
}

// take returns the statements since its last call.
func (d *execOnly) take() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	log := d.log
	d.log = nil
	return strings.Join(log, "; ")
}

func (d *execOnly) ExecContext(_ context.Context, statement string,
	_ []driver.NamedValue) (driver.Result, error) {
	return driver.ResultNoRows, errors.Join(d.note(statement), d.refusal)
}

func TestTransactWithAMockAndATestLock(t *testing.T) {
	for dialect, fence := range map[chubby.Dialect]string{
		chubby.PostgreSQL: "CALL chubby.enter_fence($1, $2)",
		chubby.MariaDB:    "CALL chubby.fence(?, ?)",
		chubby.SQLite:     "INSERT INTO chubby_fence VALUES (?, ?)",
	} {
		mock := &execOnly{}
		db, work := sql.OpenDB(mock), func(tx *sql.Tx) error { return failure(tx.Exec("work")) }
		l, lose := chubby.NewTestLock(path, 7)
		is(t, l.Transact(t.Context(), db, dialect, work), nil)
		equal(t, mock.take(), fence+"; work; commit")
		if dialect != chubby.SQLite { // Its refusal has no code, and takes a query to recognize.
			mock.refusal = staleToken{errors.New("stale token")}
			is(t, l.Transact(t.Context(), db, dialect, work), chubby.ErrStaleToken)
			equal(t, mock.take(), fence+"; rollback")
			mock.refusal = nil
		}
		equal(t, l.Held() && l.Token() == 7 && l.FenceName() == path, true)
		is(t, failure(l.Write(t.Context(), path, nil)), chubby.ErrClosed)
		is(t, l.Transact(t.Context(), db, dialect, func(*sql.Tx) error { lose(); return nil }),
			chubby.ErrLockLost)
		equal(t, strings.Contains(mock.take(), "commit"), false)
		<-l.Context().Done()
		is(t, l.Transact(t.Context(), db, dialect, work), chubby.ErrLockLost)
		is(t, l.Unlock(t.Context()), chubby.ErrLockLost)
		is(t, db.Close(), nil)
	}
	l, _ := chubby.NewTestLock(path, 8)
	is(t, l.Unlock(t.Context()), nil)
}
