"""The examples of the library's manual pages, on a real cell."""
import glob
import json
import os
import re
import subprocess
import tempfile

from lib import cases
from lib import cell as cells
from lib.cases import case
from lib.cell import TOP

EXAMPLES = os.path.join(cells.BUILD, "libchubby", "examples")


def start(c, name, *arguments):
    return subprocess.Popen([os.path.join(EXAMPLES, f"example_{name}"), *arguments], env=c.env,
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                            stderr=subprocess.PIPE, text=True)


def run(c, name, *arguments, status=0):
    """What the example prints; it must end with the given status."""
    p = start(c, name, *arguments)
    out, err = p.communicate(timeout=60)
    assert p.returncode == status, f"{name}: status {p.returncode}: {out}{err}"
    return out if status == 0 else err


def end(p):
    out, err = p.communicate(timeout=30)
    assert p.returncode == 0, f"status {p.returncode}: {out}{err}"
    return out


@case
def connect():
    """connect: a session, and a sentence where there is no cell"""
    with cells.Cell(replicas=1) as c:
        out = run(c, "connect")
        left = re.fullmatch(r"session \d+, safe, (\d+) ms of its lease left\n", out)
        assert left and 12000 < int(left[1]) <= 20000, out
        c.env = dict(c.env, CHUBBY_SERVERS="127.0.0.1:1")
        assert run(c, "connect", status=1).startswith("connect: ")


@case
def settings():
    """config: the session has the lease of the command line; a wrong name is told"""
    with cells.Cell(replicas=1) as c:
        left = re.fullmatch(r"(\d+) ms of the lease left\n", run(c, "config", "lease=20s"))
        assert left and 12000 < int(left[1]) <= 20000, left
        assert "known are" in run(c, "config", "leash=20s", status=1)


@case
def members():
    """open: who is there, and not who died"""
    with cells.Cell(replicas=3) as c:
        first = start(c, "open", "anna")
        assert first.stdout.readline() == "anna\n"
        second = start(c, "open", "bert")
        assert [second.stdout.readline() for _ in range(2)] == ["anna\n", "bert\n"]
        assert "exists" in run(c, "open", "bert", status=1)
        stat = json.loads(c.chubby("stat", "/ls/local/members/anna", "--json").stdout)
        assert stat["ephemeral"] and stat["size_bytes"] == 2, stat
        end(first)
        cells.wait_for("anna's node to go", lambda: c.chubby(
            "ls", "/ls/local/members").stdout.split() == ["bert"])
        second.kill()
        second.communicate()
        cells.wait_for("the node of the dead to go", lambda: c.chubby(
            "ls", "/ls/local/members").stdout == "", 40, 0.2)


@case
def counter():
    """get: eight processes count at once, and no count is lost"""
    with cells.Cell(replicas=3) as c:
        counts = []
        for _ in range(4):
            group = [start(c, "get", "/ls/local/counter") for _ in range(8)]
            counts += [int(end(p)) for p in group]
        assert sorted(counts) == list(range(1, 33)), cases.violated(counts)


@case
def cached():
    """cache: reads come from the cache, and the first one after a write shows that write"""
    with cells.Cell(replicas=1) as c:
        c.chubby("put", "/ls/local/greeting", "Hello")
        p = start(c, "cache")

        def greeted():
            p.stdin.write("Anna\n")
            p.stdin.flush()
            return p.stdout.readline()

        def has_hits():
            assert greeted() == "Hello, Anna\n"
            sessions = json.loads(c.chubby("sessions", "--json").stdout)["sessions"]
            return any(s["cache"]["hits"] for s in sessions)

        cells.wait_for("a read from the cache", has_hits)
        c.chubby("put", "/ls/local/greeting", "Good day")
        assert greeted() == "Good day, Anna\n"
        assert re.fullmatch(r"[1-9]\d* from the cache, \d+ from the master\n", end(p))
        assert "not found" in start(c, "cache", "/ls/local/none").communicate("Anna\n", 60)[1]
        c.env = dict(c.env, CHUBBY_CACHE_BYTES="plenty")
        assert "CHUBBY_CACHE_BYTES = plenty: want a size" in run(c, "cache", status=1)


