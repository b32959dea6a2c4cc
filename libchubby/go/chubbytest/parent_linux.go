package chubbytest

import (
	"os/exec"
	"syscall"
)

// endWithParent ends the cell also if the test panics or is killed, when no cleanup runs.
func endWithParent(daemon *exec.Cmd) {
	daemon.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
}
