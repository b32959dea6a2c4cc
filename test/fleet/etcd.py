"""An etcd cluster on which test/bench/fleet runs the same events as on a cell."""
from __future__ import annotations

import http.client
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from typing import Any

import servers
from fleet.go_programs import BENCH_MODULE, build
from lib import cases, ports, processes
from lib.cell import BUILD, wait_for

MEMBERS = 5


class EtcdCluster:
    """Five etcd members with default settings and mutual TLS, behind the methods of lib.cell.Cell.

    As in a cell, the members are numbered from 1, and are children of this process in its session
    and process group. They have the same kind of certificates and, if privileged, the priority that
    chubbyd gives itself. The end of the `with` block ends every process that was started inside it.
    """

    def __init__(self, is_privileged: bool = True) -> None:
        self.priority = servers.CHUBBYD_PRIORITY if is_privileged else []
        self.program = build(BENCH_MODULE, "./etcd")
        self.running: dict[int, subprocess.Popen[bytes]] = {}
        self.paused: set[int] = set()

    def __enter__(self) -> EtcdCluster:
        self.older_processes = processes.started()
        self.base = ports.free_base(MEMBERS)
        self.data = tempfile.mkdtemp(prefix="etcd-cluster-")
        try:
            self.certificates = servers.Certificates(BUILD, self.data, MEMBERS)
            ca, cert, key = self.certificates.files("client")
            self.tls = self.certificates.client_context()
            self.env = dict(os.environ, ETCDCTL_CACERT=ca, ETCDCTL_CERT=cert, ETCDCTL_KEY=key,
                            ETCDCTL_ENDPOINTS=",".join(map(self.url, self.first_machines())))
            self.start(*self.first_machines())
            self.wait_whole()
        except BaseException:
            self.__exit__(*sys.exc_info())
            raise
        return self

    def __exit__(self, kind: Any, value: Any, trace: Any) -> None:
        processes.end_started(spare=self.older_processes)
        for member in self.running.values():
            member.wait()
        ports.release_base(self.base)
        if kind is None:
            shutil.rmtree(self.data)
        else:
            print(f"the cluster's directory is kept: {self.data}")

    def first_machines(self) -> range:
        return range(1, MEMBERS + 1)

    def path(self, *parts: str) -> str:
        return os.path.join(self.data, *parts)

    def url(self, offset: int) -> str:
        """Member i serves clients at the offset i, and peers at 100 + i."""
        return f"https://127.0.0.1:{self.base + offset}"

    def command(self, i: int) -> list[str]:
        cluster = ",".join(f"m{j}={self.url(100 + j)}" for j in self.first_machines())
        return [*self.priority, self.program, "--name", f"m{i}",
                "--data-dir", self.path(str(i)), "--initial-cluster", cluster,
                "--listen-client-urls", self.url(i), "--advertise-client-urls", self.url(i),
                "--listen-peer-urls", self.url(100 + i),
                "--initial-advertise-peer-urls", self.url(100 + i),
                *self.certificates.etcd_options(i - 1)]

    def start(self, *machines: int) -> None:
        """Does not wait for the members."""
        for i in machines:
            assert i not in self.running, f"member {i} runs"
            with open(self.path(f"log-{i}"), "ab") as log:
                self.running[i] = subprocess.Popen(self.command(i), stdout=log, stderr=log)

    def stop(self, *machines: int, how: int = signal.SIGTERM) -> None:
        for i in machines:
            self.running[i].send_signal(how)
        for i in machines:
            self.running[i].wait(cases.HANG_S)
            del self.running[i]
            self.paused.discard(i)

    def kill(self, *machines: int) -> None:
        self.stop(*machines, how=signal.SIGKILL)

    def pid(self, i: int) -> int:
        return self.running[i].pid

    def pause(self, i: int) -> None:
        self.running[i].send_signal(signal.SIGSTOP)
        self.paused.add(i)
        wait_for("the member to stand still", lambda: processes.state_of(self.pid(i)) == "T",
                 interval=0.001)

    def resume(self, i: int) -> None:
        self.paused.discard(i)
        self.running[i].send_signal(signal.SIGCONT)

    def status(self, i: int) -> dict[str, Any]:
        """Is empty if the member does not answer."""
        connection = http.client.HTTPSConnection("127.0.0.1", self.base + i, timeout=2,
                                                 context=self.tls)
        try:
            connection.request("POST", "/v3/maintenance/status", b"{}")
            answer = connection.getresponse()
            return json.load(answer) if answer.status == 200 else {}
        except (OSError, http.client.HTTPException):
            return {}
        finally:
            connection.close()

    def leader(self, whole: bool = False) -> tuple[int, int] | None:
        """Returns the leader and its term, if a majority or else all running members follow it."""
        states = {i: self.status(i) for i in self.running if i not in self.paused}
        for i, own in states.items():
            if own and own.get("leader") == own["header"]["member_id"]:
                term = own["leader"], own["raftTerm"]
                agreed = sum((s.get("leader"), s.get("raftTerm")) == term for s in states.values())
                if agreed >= (len(states) if whole else MEMBERS // 2 + 1):
                    return i, int(own["raftTerm"])
        return None

    def wait_master(self) -> int:
        return int(wait_for("a leader", self.leader)[0])

    def wait_whole(self) -> int:
        """Waits until every running member follows the leader, and returns the leader."""
        return int(wait_for("all members to participate", lambda: self.leader(whole=True))[0])

    def epoch(self) -> int:
        """Waits for a leader, and returns its Raft term."""
        return int(wait_for("a leader", self.leader)[1])