@case
def lists():
    """acl: one name changes, the others stay; and there must be such an ACL"""
    with cells.Cell(replicas=1) as c:
        c.chubby("put", "/ls/local/deploy", "x")
        c.chubby("acl", "set", "/ls/local/deploy", "--change", "administer")
        assert "there is no ACL deployers" in run(c, "acl", status=1)
        c.chubby("mkdir", "/ls/local/acl")
        c.chubby("put", "/ls/local/acl/deployers", "dns:ci.example.org")
        assert run(c, "acl") == "/ls/local/deploy is for deployers to write\n"
        names = json.loads(c.chubby("acl", "get", "/ls/local/deploy", "--json").stdout)
        assert (names["read"], names["write"], names["change"]) == ("", "deployers", "administer")


@case
def sequencers():
    """acquire: the sequencer stands while the lock is held; a busy lock is waited for in vain"""
    with cells.Cell(replicas=3) as c:
        out = run(c, "acquire", "/ls/local/job")
        said = re.fullmatch(r"holding /ls/local/job with token (\d+)\n"
                            r"the sequencer is valid, with token (\d+)\n"
                            r"released: the sequencer is no longer valid\n", out)
        assert said and said[1] == said[2], out
        out = run(c, "lock", "/ls/local/job")
        assert int(re.fullmatch(r"holding /ls/local/job with token (\d+)\n", out)[1]) > int(said[1])
        holder = c.hold_lock("/ls/local/job")
        assert "in time" in run(c, "acquire", "/ls/local/job", status=75)
        holder.terminate()
        holder.wait(30)


@case
def move():
    """multi: a file is moved whole or not at all"""
    with cells.Cell(replicas=3) as c:
        c.chubby("put", "/ls/local/from", "what it says")
        assert re.fullmatch(r"moved at revision \d+\n", run(c, "multi", "/ls/local/from",
                                                            "/ls/local/to"))
        assert c.chubby("cat", "/ls/local/to").stdout == "what it says"
        assert c.chubby("cat", "/ls/local/from", check=False).returncode == 2
        c.chubby("put", "/ls/local/from", "again")
        p = start(c, "multi", "/ls/local/from", "/ls/local/to")
        out, _ = p.communicate(timeout=30)
        assert out == "nothing was changed: number 1 says EXISTS\n" and p.returncode == 1, out
        assert c.chubby("cat", "/ls/local/from").stdout == "again"
        assert c.chubby("cat", "/ls/local/to").stdout == "what it says"


@case
def codes():
    """error: does the job, or leaves it to who does; and says what is wrong"""
    with cells.Cell(replicas=3) as c:
        assert re.fullmatch(r"doing the job with token \d+\n", run(c, "error", "/ls/local/job"))
        holder = c.hold_lock("/ls/local/job")
        assert run(c, "error", "/ls/local/job") == "somebody else does the job\n"
        holder.terminate()
        holder.wait(30)
        said = run(c, "error", "/ls/local/no/job", status=1)
        assert "(NOT_FOUND)" in said and "/ls/local/no/job" in said, said
        assert "(INVALID_PATH)" in run(c, "error", "job", status=1)


@case
def two_locks():
    """lock_all: many take two locks, named in either order; none waits in a circle"""
    with cells.Cell(replicas=3) as c:
        pair = ["/ls/local/account-a", "/ls/local/account-b"]
        tokens = []
        for _ in range(3):
            group = [start(c, "lock_all", *(pair if i % 2 else pair[::-1])) for i in range(8)]
            for p in group:
                said = dict(re.findall(r"holding (\S+) with token (\d+)\n", end(p)))
                assert set(said) == set(pair), said
                tokens.append(said[pair[0]])
        assert len(set(tokens)) == 24, tokens
        cells.wait_for("the locks to be free", lambda: c.locks() == [])


@case
def per_key():
    """per_key: tokens rise although the node is deleted after each lock"""
    with cells.Cell(replicas=1) as c:
        first, second = re.findall(r"token (\d+)",
                                   run(c, "per_key", "/ls/local", *["order-1/a"] * 2))
        assert int(first) < int(second) and "order-1" not in c.chubby("ls", "/ls/local").stdout


@case
def discovery():
    """discovery: each process prints the addresses of both"""
    with cells.Cell(replicas=1) as c:
        first = start(c, "discovery", "/ls/local/web", "a:1")
        assert first.stdout.readline() == "members: a:1\n"
        second = start(c, "discovery", "/ls/local/web", "b:2")
        for p in first, second:
            assert p.stdout.readline() == "members: a:1 b:2\n"
            p.kill()
            p.communicate()
        assert "below the cell's root" in run(c, "discovery", "/ls/local", "a:1", status=1)


