"""The holders of fence_recipes_test.py, which issue consecutive numbers.

usage: recipe_holder.py KIND LOCK random|aimed

The program prints each number, and never asks whether it still has its lock. With `aimed`, it stops
itself between its second read and write. After a pause, it attempts one more number.
"""
import os
import signal
import sys

import boto3
import chubby
import mongodb_fence
import pymongo
import s3_fence

BUCKET = "reports"
LEASE_S = 2
STALE = s3_fence.StaleToken, mongodb_fence.StaleToken


class S3:
    def __init__(self, s3, name, token):
        self.fence = s3_fence.S3Fence(s3, BUCKET, name, token)

    def issue(self, after_read):
        # The read is separate, so that compare-and-swap without a token would lose updates.
        numbers = self.stored()
        after_read()
        return self.fence.update(lambda _: [*numbers, len(numbers) + 1])[-1]

    def stored(self):
        return self.fence.read() or []


class MongoDB:
    def __init__(self, db, name, token):
        self.db, self.name, self.token = db, name, token
        self.invoices = db[os.path.basename(name)]

    def transact(self, work):
        return mongodb_fence.transact(self.db, self.name, self.token, work)

    def issue(self, after_read):
        def work(session):
            number = self.invoices.count_documents({}, session=session) + 1
            after_read()
            self.invoices.insert_one({"number": number}, session=session)
            return number
        return self.transact(work)

    def stored(self):
        return sorted(invoice["number"] for invoice in self.invoices.find())


class MongoDBWithSet(MongoDB):
    """The unsafe form, which does not change the fence's document for an equal token."""

    def transact(self, work):
        def fenced(session):
            old = self.db.chubby_fences.find_one_and_update(
                {"_id": self.name}, {"$set": {"token": self.token}}, upsert=True, session=session)
            if old and old["token"] > self.token:
                raise mongodb_fence.StaleToken
            return work(session)
        with self.db.client.start_session() as session:
            return session.with_transaction(fenced)


class S3WithoutToken(S3):
    """Plain compare-and-swap, which shows that the random pauses can detect a missing fence."""

    def __init__(self, s3, name, token):
        super().__init__(s3, name, 1)


def main(kind, path, moment):
    store = boto3.client("s3") if issubclass(kind, S3) else \
        pymongo.MongoClient(os.environ["MONGODB_URL"]).shop
    resumed = []
    signal.signal(signal.SIGCONT, lambda *_: resumed.append(True))

    def after_read():
        if moment == "aimed" and not resumed:
            signal.raise_signal(signal.SIGSTOP)

    with chubby.Client(lease=LEASE_S) as client:
        lock = client.lock(path, lock_delay=0)
        lock.acquire()
        writer = kind(store, lock.fence_name, lock.token)
        try:
            print(writer.issue(lambda: None), flush=True)
            while not resumed:
                print(writer.issue(after_read), flush=True)
            print(writer.issue(after_read), flush=True)
        except STALE:
            print("stale", flush=True)


if __name__ == "__main__":
    main(globals()[sys.argv[1]], *sys.argv[2:])
