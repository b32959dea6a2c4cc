package user

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"

	chubby "chubby.invalid/chubby.git/libchubby/go"
)

// A stallingConn calls a function before each write and before it closes, which can delay them.
type stallingConn struct {
	net.Conn
	before func([]byte)
}

func (c stallingConn) Write(data []byte) (int, error) {
	c.before(data)
	return c.Conn.Write(data)
}

func (c stallingConn) Close() error {
	c.before(nil)
	return c.Conn.Close()
}

func stalling(before func([]byte)) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		return stallingConn{conn, before}, err
	}
}

func mariaScene(t *testing.T, before func([]byte)) *scene {
	config, client := must(mysql.ParseDSN(os.Getenv("DSN_mysql"))), connect(t)
	config.DialFunc = stalling(before)
	ctx, cancel := context.WithTimeout(t.Context(), 45*time.Second)
	s := &scene{T: t, ctx: ctx, dialect: chubby.MariaDB, client: client,
		db:   sql.OpenDB(must(mysql.NewConnector(config))),
		lock: must(client.Lock(ctx, "/ls/local/"+t.Name()))}
	t.Cleanup(func() { cancel(); s.db.Close() })
	must(s.db.Exec("CREATE TABLE IF NOT EXISTS entries (n int)"))
	return s
}

// The holder is paused directly after one of its transactions has passed the fence, while two more
// are waiting. None of them may block the successor until its idle timeout of a minute.
func TestPausedHolderWithQueuedTransactions(t *testing.T) {
	var fenceSent, stalled, paused atomic.Bool
	resume, results := make(chan struct{}), make(chan error, 3)
	old := mariaScene(t, func(data []byte) {
		const runPrepared = 0x17 // The fence is the only prepared statement.
		isFence := len(data) > 4 && data[4] == runPrepared
		if paused.Load() || fenceSent.Swap(isFence) && !stalled.Swap(true) {
			<-resume
		}
	})
	next := *old
	next.db = must(sql.Open("mysql", os.Getenv("DSN_mysql")))
	defer next.db.Close()
	wake := sync.OnceFunc(func() { close(resume) })
	defer wake()
	const queued = "SELECT count(*) FROM information_schema.processlist " +
		"WHERE state IN ('User lock', 'Update')"
	for waiting := range 3 {
		go func() { results <- old.transact(old.ctx, add) }()
		for !stalled.Load() || next.number(queued) < waiting {
			old.is(old.ctx.Err(), nil)
			time.Sleep(5 * time.Millisecond)
		}
	}
	paused.Store(true)
	old.is(old.lock.Unlock(old.ctx), nil)
	next.lock = must(old.client.Lock(old.ctx, old.lock.Path()))
	old.is(next.transact(old.ctx, add), nil)
	wake()
	for range 3 {
		old.is(<-results, chubby.ErrUnlocked)
	}
}

func TestErrorAfterImplicitCommit(t *testing.T) {
	s := mariaScene(t, func([]byte) {})
	for _, s.form = range []string{"Transact", "TransactContext"} {
		err := s.transact(s.ctx, func(run execute) error {
			return errors.Join(run("TRUNCATE entries"), add(run), os.ErrInvalid)
		})
		s.is(err, chubby.ErrCommitUnknown)
		s.is(s.transact(s.ctx, func(run execute) error { return errors.Join(add(run), os.ErrInvalid) }),
			os.ErrInvalid)
		deadlock := &mysql.MySQLError{Number: 1213, SQLState: [5]byte([]byte("40001"))}
		s.is(s.transact(s.ctx, func(run execute) error { _ = run("ROLLBACK"); return deadlock }),
			deadlock)
		if n := s.number("SELECT count(*) FROM entries"); n != 1 || !errors.Is(err, os.ErrInvalid) {
			t.Fatalf("%d rows were committed, with the error %v", n, err)
		}
	}
	s.is(s.lock.Transact(s.ctx, s.db, s.dialect, func(tx *sql.Tx) error {
		must(tx.Query("SELECT n FROM entries")) // The rows stay open.
		return os.ErrInvalid
	}), os.ErrInvalid)
	s.is(s.transact(s.ctx, add), nil)
}

func TestSlowRollbackKeepsConnection(t *testing.T) {
	s, ctx, config := scene{T: t}, t.Context(), must(pgx.ParseConfig(os.Getenv("DSN_postgres")))
	config.DialFunc = stalling(func(data []byte) {
		if bytes.Contains(data, []byte("rollback")) {
			time.Sleep(1200 * time.Millisecond)
		}
	})
	conn := must(pgx.ConnectConfig(ctx, config))
	defer conn.Close(ctx)
	s.is(chubby.TransactPgx(ctx, must(connect(t).Lock(ctx, "/ls/local/slow")), conn.Begin,
		func(context.Context, pgx.Tx) error { return os.ErrInvalid }), os.ErrInvalid)
	s.is(conn.Ping(ctx), nil)
}

// A shared holder that is paused after its commit neither blocks another one, nor is evicted by it.
func TestPausedSharedHolder(t *testing.T) {
	var meanwhile func()
	s := mariaScene(t, func(data []byte) {
		if bytes.Contains(data, []byte("RELEASE_LOCK")) {
			meanwhile()
		}
	})
	other, path := *s, "/ls/local/shared"
	s.lock = must(s.client.Lock(s.ctx, path, chubby.Shared()))
	other.lock = must(s.client.Lock(s.ctx, path, chubby.Shared()))
	other.db = must(sql.Open("mysql", os.Getenv("DSN_mysql")))
	defer other.db.Close()
	alive := fmt.Sprint("SELECT count(*) FROM information_schema.processlist ",
		"WHERE command <> 'Killed' AND id = ", s.number("SELECT CONNECTION_ID()"))
	survivors, result := 0, errors.New("the other holder did not run")
	meanwhile = func() { result, survivors = other.transact(s.ctx, add), other.number(alive) }
	s.is(s.transact(s.ctx, add), nil)
	if s.is(result, nil); survivors != 1 {
		t.Fatal("a shared holder was evicted")
	}
}