@case
def claim():
    """claim: a second process extends and releases the claim of the first"""
    with cells.Cell(replicas=1) as c:
        words = "claim", "/ls/local/export", run(c, "claim", "/ls/local/export").strip()
        assert run(c, *words).startswith("working with token ") and c.locks() == []
        assert "lost" in run(c, *words, status=1)


@case
def election():
    """elect: the leader's address is published, and a standby replaces a crashed leader"""
    with cells.Cell(replicas=3) as c:
        def leader():
            return c.chubby("leader", "/ls/local/leader", check=False).stdout

        first = start(c, "elect", "host-a:80")
        token = leading_token(first.stdout)
        second = start(c, "elect", "host-b:80")
        await_waiters(c, "/ls/local/leader", 1)
        assert leader() == "host-a:80\n"
        first.kill()
        first.communicate()
        assert leading_token(second.stdout) > token
        assert leader() == "host-b:80\n"
        end(second)
        assert leader() == ""


def leading_token(stream):
    line = stream.readline()
    assert line.startswith("leading with token "), line
    return int(line.split()[-1])


def await_waiters(c, path, count):
    cells.wait_for(f"{count} to wait", lambda: any(
        x["waiter_count"] == count for x in c.locks(path)))


def check_service(name):
    path = "/ls/local/services/billing"
    with cells.Cell(replicas=1) as c:
        assert run(c, name, "no-path", status=1).startswith("exiting: ")
        first = start(c, name, path)
        tokens = [leading_token(first.stderr)]
        second, third = start(c, name, path), start(c, name, path)
        await_waiters(c, path, 2)
        third.terminate()
        assert end(third) == ""
        c.chubby("revoke", "--yes", path)
        assert re.match("stepping down: .* was lost", first.stderr.readline())
        tokens.append(leading_token(second.stderr))
        await_waiters(c, path, 1)
        second.terminate()
        end(second)
        tokens.append(leading_token(first.stderr))
        assert tokens == sorted(set(tokens)), tokens
        first.terminate()
        end(first)
        assert c.locks() == []
        last = start(c, name, path)
        leading_token(last.stderr)
        c.pause(1)
        last.terminate()
        end(last)
        c.resume(1)


@case
def standing_by():
    """standby: takes over, tries again after a revocation, and exits on SIGTERM in each state"""
    check_service("standby")


@case
def standing_by_with_libuv():
    """standby_uv: the C++ service behaves as the one in C"""
    assert os.path.exists(f"{EXAMPLES}/example_standby_uv"), "install libuv1-dev, and reconfigure"
    check_service("standby_uv")


@case
def at_once():
    """call: many files are read at once; a lock that does not come in time is given up"""
    with cells.Cell(replicas=3) as c:
        files = [f"/ls/local/file-{i}" for i in range(20)]
        for file in files:
            c.chubby("put", file, f"this is {file}")
        p = start(c, "call", "/ls/local/job", *files, "/ls/local/none")
        out, err = p.communicate(timeout=60)
        assert p.returncode == 0, out + err
        *lines, last = out.splitlines()
        assert lines == [f"{file}: this is {file}" for file in files], out
        assert re.fullmatch(r"holding /ls/local/job with token \d+", last), last
        # Whether the lock's callback is told depends on who is first: it, or the one who finishes.
        assert "/ls/local/none: not found" in err, err
        holder = c.hold_lock("/ls/local/job")
        said = run(c, "call", "/ls/local/job", status=1)
        assert "cancelled" in said, said
        assert not any(x["waiters"] for x in c.locks("/ls/local/job"))
        holder.terminate()
        holder.wait(30)


@case
def following() -> None:
    """watch: shows each value of a file, and ends when the file is deleted"""
    with cells.Cell(replicas=1) as c:
        assert "not found" in run(c, "watch", status=1)
        c.chubby("put", "/ls/local/settings", "first")
        p = start(c, "watch")
        assert p.stdout.readline() == "first\n"
        c.chubby("put", "/ls/local/settings", "second")
        assert p.stdout.readline() == "second\n"
        c.chubby("rm", "/ls/local/settings")
        assert end(p) == ""


