"""Turns the recipes of docs/scheduled-jobs.md into programs, as programs.py does for the others.

The holders print "working" ten times a second. The ticking programs print "run TICK SKEW" for each
run of a cron schedule, with a clock that is ahead by $SKEW seconds.
"""
import os
import re
import shlex
import shutil
from pathlib import Path

from programs import DELAY_S, LEASE_S, SHORT, WORK, edit, example, read, script

from lib import cases, go
from lib.cell import TOP

PAGE = "docs/scheduled-jobs.md"
PERIOD_S = 2
# The library has to be preloaded directly, because faketime(1) does not forward signals.
SKEWED = ('env FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME="+$SKEW" '
          'LD_PRELOAD="$(echo /usr/lib/*/faketime/libfaketimeMT.so.1)" ')
RUN = f"""
import os, threading, time, uuid
time.sleep = lambda s: threading.Event().wait(s)  # With libfaketime, the original fails.
def work(tick=None):
    tick = round((tick or time.time()) / {PERIOD_S})
    os.write(1, f"run {{tick}} {{os.environ['SKEW']}}\\n".encode())
"""
# Go ignores libfaketime, so the scheduler and the recipe get this clock.
GO_CLOCK = f"""
type skewed struct{{ clockwork.Clock }}

var skew, _ = time.ParseDuration(os.Getenv("SKEW") + "s")

func (skewed) Now() time.Time {{ return time.Now().Add(skew) }}

func run(tick time.Time) {{
    fmt.Println("run", tick.Round({PERIOD_S}*time.Second).Unix()/{PERIOD_S}, os.Getenv("SKEW"))
}}
"""
GO_REPORT = r'fmt.Println\("reporting.*'
GO_CRON = r'gocron.CronJob\(.*?\)'


def go_program(name, text):
    if not os.path.exists("gocron"):
        Path("gocron").mkdir()
        Path("gocron/go.mod").write_text(edit(read("test/go/user/go.mod"),
                                              (r"=> .*", f'=> "{go.MODULE}"')))
        shutil.copy(Path(TOP, "test/go/user/go.sum"), "gocron")
        go.run(*re.search(r"`(go get \S+)`", read(PAGE))[1].split(), cwd="gocron")
    Path("gocron", name).mkdir()
    Path("gocron", name, "main.go").write_text(edit(text, ('"syscall"', '"syscall"\n"time"')))
    go.run("go", "build", "-mod=mod", "-o", f"{name}.out", f"./{name}", cwd="gocron")
    return shlex.quote(os.path.abspath(f"gocron/{name}.out"))


def gunicorn(name, settings, before="", workers=1):
    cases.needs("gunicorn")
    Path(f"{name}.py").write_text(settings, encoding="utf-8")
    here = shlex.quote(os.getcwd())
    Path("web.py").write_text("def app(*_): pass\n", encoding="utf-8")
    return script(name, f"exec {before}gunicorn -c {here}/{name}.py --pythonpath {here} "
                        f"--workers {workers} --bind unix:socket web:app\n", "/bin/sh")


def beat(name, work, schedule, options="", before=""):
    """The broker is in memory, so the sending of a task counts as the work."""
    cases.needs("celery")
    Path(f"{name}_tasks.py").write_text(work + f"""
import celery, celery.schedules, celery.signals, datetime
class Ticks(celery.schedules.schedule):
    "A crontab has no seconds."
    def remaining_estimate(self, last):
        next_s = (last.timestamp() // {PERIOD_S} + 1) * {PERIOD_S}
        return datetime.timedelta(seconds=next_s - self.now().timestamp())
app = celery.Celery(broker="memory://")
app.conf.beat_schedule = {{"report": {{"task": "report", "schedule": {schedule}}}}}
celery.signals.after_task_publish.connect(lambda **_: work(), weak=False)
""", encoding="utf-8")
    return script(name, f"export PYTHONPATH={shlex.quote(os.getcwd())}\nexec " + edit(
        example(PAGE, "Celery beat", "sh"), ("elect ", f"elect {options} "),
        ("celery -A tasks", f"{before}celery -A {name}_tasks")), "/bin/sh")


# ---- holders -------------------------------------------------------------------------------------

def gocron_holder():
    return go_program("holder", edit(
        example(PAGE, "gocron", "go"), (GO_REPORT, 'fmt.Println("working")'),
        (GO_CRON, "gocron.DurationJob(100*time.Millisecond)"),
        (r"Config\{", f"Config{{Lease: {LEASE_S} * time.Second"),
        ("host, schedule", f"host, schedule, chubby.LockDelay({DELAY_S}*time.Second)")))


def apscheduler_holder():
    return gunicorn("apscheduler_holder", WORK + edit(
        example(PAGE, "APScheduler under gunicorn", "python"), (r"print\(.*", "work()"),
        (r"Client\(", f"Client(lease={LEASE_S}"),
        ('"cron", minute="."', '"interval", seconds=0.1'),
        ('/apscheduler"', f'/apscheduler", lock_delay={DELAY_S}')))


def celery_holder():
    return beat("celery_holder", WORK, "0.1", options=SHORT)


# ---- ticking programs ----------------------------------------------------------------------------

def ticking():
    """Returns the command of each program."""
    cron = f'gocron.CronJob("*/{PERIOD_S} * * * * *", true)'
    elected = edit(example(PAGE, "gocron", "go"), (GO_CRON, cron),
                   (GO_REPORT, "run(skewed{}.Now())"),
                   (r'gocron/v2"', 'gocron/v2"\n"github.com/jonboulle/clockwork"'),
                   (r"NewScheduler\(", "NewScheduler(gocron.WithClock("
                    "skewed{clockwork.NewRealClock()})")) + GO_CLOCK
    claiming = edit(
        elected, ('"fmt"', '"errors"\n"fmt"'),
        (r"schedule\(ctx context.Context, lock \*chubby.Lock",
         "schedule(ctx context.Context, client *chubby.Client"),
        ("report, ctx, lock", f'oncePerTick(client, "report", {PERIOD_S}*time.Second, nil)'),
        (r"host, _ :=.*\n.*", "log.Print(schedule(ctx, client))"),
    ) + edit(example(PAGE, "Claim each tick", "go").replace("time.Now", "(skewed{}).Now"),
             (r"job\(\)", "run(tick)"))
    settings = RUN + edit(example(PAGE, "APScheduler under gunicorn", "python"),
                          (r"print\(.*", "work()"), ('minute="."', f'second="*/{PERIOD_S}"'))
    claims = settings + edit(example(PAGE, "Claim each tick", "python"),
                             (r"job\(\)", "job(tick)")) + f"""
def post_worker_init(worker):
    scheduler = BackgroundScheduler(timezone="UTC")
    scheduler.add_job(once_per_tick, "cron", second="*/{PERIOD_S}",
                      args=["report", {PERIOD_S}, work])
    scheduler.start()
"""
    return {"gocron": go_program("elected", elected),
            "gocron_claims": go_program("claiming", claiming),
            "apscheduler": gunicorn("elected", settings, SKEWED, workers=2),
            "apscheduler_claims": gunicorn("claiming", claims, SKEWED, workers=2),
            "celery": beat("ticking", RUN, f"Ticks({PERIOD_S})", before=SKEWED)}
