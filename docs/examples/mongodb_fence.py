"""A fenced transaction for MongoDB. docs/fence-recipes.md explains it."""
from __future__ import annotations

from typing import Any, Callable, TypeVar

from pymongo import ReadPreference, ReturnDocument, WriteConcern
from pymongo.client_session import ClientSession
from pymongo.database import Database
from pymongo.read_concern import ReadConcern

T = TypeVar("T")


class StaleToken(Exception):
    """A newer holder has passed the fence. The transaction was aborted."""


def transact(db: Database[Any], name: str, token: int, work: Callable[[ClientSession], T]) -> T:
    """Passes the fence, calls work(session) and commits. After a conflict, it starts again."""
    if not name or token < 1:
        raise ValueError("a fence needs a fence name and a token of at least 1")

    def fenced(session: ClientSession) -> T:
        # MongoDB locks a document only if it changes. $inc changes it for an equal token too.
        fence: Any = db.chubby_fences.find_one_and_update(
            {"_id": name}, {"$max": {"token": token}, "$inc": {"transactions": 1}},
            upsert=True, return_document=ReturnDocument.AFTER, session=session)
        if fence["token"] > token:
            raise StaleToken(f"token {token} is older than {fence['token']}")
        return work(session)

    with db.client.start_session() as session:
        return session.with_transaction(fenced, ReadConcern("snapshot"),
                                        WriteConcern("majority", j=True), ReadPreference.PRIMARY)
