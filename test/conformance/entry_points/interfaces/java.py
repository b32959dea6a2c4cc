"""The rows of the Java client and its integrations. drivers/Rows.java makes the calls."""
import glob
import re
import subprocess
import zipfile

import changes
from callers import DRIVERS, Driver, compiled
from interfaces import CLIENT, DELETE_TAKES_LOCK, FOR_TESTS, NO_LOCK, PLAIN, PLUMBING, READS, SQL
from kinds import CLAIM, ELECTION, LOCK, SHARD, SLOT, TTL_MS
from lib import java
from rows import TIMED, TRY, Change, Interface, KnownFault, Take

MODULES = "client", "spring-boot", "shedlock"
OPTION_TYPES = "LockOptions", "ClaimOptions", "Op"  # Such a parameter stands for their methods.
FLAGS = [f"-J{flag}" for flag in java.FLAGS]


def jars():
    return [java.class_path(module)[1] for module in MODULES]


def class_path():
    return ":".join(dict.fromkeys([*jars(), *(
        jar for module in MODULES[1:] for jar in java.class_path(module)[2:]
        if "/chubby-client/" not in jar)]))


def public_methods():
    """Yields the class, the name, the types and the names of the parameters."""
    classes = [name[:-len(".class")] for jar in jars() for name in zipfile.ZipFile(jar).namelist()
               if re.fullmatch(r"chubby/(?!internal/)[\w/$]+\.class", name)]
    text = subprocess.check_output(["javap", *FLAGS, "-public", "-c", "-l", "-cp", class_path(),
                                    *classes], text=True)
    for name, body in re.findall(r"(?ms)^public [^\n]*?class ([\w.$]+)(.*?)^}", text):
        if re.match(r" extends java\.lang\.(Record|Enum)\b", body):  # These only carry values.
            continue
        for method, types, code in re.findall(
                r"(?m)^  public .*?([\w$]+)\((.*)\).*\n((?:   .*\n)*)", body):
            while "<" in types:
                types = re.sub("<[^<>]*>", "", types)
            types = re.findall(r"(\w+(?:\[\]|\.\.\.)?)(?:,|$)", types)
            variables = sorted((int(slot), variable) for slot, variable in
                               re.findall(r"(?m)^ +0 +\d+ +(\d+) +(?!this )(\w+) ", code))
            if len(variables) < len(types):  # A bridge method names only `this`.
                assert " this " in code, f"{name} was compiled without -g"
                continue
            yield (name.rpartition(".")[2], method, types,
                   [variable for _, variable in variables[:len(types)]])


def inventory():
    methods = [each for each in public_methods()
               if each[1] not in ("equals", "hashCode", "toString")]
    members = {kind: [f"{owner}.{method}" for owner, method, *_ in methods if owner == kind]
               for kind in OPTION_TYPES}
    return {f"{owner}.{method}({','.join(types)})": [
        each for kind, name in zip(types, names) for each in members.get(kind.rstrip("."), [name])]
        for owner, method, types, names in methods if owner not in OPTION_TYPES}


def driver():
    sources = sorted(glob.glob(f"{glob.escape(DRIVERS)}/*.java"))
    room = compiled(sources, ["javac", *FLAGS, "-proc:none", "-Xlint:all,-classfile", "-Werror",
                              "-cp", class_path(), "-d", ".", *sources])
    return Driver(["java", *java.FLAGS, "-cp", f"{room}:{class_path()}", "Scene"])


LIMITED = TRY, TIMED


def closing(verb, kind, **more):
    """Returns the row of a call whose result is used with try (…)."""
    return Take(f"ChubbyClient.{verb}", kind, uses="FencedLock.close() FencedLock.whenLost()",
                reports_loss=True, **more)


def views(prefix, **more):
    """Returns the rows of a java.util.concurrent.locks.Lock."""
    return [Take(f"{prefix}lockInterruptibly()", LOCK, reports_loss=True, **more),
            Take(f"{prefix}lock()", LOCK, reports_loss=True, cancels="", **more),
            Take(f"{prefix}tryLock()", LOCK, waits=(TRY,), reports_loss=True, cancels="", **more),
            Take(f"{prefix}tryLock(long,TimeUnit)", LOCK, waits=LIMITED, reports_loss=True, **more)]


LOCKED = closing("lock(String,LockOptions)", LOCK)
CLAIMED = Take("ChubbyClient.claim(String,Duration,ClaimOptions)", CLAIM)
ELECTING = "election(String)+Election."
LEADING = Take(f"ChubbyClient.{ELECTING}lead(String,LockOptions,Work)", ELECTION, ignores="owner")
SHARDING = Take("ChubbyClient.shards(String,int)+Shards.run(Work)", SHARD, uses=(
    "Shards.withName(String) Shards.withAddress(String) Shards.withLockDelay(Duration)"))
