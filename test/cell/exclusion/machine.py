"""The holders' machine: a network namespace whose processes a test can signal and partition."""
import contextlib
import os
import pty
import signal
import subprocess

from lib import processes
from lib.firewall import Firewall, PacketFilter

CELL_ADDRESS, OWN_ADDRESS = "10.113.0.1", "10.113.0.2"


class Machine:
    """Also moves this process to a private network, in which it has CELL_ADDRESS."""

    def __init__(self):
        self.outside = Firewall()
        self.keeper = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec cat"],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.keeper.stdout.readline(), "there is no second network namespace"
        self.enter = ["nsenter", f"--net=/proc/{self.keeper.pid}/ns/net"]
        self.terminals = []
        subprocess.run(["ip", "link", "add", "cell", "type", "veth", "peer", "name", "own", "netns",
                        str(self.keeper.pid)], check=True)
        for prefix, link, address in ([], "cell", CELL_ADDRESS), (self.enter, "own", OWN_ADDRESS):
            subprocess.run([*prefix, "ip", "-batch", "-"], text=True, check=True,
                           input=f"address add {address}/24 dev {link}\nlink set {link} up\n")

    def start(self, command, **more):
        """Starts a command in the foreground of its own terminal."""
        terminal, other = pty.openpty()
        self.terminals.append(terminal)
        subprocess.Popen([*self.enter, "setsid", "--ctty", *command], stdin=other, **more)
        os.close(other)

    def pids(self):
        def network(pid):
            with contextlib.suppress(OSError):
                return os.readlink(f"/proc/{pid}/ns/net")
            return None
        own = network(self.keeper.pid)
        return [pid for pid in sorted(processes.started(spare=[self.keeper.pid]))
                if network(pid) == own]

    def signal(self, number, name=None):
        """Signals every process, or those with this name."""
        for pid in self.pids():
            if name in (None, processes.name_of(pid)):
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, number)

    def pause(self):
        # A process can fork just before it stops.
        while any(processes.state_of(pid) not in "TDZ" for pid in self.pids()):
            self.signal(signal.SIGSTOP)

    def press_ctrl_c(self):
        for terminal in self.terminals:
            os.write(terminal, b"\x03")

    def partition(self):
        self.outside.apply("-i cell -j DROP")
        PacketFilter(self.enter).apply("-i own -j DROP")
