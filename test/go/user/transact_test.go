package user

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	_ "github.com/jackc/pgx/v5/stdlib"

	chubby "chubby.invalid/chubby.git/libchubby/go"
	"chubby.invalid/chubby.git/libchubby/go/chubbytest"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

type execute = func(statement string) error

// A scene is one form of transaction with one driver, and a lock.
type scene struct {
	*testing.T
	ctx     context.Context
	form    string
	dialect chubby.Dialect
	db      *sql.DB
	client  *chubby.Client
	lock    *chubby.Lock
}

func (s *scene) transact(ctx context.Context, work func(execute) error,
	opts ...chubby.TxOption) error {
	switch s.form {
	case "Transact":
		return s.lock.Transact(ctx, s.db, s.dialect, func(tx *sql.Tx) error {
			return work(func(text string) error { _, err := tx.Exec(text); return err })
		})
	case "TransactPgx":
		conn := must(pgx.Connect(s.ctx, os.Getenv("DSN_postgres")))
		defer conn.Close(s.ctx)
		return chubby.TransactPgx(ctx, s.lock, conn.Begin, func(ctx context.Context, tx pgx.Tx) error {
			return work(func(text string) error { _, err := tx.Exec(ctx, text); return err })
		}, opts...)
	}
	return s.lock.TransactContext(ctx, s.db, s.dialect, func(ctx context.Context, tx *sql.Tx) error {
		return work(func(text string) error { _, err := tx.ExecContext(ctx, text); return err })
	}, opts...)
}

// is also checks that only an unknown outcome is reported as such.
func (s *scene) is(err, want error) {
	s.Helper()
	if !errors.Is(err, want) ||
		errors.Is(err, chubby.ErrCommitUnknown) && want != chubby.ErrCommitUnknown {
		s.Fatalf("got the error %v, want %v", err, want)
	}
}

func (s *scene) pick(postgres, maria string) string {
	if s.dialect == chubby.MariaDB {
		return maria
	}
	return postgres
}

func (s *scene) number(query string) (n int) {
	s.Helper()
	s.is(s.db.QueryRowContext(s.ctx, query).Scan(&n), nil)
	return n
}

// passFence waits at the fence as the clients of other languages do, without evicting anybody.
func (s *scene) passFence() {
	tx := must(s.db.BeginTx(s.ctx, nil))
	s.is(errors.Join(s.lock.Fence(s.ctx, tx, s.dialect), tx.Commit()), nil)
}

// sleep returns once a transaction is inside a statement that outlasts the test.
func (s *scene) sleep() <-chan error {
	result := make(chan error, 1)
	go func() {
		result <- s.transact(s.ctx, func(run execute) error {
			return errors.Join(run(insert), run(s.pick("SELECT pg_sleep(900)", "DO SLEEP(900)")))
		})
	}()
	for s.number(s.pick("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'",
		"SELECT count(*) FROM information_schema.processlist WHERE state = 'User sleep'")) == 0 {
		time.Sleep(5 * time.Millisecond)
	}
	return result
}

const insert = "INSERT INTO entries VALUES (1)"

func add(run execute) error { return run(insert) }

// Each check returns the number of rows that must have been committed.
var checks = map[string]func(*scene) int{
	"loss": func(s *scene) int {
		result := s.sleep()
		s.is(s.client.Delete(s.ctx, s.lock.Path()), nil)
		s.is(<-result, chubby.ErrLockLost)
		s.passFence()
		return 0
	},
	"cancel": func(s *scene) int {
		ctx, cancel := context.WithCancel(s.ctx)
		s.is(s.transact(ctx, func(run execute) error { defer cancel(); return add(run) }),
			context.Canceled)
		s.passFence()
		return 0
	},
	"panic": func(s *scene) int {
		defer func() { s.is(recover().(error), os.ErrInvalid); s.passFence() }()
		_ = s.transact(s.ctx, func(run execute) error { _ = add(run); panic(os.ErrInvalid) })
		return 0
	},
	"concurrent": func(s *scene) int { // Transactions of one holder do not evict each other.
		results := make(chan error, 8)
		for range 8 {
			go func() { results <- s.transact(s.ctx, add) }()
		}
		for range 8 {
			s.is(<-results, nil)
		}
		return 8
	},
	"eviction": func(s *scene) int {
		// A second cell of the same name grants a newer token, and the old holder never hears of it.
		result, next := s.sleep(), *s
		for next.lock.Token() <= s.lock.Token() {
			if next.lock != s.lock {
				s.is(next.lock.Unlock(s.ctx), nil)
			}
			next.lock = must(twin.Lock(s.ctx, s.lock.Path()))
		}
		s.is(next.transact(s.ctx, add), nil)
		if err := <-result; err == nil {
			s.Fatal("the evicted transaction was committed")
		}
		s.is(s.transact(s.ctx, add), chubby.ErrStaleToken)
		return 1
	},
	"idle": func(s *scene) int {
		if s.form != "Transact" && s.transact(s.ctx, func(run execute) error {
			defer s.passFence()
			return add(run)
		}, chubby.IdleTimeout(100*time.Millisecond)) == nil {
			s.Fatal("the idle transaction was committed")
		}
		return 0
	},
	"settings": settings,
	"outcomes": outcomes,
}