ENTERED = closing("semaphore(String,int,LockOptions)+FencedSemaphore.acquire()", SLOT)
REGISTRY = {"adds": "per-key", "uses": (
    "ChubbyLockRegistry.ChubbyLockRegistry(ChubbyClient,String) "
    "ChubbyLockRegistry.ChubbyLockRegistry(ChubbyClient,String,LockOptions)")}
SHEDLOCK = "ChubbyLockProvider.lock(LockConfiguration)"

ROWS = [
    LOCKED, CLAIMED, LEADING, SHARDING, ENTERED,
    closing("lock(String)", LOCK),
    closing("tryLock(String)", LOCK, waits=(TRY,)),
    closing("tryLock(String,Duration)", LOCK, waits=LIMITED),
    closing("tryLock(String,Duration,LockOptions)", LOCK, waits=LIMITED),
    *views("ChubbyClient.asLock(String,LockOptions)+ReentrantFencedLock.",
           uses="ReentrantFencedLock.unlock()"),
    views("ChubbyClient.asLock(String)+ReentrantFencedLock.")[0],
    *views("ChubbyLockRegistry.obtain(Object)/", **REGISTRY),
    # The registry inherits these methods from Spring, which calls obtain().
    *(Take(f"ChubbyLockRegistry.obtain(Object)/executeLocked(Object,{wait}{work})", LOCK,
           reports_loss=True, waits=LIMITED if wait else None, **REGISTRY)
      for wait in ("", "Duration,") for work in ("CheckedRunnable", "CheckedCallable")),
    Take("ChubbyClient.claim(String,Duration)", CLAIM),
    Take("ChubbyClient.tryClaim(String,Duration,Duration)", CLAIM, waits=LIMITED),
    Take("ChubbyClient.tryClaim(String,Duration,Duration,ClaimOptions)", CLAIM, waits=LIMITED),
    closing(f"{ELECTING}campaign(String)", ELECTION),
    closing(f"{ELECTING}campaign(String,LockOptions)", ELECTION, ignores="owner"),
    Take(f"ChubbyClient.{ELECTING}lead(String,Work)", ELECTION),
    closing("semaphore(String,int)+FencedSemaphore.acquire()", SLOT),
    closing("semaphore(String,int,LockOptions)+FencedSemaphore.tryAcquire(Duration)", SLOT,
            waits=LIMITED),

    *(row for under in (LOCKED, LEADING, SHARDING, ENTERED) for row in (
        Change("FencedLock.write(String,byte[])", changes.WRITE, under),
        Change("FencedLock.write(String,byte[],long)", changes.WRITE, under, requires="generation"),
        Change("FencedLock.delete(String)", changes.DELETE, under))),
    Change("ChubbyClient.extend(String,String,Duration)", changes.EXTEND, CLAIMED),
    Change("ChubbyClient.extend(String,String,Duration,long)", changes.EXTEND, CLAIMED,
           requires="claim-token"),
    Change("ChubbyClient.release(String,String)", changes.UNCLAIM, CLAIMED),
    Change("ChubbyClient.create(String,byte[])", changes.CREATE),
    Change("ChubbyClient.write(String,byte[],long)", changes.WRITE),
    Change("ChubbyClient.delete(String)", changes.DELETE_HELD, LOCKED),
    Change("ChubbyClient.deleteIfUnused(String)", changes.DELETE_UNUSED),
    Change("ChubbyClient.multi(Op...)", changes.TRANSACTION),
    Change(SHEDLOCK, changes.Record()),
    Change(f"{SHEDLOCK}/extend",
           changes.Record(first=SHEDLOCK, ttl_ms=3 * TTL_MS, lasts_ms=3 * TTL_MS)),
    Change(f"{SHEDLOCK}/unlock", changes.Record(first=SHEDLOCK, lasts_ms=TTL_MS // 2),
           adds="unconfirmed"),
]

MEANINGS = {
    "LockOptions.shared": "shared", "LockOptions.withOwner": "owner",
    "LockOptions.withLockDelay": "delay", "LockOptions.ephemeral": "ephemeral",
    "LockOptions.refusingDeadlock": "deadlock", "ClaimOptions.shared": "shared",
    "ClaimOptions.withOwner": "owner", "ClaimOptions.withId": "id",
    "ClaimOptions.ephemeral": "ephemeral", "timeout": "wait", "time": "wait", "unit": "wait",
    "ttl": "ttl", "id": "id", "address": "address", "slots": "slots",
    "count": "shards", "workerName": "name", "workerAddress": "owner", "delay": "delay",
    "generation": "generation", "token": "claim-token", "Op.ifToken": "token",
    "Op.ifExists": "exists", "Op.ifAbsent": "absent", "Op.ifGeneration": "unchanged",
    "wanted": "ttl",
}

REASONS = {
    CLIENT: """
        ChubbyClient$Builder.build() ChubbyClient$Builder.callTimeout(Duration)
        ChubbyClient$Builder.cell(String) ChubbyClient$Builder.command(String)
        ChubbyClient$Builder.connectTimeout(Duration) ChubbyClient$Builder.lease(Duration)
        ChubbyClient$Builder.observer(LockObserver) ChubbyClient$Builder.plainText()
        ChubbyClient$Builder.servers(String) ChubbyClient$Builder.stopTimeout(Duration)
        ChubbyClient$Builder.tls(Path) ChubbyClient.builder() ChubbyClient.close()
        ChubbyClient.create() ChubbyClient.stopWork()
        ChubbyLockProvider.ChubbyLockProvider(ChubbyClient)
        ChubbyLockProvider.ChubbyLockProvider(ChubbyClient,String)""",
    READS: """
        ChubbyClient.checkSequencer(String) ChubbyClient.connectionState()
        ChubbyClient.contenders(String) ChubbyClient.list(String) ChubbyClient.members(String)
        ChubbyClient.ping(Duration) ChubbyClient.read(String) ChubbyClient.watch(String)
        ChubbyClient.watchMembers(String) ChubbyException.code() ChubbyException.failedOp()
        ChubbyLockRegistry.expireUnusedOlderThan(long) ChubbyLockRegistry.fencedLock(Object)
        ChubbyLockRegistry.renewLock(Object) ChubbyLockRegistry.renewLock(Object,Duration)
        ChubbyLockRegistry.setRenewalTaskScheduler(TaskScheduler) ChubbyMetrics.ChubbyMetrics()
        ChubbyMetrics.bindTo(MeterRegistry) ChubbyMetrics.observe(LockEvent) Claim.fenceName()
        Claim.id() Claim.path() Claim.remaining() Claim.sequencer() Claim.token()
        Claim.wasAlreadyHeld() Contents.bytes() Contents.generation() Contents.text()
        Election.leader() Election.nextLeader(long) FencedLock.fenceName()
        FencedLock.interruptOnLoss() FencedLock.isHeld() FencedLock.path()
        FencedLock.sequencer() FencedLock.token() Keys.nodeName(String) Members.close()
        Members.current() Members.poll(Duration) Members.take() ReentrantFencedLock.fencedLock()
        ReentrantFencedLock.isHeld() ReentrantFencedLock.isHeldByAnyThread()
        ReentrantFencedLock.newCondition() ReentrantFencedLock.token() Shard.isActive()
        Shard.lock() Shard.number() Shard.pause(Duration) Shards.shardOf(byte[]) Term.isActive()
        Term.lock() Term.pause(Duration) Watch.poll(Duration) Watch.take()""",
    PLAIN: "ChubbyClient.write(String,byte[])",
    NO_LOCK: """
        ChubbyClient.register(String,String) ChubbyClient.register(String,String,String)
        Registration.close()""",
    SQL: """
        JdbcFence.enter(Connection,FencedLock) JdbcFence.enter(Connection,String,long)
        JdbcFence.take(Connection,FencedLock) JdbcFence.take(Connection,String,long,Duration)
        JdbcFence.transact(Connection,FencedLock,TransactionOptions,Work)
        JdbcFence.transact(Connection,FencedLock,Work)
        JdbcFence.transact(DataSource,FencedLock,TransactionOptions,Work)
        JdbcFence.transact(DataSource,FencedLock,Work) TransactionOptions.defaults()
        TransactionOptions.withIdleTimeout(Duration) TransactionOptions.withIsolation(int)""",
    FOR_TESTS: """
        DevCell.client() DevCell.close() DevCell.data() DevCell.servers()
        DevCell.start(String...) TestLock.TestLock(String,long) TestLock.lock() TestLock.lose()""",
    "It is to be replaced by a call that takes the work as an argument.": """
        ChubbyClient.lockAsync(String,LockOptions)""",
    PLUMBING: """
        client path file node directory key contents work LockOptions.exclusive
        ClaimOptions.exclusive Op.create Op.delete Op.mkdir Op.write""",
}

JAVA = Interface(
    "java", inventory, driver, ROWS, MEANINGS, REASONS, everywhere="parents former notice",
    known_faults=(DELETE_TAKES_LOCK, KnownFault(
        "try (FencedLock …) ends without an error after a loss.",
        r"(ChubbyClient\.(lock|tryLock|semaphore)|Election\.campaign)\(.*: revoked \(",
        r"the lost hold has ended with ok")))
