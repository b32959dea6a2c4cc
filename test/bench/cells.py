"""What is measured: a cell of the result is one workload on one system in one round. Each function
here runs one and returns its values, numbers by name (of which table.py knows the titles).
"""
import json
import os
import subprocess
import tempfile

# Clients that repeat something on a cell that was started for all of these. `factor`: how much
# longer than --seconds.
STEADY = {
    "latency": {"work": "pair", "clients": 1, "factor": 3},
    "own": {"work": "pair", "clients": 64},
    "contend8": {"work": "handoff", "clients": 8},
    "contend32": {"work": "handoff", "clients": 32},
    "shared64": {"work": "shared", "clients": 64},
    "read1": {"work": "read", "clients": 1},
    "read64": {"work": "read", "clients": 64},
    "readcached1": {"work": "read-cached", "clients": 1},
    "readcached64": {"work": "read-cached", "clients": 64},
    "write1": {"work": "write", "clients": 1},
    "write100": {"work": "write", "clients": 64},
    "write100k": {"work": "write", "clients": 8, "size": 100 << 10},
}
# gRPC's own words would hide the driver's.
QUIET = {**os.environ, "GRPC_VERBOSITY": "NONE"}


class DriverFailed(Exception):
    pass


class Driver:
    """Calls of test/bench/driver."""

    def __init__(self, path):
        self.path = path

    def arguments(self, kind, system, prefix, **options):
        arguments = [getattr(system, "driver", self.path), kind, "--peer", "chubby",
                     "--servers", system.servers, "--pids", ",".join(map(str, system.pids())),
                     "--prefix", prefix]
        for name, value in options.items():
            arguments.append("--" + name.replace("_", "-"))
            if value is not True:
                arguments.append(str(value))
        return arguments

    def load(self, system, prefix, **options):
        """What the driver printed."""
        result = subprocess.run(
            self.arguments("load", system, prefix, **options), check=False,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
            env={**QUIET, **system.environment})
        if result.returncode != 0:
            last = result.stderr.strip().splitlines()[-1:] or ["no word"]
            raise DriverFailed(f"{options.get('work')}: {last[0]}")
        return json.loads(result.stdout)

    def process(self, kind, system, prefix, behind=False, **options):
        """One that goes on; `behind` the servers, as if it ran on a machine of its own. Its
        complaints are for last_word(): into a file, since nobody reads them meanwhile, and a full
        pipe would stop it."""
        complaints = tempfile.TemporaryFile("w+")
        process = subprocess.Popen(self.arguments(kind, system, prefix, **options),
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                   stderr=complaints, text=True,
                                   env={**QUIET, **system.environment})
        if behind:
            os.sched_setscheduler(process.pid, os.SCHED_IDLE, os.sched_param(0))
        process.complaints = complaints
        return process


def last_word(process):
    process.complaints.seek(0)
    return (process.complaints.read().strip().splitlines() or ["no word"])[-1]


def values_of(found, counted, replicas):
    """The numbers of one load. `counted`: what the system itself counted meanwhile, warm-up and
    connecting included, by name; the values are those of one replica."""
    count = found["count"]
    values = {
        "rate": found["rate"],
        "cpu_ms_per_1000": found["servers"]["cpu_s"] * 1e6 / count,
        "driver_cpu_ms_per_1000": found["driver"]["cpu_s"] * 1e6 / count,
        "written_bytes_per_op": found["servers"]["written_bytes"] / count,
        "resident_mb": found["servers"]["resident_bytes"] / 1e6,
        "grants_max_to_min": found["grants_max"] / max(1, found["grants_min"]),
        "samples": found["first"]["n"],
    }
    for which in ("first", "second"):
        for name in ("p50_us", "p99_us", "max_us"):
            if found[which] is not None:
                values[f"{which}_{name}"] = found[which][name]
    calls = counted.get("requests", 0)
    if calls:
        for name in ("log_rows", "log_commits", "state_commits", "peer_frames_sent"):
            values[f"{name}_per_call"] = counted[name] / calls / replicas
        values["commits_per_call"] = (values["log_commits_per_call"] +
                                      values["state_commits_per_call"])
    return values


def steady(system, driver, workload, seconds, prefix):
    what = STEADY[workload]
    before = system.counters()
    options = {"work": what["work"], "clients": what["clients"], "warm": min(1, seconds / 3),
               "seconds": seconds * what.get("factor", 1), "size": what.get("size", 100)}
    found = driver.load(system, f"{workload}-{prefix}", **options)
    after = system.counters()
    return values_of(found, {name: after[name] - before.get(name, 0) for name in after},
                     system.replicas)
