"""The steps of a fenced transaction that depend on the database or its driver.

DB-API does not standardize transaction states or error codes. This module reads each driver's own
attributes, and never imports a driver.
"""
from __future__ import annotations

import contextlib
import hashlib
import inspect
import re
import sys
from typing import Any, Mapping


class Dialect:
    """Serves one transaction on a driver's own connection, without a pool's proxy."""

    def __init__(self, db: Any, driver: str) -> None:
        self.db, self.driver = db, driver
        self.module: Any = sys.modules[driver]

    def execute(self, *statement: Any) -> None:
        with contextlib.closing(self.db.cursor()) as cursor:
            cursor.execute(*statement)

    def in_transaction(self) -> bool:
        raise NotImplementedError

    def begin(self, name: str, token: int, idle_ms: int) -> None:
        """Begins the transaction, and passes the fence."""
        raise NotImplementedError

    def end(self, verb: str) -> None:
        """The verb is "commit" or "rollback"."""
        getattr(self.db, verb)()
        if self.in_transaction():  # With autocommit, some drivers ignore the method.
            self.execute(verb)

    def restore(self) -> None:
        """Restores the settings that begin() has changed."""

    def is_stale(self, error: Exception) -> bool:
        # The drivers for MariaDB and SQLite do not provide an SQLSTATE.
        return "the fencing token is too old" in str(error)

    def is_missing(self, error: Exception) -> bool:
        """Tells whether the statement's fence or savepoint does not exist."""
        raise NotImplementedError

    def is_rollback(self, error: Exception) -> bool:
        """Tells whether the database discards a transaction and its savepoints at this error."""
        return False

    def refuses_commit(self, error: Exception) -> bool:
        """Tells whether an error of COMMIT proves that nothing was committed."""
        return self.is_rollback(error)


class Postgresql(Dialect):
    _had_autocommit = False

    def execute(self, *statement: Any) -> None:
        if self.driver != "psycopg":
            super().execute(*statement)
            return
        # Prepared statements can fail behind PgBouncer, and the connection's cursor class may use
        # a parameter style other than %s.
        with self.module.Cursor(self.db) as cursor:
            cursor.execute(*statement, prepare=False)

    def in_transaction(self) -> bool:
        if self.driver == "pg8000":  # The attribute's name depends on the version.
            return bool(self.db.in_transaction if hasattr(self.db, "in_transaction")
                        else self.db._in_transaction)
        return self.db.info.transaction_status in (1, 2, 3)  # active, idle in one, or failed

    def begin(self, name: str, token: int, idle_ms: int) -> None:
        db = self.db
        if db.autocommit:
            if self.driver == "psycopg2" and {db.isolation_level, db.readonly,
                                              db.deferrable} != {None}:
                self.execute("BEGIN")  # Turning autocommit off would reset these on the server.
            else:
                self._had_autocommit, db.autocommit = True, False
        self.execute("CALL chubby.take_fence(%s::text, %s::bigint, %s::integer)",
                     (name, token, idle_ms))

    def restore(self) -> None:
        if self._had_autocommit:
            self.db.autocommit = True

    def _sqlstate(self, error: Exception) -> str:
        if error.args and isinstance(error.args[0], dict):  # pg8000
            return str(error.args[0].get("C"))
        return str(getattr(error, "sqlstate", None) or getattr(error, "pgcode", None))

    def is_stale(self, error: Exception) -> bool:
        return self._sqlstate(error) == "CHF01"

    def is_missing(self, error: Exception) -> bool:
        # These mean that there is no such schema, procedure, savepoint or transaction.
        return self._sqlstate(error) in ("3F000", "42883", "3B001", "25P01")

    def refuses_commit(self, error: Exception) -> bool:
        # These classes cover constraints, triggers, serialization failures and the idle timeout.
        return bool(re.match("(?!40003)(22|23|25|40|42|CH|P0)", self._sqlstate(error)))


