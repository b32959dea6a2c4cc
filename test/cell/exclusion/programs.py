"""Turns the manual's examples into holders that print "working" whenever they begin some work.

An example is changed in three ways only: it gets work to do, a short lease, and a short lock-delay.
Each function writes a program into the current directory, and returns its command.
"""
import os
import re
import shlex
import shutil
import subprocess
import sys
import textwrap
from pathlib import Path

from lib import cases, go, java, node
from lib.cell import BUILD, TOP

LEASE_S, DELAY_S = 5, 8
SHORT = f"--lease {LEASE_S} --lock-delay {DELAY_S}"
# A claim has no lock-delay, so its time to live stands for both periods.
TTL = f"{LEASE_S + DELAY_S}s"

# Like many real programs, this work needs a second to finish after it was told to stop.
WORK = """
import os, signal, sys, time
def work():
    os.write(1, b"working\\n")
def finish():
    for _ in range(10):
        work()
        time.sleep(0.1)
def work_while(condition):
    while condition():
        work()
        time.sleep(0.1)
"""
HANDLERS = """
told = []
for number in signal.SIGTERM, signal.SIGINT:
    signal.signal(number, lambda *_: told.append(1))
"""
# docs/python.md, "Exit and signals"
PYTHON = WORK + "import chubby\nsignal.signal(signal.SIGTERM, lambda *_: sys.exit(1))\n"
CLIENT = f"client = chubby.Client(lease={LEASE_S})\n"


def read(path):
    return Path(TOP, path).read_text(encoding="utf-8")


def example(page, heading, language):
    """Returns the first block of code in this language below the heading."""
    section = read(page).split(f"# {heading}\n")[1]
    return re.search(rf"(?ms)^```{language}\n(.*?)^```", section)[1]


def edit(text, *pairs):
    """Each pair is a regular expression that must match once, and its replacement."""
    for pattern, replacement in pairs:
        text, count = re.subn(pattern, lambda _, new=replacement: new, text)
        assert count == 1, f"{pattern!r} occurs {count} times in the example:\n{text}"
    return text


def script(name, text, interpreter=sys.executable):
    path = Path(name).absolute()
    path.write_text(f"#!{interpreter}\n{text}", encoding="utf-8")
    path.chmod(0o755)
    return shlex.quote(str(path))


# ---- the tool, and shell scripts -----------------------------------------------------------------

def job():
    """A signal ends this shell script at once, while its worker finishes."""
    worker = script("worker", WORK + HANDLERS + "work_while(lambda: not told)\nfinish()\n")
    return script("job", f"{worker}\necho finished\n", "/bin/sh")


def step():
    """This is one step of a pipeline. It is much shorter than a claim's time to live."""
    return script("step", WORK + HANDLERS + "finish()\n")


def helper():
    recipe = example("docs/any-language.md", "Hold a lock for part of a program", "python")
    indent = re.search(r"(?m)^( *)\.\.\.", recipe)[1]
    return script("helper", "import subprocess" + WORK + HANDLERS + edit(
        recipe, ('"lock", ', f'"lock", *"{SHORT}".split(), '),
        (r"(?m)\.\.\. .*$", "work_while(lambda: not told and holder.poll() is None)\n"
         f"{indent}if told: finish()")))


def background():
    """chubby(1) describes `chubby lock` without a command."""
    return script("background", textwrap.dedent(f"""\
        trap 'told=yes' TERM INT
        mkfifo granted
        chubby lock {SHORT} "$1" >granted &
        read -r sequencer <granted
        while [ -z "$told" ] && grep -qs chubby /proc/$!/cmdline; do {step()}; done
        """), "/bin/sh")


def pipeline():
    """These are the steps of the GitHub Actions job in docs/claims.md."""
    claim, extend, release = re.findall(
        r"\S*chubby (?:claim|extend|release) .*",
        example("docs/claims.md", "Protect a deployment pipeline", "yaml").replace("20m", TTL))
    return script("pipeline", textwrap.dedent(f"""\
        set -e
        LOCK=$1 RUN=run-1 GITHUB_REF_NAME=main
        trap '{release}' EXIT
        trap 'exit 1' INT TERM
        {claim}
        TOKEN=$token
        while {extend}; do {step()}; done
        """), "/bin/sh")


def http():
    cases.needs("curl", "jq")
    return "env RUN=run-1 " + script("deploy.sh", edit(
        example("docs/http.md", "Wait longer than a minute", "sh"), ("30m", TTL),
        ('echo "deploying.*', f'while curl -fsS -H "$auth" -o /dev/null -X PATCH '
         f'"$url&for={TTL}&token=$token"; do {step()}; done')), "/bin/sh")


# ---- C and C++ -----------------------------------------------------------------------------------

