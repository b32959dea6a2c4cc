package chubby

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"
)

// sessionFileWait limits the wait for the creation or the removal of a session file.
const sessionFileWait = time.Second

// newNonce returns the number that ties a session file to its session, even if a rollback of the
// cell repeats the session's ID. Sessions without a file use 0.
func (s *settings) newNonce() uint64 {
	if s.sessionDir == "" {
		return 0
	}
	return rand.Uint64() | 1
}

// keepFile gives a new session the file by which `chubby reap` detects a crash. Calls wait for the
// file, but lease renewal does not. The caller holds mu.
func (s *session) keepFile() {
	settings := s.client.settings
	if settings.sessionDir == "" || len(s.cellID) == 0 {
		return
	}
	path := fmt.Sprintf("%s/%x-%016x-%d", settings.sessionDir, s.cellID, s.nonce, s.id)
	created, removed := make(chan struct{}), make(chan struct{})
	s.awaitsFile = true
	go func() { // This is not one of the client's tasks, so that a hung disk cannot block Close.
		defer close(removed)
		remove, err := settings.createFile(path)
		if err != nil {
			s.client.logLater(slog.LevelWarn, "chubby: continuing without a session file; "+
				"run `chubby doctor`", "file", path, "why", err)
		}
		close(created)
		if err == nil {
			<-s.ctx.Done()
			remove()
		}
	}()
	s.client.tasks.Go(func() {
		awaitDisk(created)
		s.mu.Lock()
		s.awaitsFile = false
		s.notify()
		s.mu.Unlock()
		<-s.ctx.Done()
		awaitDisk(removed)
	})
}

func awaitDisk(done <-chan struct{}) {
	select {
	case <-done:
	case <-time.After(sessionFileWait):
	}
}
