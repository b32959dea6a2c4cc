package chubby_test

import (
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
	"chubby.invalid/chubby.git/libchubby/go/chubbytest"
)

// captureLog returns a function that counts a text in the log.
func captureLog(t *testing.T, config *chubby.Config) func(string) int {
	file := must(os.Create(t.TempDir() + "/log"))
	t.Cleanup(func() { file.Close() })
	config.Logger = slog.New(slog.NewTextHandler(file, nil))
	return func(s string) int { return strings.Count(string(must(os.ReadFile(file.Name()))), s) }
}

func TestDiscoveryDuringAnOutage(t *testing.T) {
	ctx, cell, _, _ := start(t)
	cell.Config.Lease = 4 * time.Second
	count := captureLog(t, &cell.Config)
	registration := must(cell.Client(t).Register(ctx, path, chubby.Member{Value: "x"}))
	advance := until(t, cell.Client(t).WatchMembers(ctx, path))
	advance(func(list []chubby.Member) bool { return len(list) == 1 })
	pid := string(must(os.ReadFile(cell.Dir + "/1/pid")))
	is(t, exec.Command("sh", "-c", "kill -STOP "+pid).Run(), nil)
	resume := exec.Command("sh", "-c", "kill -CONT "+pid).Run
	defer resume()
	eventually(t, "both warnings", func() bool { return count("the cell is unreachable") >= 2 })
	is(t, registration.Close(ctx), chubby.ErrUnavailable)
	is(t, ctx.Err(), nil)
	is(t, resume(), nil)
	advance(func(list []chubby.Member) bool { return len(list) == 0 })
}

func TestUnreadableMembersAreLogged(t *testing.T) {
	t.Parallel()
	cell, team := chubbytest.Start(t, chubbytest.Options{TLS: true}), t.TempDir()+"/team"
	cell.Config.ConnectTimeout, cell.Config.Lease = time.Minute, time.Minute
	for _, value := range []string{"a", "b", "c"} {
		must(cell.Client(t).Register(t.Context(), path, chubby.Member{Name: value, Value: value}))
	}
	for _, args := range [][]string{
		{"pki", "issue", "client", "team", "--pki", cell.Dir + "/tls/authority", "--out", team},
		{"mkdir", "/ls/local/acl"},
		{"acl", "set", path + "/a", "--read", "administer"},
		{"acl", "set", path + "/b", "--read", "administer"},
	} {
		must(tool(cell, args...).Output())
	}
	cell.Config.TLS = team
	count := captureLog(t, &cell.Config)
	equal(t, len(must(cell.Client(t).Members(t.Context(), path))), 1)
	equal(t, count("lacks read permission"), 1)
}