def compiled(name, *pairs, flags=()):
    compiler, library = "c++" if name.endswith("pp") else "cc", f"{BUILD}/libchubby"
    cases.needs(compiler)
    Path(name).write_text(edit(read(f"libchubby/examples/{name}"), *pairs), encoding="utf-8")
    subprocess.run([compiler, name, "-o", f"{name}.out", f"-I{TOP}/libchubby", f"-L{library}",
                    f"-Wl,-rpath,{library}", "-lchubby", *flags], check=True)
    return "stdbuf -oL " + shlex.quote(os.path.abspath(f"{name}.out"))


CONFIG = f"""
static struct chubby_config *short_lease(void)
{{
    struct chubby_config *config = chubby_config_new();
    return chubby_config_set(config, "lease", "{LEASE_S}s", NULL) == CHUBBY_OK ? config : NULL;
}}
"""


def c_hold():
    return compiled(
        "standby.c", ("\nint main", CONFIG + "int main"), (r"new\(NULL", "new(short_lease()"),
        ("-1, NULL", f"-1, &(struct chubby_hold_options){{.lock_delay_ms = {DELAY_S}000}}"),
        ("hold, 1000", "hold, 100"))


def c_handle():
    return compiled(
        "acquire.c", ("\nstatic int work", "#include <unistd.h>" + CONFIG + "static int work"),
        (r"chubby_connect\(NULL", "chubby_config_connect(short_lease(), NULL, NULL"),
        ("= 1000;", f"= {DELAY_S}000;"),
        (r'printf\("holding.*', 'for (; chubby_is_held(h); usleep(100000)) puts("working");'))


def cpp():
    return compiled(
        "standby_uv.cpp", ("\nstruct service {", CONFIG + "struct service {"),
        ("client client;", "client client{short_lease()};"), ("0, 1000", "0, 100"),
        ("background = true;", f"background = true; options.lock_delay_ms = {DELAY_S}000;"),
        flags=["-std=c++17", "-luv"])


# ---- Python --------------------------------------------------------------------------------------

def python_lock():
    return script("lock.py", PYTHON + CLIENT + edit(
        example("docs/python.md", "When a lock is lost", "python"),
        ('import"', f'import", lock_delay={DELAY_S}'), (r"range\(3\)", "range(10**9)"),
        (r'print\("importing", row\)', "work(); time.sleep(0.1)")))


def python_leader():
    return script("leader.py", PYTHON + CLIENT + edit(
        example("docs/python.md", "Elect a leader", "python"),
        ('"host1"', f'"host1", lock_delay={DELAY_S}'), (r"print\(.*", "work()"),
        (r" +break +#.*\n +break\n", "")))


def python_shards():
    return script("shards.py", PYTHON + CLIENT + edit(
        example("docs/python.md", "Shards", "python").replace("work(", "run_shard(", 1),
        (" 4,", f" 1, lock_delay={DELAY_S},"), (r'print\(f"shard.*\n.*', "work()"),
        (r"run\(work\)", "run(run_shard)")))


def asyncio_example(*pairs):
    return PYTHON + edit(example("docs/python.md", "asyncio", "python"),
                         (r"Client\(", f"Client(lease={LEASE_S}"), *pairs)


def asyncio_lock():
    """Only the cancellation stops this body."""
    return script("aio_lock.py", asyncio_example(
        ('report"', f'report", lock_delay={DELAY_S}'),
        ("await asyncio.sleep", "while True: work(); await asyncio.sleep")))


def asyncio_leader():
    return script("aio_leader.py", asyncio_example(
        (r" +async with client.lock.*\n.*\n", ""), ('cleaner"', f'cleaner", lock_delay={DELAY_S}'),
        (r"print\(.*\n +break", "while term.held: work(); await term.wait(0.1)")))


def asyncio_thread():
    """The thread continues to work for a second after its task was cancelled."""
    return script("aio_thread.py", PYTHON + CLIENT + edit(
        example("docs/python.md", "Blocking work under a lock", "python"),
        ('video"', f'video", lock_delay={DELAY_S}'), (r"range\(3\)", "range(10**9)"),
        (r'print\("converting", frame\)', "work(); stop.wait(0.1) and finish()")))


# ---- Go and Java ---------------------------------------------------------------------------------

GO = """package main

import (
    "context"
    "fmt"
    "log"
    "os"
    "os/signal"
    "syscall"
    "time"

    chubby "chubby.invalid/chubby.git/libchubby/go"
)

var ctx, _ = signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)

// work finishes its job after a signal, but stops at once if the lock is lost.
func work(held context.Context, _ int64) error {
    for left := 10; left > 0 && held.Err() == nil; time.Sleep(100 * time.Millisecond) {
        fmt.Println("working")
        if ctx.Err() != nil {
            left--
        }
    }
    return context.Cause(held)
}

func lock(client *chubby.Client, id string) error {
EXAMPLE
}

func main() {
    client, err := chubby.New(chubby.Config{Lease: LEASE * time.Second})
    if err != nil {
        log.Fatal(err)
    }
    defer client.Close()
    if os.Args[1] == "lock" {
        log.Print(lock(client, "go"))
        return
    }
    log.Print(client.Lead(ctx, os.Args[1], "my-address",
        func(_ context.Context, lock *chubby.Lock) error {
            return work(lock.Context(), lock.Token())
        }, chubby.LockDelay(DELAY*time.Second)))
}
"""

