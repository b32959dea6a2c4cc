"""The history tells how each job ended, and a holder that had to stop is recorded as lost."""
import json
import os
import signal
import subprocess
import sys

from lib import cases
from lib import cell as cells
from lib.cases import case

JOBS = "/ls/local/jobs"
# Each lock is given back in its own way. A line on standard input says that the cell is down.
HOLDERS = """
import signal, time, chubby
signal.alarm(120)
def wait(condition):
    while not condition():
        time.sleep(0.02)
def lock(client, name, delay=60):
    held = client.lock("/ls/local/jobs/" + name, lock_delay=delay)
    held.acquire()
    return held
client, closing = chubby.Client(lease=2), chubby.Client(lease=2)
told, continued, unaware = (lock(client, name) for name in ("told", "continued", "unaware"))
lost = []
expired = client.lock("/ls/local/jobs/expired", lock_delay=0.1, on_lost=lost.append)
expired.acquire()
closed = lock(closing, "closed")
slot = closing.semaphore("/ls/local/jobs/pool", 1, lock_delay=60)
slot.acquire()
terms = client.lead("/ls/local/jobs/term", lock_delay=60)
term = next(terms)
print("holding", flush=True)
input()
wait(lambda: not (told.is_held or continued.is_held or closed.is_held or term.held) and lost)
print("lapsed", flush=True)
wait(lambda: continued.is_held and closing.state == chubby.State.CONNECTED)
assert not term.held
terms.close()
for each in told, continued, unaware, lock(client, "later"):
    each.release()
closing.close()
client.close()
"""


def holds(c, *options):
    listed = json.loads(c.chubby("history", "-r", "--json", *options, JOBS).stdout)["holds"]
    return {hold["path"][len(JOBS) + 1:]: hold for hold in listed}


def await_losses(c, count):
    """The metrics are published at intervals."""
    grants = c.metrics(1)["lock_grants_total"]
    c.chubby("lock", "/ls/local/barrier", "--", "true")
    cells.wait_for("new metrics", lambda: c.metrics(1)["lock_grants_total"] > grants)
    cells.wait_for("the losses", lambda: c.metrics(1)["locks_lost_total"] == count)


@case
def commands():
    """lock and elect report an exit status or a signal, which is never abnormal"""
    ends = {"good": (["true"], 0, None), "bad": (["sh", "-c", "exit 3"], 3, None),
            "missing": (["/no/such/program"], 127, None),
            "killed": (["sh", "-c", "kill -9 $$"], None, 9)}
    forms = {"plain": ["lock"], "shared": ["lock", "--shared"], "key": ["lock", "--ephemeral"],
             "once": ["lock", "--once-per", "1h"], "slot": ["lock", "--slots", "1"],
             "elect": ["elect"]}
    with cells.Cell(replicas=1) as c:
        c.chubby("mkdir", JOBS)
        for form, words in forms.items():
            for end, (command, _, _) in ends.items():
                c.chubby(*words, f"{JOBS}/{form}-{end}", "--", *command, check=False)
        told = {name.split("/")[0]: hold for name, hold in holds(c).items()}
        assert {name: (h["exit_status"], h["signal"], h["abnormal"]) for name, h in told.items()} \
            == {f"{form}-{end}": (status, number, False)
                for form in forms for end, (_, status, number) in ends.items()}
        assert len(holds(c, "--failed")) == 3 * len(forms) and not holds(c, "--abnormal")
        await_losses(c, 0)
        for end, text in (("good", "the command succeeded"), ("bad", "failed with status 3"),
                          ("killed", "killed by signal 9 (Killed)")):
            assert text in c.chubby("history", f"{JOBS}/plain-{end}").stdout
        assert "no failed command" in c.chubby("history", "--failed", f"{JOBS}/plain-good").stderr
        c.chubby("lock", "--once-per", "1h", f"{JOBS}/once-good", "--", "false")
        assert "once-good" not in holds(c, "--failed"), "a skipped start has no status"
        c.chubby("lock", "--once-per", "1h", f"{JOBS}/stopped", "--", "sh", "-c",
                 "trap 'kill $!; exit 0' TERM; sleep 600 & kill $PPID; wait", check=False)
        assert holds(c, "--failed")["stopped"]["signal"] == signal.SIGTERM


