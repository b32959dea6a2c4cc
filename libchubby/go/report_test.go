package chubby_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
)

// After an outage that the sessions survive, the history agrees with what each holder was told.
func TestHistoryShowsLosses(t *testing.T) {
	ctx, cell, _, _ := start(t)
	cell.Config.Lease = 4 * time.Second
	a, b, c := cell.Client(t), cell.Client(t), cell.Client(t)
	lock := func(client *chubby.Client, name string) *chubby.Lock {
		return must(client.Lock(ctx, "/ls/local/"+name))
	}
	is(t, lock(a, "normal").Unlock(ctx), nil)
	inTime, during, after := lock(a, "in-time"), lock(a, "during"), lock(a, "after")
	slot := must(a.Semaphore("/ls/local/pool", 1).Acquire(ctx))
	lock(a, "kept")
	pending, revoked := lock(b, "pending"), lock(c, "revoked")

	pid := strings.TrimSpace(string(must(os.ReadFile(filepath.Join(cell.Dir, "1", "pid")))))
	is(t, exec.Command("sh", "-c", "kill -STOP "+pid).Run(), nil)
	resume := func() { _ = exec.Command("sh", "-c", "kill -CONT "+pid).Run() }
	defer resume()
	_ = inTime.Unlock(ctx) // This waits until the lease ends.
	eventually(t, "the losses", func() bool {
		return !during.Held() && !pending.Held() && !revoked.Held()
	})
	is(t, during.Unlock(ctx), chubby.ErrLockLost)
	resume()

	is(t, lock(a, "recovered").Unlock(ctx), nil)
	is(t, after.Unlock(ctx), chubby.ErrLockLost)
	is(t, slot.Unlock(ctx), chubby.ErrLockLost)
	is(t, lock(a, "after").Unlock(ctx), nil)
	is(t, a.Close(), nil)
	is(t, lock(b, "recovered").Unlock(ctx), nil)
	is(t, pending.Unlock(ctx), chubby.ErrLockLost)
	is(t, b.Close(), nil)
	is(t, tool(cell, "revoke", "--yes", revoked.Path()).Run(), nil)
	lock(c, "beside-revoked")
	is(t, c.Close(), nil)

	flags := regexp.MustCompile(`"(abnormal|reported_lost)": *true`)
	for name, want := range map[string]int{"normal": 0, "in-time": 0, "recovered": 0,
		"beside-revoked": 0, "revoked": 1, "during": 2, "after": 2, "kept": 2, "pending": 2,
		"pool/slot-1": 2} {
		said := must(tool(cell, "history", "--json", "/ls/local/"+name).Output())
		if !strings.Contains(string(said), "reported_lost") || len(flags.FindAll(said, -1)) != want {
			t.Errorf("%s must have %d flags: %s", name, want, said)
		}
	}
}
