// Package chubbytest starts a real cell for a test, and ends it with the test.
package chubbytest

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	chubby "chubby.invalid/chubby.git/libchubby/go"
)

// Options describe a cell. The zero value is one replica without TLS.
type Options struct {
	Replicas int    // 1 to 9
	Name     string // the default is that of "chubbyd dev"
	TLS      bool
}

// A Cell is a running "chubbyd dev".
type Cell struct {
	// Config leads to the cell, whatever the environment says.
	Config chubby.Config
	// Env has the same as NAME=value, for other programs that the test starts.
	Env []string
	// Dir has the cell's files.
	Dir string
}

var exported = regexp.MustCompile(`(?m)^export (CHUBBY_\w+)='?(.*?)'?$`)

// Start starts a cell on free ports of this machine, and returns when it has a master. It runs the
// program $CHUBBYD, or chubbyd in $PATH. If that fails, so does the test.
func Start(t testing.TB, options Options) *Cell {
	t.Helper()
	parent := t.TempDir()
	cell := &Cell{Dir: filepath.Join(parent, "cell")}
	args := []string{"dev", "--data", cell.Dir, "--port", "auto",
		"--replicas", strconv.Itoa(cmp.Or(options.Replicas, 1))}
	if options.Name != "" {
		args = append(args, "--cell", options.Name)
	}
	if options.TLS {
		args = append(args, "--tls")
	}
	log, err := os.Create(filepath.Join(parent, "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	life, stop := context.WithCancel(context.Background())
	daemon := exec.CommandContext(life, cmp.Or(os.Getenv("CHUBBYD"), "chubbyd"), args...)
	daemon.Stdout, daemon.Stderr, daemon.WaitDelay = log, log, time.Minute
	daemon.Cancel = func() error { return daemon.Process.Signal(syscall.SIGTERM) }
	endWithParent(daemon)
	ctx, cancel := context.WithTimeout(life, 2*time.Minute)
	defer cancel()
	started, exited := make(chan error), make(chan struct{})
	go func() {
		runtime.LockOSThread() // The daemon's parent is this thread, which must not end before it.
		started <- daemon.Start()
		_ = daemon.Wait()
		cancel()
		close(exited)
	}()
	t.Cleanup(func() { stop(); <-exited })
	if err := <-started; err != nil {
		t.Fatalf("chubbytest: %v; install chubbyd, or name it in $CHUBBYD", err)
	}
	if err := cell.await(ctx); err != nil {
		said, _ := os.ReadFile(log.Name())
		t.Fatalf("chubbytest: the cell did not start: %v\n%s", err, said)
	}
	return cell
}

func (c *Cell) await(ctx context.Context) error {
	values := map[string]string{}
	for ; len(values) < 3; time.Sleep(10 * time.Millisecond) {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		text, _ := os.ReadFile(filepath.Join(c.Dir, "env"))
		c.Env = nil
		for _, match := range exported.FindAllStringSubmatch(string(text), -1) {
			values[match[1]], c.Env = match[2], append(c.Env, match[1]+"="+match[2])
		}
	}
	c.Config = chubby.Config{Servers: strings.Split(values["CHUBBY_SERVERS"], ","),
		Cell: values["CHUBBY_CELL"], TLS: cmp.Or(values["CHUBBY_TLS"], "none")}
	patient := c.Config
	patient.ConnectTimeout = time.Hour
	client, err := chubby.New(patient)
	if err != nil {
		return err
	}
	defer client.Close()
	_, err = client.List(ctx, "/ls/local")
	return err
}

// Client returns a new client of the cell, which is closed with the test.
func (c *Cell) Client(t testing.TB) *chubby.Client {
	t.Helper()
	client, err := chubby.New(c.Config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	return client
}
