// Package sessionfile keeps a file open for writing while a session lasts. `chubby reap` reports
// the session as dead if the file is not empty and no process has it open for writing.
package sessionfile
