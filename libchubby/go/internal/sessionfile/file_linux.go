package sessionfile

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Directory returns the directory for session files, or "" if they are disabled.
func Directory() string { return os.Getenv("CHUBBY_SESSION_DIR") }

// Create creates a session file, and returns the function that removes it. Both may block.
func Create(path string) (remove func(), err error) {
	bootID, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return nil, err
	}
	if path, err = filepath.Abs(path); err != nil { // The working directory may change.
		return nil, err
	}
	// This is a raw descriptor, because the garbage collector would close an os.File.
	fd, err := unix.Open(path, unix.O_RDWR|unix.O_CREAT|unix.O_EXCL|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return nil, err
	}
	var own unix.Stat_t
	if err = unix.Fstat(fd, &own); err == nil {
		err = fill(fd, fmt.Appendf(nil, "%s %d %d\n", bytes.TrimSpace(bootID), own.Dev, own.Ino))
	}
	if err != nil {
		discard(path, fd, &own)
		return nil, err
	}
	return func() { discard(path, fd, &own) }, nil
}

func fill(fd int, line []byte) error {
	if err := unix.Fchmod(fd, 0o600); err != nil {
		return err
	}
	written, err := unix.Write(fd, line)
	if err == nil && written < len(line) {
		return unix.ENOSPC
	}
	return err
}

// discard leaves a file open that it cannot empty, because closing it would look like a crash. If
// the program has closed the descriptor, its number may now belong to another file.
func discard(path string, fd int, own *unix.Stat_t) {
	var now unix.Stat_t
	isEmpty := unix.Fstat(fd, &now) == nil && now.Dev == own.Dev && now.Ino == own.Ino &&
		(now.Size == 0 || unix.Ftruncate(fd, 0) == nil)
	_ = unix.Unlink(path)
	if isEmpty {
		_ = unix.Close(fd)
	}
}
