"""`chubby fence install` with the URLs of drivers. fences_test.py has the servers."""
import contextlib
import json
import os
import pathlib
import sqlite3
import subprocess
import sys
import tempfile

from lib.cases import case
from lib.cell import CHUBBY

# It stands in for each client, and prints what it was given.
CLIENT = f"""#!{sys.executable} -IS
import json, os, sys
password = [os.environ.get(x) for x in ("PGPASSWORD", "MYSQL_PWD", "REDISCLI_AUTH")]
json.dump([" ".join(sys.argv[1:]), "".join(filter(None, password))], sys.stderr)
"""
PG = "fallback_application_name='chubby' "
PRIMARY = " target_session_attrs='read-write'"
LOAD = " -x FUNCTION LOAD REPLACE"
# Each URL has the password s3cr, and the arguments of its client end with these words.
ACCEPTED = (
    ("postgresql+psycopg2://u:s3cr@h/d", PG + "user='u' host='h' dbname='d'"),
    ("POSTGRES://u:s3cr@a:1,[::1]:2,c/d", "host='a,::1,c' port='1,2,' dbname='d'" + PRIMARY),
    ("postgis://u:s3cr@a,b/d", "host='a,b' dbname='d'" + PRIMARY),
    ("postgresql+psycopg://u:s3cr@/d?host=a:1&host=b:2",
     "host='a,b' port='1,2' dbname='d'" + PRIMARY),
    ("postgresql+asyncpg://u:s3cr@/d?host=/run/a:b&ssl=require",
     "host='/run/a:b' sslmode='require'"),
    ("postgresql://u:s3cr@h/d?schema=public&pgbouncer=true&connect_timeout=3&ssl=true",
     "dbname='d' connect_timeout='3' sslmode='require'"),
    ("jdbc:postgresql://h/d?user=u@x&Password=s3cr&ssl=true&currentSchema=a",
     PG + "user='u@x' host='h' dbname='d' sslmode='verify-full'"),
    ("jdbc:postgresql://h?pwd=s3cr&sslMode=verify-ca&ssl=true", "host='h' sslmode='verify-ca'"),
    ("mysql+pymysql://u:s3cr@/d?charset=utf8mb4&unix_socket=/s",
     "--user=u --host=localhost --database=d --socket=/s"),
    ("mysql2://u:s3cr@h?pool=5&ssl_ca=/ca", "--ssl-verify-server-cert --ssl-ca=/ca"),
    ("jdbc:mysql://h?user=u&password=s3cr&useSSL=false&serverTimezone=UTC", "--user=u --host=h"),
    ("mysql://u:s3cr@h?ssl-mode=REQUIRED", "--host=h --ssl-verify-server-cert=1"),
    ("postgresql+psycopg2://u:s3cr@h?options=-c+a%3D%2B1&application_name=a+b",
     "options='-c a=+1' application_name='a b'"),
    ("postgresql://u+v:s3cr@h?options=-c+TimeZone=GMT+1+-c+a=b&application_name=a+b",
     "user='u+v' host='h' options='-c TimeZone=GMT+1 -c a=b' application_name='a+b'"),
    ("postgres://u:s3cr@h?statement_timeout=5&app.tenant=1&defaultRowFetchSize=9&ssl=0"
     "&tcp_user_timeout=7&require_auth=md5", "host='h' tcp_user_timeout='7' require_auth='md5'"),
    ("jdbc:postgresql://h?password=s3cr&ssl=1", "sslmode='verify-full'"),
    ("mysql://u:s3cr@h?ssl=0&useSSL=No&tls=off" + "&multiStatements=true" * 30, "--host=h"),
    ("mysql://u:s3cr@h?tls=1&sql_mode=ANSI", "--host=h --ssl-verify-server-cert=1"),
    ("redis://s3cr@h?ssl=0&client_name=a&dial_timeout=3", "-e -h h" + LOAD),
    ("redis://s3cr@h?ssl=1", "-e -h h --tls" + LOAD),
    ("redis://s3cr@h", "-e -h h" + LOAD),
    ("redis://u@h?password=s3cr&db=2&ssl=true", "-e --user u -h h --tls" + LOAD),
    ("rediss://:s3cr@h/0?ssl_cert_reqs=CERT_NONE", "--tls -e -h h --insecure" + LOAD),
    ("rediss://:s3cr@h?ssl_cert_reqs=required&ssl_ca_certs=/ca", "-h h --cacert /ca" + LOAD),
    ("redis+socket://:s3cr@/run/s?virtual_host=1", "-s /run/s -e" + LOAD),
    ("unix:///run/s?password=s3cr", "-s /run/s -e" + LOAD))