@case
def since() -> None:
    """changes: each run lists what has changed since the revision of the run before"""
    with cells.Cell(replicas=1) as c:
        c.chubby("mkdir", "/ls/local/tree")
        revision, = run(c, "changes", "/ls/local/tree").splitlines()
        c.chubby("mkdir", "/ls/local/tree/a")
        c.chubby("put", "/ls/local/tree/a/b", "1")
        c.chubby("put", "/ls/local/tree/a/b", "2")
        c.chubby("put", "/ls/local/elsewhere", "1")
        c.chubby("rm", "/ls/local/tree/a/b")
        *lines, revision = run(c, "changes", "/ls/local/tree", revision).splitlines()
        assert lines == ["added a", "added a/b", "modified a/b", "removed a/b"], lines
        assert len(run(c, "changes", "/ls/local/tree", revision).splitlines()) == 1


# ---- recipes -------------------------------------------------------------------------------------

@case
def recipe_election():
    """election: a follower is told each leader, and that there is none"""
    with cells.Cell(replicas=1) as c:
        follower = start(c, "election", "follow")
        try:
            assert follower.stdout.readline() == "nobody leads\n"
            for address in "db1:5432", "db2:5432":
                leader = start(c, "election", "lead", address)
                assert re.fullmatch(r"leading with token \d+\n", leader.stdout.readline())
                assert follower.stdout.readline() == f"{address} leads\n"
                end(leader)
                assert follower.stdout.readline() == "nobody leads\n"
        finally:
            follower.kill()
            follower.communicate()


@case
def recipe_semaphore():
    """semaphore: two are inside, and the third gets the slot that is given back"""
    with cells.Cell(replicas=1) as c:
        inside = []
        for slot in 1, 2:
            inside.append(start(c, "semaphore"))
            assert inside[-1].stdout.readline().startswith(f"in slot {slot} with token ")
            assert start(c, "offer").communicate()[0] == f"offered slot {(slot + 1) % 3}\n"
        third = start(c, "semaphore")
        cells.wait_for("the third to wait", lambda: c.line("/ls/local/downloads"))
        end(inside[1])
        assert third.stdout.readline().startswith("in slot 2 ")
        end(third)
        end(inside[0])


@case
def recipe_shards():
    """shards: one worker gets all four shards, and stops its work on SIGTERM"""
    with cells.Cell(replicas=1) as c:
        worker = start(c, "shards", "anna")
        begun = sorted(worker.stdout.readline().split(" with token ")[0] for _ in range(4))
        assert begun == [f"shard {k}" for k in range(4)], begun
        assert c.chubby("shard-of", "/ls/local/mail", "order-4711").stdout == "3 anna\n"
        worker.terminate()
        assert sorted(end(worker).splitlines()) == [f"shard {k} stops" for k in range(4)]


@case
def shard_of():
    """shard_of: the shard of a key and its worker, without a cell"""
    out = subprocess.check_output([os.path.join(EXAMPLES, "example_shard_of")], text=True)
    assert out == "shard 19 should go to bert\n", out


@case
def recipe_queue():
    """queue: jobs are done once, in order"""
    with cells.Cell(replicas=1) as c:
        assert run(c, "queue", "a", "b", "c") == ""
        assert run(c, "queue") == "doing a\ndoing b\ndoing c\n"
        assert run(c, "queue") == ""


@case
def recipe_barrier():
    """barrier: two wait for the third, and all go through both phases"""
    with cells.Cell(replicas=1) as c:
        early = [start(c, "barrier") for _ in range(2)]
        cells.wait_for("two to wait", lambda: c.chubby(
            "ls", "/ls/local/phases", check=False).stdout.count("waiter-") == 2)
        assert [p.poll() for p in early] == [None, None]
        assert [run(c, "barrier"), *map(end, early)] == ["phase 1\nphase 2\n"] * 3


@case
def recipe_reload():
    """reload: the settings follow a file that is made, written, removed and made again"""
    with cells.Cell(replicas=1) as c:
        p = start(c, "reload")
        assert p.stdout.readline() == "using the defaults\n"
        for value in "threads=1", "threads=2", None, "threads=3":
            c.chubby("put" if value else "rm", "/ls/local/settings", *([value] if value else []))
            line = p.stdout.readline()
            assert line == f"using {value or 'the defaults'}\n", line
        assert end(p) == ""


# ---- from outside --------------------------------------------------------------------------------

