"""What the tool and the libraries see of znodes and guests."""
import contextlib
import json
import os
import subprocess
import sys
import types

from lib import cases
from lib.cases import case
from lib.cell import BUILD, CHUBBY, TOP, Cell, wait_for
from lib.gateway import Gateway

ROOT = "/ls/local/zookeeper"
APP = ROOT + "/app"
SENTENCE = "ZooKeeper's clients"


@cases.share
@contextlib.contextmanager
def served():
    with Cell(1, tls=False) as c, Gateway(c) as gateway:
        zk = gateway.kazoo()
        zk.create("/app", b"settings")
        zk.create("/app/large", bytes(300 << 10))
        zk.create("/app/large/below", b"small")
        zk.create("/app/member", b"web3", ephemeral=True)
        yield types.SimpleNamespace(cell=c, zk=zk)


def asked(s, *words):
    return json.loads(s.cell.chubby(*words, "--json").stdout)


@case
def read(s):
    """ls, cat, stat and the completions show both the contents and the children of a znode"""
    c, stat = s.cell, s.zk.exists("/app")
    assert "zookeeper/" in c.chubby("ls").stdout.split()
    assert c.chubby("ls", APP).stdout == "large/\nmember\n"
    assert c.chubby("ls", APP + "/member").stdout == ""
    assert [line.split()[:2] for line in c.chubby("ls", "-l", APP).stdout.splitlines()] == [
        ["znode", "1"], ["znode", "4"]]
    assert [(e["name"], e["kind"], e["ephemeral"], e["size_bytes"], e["child_count"])
            for e in asked(s, "ls", APP)["entries"]] == [
        ("large", "znode", False, 300 << 10, 1), ("member", "znode", True, 4, 0)]
    assert c.chubby("cat", APP).stdout == "settings"
    node = asked(s, "cat", APP)
    assert (node["kind"], node["contents"], node["child_count"]) == ("znode", "settings", 2), node
    assert (node["instance"], node["contents_generation"], node["created_unix_ms"]) == (
        stat.czxid, stat.mzxid, stat.ctime), (node, stat)
    assert " znode, ephemeral\n" in c.chubby("stat", APP + "/member").stdout
    c.refuses(1, "read it through a gateway", "cat", APP + "/large")
    offered = c.chubby(".complete", "ls", APP + "/").stdout.split()
    assert APP + "/large/" in offered and APP + "/member" in offered, offered


@case
def refused(s):
    """whatever would change or lock a znode says who may do that, and changes nothing"""
    before = [asked(s, "ls", path) for path in (ROOT, APP)]
    for words in (["put", APP, "x"], ["put", APP + "/new", "x"], ["mkdir", APP + "/new"],
                  ["mkdir", "-p", APP + "/new/er"], ["rm", APP + "/member"], ["rm", "-r", APP],
                  ["multi", "write", APP, "x"],
                  ["multi", "create-numbered", APP + "/n-", "x"],
                  ["acl", "set", APP, "--read", ""], ["lock", APP, "--", "true"],
                  ["lock", APP + "/new", "--", "true"], ["lock", "--slots", "2", APP, "--", "true"],
                  ["elect", APP, "--", "true"], ["queue", "put", APP, "job"]):
        s.cell.refuses(1, SENTENCE, *words)
    s.cell.refuses(1, f"{ROOT} stays: stop the gateways of this root", "rm", "-r", ROOT)
    assert [asked(s, "ls", path) for path in (ROOT, APP)] == before


@case
def counted(s):
    """status, sessions and the metrics tell guests and znodes from the rest"""
    c, guest = s.cell, s.zk.client_id[0]
    # The gateway has made the root and three nodes in it.
    status = asked(s, "status")
    assert (status["znodes"], status["guests"], status["gateways"]) == (8, 1, 1), status
    assert ", including 8 znodes and 1 guest\n" in c.chubby("status").stdout
    wait_for("the metrics", lambda: [c.metrics(1)[name] for name in (
        "znodes", "guests", "gateways")] == [8, 1, 1])
    sessions = asked(s, "sessions")["sessions"]
    assert [x["session"] for x in sessions if x["guest"]] == [guest] and len(sessions) > 1, sessions
    assert [line.split()[0] for line in c.chubby("sessions").stdout.splitlines()
            if " guest " in line] == [str(guest)]


@case
def watched(s):
    """watch begins with the znodes that are there, goes on past a large one, and reports changes"""
    with subprocess.Popen([CHUBBY, "watch", "--now", "-r", "--json", APP], env=s.cell.env,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as p:
        def heard():
            line = json.loads(p.stdout.readline())
            assert line["missed"] == 0, line
            return line["event"], line["path"][len(APP):], line.get("contents")
        try:
            assert [heard() for _ in range(4)] == [
                ("present", "", "settings"), ("present", "/large", None),
                ("present", "/large/below", "small"), ("present", "/member", "web3")]
            both = s.zk.transaction()
            both.create("/app/new", b"1")
            both.create("/app/new/er", b"2")
            both.commit()
            assert [heard(), heard()] == [("created", "/new", "1"), ("created", "/new/er", "2")]
            s.zk.set("/app/new", b"3")
            assert heard() == ("written", "/new", "3")
            s.zk.delete("/app/new", recursive=True)
            assert [heard(), heard()] == [("deleted", "/new/er", None), ("deleted", "/new", None)]
        finally:
            p.terminate()


PROGRAM = f"""
import chubby
client = chubby.Client()
data, stat = client.get("{APP}")
assert (data, stat.is_znode, stat.is_directory, len(stat)) == (b"settings", True, True, 9), stat
assert not client.exists("/ls/local").is_znode
assert client.get_children("{APP}") == ["large", "member"]
for change in (lambda: client.set("{APP}", b""), lambda: client.delete("{APP}", recursive=True),
               lambda: client.create("{APP}/a/b", makepath=True),
               lambda: client.lock("{APP}").acquire(),
               lambda: client.semaphore("{APP}", 2).acquire()):
    try:
        change()
    except chubby.ChubbyError as error:
        assert error.code is chubby.Code.WRONG_KIND and "{SENTENCE}" in str(error), error
    else:
        raise AssertionError("a znode was changed")
"""


@case
def from_python(s):
    """the Python package reads znodes, and says who changes them"""
    subprocess.run([sys.executable, "-B", "-c", PROGRAM], check=True, timeout=120, env=dict(
        s.cell.env, PYTHONPATH=os.path.join(TOP, "libchubby", "python"),
        CHUBBY_LIBRARY=os.path.join(BUILD, "libchubby", "libchubby.so")))
