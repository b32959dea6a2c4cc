package chubby_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// A paused master answers a renewal so late that only half a second of the lease is left.
func TestLateRenewalIsRepeatedAtOnce(t *testing.T) {
	ctx, cell, _, _ := start(t)
	cell.Config.Lease = 6 * time.Second
	client := cell.Client(t)
	first := must(client.Lock(ctx, "/ls/local/first"))

	pid := strings.TrimSpace(string(must(os.ReadFile(filepath.Join(cell.Dir, "1", "pid")))))
	is(t, exec.Command("sh", "-c", "kill -STOP "+pid).Run(), nil)
	resume := func() { _ = exec.Command("sh", "-c", "kill -CONT "+pid).Run() }
	defer resume()
	<-first.Context().Done()
	time.Sleep(750 * time.Millisecond)
	resume()

	second := must(client.Lock(ctx, "/ls/local/second"))
	select {
	case <-second.Context().Done():
		t.Error("the lease ran out although the master answers")
	case <-time.After(1500 * time.Millisecond):
	}
}
