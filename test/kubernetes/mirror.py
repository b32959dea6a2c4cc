"""A local copy of one kind of object, kept current by a watch, which is cheaper than polling."""
import contextlib
import http.client
import json
import threading


def key_of(thing):
    return thing["metadata"].get("namespace"), thing["metadata"]["name"]


class Mirror:
    """`things` maps a namespace and a name to the object. Each change replaces the whole dict."""

    def __init__(self, cluster, path):
        self.cluster, self.path, self.things, self.version = cluster, path, {}, None
        self.load()
        threading.Thread(target=self.follow, daemon=True).start()

    def load(self):
        found = self.cluster.call("GET", self.path)
        self.things = {key_of(thing): thing for thing in found["items"]}
        self.version = found["metadata"]["resourceVersion"]

    def watch(self):
        with contextlib.closing(self.cluster.connect(timeout=None)) as connection:
            connection.request("GET", f"{self.path}?watch=true&resourceVersion={self.version}",
                               headers=self.cluster.credentials)
            for event in map(json.loads, connection.getresponse()):
                if event.get("type") not in ("ADDED", "MODIFIED", "DELETED"):
                    return
                things = {**self.things, key_of(event["object"]): event["object"]}
                if event["type"] == "DELETED":
                    del things[key_of(event["object"])]
                self.things = things

    def follow(self):
        while not self.cluster.stopped.wait(0.2):
            with contextlib.suppress(OSError, ValueError, http.client.HTTPException):
                self.watch()
                self.load()
