package user

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"testing"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
)

// A holder is a Lock or a Claim.
type holder interface {
	FenceName() string
	Token() int64
	TakeFence(context.Context, *sql.Tx, chubby.Dialect, ...chubby.TxOption) error
}

// A takeScene is a scene whose transactions are begun and ended by the test, as by a framework.
type takeScene struct {
	*scene
	byClaim bool
	claim   *chubby.Claim
}

// release ends the current hold, whose transactions stay open as if the process were paused.
func (s *takeScene) release() {
	if s.claim == nil {
		s.is(s.lock.Unlock(s.ctx), nil)
	} else {
		must(s.client.Release(s.ctx, s.claim.Path(), s.claim.ID()))
	}
}

// acquire replaces the current holder.
func (s *takeScene) acquire() holder {
	if s.release(); s.byClaim {
		s.claim = must(s.client.Claim(s.ctx, s.lock.Path(), time.Hour))
		return s.claim
	}
	s.lock = must(s.client.Lock(s.ctx, s.lock.Path()))
	return s.lock
}

// begin returns a transaction that has passed the fence and has written. No timeout ends it.
func (s *takeScene) begin(h holder) *sql.Tx {
	s.Helper()
	tx := must(s.db.BeginTx(s.ctx, nil))
	s.is(h.TakeFence(s.ctx, tx, chubby.PostgreSQL, chubby.IdleTimeout(0)), nil)
	must(tx.Exec(insert))
	return tx
}

func (s *takeScene) isEvicted(tx *sql.Tx) {
	s.Helper()
	if tx.Commit() == nil {
		s.Fatal("the former holder's transaction was committed")
	}
}

// refuses checks the error, and that a program which ignores it cannot write.
func (s *takeScene) refuses(ctx context.Context, h holder, dialect chubby.Dialect, want error,
	opts ...chubby.TxOption) {
	s.Helper()
	tx := must(s.db.BeginTx(s.ctx, nil))
	s.is(h.TakeFence(ctx, tx, dialect, opts...), want)
	_, err := tx.Exec(insert)
	s.is(err, sql.ErrTxDone)
}

// Each check returns the number of rows that must have been committed.
var takeChecks = map[string]func(*takeScene) int{
	"eviction": func(s *takeScene) int {
		old := s.acquire()
		paused := s.begin(old)
		s.is(s.begin(s.acquire()).Commit(), nil)
		s.isEvicted(paused)
		s.refuses(s.ctx, old, chubby.PostgreSQL, chubby.ErrStaleToken)
		return 1
	},
	"TransactContext": func(s *takeScene) int {
		paused := s.begin(s.acquire())
		s.release()
		s.lock = must(s.client.Lock(s.ctx, s.lock.Path()))
		s.is(s.transact(s.ctx, add), nil)
		s.isEvicted(paused)
		return 1
	},
	"take_fence": func(s *takeScene) int {
		paused, next := s.begin(s.acquire()), s.acquire()
		direct := must(s.db.BeginTx(s.ctx, nil))
		must(direct.Exec("SET LOCAL lock_timeout = '1s'")) // This halves the wait for the eviction.
		must(direct.Exec("CALL chubby.take_fence($1, $2, 0)", next.FenceName(), next.Token()))
		s.isEvicted(paused)
		s.is(s.begin(s.acquire()).Commit(), nil)
		s.isEvicted(direct)
		return 1
	},
	"spared": func(s *takeScene) int { // Neither the same holder nor a former one evicts.
		old, next := s.acquire(), s.acquire()
		first := s.begin(next)
		for _, h := range []holder{old, next} {
			tx := must(s.db.BeginTx(s.ctx, nil))
			must(tx.Exec("SET LOCAL lock_timeout = 10"))
			var coded interface{ SQLState() string }
			err := h.TakeFence(s.ctx, tx, chubby.PostgreSQL)
			if !errors.As(err, &coded) || coded.SQLState() != "55P03" {
				s.Fatal("a blocked transaction gives", err)
			}
		}
		s.is(first.Commit(), nil)
		return 1
	},
	"lost": func(s *takeScene) int { // The database has not seen the successor yet.
		old := s.acquire()
		s.acquire()
		s.is(s.begin(old).Commit(), nil)
		return 1
	},
	"refusals": func(s *takeScene) int {
		h := s.acquire()
		ended, cancel := context.WithCancel(s.ctx)
		cancel()
		s.refuses(ended, h, chubby.PostgreSQL, context.Canceled)
		s.refuses(s.ctx, h, chubby.PostgreSQL, chubby.ErrInvalid, chubby.IdleTimeout(-1))
		s.refuses(s.ctx, h, chubby.MariaDB, chubby.ErrInvalid)
		s.refuses(s.ctx, h, chubby.SQLite, chubby.ErrInvalid)
		for _, driver := range []string{"mysql", "sqlite3"} {
			other := must(sql.Open(driver, os.Getenv("DSN_"+driver)))
			defer other.Close()
			tx := must(other.Begin())
			if h.TakeFence(s.ctx, tx, chubby.PostgreSQL) == nil {
				s.Fatal("the call succeeds with the driver", driver)
			}
			s.is(tx.Commit(), sql.ErrTxDone)
		}
		return 0
	},
	"settings": func(s *takeScene) int {
		h := s.acquire()
		s.db.SetMaxOpenConns(1)
		shows := func(want string, opts ...chubby.TxOption) {
			tx, got := must(s.db.BeginTx(s.ctx, nil)), ""
			s.is(h.TakeFence(s.ctx, tx, chubby.PostgreSQL, opts...), nil)
			s.is(tx.QueryRow("SELECT current_setting('idle_in_transaction_session_timeout') || ' ' || "+
				"current_setting('transaction_isolation')").Scan(&got), nil)
			if s.is(tx.Commit(), nil); got != want {
				s.Fatalf("the settings are %q, want %q", got, want)
			}
		}
		shows("1min read committed")
		shows("1h serializable", chubby.IdleTimeout(time.Hour), chubby.Isolation(sql.LevelSerializable))
		shows("0 read committed", chubby.IdleTimeout(0))
		must(s.db.Exec("SET idle_in_transaction_session_timeout = '50s'"))
		shows("50s read committed")
		return 0
	},
}

func TestTakeFence(t *testing.T) {
	client := connect(t)
	for _, kind := range [][2]string{{"postgres", "lock"}, {"postgres", "claim"}, {"pgx", "lock"},
		{"pgx", "claim"}} {
		for name, check := range takeChecks {
			t.Run(kind[0]+"/"+kind[1]+"/"+name, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), 45*time.Second)
				defer cancel()
				path := `/ls/local/it's "größer" 鍵/` + t.Name()
				s := &scene{T: t, ctx: ctx, dialect: chubby.PostgreSQL, client: client,
					lock: must(client.Lock(ctx, path)), db: must(sql.Open(kind[0], os.Getenv("DSN_postgres")))}
				defer s.db.Close()
				must(s.db.Exec("CREATE TABLE IF NOT EXISTS entries (n int)"))
				must(s.db.Exec("DELETE FROM entries"))
				want := check(&takeScene{scene: s, byClaim: kind[1] == "claim"})
				if got := s.number("SELECT count(*) FROM entries"); got != want {
					t.Fatalf("%d rows were committed, want %d", got, want)
				}
			})
		}
	}
}
