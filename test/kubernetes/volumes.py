"""Simulates volumes of Secrets and ConfigMaps, which the kubelet updates in running pods."""
import base64
import contextlib
import os
import shutil
import tempfile
import time


def data_of(cluster, kind, namespace, name):
    """Returns the keys and bytes of a Secret or a ConfigMap, or None if it does not exist."""
    thing = cluster.mirror("v1", kind).get((namespace, name))
    decode = base64.b64decode if kind == "Secret" else str.encode
    return thing and {key: decode(text) for key, text in thing.get("data", {}).items()}


class Projection:
    KINDS = "projected", "secret", "configMap"

    def __init__(self, pod, volume, directory):
        spec, = (volume[kind] for kind in self.KINDS if kind in volume)
        self.pod, self.directory = pod, directory
        self.sources, self.mode = spec.get("sources", [volume]), spec["defaultMode"]
        self.files, self.stale_since = None, None

    def wanted(self):
        """Returns the files by their paths, or None while a required one is missing."""
        files = {}
        for source in self.sources:
            kind = "Secret" if "secret" in source else "ConfigMap"
            spec = source.get("secret") or source["configMap"]
            data = data_of(self.pod.kubelet.cluster, kind, self.pod.namespace,
                           spec.get("name") or spec["secretName"])
            if data is None and not spec.get("optional"):
                return None
            for item in spec.get("items", [{"key": key, "path": key} for key in data or {}]):
                if item["key"] in (data or {}):
                    files[item["path"]] = data[item["key"]]
                elif not spec.get("optional"):
                    return None
        return files

    def refresh(self, delay_s):
        """Applies changes that are `delay_s` old. Returns whether the volume can be mounted."""
        files = self.wanted()
        if files is None or files == self.files:
            self.stale_since = None
        else:
            self.stale_since = self.stale_since or time.monotonic()
            if time.monotonic() >= self.stale_since + delay_s:
                self.write(files)
        return self.files is not None

    def write(self, files):
        """Replaces all files atomically through the link `..data`, as the kubelet does."""
        top, group = self.directory, self.pod.user.get("fsGroup")
        new = tempfile.mkdtemp(prefix="..", dir=top)
        os.chmod(new, 0o755)
        for path, data in files.items():
            os.makedirs(os.path.dirname(f"{new}/{path}"), exist_ok=True)
            with open(f"{new}/{path}", "wb") as f:
                f.write(data)
                os.fchown(f.fileno(), 0, group or 0)
                os.fchmod(f.fileno(), self.mode if group is None else self.mode | 0o440)
        os.symlink(os.path.basename(new), f"{top}/..next")
        os.rename(f"{top}/..next", f"{top}/..data")
        for name in os.listdir(new):
            with contextlib.suppress(FileExistsError):
                os.symlink(f"..data/{name}", f"{top}/{name}")
        for name in set(os.listdir(top)) - {"..data", os.path.basename(new), *os.listdir(new)}:
            (shutil.rmtree if name.startswith("..") else os.unlink)(f"{top}/{name}")
        self.files = files
