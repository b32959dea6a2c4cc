"""The examples of docs/claims.md and docs/http.md, with real curl and PHP, on `chubbyd dev`."""
import contextlib
import json
import os
import re
import socket
import subprocess
import sys
import tempfile
import textwrap
from pathlib import Path

import yaml

from lib import cases, ports
from lib import cell as cells
from lib.cases import case
from tour_test import STATE, Shell, form, steps

ENV = {name: value for name, value in os.environ.items()
       if not name.startswith("CHUBBY_") and not name.lower().endswith("_proxy")}


def blocks(page, language):
    text = Path(cells.TOP, "docs", page).read_text(encoding="utf-8")
    return [textwrap.dedent(b) for b in re.findall(rf"(?ms)^ *```{language}\n(.*?)^ *```", text)]


@contextlib.contextmanager
def server(port, *command):
    def listens():
        assert process.poll() is None, f"{command} exited with {process.returncode}"
        with socket.socket() as s:
            return s.connect_ex(("127.0.0.1", port)) == 0

    with subprocess.Popen(command, env=ENV) as process:
        try:
            cells.wait_for(f"port {port}", listens)
            yield
        finally:
            process.terminate()


class Home:
    """A user's directory, which also contains a development cell."""

    def __enter__(self):
        cases.needs("curl", "jq")
        self.directory = tempfile.TemporaryDirectory()
        self.path, self.base = Path(self.directory.name), ports.free_base(3)
        self.port = self.base + 2
        self.enter = f"cd {self.path}; . cell/env"
        return self

    def __exit__(self, *_):
        ports.release_base(self.base)
        self.directory.cleanup()

    @contextlib.contextmanager
    def dev(self, *options, again=False):
        first = ["--replicas=1", f"--port={self.base}", f"--http={self.port}"]
        with server(self.port, cells.CHUBBYD, "dev", f"--data={self.path}/cell",
                    *([] if again else first), *options):
            self.output("chubby ls --timeout 60 /ls/local")
            yield

    def run(self, script, **env):
        return subprocess.run(["bash", "-ec", f"{self.enter}\n{script}"], env=ENV | env, text=True,
                              capture_output=True, timeout=2 * cases.HANG_S, check=False)

    def output(self, script, **env):
        result = self.run(script, **env)
        assert result.returncode == 0, result
        return result.stdout

    def follow(self, page):
        shell, commands = Shell(ENV), list(steps(f"docs/{page}"))
        assert len(commands) > 5, commands
        for command, shown in [(self.enter, []), *commands, ("echo end", ["end"])]:
            status, said = shell.type(command.replace(STATE, "cell"), len(shown))
            same = str.strip if command.endswith("$?") else form
            assert status == 0 and list(map(same, said)) == list(map(same, shown)), \
                f"$ {command}\nstatus {status}\n{''.join(said)}"


@case
def tool_and_python():
    """the commands of the page on claims print what it shows, and its program releases its lock"""
    cells.needs_plain_build("Python cannot load a library that has a sanitizer")
    with Home() as home, home.dev():
        home.follow("claims.md")
        program, = blocks("claims.md", "python")
        said = home.output(f'{sys.executable} -B -c "$PROGRAM"', PROGRAM=program,
                           PYTHONPATH=f"{cells.TOP}/libchubby/python",
                           CHUBBY_LIBRARY=os.path.abspath(f"{cells.BUILD}/libchubby/libchubby.so"))
        assert form(said) == "exporting with token 0", said
        home.output("chubby lock --try /ls/local/export -- true")


