"""What a client says when it and a cell with certificates do not believe each other, by whichever
way it asks; and clients that come by a UNIX socket."""
import json
import os
import shutil
import subprocess
import time

from lib import cell as cells
from lib.encrypted import ALL, ROOT, Encrypted
from lib.relay import Relay
from lib.replica import STEADY

# A session, a question to the master without one, and questions to each server.
WAYS = ("ls", "/ls/peers"), ("locks",), ("status",)
FORKS = os.path.join(cells.BUILD, "test", "cell", "forks")
QUICK_S = 5  # half of what the tool has patience for


class Asked(Encrypted):
    """Its user is an administrator, who may ask in each way."""

    def environment(self, tls=ROOT, servers=None):
        return super().environment(tls, servers)

    def wait_whole(self):
        cells.wait_for("all replicas to take part", lambda: cells.is_whole(
            json.loads(self.ask("status", "--json").stdout), len(ALL)))


def causes():
    """each way out of the client names what is wrong, at once where waiting does not mend it"""
    with Asked() as r:
        r.wait_whole()
        r.authorities("other")
        shutil.copytree(f"{r.at}/now/root", f"{r.at}/deceived")
        shutil.copy(f"{r.at}/other/clients-ca.crt", f"{r.at}/deceived/ca.crt")
        by_name = r.servers.replace("127.0.0.1", "localhost")
        for options, words, is_final in (
                ({"tls": "deceived"}, "deceived/ca.crt: clients of peers (20", True),
                ({"servers": by_name}, "not for localhost but for 127.0.0.1", True),
                ({"tls": None}, "it may want TLS: say --tls", False)):
            for way in WAYS:
                began = time.monotonic()
                p = r.ask(*way, *([] if is_final else ["--timeout", "1"]), **options)
                assert p.returncode in (69, 77) and words in p.stdout + p.stderr, (way, p)
                assert time.monotonic() - began < QUICK_S, (way, options)


def last_attempt():
    """an attempt that the timeout cuts short does not hide what the earlier ones have found"""
    with Asked() as r, Relay(r.base + 1) as relay:
        r.wait_whole()
        p = subprocess.Popen([cells.CHUBBY, "locks", "--timeout", "1"], stderr=subprocess.PIPE,
                             env=r.environment(None, f"127.0.0.1:{relay.port}"), text=True)
        cells.wait_for("a second attempt", lambda: relay.accepted > 1)
        relay.open.clear()
        said = p.communicate(timeout=30)[1]
        assert "it may want TLS" in said, said


def files():
    """files that cannot be used are named before anybody is asked, with what is wrong"""
    with Asked() as r:
        r.wait_master()
        shutil.copytree(f"{r.at}/now/root", f"{r.at}/mixed")
        shutil.copy(f"{r.at}/now/1/client-port/tls.key", f"{r.at}/mixed/tls.key")
        for tls, words in (("nowhere", "nowhere/tls.crt: No such file"),
                           ("mixed", "tls.key is not the key of the certificate in tls.crt")):
            for way in WAYS:
                assert words in r.chubby(*way, tls=tls, status=64)


def sockets():
    """by a UNIX socket the master needs no certificate; other replicas send on to one that does"""
    with Asked(*STEADY) as r:
        r.wait_whole()
        master = r.wait_master()
        there = f"unix:{r.at}/{master}.socket"
        other = f"unix:{r.at}/{next(i for i in ALL if i != master)}.socket"
        for way in WAYS:
            r.chubby(*way, servers=there, tls=None)
            r.chubby(*way, servers=other)
        p = r.ask("ls", "/ls/peers", "--timeout", "2", servers=other, tls=None)
        assert p.returncode == 69 and "it may want TLS" in p.stderr, p
        # Without a session one is known by the same name as with one.
        for servers, name in ((there, f"uid:{os.getuid()}"),
                              (f"{there},{r.servers}", "spiffe://peers/administrator/root")):
            said = json.loads(r.chubby("acl", "check", "/ls/peers", "--json", servers=servers))
            assert said["principal"] == name, said
        # Replicas that want a certificate are there.
        said = r.chubby("status", servers=there, tls=None)
        assert "available, tolerates 1" in said, said
        assert said.count("wants a certificate") == 2 and "unreachable" not in said, said
        p = r.ask("status", servers=other, tls=None)
        assert p.returncode == 77 and "the master, wants a certificate" in p.stderr, p
        holder = subprocess.Popen([cells.CHUBBY, "lock", "/ls/peers/a", "--", "sleep", "600"],
                                  env=r.environment(servers=f"{there},{r.servers}"))
        try:
            held = cells.wait_for("the lock to be held", r.holders)
            # By the socket it would be another user, and have to end with this master.
            sessions = json.loads(r.chubby("sessions", "--json"))["sessions"]
            assert [s["principal"] for s in sessions if s["session"] == held[0][0]] == [
                "spiffe://peers/administrator/root"], sessions
            r.running[master].kill()
            r.running.pop(master).wait()
            r.wait_master(other_than=master)
            assert r.holders() == held and holder.poll() is None
        finally:
            holder.terminate()
            holder.wait(20)
        assert "nowhere: No such file" in r.ask(
            "ls", "/ls/peers", "--timeout", "1", servers=f"unix:{r.at}/nowhere").stderr


def forks():
    """children of a process that speaks TLS connect anew, and their parent keeps its lock"""
    with Asked() as r:
        r.wait_master()
        for what in "connected", "busy":
            p = subprocess.run([FORKS, what, "40"], env=dict(r.environment(), CHUBBY_CELL="local"),
                               capture_output=True, text=True, timeout=120, check=False)
            assert p.returncode == 0, p.stderr


if __name__ == "__main__":
    cells.run(causes, last_attempt, files, sockets, forks)
