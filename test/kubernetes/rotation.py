"""Replaces both certificate authorities of a cell, by the steps of docs/kubernetes/security.md."""
import json
import pathlib
import time
import uuid

from charts import encoded
from issuer import API, files_of, renew, sign
from mirror import key_of

# Replicas and gateways read their files every two seconds.
RELOAD_S = 5


def secret_files(c, namespace, name):
    secret = c.get("v1", "Secret", namespace, name)
    return files_of(secret) if secret else {}


def new_authority(c, namespace, name):
    """Stores a new CA in a Secret, and returns its certificate."""
    files = sign({"commonName": name, "isCA": True}, None)
    c.create({"apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/tls",
              "metadata": {"name": name, "namespace": namespace},
              "data": {key: encoded(files[key]) for key in ("tls.crt", "tls.key")}})
    return files["tls.crt"].decode()


def propagate(c):
    """Waits until running pods have the current certificates, and have had time to load them."""
    def is_current(pod, volume, secrets):
        files = {}
        for source in volume["projected"]["sources"]:
            if "secret" in source and "items" not in source["secret"]:
                files.update(secrets.get((pod.namespace, source["secret"]["name"]), {}))
        place = pathlib.Path(pod.volume(volume["name"]))
        try:
            return all((place / name).read_bytes() == text for name, text in files.items())
        except FileNotFoundError:
            return False

    def refresh():
        secrets = {key_of(secret): files_of(secret) for secret in c.all("v1", "Secret")}
        stale = {pod for pod in c.pods() if pod.containers[-1].runs()
                 for volume in pod.spec["volumes"]
                 if "projected" in volume and not is_current(pod, volume, secrets)}
        for pod in stale:
            pod.refresh_volumes()
        return not stale

    c.wait_for("the pods' certificates", refresh, interval_s=2)
    time.sleep(RELOAD_S)


def renew_all(cell):
    renew(cell.cluster, [
        thing for thing in cell.cluster.all(API, "Certificate")
        if thing["spec"].get("uris", [""])[0].startswith(f"spiffe://{cell.name}/")])


def rotate(cell, deploy=None, after_step=lambda: None):
    """Rotates the CAs, and returns the Helm options that every later deployment must repeat.

    deploy(*options) deploys the chart with its current values plus these options; the default is
    `helm upgrade --reuse-values`. No pod restarts. Clients must mount the trust bundle, as those of
    Cell.client() do."""
    def step(values):
        path = c.write(f"rotation-{suffix}.json",
                       json.dumps({"tls": {whose: values(whose) for whose in homes}}))
        if deploy:
            deploy("--values", path)
        else:
            cell.helm("upgrade", "--reuse-values", "--values", path)
        return ["--values", path]

    def finish_step():
        propagate(c)
        after_step()

    def issued_by():
        return {whose: secret_files(c, cell.namespace,
                                    f"chubby-0-{whose[:-1]}-port")["ca.crt"].decode()
                for whose in homes}

    c, suffix = cell.cluster, uuid.uuid4().hex[:8]
    for pod in c.pods():
        assert not pod.containers[-1].runs() or not any(
            volume["name"] == "tls" and "secret" in volume for volume in pod.spec["volumes"]), \
            f"{pod.name} must mount the trust bundle, as the pods of Cell.client() do"
    is_wide = c.get(API, "ClusterIssuer", None, f"chubby-{cell.name}")
    homes = {"clients": "cert-manager" if is_wide else cell.namespace, "peers": cell.namespace}
    old = issued_by()
    new = {whose: new_authority(c, home, f"{whose}-{suffix}") for whose, home in homes.items()}
    step(lambda whose: {"trustBundle": old[whose] + new[whose]})
    finish_step()
    step(lambda whose: {"trustBundle": old[whose] + new[whose], "caSecret": f"{whose}-{suffix}"})
    renew_all(cell)
    assert issued_by() == new
    finish_step()
    options = step(lambda whose: {"trustBundle": new[whose], "caSecret": f"{whose}-{suffix}"})
    finish_step()
    return options