JAVA = """import chubby.*;
import java.time.Duration;

class Holder {
    static final Duration LOCK_DELAY = Duration.ofSeconds(DELAY);

    static void write(long token) throws InterruptedException {
        System.out.println("working");
        Thread.sleep(100);
    }

    public static void main(String[] args) throws Exception {
        ChubbyClient client = ChubbyClient.builder().lease(Duration.ofSeconds(LEASE)).build();
        if (args[0].equals("lock")) {
            String id = "java";
            EXAMPLE
            return;
        }
        Runtime.getRuntime().addShutdownHook(new Thread(client::close));
        LockOptions options = LockOptions.exclusive().withLockDelay(LOCK_DELAY);
        client.election(args[0]).lead("my-host:8080", options, term -> {
            while (term.isActive()) {
                write(term.lock().token());
            }
            for (int left = 10; left > 0 && term.lock().isHeld(); left--) {
                write(term.lock().token());
            }
        });
    }
}
"""


def filled(template, snippet):
    return edit(template, (r"\bLEASE\b", str(LEASE_S)), (r"\bDELAY\b", str(DELAY_S)),
                ("EXAMPLE", snippet))


def go_holder():
    """The README's fenced leader has no lock-delay, so the leader here is a variant of it."""
    Path("go").mkdir()
    Path("go/main.go").write_text(filled(GO, edit(
        example("libchubby/go/README.md", "Locks", "go"),
        (r"Ephemeral\(\)", f"Ephemeral(), chubby.LockDelay({DELAY_S}*time.Second)"))))
    Path("go/go.mod").write_text(edit(read("test/go/user/go.mod"), (r"=> .*", f'=> "{go.MODULE}"')))
    shutil.copy(Path(TOP, "test/go/user/go.sum"), "go")
    go.run("go", "build", "-o", "holder", cwd="go")
    return shlex.quote(os.path.abspath("go/holder"))


def java_holder():
    Path("Holder.java").write_text(filled(JAVA, edit(
        example("libchubby/java/README.md", "Locks", "java"),
        (r"ephemeral\(\)", "ephemeral().withLockDelay(LOCK_DELAY)"))))
    jar = java.class_path()[1]
    subprocess.run(["javac", *(f"-J{flag}" for flag in java.FLAGS), "-proc:none", "-cp", jar,
                    "Holder.java"], check=True)
    return shlex.join(["java", *java.FLAGS, "-cp", f"{os.getcwd()}:{jar}", "Holder"])


# ---- clients of the gRPC protocol ----------------------------------------------------------------

def node_holder():
    """docs/node.md says to replace the example's final loop."""
    Path("node_modules").symlink_to(Path(node.install(), "node_modules"))
    Path("lock.mjs").write_text(edit(
        read("docs/examples/chubby_lock.mjs"),
        ('"chubby.proto"', repr(f"{TOP}/proto/chubby/v1/chubby.proto")),
        ("{pid: ", f"{{leaseMs: {LEASE_S}000, pid: "),
        ("mode: ", f"lockDelayMs: {DELAY_S}000, mode: "),
        (r"(?s)for \(let text;.*", 'for (; holds(); await sleep(100)) console.log("working");\n'
         'await end(76, "lost: the lease is over");\n')))
    return "node " + shlex.quote(os.path.abspath("lock.mjs"))


def node_claim():
    """The TTL is in milliseconds."""
    cases.needs("node")
    Path("with_lock.mjs").write_text(example("docs/node.md", "Hold a lock around a callback", "js"))
    Path("claim.mjs").write_text(f"""
        import {{setTimeout as sleep}} from "node:timers/promises";
        import {{withLock}} from "./with_lock.mjs";
        await withLock(process.argv[2], async signal => {{
            for (; !signal.aborted; await sleep(100)) console.log("working");
        }}, {{ttl: {LEASE_S + DELAY_S}000}});""")
    return "node " + shlex.quote(os.path.abspath("claim.mjs"))


def grpc_wrapper():
    shutil.copy(Path(TOP, "docs/examples/refusal.proto"), ".")
    return f"env CHUBBY_PROTO={shlex.quote(f'{TOP}/proto')} " + script("chubby_lock.py", edit(
        read("docs/examples/chubby_lock.py"), ("lease_ms=12000", f"lease_ms={LEASE_S}000"),
        (r"pb\.AcquireRequest\(", f"pb.AcquireRequest(lock_delay_ms={DELAY_S}000, ")))