REFUSED = (
    ("redis+sentinel://:s3cr@h/name", "driver"), ("mysql+srv://u:s3cr@h", "driver"),
    ("mysql://u:s3cr@a,b/d", "only the primary"), ("redis://:s3cr@a:1,b:2", "each primary"),
    ("jdbc:postgresql://h/d;user=u;password=s3cr", "first parameter"),
    ("postgresql://h/d&password=s3cr", "first parameter"),
    ("postgresql://h?sslmode=require?password=s3cr", "first parameter"),
    ("redis://h,password=s3cr", "first parameter"), ("jdbc:mysql://u:1/s3cr@h", "%2F"),
    ("jdbc:postgresql://h?sslFactory=s3cr", "leave out"), ("postgres://a:1,b:s3cr", "port"),
    ("redis://h?insecure=no", "parameters"), ("unix://s3cr", "absolute path"),
    ("mysql://u:" + "s3cr" * 501 + "@h", "2000 bytes"), ("postgres://u:s3cr@h/d\r", "line break"),
    ("mysql://h?socketFactory=s3cr", "parameters"), ("mysql://h?tls_version=s3cr", "parameters"),
    ("redis://h?master_name=s3cr", "parameters"), ("mysql://h?sokcet=s3cr", "parameters"),
    ("jdbc:s3cr", "needs"), ("host=h password=s3cr", "needs"))


def install(url, status=0, **how):
    r = subprocess.run([CHUBBY, "fence", "install", url], capture_output=True, text=True,
                       timeout=60, **how)
    assert r.returncode == status, (url, r)
    return r.stderr


@case
def drivers():
    """a driver's URL means the same to the client, or is refused; no password is an argument"""
    with tempfile.TemporaryDirectory() as room:
        for name in "psql", "mariadb", "redis-cli":
            pathlib.Path(room, name).write_text(CLIENT)
            os.chmod(f"{room}/{name}", 0o755)
        env = {"PATH": room}
        for url, wanted in ACCEPTED:
            arguments, password = json.loads(install(url, env=env))
            assert arguments.endswith(wanted) and "s3cr" not in arguments, (url, arguments)
            assert password == "s3cr", url
        for word, wanted in ("u", "-e --user u -h h"), ("s3cr", "-e -h h"):
            said = install(f"redis://{word}@h", env=dict(env, REDISCLI_AUTH="s3cr"))
            assert json.loads(said) == [wanted + LOAD, "s3cr"]
        for scheme, name in ("mysql", "a b"), ("mysql+pymysql", "c+d"):
            pathlib.Path(room, name).touch()
            said = install(f"{scheme}://?socket={room}/{name.replace(' ', '+')}", env=env)
            assert json.loads(said)[0].endswith(f"--socket={room}/{name}"), said
        for url, words in REFUSED:
            said = install(url, 64, env=env)
            assert words in said and "s3cr" not in said, (url, said)


def fenced(path):
    """Returns whether the database has a fence, and leaves it empty."""
    with contextlib.closing(sqlite3.connect(path)) as db:
        found = db.execute("SELECT 1 FROM sqlite_master WHERE name = 'chubby_fence'").fetchall()
    path.write_bytes(b"")
    return bool(found)


@case
def sqlite_new():
    """sqlite:///DIR/FILE creates a database if only the absolute reading has a directory"""
    with tempfile.TemporaryDirectory() as room:
        new = pathlib.Path(room, "new.db")
        for here in room, "/":
            assert "new database" in install(f"sqlite://{new}", cwd=here) and fenced(new)
            new.unlink(missing_ok=True)
        for url in f"sqlite:///{new.parent.name}.db", f"sqlite://{room}/absent/new.db":
            assert "no file" in install(url, 64, cwd=room)


@case
def sqlite():
    """a URL with several readings goes to the one database that exists, and makes none"""
    with tempfile.TemporaryDirectory() as room:
        # Whichever way a URL is read, it stays within the room.
        project, absolute = pathlib.Path(room, "project"), pathlib.Path(room, "a b.db")
        relative = pathlib.Path(f"{project}{absolute}")
        relative.parent.mkdir(parents=True)
        both = f"sqlite://{absolute}"
        for url in both, "sqlite::memory:", "sqlite:a.db?mode=rwc", "sqlite:file:a.db":
            assert "no file" in install(url, 64, cwd=project)
        assert not [x for x in pathlib.Path(room).rglob("*") if x.is_file()]
        relative.touch()
        inner = str(absolute)[1:]
        for url in (both, f"sqlite+aiosqlite://{absolute}?timeout=5", both.replace(" ", "%20"),
                    f"sqlite://{inner}", f"jdbc:sqlite:{inner}?journal_mode=WAL",
                    f"sqlite3:{inner}", f"sqlite:file:{inner}", f"sqlite:///{relative}"):
            assert install(url, cwd=project) == "" and fenced(relative), url
        assert not absolute.exists()
        assert "new database" in install(f"sqlite:///{absolute}", cwd=project) and fenced(absolute)
        assert "both exist" in install(both, 64, cwd=project)
        install(both, cwd="/")  # both readings are one file
        assert fenced(absolute)
        relative.unlink()
        install(both, cwd=project)
        assert fenced(absolute) and not relative.exists()