@case
def outage():
    """after an outage that the sessions survive, exactly the holders that were told are lost"""
    with cells.Cell(1, by_hand=True) as c:
        c.chubby("mkdir", JOBS)
        environment = {**c.env, "PYTHONPATH": f"{cells.TOP}/libchubby/python",
                       "PYTHONDONTWRITEBYTECODE": "1",
                       "CHUBBY_LIBRARY": f"{cells.BUILD}/libchubby/libchubby.so"}
        with subprocess.Popen([sys.executable, "-c", HOLDERS], env=environment, text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as program:
            assert program.stdout.readline() == "holding\n"
            c.kill(1)
            print(file=program.stdin, flush=True)
            assert program.stdout.readline() == "lapsed\n"
            c.start(1)
            assert program.wait(cases.HANG_S) == 0
        told = holds(c)
        cases.assert_timely(all(hold["end"] != "session_expired" for hold in told.values()),
                            "a session has expired")
        assert {name: hold["reported_lost"] for name, hold in told.items()} == {
            "told": True, "expired": True, "closed": True, "pool/slot-1": True, "term": True,
            "continued": False, "unaware": False, "later": False}, told
        assert set(holds(c, "--abnormal")) == {"told", "expired", "closed", "pool/slot-1", "term"}
        assert not holds(c, "--failed")
        await_losses(c, 5)


@case
def stopped_command():
    """a command that the tool had to stop is lost, even if it ends after the recovery"""
    with cells.Cell(1, by_hand=True) as c:
        c.chubby("mkdir", JOBS)
        script = "trap 'echo stopping; read line; exit 0' TERM; echo running; sleep 600 & wait"
        with subprocess.Popen([cells.CHUBBY, "lock", "--lease", "2s", "--kill-after", "50s",
                               "--lock-delay", "60s", f"{JOBS}/job", "--", "sh", "-c", script],
                              env=c.env, text=True, stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE) as tool:
            assert tool.stdout.readline() == "running\n"
            c.kill(1)
            assert tool.stdout.readline() == "stopping\n"
            c.start(1)
            c.wait_master()
            print(file=tool.stdin, flush=True)
            assert tool.wait(cases.HANG_S) == 76
        assert "job" in holds(c, "--abnormal"), holds(c)
        hold = holds(c)["job"]
        cases.assert_timely(hold["end"] != "session_expired", "the session has expired")
        assert hold["reported_lost"] and hold["exit_status"] == 0, hold
        await_losses(c, 1)
        assert "succeeded" not in c.chubby("history", f"{JOBS}/job").stdout


@case
def revoke_by_token():
    """revoke --token spares a holder that the script has not seen"""
    def token():
        return json.loads(c.chubby("who", "--json", path).stdout)["holders"][0]["token"]

    def revoke(number):
        r = c.chubby("revoke", "--yes", "--json", "--token", str(number), path, check=False)
        return r.returncode, json.loads(r.stdout)["revoked"], r.stderr

    path = "/ls/local/job"
    with cells.Cell(replicas=1) as c:
        first = c.hold_lock(path, "--lock-delay", "0")
        seen = token()
        os.kill(first.pid, signal.SIGTERM)
        first.wait()
        assert revoke(seen)[:2] == (1, 0)
        second = c.hold_lock(path, "--lock-delay", "0")
        status, count, said = revoke(seen)
        assert (status, count) == (1, 0) and f"held with token {token()}" in said, said
        status, count, said = revoke(token())
        assert (status, count, said.count("may keep running")) == (0, 1, 1), said
        assert second.wait(cases.HANG_S) == 76
        assert c.chubby("revoke", "--yes", "--token", "0", path, check=False).returncode == 64