def installed(directory):
    """The environment of somebody who has installed it under this directory."""
    subprocess.run(["meson", "install", "-C", cells.BUILD, "--no-rebuild", "--quiet", "--tags",
                    "runtime,devel", "--destdir", directory], check=True,
                   stdout=subprocess.DEVNULL)
    pkgconfig = glob.glob(os.path.join(directory, "**", "libchubby.pc"), recursive=True)
    where = os.path.dirname(pkgconfig[0])
    return dict(os.environ, PKG_CONFIG_PATH=where, PKG_CONFIG_SYSROOT_DIR=directory,
                LD_LIBRARY_PATH=os.path.dirname(where))


def readme_program():
    """What the tour shows from C, with what it leaves to the reader."""
    with open(os.path.join(TOP, "docs", "tour.md"), encoding="utf-8") as f:
        said = f.read().split("## From C", 1)[1]
    include, _, body = re.search(r"```c\n(.*?)```", said, re.S)[1].partition("\n")
    command = re.search(r"`(cc .*?)`", said)[1]
    return command, f"""{include}
#include <stdio.h>
static void fenced_update(uint64_t token)
{{
	printf("done under token %llu\\n", (unsigned long long)token);
}}
int main(void)
{{
{body}
	return 0;
}}
"""


@case
def stranger():
    """what the tour shows from C compiles by its own command, and runs"""
    command, program = readme_program()
    with cells.Cell(replicas=1) as c, tempfile.TemporaryDirectory() as room:
        env = dict(installed(os.path.join(room, "root")), CHUBBY_SERVERS=c.servers)
        with open(os.path.join(room, "job.c"), "w", encoding="utf-8") as f:
            f.write(program)
        r = subprocess.run(["sh", "-ec", command + " -Wall -Wextra -Werror -o job && ./job"],
                           cwd=room, env=env, capture_output=True, text=True, timeout=60)
        assert r.returncode == 0, r.stderr
        assert re.fullmatch(r"done under token \d+\n", r.stdout), r.stdout
        # A header of C++ too: the same program is one.
        r = subprocess.run(["sh", "-ec", command.replace("cc ", "c++ -x c++ ", 1)
                            + " -Wall -Wextra -Werror -o job && ./job"],
                           cwd=room, env=env, capture_output=True, text=True, timeout=60)
        assert r.returncode == 0, r.stderr


# ---- the daemon's page ---------------------------------------------------------------------------

def page_blocks():
    """The literal blocks of chubbyd.8's examples, in order."""
    with open(os.path.join(TOP, "daemon", "chubbyd.8"), encoding="utf-8") as f:
        shown = f.read().split(".Sh EXAMPLES", 1)[1].split(".Sh", 1)[0]
    return [b.replace("\\&", "").replace("\\e", "\\")
            for b in re.findall(r"(?m)^\.Bd.*\n((?:.*\n)*?)\.Ed$", shown)]


@case
def daemon_page():
    """the examples of chubbyd.8: a cell to try out, the directories of one, settings, a restore"""
    tries, init, settings, restore = page_blocks()
    with cells.Cell() as c:
        r = subprocess.run(["sh", "-ec", tries.replace("/tmp/cell", c.data)], env=c.env,
                           capture_output=True, text=True, timeout=60)
        assert r.returncode == 0 and r.stdout.endswith("alone\n"), r
        tools = f"{os.path.dirname(cells.CHUBBYD)}:{os.environ['PATH']}"
        r = subprocess.run(["sh", "-ec", init], cwd=c.data, env=dict(c.env, PATH=tools),
                           capture_output=True, text=True, timeout=60)
        assert r.returncode == 0, r
        assert sorted(os.listdir(os.path.join(c.data, "cell"))) == ["1", "2", "3"]
        c.chubby("backup", os.path.join(c.data, "berlin.backup"))
        r = subprocess.run(["sh", "-ec", restore], cwd=c.data, env=dict(c.env, PATH=tools),
                           capture_output=True, text=True, timeout=60)
        assert r.returncode == 0, r
        assert sorted(os.listdir(os.path.join(c.data, "restored"))) == ["1", "2", "3"]
        conf = os.path.join(c.data, "chubbyd.conf")
        with open(conf, "w", encoding="utf-8") as f:
            f.write(settings)
        # The settings are good, so that it comes to look at the directory.
        r = subprocess.run([cells.CHUBBYD, "run", "--config", conf, "--data", c.data + "/none"],
                           capture_output=True, text=True, timeout=30)
        assert r.returncode == 1 and "holds no replica" in r.stderr, r
