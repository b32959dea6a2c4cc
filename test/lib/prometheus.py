"""A real Prometheus that scrapes a cell every second, and evaluates the shipped alert rules."""
from __future__ import annotations

import json
import pathlib
import re
import shutil
import subprocess
import tempfile
import urllib.parse
from typing import Any, Callable, Iterable

from lib import cell as cells

# These depend on the speed of the test machine.
OF_MACHINE = "ChubbySlowDisk", "ChubbyBusyMachine"
# These look back for minutes, in which a test stages all kinds of faults.
OF_THE_PAST = "ChubbyMasterChanges", "ChubbyLocksLost"


class Prometheus:
    """Each `for` of the rules becomes `for_s`, and `adapt` may change their text further."""

    def __init__(self, c: cells.Cell, for_s: int = 0, adapt: Callable[[str], str] = str,
                 ignored: Iterable[str] = OF_MACHINE + OF_THE_PAST) -> None:
        self.data = pathlib.Path(tempfile.mkdtemp(prefix="chubby-prometheus-"))
        self.port, self.ignored = c.base + 209, set(ignored)
        rules = pathlib.Path(cells.TOP, "deploy/monitoring/alerts.yml").read_text("utf-8")
        (self.data / "alerts.yml").write_text(
            adapt(re.sub(r"(?m)^( +for:) .*", rf"\1 {for_s}s", rules)), "utf-8")
        job: dict[str, Any] = {"job_name": "chubby", "static_configs": [{
            "targets": [c.web_at(i) for i in c.first_machines()], "labels": {"cell": "local"}}]}
        if "--tls-web" in c.common_options():
            tls = c.tls_of("observer" if c.production else "administrator")
            job.update(scheme="https", tls_config={
                "ca_file": f"{tls}/ca.crt", "cert_file": f"{tls}/tls.crt",
                "key_file": f"{tls}/tls.key"})
        (self.data / "prometheus.yml").write_text(json.dumps({
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
            "rule_files": ["alerts.yml"], "scrape_configs": [job]}), "utf-8")
        self.process = subprocess.Popen(
            ["prometheus", f"--config.file={self.data}/prometheus.yml",
             f"--storage.tsdb.path={self.data}/data", f"--web.listen-address=127.0.0.1:{self.port}",
             "--log.level=error"])

    def __enter__(self) -> Prometheus:
        return self

    def __exit__(self, *_: Any) -> None:
        self.process.terminate()
        self.process.wait(30)
        shutil.rmtree(self.data, ignore_errors=True)

    def query(self, expression: str) -> list[Any] | None:
        """Returns None while Prometheus is starting."""
        url = f"http://127.0.0.1:{self.port}/api/v1/query?query={urllib.parse.quote(expression)}"
        try:
            with cells.DIRECT.open(url, timeout=30) as answer:
                return json.load(answer)["data"]["result"]
        except OSError:
            return None

    def alarms(self, ever: bool = False) -> set[str] | None:
        """Returns the alerts that fire now, or that have ever fired."""
        found = self.query('count_over_time(ALERTS{alertstate="firing"}[1h])' if ever
                           else 'ALERTS{alertstate="firing"}')
        return None if found is None else {a["metric"]["alertname"] for a in found} - self.ignored

    def value(self, query: str) -> float | None:
        found = self.query(query)
        return float(found[0]["value"][1]) if found else None

    def wait_for_value(self, query: str, wanted: float) -> None:
        """Prometheus reads each replica at another moment, so an alert for one replica does not
        show that the figures of the others are new."""
        cells.wait_for(f"{query} to be {wanted}", lambda: self.value(query) == wanted, 40, 0.5)

    def wait_for(self, *wanted: str) -> None:
        try:
            cells.wait_for(f"the alarms {wanted}", lambda: self.alarms() == set(wanted), 40, 0.5)
        except AssertionError as e:
            raise type(e)(f"{e}; there are {self.alarms()}") from e
