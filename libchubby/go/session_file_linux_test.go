package chubby_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"chubby.invalid/chubby.git/libchubby/go/chubbytest"
)

func hasWriter(file *os.File) bool {
	_, err := unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_RDLCK)
	return errors.Is(err, unix.EAGAIN)
}

func TestSessionFiles(t *testing.T) {
	cell := chubbytest.Start(t, chubbytest.Options{})
	cell.Config.ConnectTimeout = time.Minute
	directory := t.TempDir()
	t.Setenv("CHUBBY_SESSION_DIR", directory)
	files := func() []string { return must(filepath.Glob(directory + "/*")) }
	isWritten := func() bool { return len(files()) == 1 && must(os.Stat(files()[0])).Size() > 0 }

	t.Run("each session has an open file until it ends", func(t *testing.T) {
		client := cell.Client(t)
		boot := strings.TrimSpace(string(must(os.ReadFile("/proc/sys/kernel/random/boot_id"))))
		for _, end := range []func(){client.Expire, func() { is(t, client.Close(), nil) }} {
			must(client.Lock(t.Context(), path))
			eventually(t, "the file", isWritten)
			file := must(os.Open(files()[0]))
			var about unix.Stat_t
			is(t, unix.Stat(file.Name(), &about), nil)
			equal(t, about.Mode&0o777, 0o600)
			equal(t, string(must(os.ReadFile(file.Name()))),
				fmt.Sprintf("%s %d %d\n", boot, about.Dev, about.Ino))
			runtime.GC()
			runtime.GC()
			equal(t, hasWriter(file), true)
			end()
			eventually(t, "the file to be closed", func() bool { return !hasWriter(file) })
			equal(t, must(file.Stat()).Size(), 0)
			equal(t, len(files()), 0)
			is(t, file.Close(), nil)
		}
	})
	t.Run("a hung disk only delays the first call", func(t *testing.T) {
		client, recovered, began := cell.Client(t), make(chan struct{}), time.Now()
		client.StallDisk(recovered)
		must(client.Lock(t.Context(), path))
		equal(t, time.Since(began) >= time.Second, true)
		close(recovered)
		eventually(t, "the late file", isWritten)
	})
	t.Run("locks work without the directory", func(t *testing.T) {
		t.Setenv("CHUBBY_SESSION_DIR", directory+"/missing")
		equal(t, must(cell.Client(t).Lock(t.Context(), path)).Held(), true)
	})
}
