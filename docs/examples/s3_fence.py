"""A fence for an object store with the S3 API. docs/fence-recipes.md explains it."""
from __future__ import annotations

import json
import random
import time
import uuid
from typing import Any, Callable

REMEMBERED_WRITES = 64


class StaleToken(Exception):
    """A newer holder has passed the fence. The update was not applied, and never will be."""


class OutcomeUnknown(Exception):
    """The update was applied once or not at all. Read the value before you repeat it."""


class UnsafeStore(Exception):
    """The store ignores a condition, so it cannot reject a former holder."""


class S3Fence:
    """A JSON value in one head object. `s3` is a boto3 client. Threads may share the fence."""

    def __init__(self, s3: Any, bucket: str, name: str, token: int) -> None:
        if not name or token < 1:
            raise ValueError("a fence needs a fence name and a token of at least 1")
        self._s3, self._bucket, self._key, self._token = s3, bucket, f"fences{name}", token
        self._check_store()
        self.read()

    def read(self) -> Any:
        """Passes the fence, and returns the value, which is None before the first update."""
        return self.update(lambda value: value)

    def update(self, change: Callable[[Any], Any]) -> Any:
        """Stores and returns change(value). After a conflict, it calls `change` again."""
        for _ in range(100):
            old, condition = self._load()
            if old["token"] > self._token:
                raise StaleToken(f"token {self._token} is older than {old['token']}")
            # No body ever repeats, so the condition of a late PUT cannot become true again.
            new = {"token": self._token, "version": old["version"] + 1,
                   "writes": [uuid.uuid4().hex, *old["writes"]][:REMEMBERED_WRITES],
                   "value": change(old["value"])}
            if self._swap(new, condition):
                return new["value"]
            time.sleep(random.uniform(0, 0.05))
        raise TimeoutError("the update was not applied, because of repeated conflicts")

    def _load(self) -> tuple[Any, dict[str, str]]:
        try:
            reply = self._s3.get_object(Bucket=self._bucket, Key=self._key)
        except self._s3.exceptions.NoSuchKey:
            return {"token": 0, "version": 0, "writes": [], "value": None}, {"IfNoneMatch": "*"}
        return json.load(reply["Body"]), {"IfMatch": reply["ETag"]}

    def _swap(self, new: dict[str, Any], condition: dict[str, str]) -> bool:
        """Returns False only if another write has taken this version number."""
        body = json.dumps(new)
        for attempt in range(5):
            try:
                self._s3.put_object(Bucket=self._bucket, Key=self._key, Body=body, **condition)
                return True
            except Exception as error:  # Even 412 can answer the SDK's retry of a successful PUT.
                cause = error
            try:
                head, _ = self._load()
            except Exception as error:
                raise OutcomeUnknown("cannot read the head object") from error
            age = head["version"] - new["version"]
            if age >= len(head["writes"]):
                break
            if age >= 0:
                return bool(head["writes"][age] == new["writes"][0])
            time.sleep(0.05 * 2**attempt)  # The PUT may still arrive, so repeat it unchanged.
        raise OutcomeUnknown("cannot confirm the update") from cause

    def _check_store(self) -> None:
        scratch = {"Bucket": self._bucket, "Key": f"fence-checks/{uuid.uuid4().hex}"}
        self._s3.put_object(**scratch, Body=b"1")
        try:
            for condition, wrong in ("IfMatch", f'"{"0" * 32}"'), ("IfNoneMatch", "*"):
                try:
                    self._s3.put_object(**scratch, Body=b"2", **{condition: wrong})
                except self._s3.exceptions.ClientError as error:
                    if error.response["ResponseMetadata"]["HTTPStatusCode"] != 412:
                        raise
                else:
                    raise UnsafeStore(f"the store ignores {condition}")
        finally:
            self._s3.delete_object(**scratch)
