"""Simulates the kubelet's startup, readiness and liveness probes."""
import concurrent.futures
import contextlib
import http.client
import socket
import ssl
import time

# This replaces timeoutSeconds, so that a busy test machine does not fail probes.
TIMEOUT_S = 5
workers = concurrent.futures.ThreadPoolExecutor(16)
# The kubelet neither presents a certificate nor verifies the pod's.
ANONYMOUS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
ANONYMOUS.check_hostname, ANONYMOUS.verify_mode = False, ssl.CERT_NONE


def fetch(address, port, path, tls=None):
    """Returns the text of a web page, or None."""
    connection = (http.client.HTTPSConnection(address, port, timeout=TIMEOUT_S, context=tls) if tls
                  else http.client.HTTPConnection(address, port, TIMEOUT_S))
    with contextlib.closing(connection):
        with contextlib.suppress(OSError, http.client.HTTPException):
            connection.request("GET", path)
            answer = connection.getresponse()
            return answer.read().decode() if answer.status == 200 else None
    return None


def perform(container, action):
    """Performs the action of a probe or of a lifecycle hook, and returns whether it succeeded."""
    if "exec" in action:
        return container.run(*action["exec"]["command"]).returncode == 0
    if "sleep" in action:
        return not container.pod.kubelet.cluster.stopped.wait(action["sleep"]["seconds"])
    target = action.get("httpGet") or action["tcpSocket"]
    ports = {port.get("name"): port["containerPort"] for port in container.spec.get("ports", [])}
    address = container.pod.address, ports.get(target["port"], target["port"])
    if "httpGet" in action:
        tls = ANONYMOUS if target.get("scheme") == "HTTPS" else None
        return fetch(*address, target["path"], tls) is not None
    with contextlib.suppress(OSError), socket.create_connection(address, TIMEOUT_S):
        return True
    return False


class Probe:
    """A probe of one run of a container. `verdict` is None until a threshold is reached."""

    def __init__(self, container, kind):
        self.container, self.spec = container, container.spec.get(f"{kind}Probe", {})
        self.verdict = None if self.spec else True
        self.due = time.monotonic() + self.spec.get("initialDelaySeconds", 0)
        self.pending, self.last, self.streak = None, None, 0
        # Until its first success such a probe also runs between its periods, which saves time.
        self.is_eager = kind != "liveness" and "httpGet" in self.spec
        self.is_extra = False

    def step(self):
        if self.pending and self.pending.done():
            passed, self.pending = self.pending.result(), None
            if passed or not self.is_extra:
                self.count(passed)
        is_due = time.monotonic() >= self.due
        if self.spec and not self.pending and (is_due or self.is_eager and self.streak):
            self.pending = workers.submit(perform, self.container, self.spec)
            self.is_extra = not is_due
            if is_due:
                self.due = time.monotonic() + self.spec["periodSeconds"]
        return self.verdict

    def count(self, passed):
        self.last, self.streak = passed, self.streak + 1 if passed == self.last else 1
        self.is_eager &= not passed
        if self.streak >= self.spec["successThreshold" if passed else "failureThreshold"]:
            self.verdict = passed