@case
def pipeline():
    """the pipeline holds the lock between steps, stops if it is lost, and releases only its own"""
    job = yaml.safe_load(*blocks("claims.md", "yaml"))["jobs"]["deploy"]

    def deploy(run, migration):
        """Runs each step in a new shell, as GitHub's runner does, and returns their statuses."""
        for name, text in ("migrate", migration), ("roll-out", is_held), ("variables", ""):
            (home.path / name).write_text(text)
            (home.path / name).chmod(0o755)
        env = {name: re.sub(r"\$\{\{.*?}}", run, value) for name, value in job["env"].items()}
        statuses = []
        for step in job["steps"]:
            if "run" in step and (not any(statuses) or step.get("if") == "always()"):
                statuses.append(home.run(f"set -a; . ./variables\n{step['run']}", **env,
                                         GITHUB_ENV="variables", GITHUB_REF_NAME="main").returncode)
        return statuses

    is_free = f"chubby lock --try {job['env']['LOCK']} -- true"
    is_held = f"{is_free} && exit 1; [ $? = 75 ]"
    with Home() as home, home.dev():
        assert deploy("1", is_held) == [0] * 5
        home.output(is_free)
        assert deploy("2", "exit 9") == [0, 9, 0]
        home.output(is_free)
        assert deploy("3", "chubby revoke --yes $LOCK && chubby claim $LOCK --for 1h --id other") \
            == [0, 0, 76, 0]
        home.output(is_held)


@case
def curl_and_php():
    """the HTTP examples print what the page shows; the script outlasts a wait that times out"""
    cases.needs("php")
    with Home() as home, home.dev():
        script = blocks("http.md", "sh")[0]
        (home.path / "deploy.sh").write_text(script)
        (home.path / "invoice.php").write_text(*blocks("http.md", "php"))
        home.follow("http.md")
        assert "zookeeper" not in home.output("chubby ls /ls/local; cat cell/env").lower()
        refused = home.run("sh deploy.sh", RUN="")
        assert refused.returncode != 0 and "deploying" not in refused.stdout, refused
        # The script reads `.error` after a refusal, and that call frees the lock.
        said = home.output("chubby claim /ls/local/deploy --for 1h --id other --try\n"
                           'jq() { [ "$2" != .error ] || chubby release /ls/local/deploy --id other'
                           '\ncommand jq "$@"; }\n'
                           + script.replace("wait=50s", "wait=100ms"), RUN="build #7 & 100%")
        first, second = map(int, re.findall(r"\d+", said))
        assert first < second, said
        home.output("chubby lock --try /ls/local/deploy -- true")


@case
def cancelled_script():
    """the deployment script leaves the queue at once if only the shell is signalled"""
    def waiters():
        return json.loads(home.output("chubby who --json /ls/local/deploy"))["waiter_count"]

    with Home() as home, home.dev():
        (home.path / "deploy.sh").write_text(blocks("http.md", "sh")[0])
        home.output("chubby claim /ls/local/deploy --for 1h --id other")
        with subprocess.Popen(["sh", "-c", f"{home.enter}; exec sh deploy.sh"],
                              env=ENV | {"RUN": "1"}) as job:
            cells.wait_for("the script to wait", waiters)
            job.terminate()
            assert job.wait(cases.HANG_S) == 1 and waiters() == 0


@case
def bearer_secrets():
    """the procedure for other machines works, here on loopback, and listings name the secret"""
    with Home() as home, home.dev("--tls"):
        port = home.base + 3
        create, start, call = (block.replace("0.0.0.0", "127.0.0.1").replace("7480", str(port))
                               for block in blocks("http.md", "sh")[1:])
        secret = home.output(f'{create}cp -rL cell/tls/1/client-port http-port; '
                             'mv http-port/ca.crt .; echo "$secret"')
        with server(port, "sh", "-c", f"{home.enter}; exec {start}"):
            assert "401" in home.run(call, GATEWAY="127.0.0.1", secret="0" * 64).stderr
            assert '"token"' in home.output(call, GATEWAY="127.0.0.1", secret=secret.strip())
        assert '"ci"' in home.output("chubby who --json /ls/local/ci/deploy")


@case
def dev_with_tls():
    """`dev --tls --http` requires a secret, and keeps the port and the secret when it restarts"""
    curl = 'curl -fsS --retry 5 --cacert "$CHUBBY_TLS/ca.crt" ' \
        '"$CHUBBY_HTTP/v1/claims/ls/local/job?id=1&for=1h"'
    with Home() as home:
        with home.dev("--tls"):
            secret = home.output("echo $CHUBBY_HTTP_SECRET").strip()
            assert secret not in home.output("cat cell/env")
            assert "401" in home.run(f"{curl} -X PUT").stderr
            home.output(f"{curl} -X PUT --oauth2-bearer {secret}")
        with home.dev(again=True):
            home.output(f"{curl} -X PATCH --oauth2-bearer {secret}")