class Mariadb(Dialect):
    # The user variables tell the fence which of the timeouts an earlier call has set.
    _SETTINGS = ("@@autocommit", "@@idle_write_transaction_timeout", "@@net_read_timeout",
                 "@@net_write_timeout", "@chubby_set_idle", "@chubby_set_read", "@chubby_set_write")
    _restore = _release = ""

    def _variables(self, *names: str) -> list[int]:
        """Returns -1 for a user variable that is not set."""
        with contextlib.closing(self.db.cursor()) as cursor:
            cursor.execute("SELECT " + ", ".join(f"IFNULL({name}, -1)" for name in names))
            row, = cursor.fetchall()
        return [int(value) for value in (row.values() if isinstance(row, Mapping) else row)]

    def in_transaction(self) -> bool:
        if self._variables("@@in_transaction") == [0]:
            return False
        try:  # The fence replaces the read-only transaction that it has left after an error.
            self.execute("ROLLBACK TO chubby_rejected")
        except self.module.Error:
            return True
        return False

    def begin(self, name: str, token: int, idle_ms: int) -> None:
        saved = dict(zip(self._SETTINGS, self._variables(*self._SETTINGS)))
        self._restore = "SET " + ", ".join(f"{key} = {value}" for key, value in saved.items())
        if saved["@@autocommit"]:
            # After an ignored deadlock error, later statements would commit without the fence.
            self.execute("SET autocommit = 0")
        self.execute("CALL chubby.take_fence(%s, %s, %s)", (name, token, idle_ms))
        # These named locks let the Go and Java clients evict this transaction.
        tag = f"chubby {hashlib.sha256(name.encode()).hexdigest()[:32]}"
        self._release = f"DO RELEASE_LOCK('{tag}'), RELEASE_LOCK('{tag} {token}')"
        try:
            self.execute(f"DO GET_LOCK('{tag} {token}', 0) AND GET_LOCK('{tag}', 0)")
        except self.module.NotSupportedError:  # Galera may not support named locks.
            self._release = ""

    def end(self, verb: str) -> None:
        if self._release:  # A process that is paused after its commit must not keep the locks.
            self.execute(self._release)
        self.execute(f"{verb} AND NO CHAIN NO RELEASE")

    def restore(self) -> None:
        if self._restore:
            self.execute(self._restore)

    def _has_code(self, error: Exception, *codes: int) -> bool:
        return isinstance(error, self.module.Error) and bool(error.args) and error.args[0] in codes

    def is_missing(self, error: Exception) -> bool:
        return self._has_code(error, 1049, 1305)  # database; procedure or savepoint

    def is_rollback(self, error: Exception) -> bool:
        # These are a snapshot conflict, a lock timeout, a full lock table and a deadlock.
        return self._has_code(error, 1020, 1205, 1206, 1213)


class Sqlite(Dialect):
    def in_transaction(self) -> bool:
        # With autocommit=False, a transaction is always open. Joining it is safe,
        # because SQLite's transactions are serializable.
        return bool(self.db.in_transaction) and getattr(self.db, "autocommit", None) is not False

    def begin(self, name: str, token: int, idle_ms: int) -> None:
        if not self.db.in_transaction:
            self.execute("BEGIN IMMEDIATE")
        self.execute("INSERT INTO chubby_fence VALUES (?, ?)", (name, token))

    def end(self, verb: str) -> None:
        if verb == "rollback" and not self.db.in_transaction:
            self.execute("BEGIN")  # With autocommit=False, rollback() needs a transaction.
        super().end(verb)

    def is_missing(self, error: Exception) -> bool:
        return str(error).startswith(("no such table", "no such savepoint"))

    def refuses_commit(self, error: Exception) -> bool:
        return isinstance(error, self.module.IntegrityError) or "database is locked" in str(error)


_DIALECTS = {"psycopg2": Postgresql, "psycopg": Postgresql, "pg8000": Postgresql,
             "pymysql": Mariadb, "MySQLdb": Mariadb, "sqlite3": Sqlite}
_ADVICE = "begin your own transaction with CALL chubby.take_fence(): see docs/python-fencing.md."


def dialect_of(connection: Any) -> Dialect:
    if getattr(connection, "async_", False) or any(
            inspect.iscoroutinefunction(getattr(connection, method, None))
            for method in ("commit", "close")):
        raise TypeError(f"fenced_transaction() cannot use an async connection. Instead, {_ADVICE}")
    if hasattr(connection, "cursor"):
        # A cursor leads through any proxy to the driver's connection. pg8000 calls it _c, and
        # warns about the standard attribute.
        with contextlib.closing(connection.cursor()) as cursor:
            db: Any = getattr(cursor, "_c", None) or getattr(cursor, "connection", None)
        for base in db.__class__.__mro__:
            driver = base.__module__.partition(".")[0]
            if driver == "psycopg" and getattr(db.pgconn, "pipeline_status", 0):
                raise ValueError("Pipeline mode would delay the fence's error. Enter the pipeline "
                                 "inside fenced_transaction().")
            if driver in _DIALECTS:
                return _DIALECTS[driver](db, driver)
    raise TypeError(f"fenced_transaction() needs a DB-API connection ({', '.join(_DIALECTS)}), not "
                    f"{type(connection).__module__}.{type(connection).__name__}. With other "
                    f"libraries, {_ADVICE}")