// settings checks the default timeout, a stricter one, and that the connection keeps its own.
func settings(s *scene) int {
	if s.form == "TransactPgx" {
		s.is(s.transact(s.ctx, func(run execute) error {
			return run("SELECT 1 / (current_setting('transaction_isolation') = 'serializable')::int")
		}, chubby.Isolation(sql.LevelSerializable)), nil)
		return 0
	}
	s.db.SetMaxOpenConns(1)
	show := s.pick("SELECT setting::int / 1000 FROM pg_settings WHERE name LIKE 'idle_in_tr%'",
		"SELECT @@idle_transaction_timeout")
	for own, want := range map[string]int{"0": 60, "50": 50, "86400": 60} {
		must(s.db.Exec(s.pick("SET idle_in_transaction_session_timeout = "+own+"000",
			"SET idle_transaction_timeout = "+own)))
		before, inside := s.number(show), 0
		read := func(tx *sql.Tx) error { return tx.QueryRow(show).Scan(&inside) }
		if s.form == "Transact" {
			want = before
			s.is(s.lock.Transact(s.ctx, s.db, s.dialect, read), nil)
		} else {
			s.is(s.lock.TransactContext(s.ctx, s.db, s.dialect,
				func(_ context.Context, tx *sql.Tx) error { return read(tx) }), nil)
		}
		if after := s.number(show); inside != want || after != before {
			s.Fatalf("the timeout went from %d to %d and %d", before, inside, after)
		}
	}
	if s.dialect == chubby.MariaDB && s.form == "TransactContext" {
		// A failed call leaves its timeout and a read-only transaction on the pooled connection.
		if _, err := s.db.Exec("CALL chubby.take_fence('', 0, 30000)"); err == nil {
			s.Fatal("the fence accepts the token 0")
		}
		s.is(s.transact(s.ctx, func(run execute) error {
			return run("INSERT INTO entries SELECT 1 FROM dual " +
				"WHERE @@idle_write_transaction_timeout <> 30")
		}), nil)
		return 1
	}
	return 0
}

func outcomes(s *scene) int {
	if s.dialect == chubby.MariaDB {
		s.is(s.transact(s.ctx, func(run execute) error {
			if s.form != "Transact" {
				return run("TRUNCATE entries")
			}
			_ = run("KILL CONNECTION_ID()")
			return nil
		}), chubby.ErrCommitUnknown)
		return 0
	}
	atCommit := func(action string) error {
		return s.transact(s.ctx, func(run execute) error {
			return run(`CREATE FUNCTION late() RETURNS trigger LANGUAGE plpgsql AS
				$$ BEGIN ` + action + `; RETURN NULL; END $$;
				CREATE CONSTRAINT TRIGGER late AFTER INSERT ON entries INITIALLY DEFERRED
				FOR EACH ROW EXECUTE FUNCTION late(); ` + insert)
		})
	}
	s.is(atCommit("PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(9)"),
		chubby.ErrCommitUnknown)
	for _, err := range []error{atCommit("RAISE 'refused'"),
		s.transact(s.ctx, func(run execute) error { _ = run("SELECT 1 / 0"); return nil })} {
		if err == nil || errors.Is(err, chubby.ErrCommitUnknown) {
			s.Fatal("a refused commit gives", err)
		}
	}
	return 0
}

var twin *chubby.Client

func connect(t *testing.T) *chubby.Client {
	cell := chubbytest.Start(t, chubbytest.Options{})
	cell.Config.Lease, cell.Config.ConnectTimeout = time.Minute, time.Minute
	return cell.Client(t)
}

func TestTransactions(t *testing.T) {
	client := connect(t)
	twin = connect(t)
	for _, kind := range []string{"postgres/Transact", "postgres/TransactContext", "pgx/Transact",
		"pgx/TransactContext", "pgx/TransactPgx", "mysql/Transact", "mysql/TransactContext"} {
		for name, check := range checks {
			t.Run(kind+"/"+name, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), 45*time.Second)
				defer cancel()
				driver, form, _ := strings.Cut(kind, "/")
				s := &scene{T: t, ctx: ctx, form: form, dialect: chubby.PostgreSQL, client: client,
					lock: must(client.Lock(ctx, "/ls/local/it's/"+t.Name()))}
				if driver == "mysql" {
					s.dialect = chubby.MariaDB
				}
				s.db = must(sql.Open(driver, os.Getenv(s.pick("DSN_postgres", "DSN_mysql"))))
				defer s.db.Close()
				must(s.db.Exec("CREATE TABLE IF NOT EXISTS entries (n int)"))
				must(s.db.Exec("DELETE FROM entries"))
				if want, got := check(s), s.number("SELECT count(*) FROM entries"); got != want {
					t.Fatalf("%d rows were committed, want %d", got, want)
				}
			})
		}
	}
}

func TestFencePgx(t *testing.T) {
	s, ctx, client := scene{T: t}, t.Context(), connect(t)
	conn := must(pgx.Connect(ctx, os.Getenv("DSN_postgres")))
	defer conn.Close(ctx)
	fence := func(lock *chubby.Lock, opts ...chubby.TxOption) error {
		return pgx.BeginFunc(ctx, conn,
			func(tx pgx.Tx) error { return chubby.FencePgx(ctx, lock, tx, opts...) })
	}
	old := must(client.Lock(ctx, "/ls/local/pgx"))
	s.is(fence(old, chubby.IdleTimeout(-1)), chubby.ErrInvalid)
	s.is(old.Unlock(ctx), nil)
	s.is(fence(must(client.Lock(ctx, "/ls/local/pgx"))), nil)
	s.is(fence(old), chubby.ErrStaleToken)
}
