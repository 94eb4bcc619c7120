#!/usr/bin/env python3
"""Deliveries into PostgreSQL: TLS, several hosts, rows that a table refuses, tables that refuse all rows, and corrected definitions.

It runs in a network that has only loopback.

usage: delivery_databases.py --bin DIR [--only WORD]"""
import contextlib
import json
import os
import pathlib
import re
import secrets
import subprocess
import unittest.mock

from cluster import Cluster, alone, arguments_of, expect, outer_address, run_all, wait_until
from delivery_trouble import Rig
from harness.postgres import Postgres, as_somebody, free_port
from tools import run_main


def make_certificate(database, name, address="127.0.0.1"):
    subprocess.run([*as_somebody(), "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout",
                    name + ".key", "-out", name + ".crt", "-days", "2", "-subj", "/CN=" + name, "-addext", f"subjectAltName=IP:{address}"],
                   check=True, capture_output=True, cwd=database.home)
    return os.path.join(database.home, name + ".crt")


def tls(rig, database):
    """The user `sealed` is let in by TLS only; `weir` either way."""
    own, other = make_certificate(database, "own"), make_certificate(database, "other")
    pathlib.Path(database.home, "data", "pg_hba.conf").write_text("hostssl all sealed 127.0.0.1/32 trust\nhost all weir 127.0.0.1/32 trust\n")
    for statement in ("CREATE USER sealed SUPERUSER", f"ALTER SYSTEM SET ssl_cert_file = '{own}'", f"ALTER SYSTEM SET ssl_key_file = '{own[:-3]}key'",
                      "ALTER SYSTEM SET ssl = on", "SELECT pg_reload_conf()",
                      "CREATE FUNCTION is_tls() RETURNS bool LANGUAGE sql AS 'SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()'",
                      "CREATE TABLE sealed (data text, tls bool DEFAULT is_tls())"):
        database.run(statement)
    wait_until(lambda: database.ask("SELECT is_tls()") == "t", 30, "the server does not offer TLS")
    here = f"127.0.0.1:{database.port}"
    rig.ctl("target", "create", "sealed", "--postgres", f"postgresql://weir@{here}/postgres")
    rig.deliver("sealed", ["by default"], "--target", "sealed", "--table", "sealed")
    rig.wait("sealed", lambda: database.ask("TABLE sealed"), "by default|t")
    for hosts, query, authority, said in ((here, "", None, ": ok"), (here, "?sslmode=allow", None, ": ok"), (here, "?sslmode=require", None, ": ok"),
                                          (here, "?sslmode=disable", None, "no pg_hba.conf entry"), (here, "", own, ": ok"),
                                          (here, "", other, "certificate verify failed"), (here, "?sslmode=verify-full", None, "certificate"),
                                          (f"localhost:{database.port}", "", own, "does not match host name"),
                                          (f"localhost:{database.port}", "?sslmode=verify-ca", own, ": ok"),
                                          (f"127.0.0.1:{free_port()},{here}", "?sslmode=require&target_session_attrs=read-write", None, ": ok")):
        rig.ctl("target", "update", "sealed", "--postgres", f"postgresql://sealed@{hosts}/postgres{query}",
                *(("--authority", authority) if authority else ("--unset", "ca-file")))
        got = rig.ctl("test", "sealed", check=False).stdout
        expect(said in got, f"{hosts}{query} with {authority}: {got}")
    rig.put("sealed", ["to the second host"])
    rig.wait("sealed", lambda: database.ask("SELECT count(*) FROM sealed WHERE tls"), "2")
    said = rig.ctl("target", "update", "sealed", "--postgres", f"postgresql://sealed@{here}/postgres?sslmode=yes", check=False)
    expect(said.returncode != 0 and "verify-full" in said.stderr, said)


def tls_by_default(rig, _):
    """Another machine gets nothing until it has proved its name, or the URL says otherwise."""
    def tested(query=""):
        rig.ctl("target", "update", "far", "--postgres", far.url + query)
        return rig.ctl("test", "far", check=False).stdout

    def present(certificate):
        for setting in (f"ssl_cert_file = '{certificate}'", f"ssl_key_file = '{certificate[:-3]}key'", "ssl = on"):
            far.run(f"ALTER SYSTEM SET {setting}")
        far.run("SELECT pg_reload_conf()")

    with contextlib.closing(Postgres(outer_address())) as far:
        misnamed, proper = make_certificate(far, "misnamed"), make_certificate(far, "proper", far.host)
        far.run("CREATE TABLE far (data text)")
        rig.ctl("target", "create", "far", "--postgres", far.url)
        rig.deliver("far", ["secret"], "--target", "far", "--table", "far")
        rig.waits("far", "the server has no TLS")
        expect("?sslmode=disable" in tested(), tested())
        present(proper)
        rig.waits("far", "cannot be verified")
        expect("--ca-file, or add ?sslmode=require" in tested() and far.ask("TABLE far") == "", tested())
        trusted = pathlib.Path(far.home, "trusted.pem")
        trusted.write_text(pathlib.Path(misnamed).read_text() + pathlib.Path(proper).read_text())
        with unittest.mock.patch.dict(os.environ, SSL_CERT_FILE=str(trusted)):
            rig.kill_worker()
        rig.wait("far", lambda: far.ask("TABLE far"), "secret")
        present(misnamed)
        rig.ctl("target", "update", "far", "--max-connections", "7")  # so that no connection is reused
        wait_until(lambda: "for another name" in tested(), 30, tested)
        for mode in "require", "disable":
            expect(": ok" in tested(f"?sslmode={mode}"), mode)
        rig.ctl("delete", "far")
    rig.kill_worker()


def refused_rows(rig, database):
    """Each goes to the backup alone, whatever refuses it. A row may refer to a later one."""
    database.run("""CREATE TABLE posts (id int PRIMARY KEY, parent int REFERENCES posts DEFERRABLE INITIALLY DEFERRED, url text, query tsquery);
        CREATE INDEX ON posts (url);
        CREATE FUNCTION check_post() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
            IF new.id = 13 THEN RAISE EXCEPTION 'unlucky'; END IF;
            IF new.id = 14 THEN RAISE EXCEPTION 'a code of its own' USING ERRCODE = 'U0001'; END IF;
            RETURN new; END $$;
        CREATE TRIGGER checked BEFORE INSERT ON posts FOR EACH ROW EXECUTE FUNCTION check_post()""")
    bad = [{"id": 11, "parent": 99}, {"id": 12, "url": secrets.token_hex(3000)}, {"id": 13}, {"id": 14}, {"id": 15, "query": "a & &"}]
    rig.deliver("posts", [{"id": 1, "parent": 2}, *bad[:2], "", {"id": 2, "parent": 3}, *bad[2:], {"id": 3}], "--target", "db", "--table", "posts",
                "--columns", "id int, parent int, url string, query string", "--backup", "lake")
    rig.wait("posts", lambda: (database.ask("SELECT id FROM posts ORDER BY id").split(), rig.errors("posts")),
             (["1", "2", "3"], sorted(map(json.dumps, bad))))
    log = pathlib.Path(database.home, "log").read_text()
    expect("SET LOCAL lock_timeout" in log and not re.search(r"(statement:|;) SET (?!LOCAL|CONSTRAINTS)", log), "a setting outlives its transaction")


def table_in_trouble(rig, database):
    """What would refuse every row backs none up: the rows wait, and come when the table is mended."""
    database.run("""CREATE TABLE stock (id int);
        CREATE FUNCTION closed() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'stocktaking'; END $$;
        CREATE FUNCTION broken() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM nothing(); RETURN new; END $$""")
    rig.deliver("stock", [], "--target", "db", "--table", "stock", "--columns", "id int", "--backup", "lake")
    for count, (change, said, mend) in enumerate((
            ("ALTER TABLE stock ADD place text NOT NULL", '"place" of stock is NOT NULL', "ALTER TABLE stock ALTER place SET DEFAULT ''"),
            ("CREATE TRIGGER t BEFORE INSERT ON stock EXECUTE FUNCTION closed()", "stocktaking", "DROP TRIGGER t ON stock"),
            ("CREATE TRIGGER t BEFORE INSERT ON stock FOR EACH ROW EXECUTE FUNCTION broken()", "SQLSTATE 42883", "DROP TRIGGER t ON stock")), 1):
        database.run(change)
        rig.put("stock", [{"id": count}])
        rig.waits("stock", said)
        expect(said in rig.ctl("test", "stock", check=False).stdout or count == 3, f"the test does not find: {change}")
        database.run(mend)
        rig.wait("stock", lambda: (database.ask("SELECT count(*) FROM stock"), rig.errors("stock")), (str(count), []))
    database.run("CREATE TABLE mixed (id int, place text NOT NULL)")  # the first failure is a row's own
    rig.deliver("mixed", [{"id": "one"}, {"id": "2"}], "--target", "db", "--table", "mixed", "--columns", "id string", "--backup", "lake")
    rig.waits("mixed", '"place" of mixed is NOT NULL')
    database.run("ALTER TABLE mixed ALTER place SET DEFAULT ''")
    rig.wait("mixed", lambda: (database.ask("SELECT id FROM mixed"), rig.errors("mixed")), ("2", ['{"id": "one"}']))


def corrected(rig, database):
    """A wrong table, column and type, one after another and without a backup; then a constraint that is dropped."""
    database.run("CREATE TABLE orders (id text CONSTRAINT short CHECK (length(id) < 5))")
    rig.deliver("orders", [{"id": 1}, "", {"id": "two"}], "--target", "db", "--table", "oders", "--columns", "id int, more int")
    rig.waits("orders", '"oders" does not exist')
    expect('"oders" does not exist' in rig.ctl("test", "orders", check=False).stdout, "the test does not find the table")
    rig.kill_worker()
    rig.ctl("update", "orders", "--table", "orders", "--columns", "id string, more int")
    rig.waits("orders", '"more"')
    expect('"more"' in rig.ctl("test", "orders", check=False).stdout, "the test does not find the column")
    rig.ctl("update", "orders", "--columns", "id string")

    def rows():
        return database.ask("SELECT id FROM orders ORDER BY id").split()
    rig.wait("orders", rows, ["1", "two"])
    rig.put("orders", [{"id": "three"}, {"id": "four"}])
    rig.wait("orders", rows, ["1", "four", "two"])
    database.run("ALTER TABLE orders DROP CONSTRAINT short")
    rig.cluster.run("weirctl", "rejected", "retry", "--delivery", "orders")
    rig.wait("orders", rows, ["1", "four", "three", "two"])


def failing_commits(rig, database):
    """--retry ends them, too."""
    database.run("""CREATE TABLE late (data text);
        CREATE TABLE notes (id int PRIMARY KEY, parent int REFERENCES notes DEFERRABLE);
        CREATE FUNCTION defer() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
            SET CONSTRAINTS ALL DEFERRED; INSERT INTO notes VALUES (1, 2); RETURN new; END $$;
        CREATE TRIGGER t BEFORE INSERT ON late FOR EACH ROW EXECUTE FUNCTION defer()""")
    rig.deliver("late", ["one"], "--target", "db", "--table", "late", "--backup", "lake", "--retry", "1s")
    rig.wait("late", lambda: (database.ask("TABLE late"), rig.errors("late")), ("", ["one"]))


def crash_in_a_commit(rig, database):
    """The commit waits at a gate until the worker is dead."""
    def counts():
        found = rig.cluster.json("weirctl", "delivery", "describe", "gated")["counts"]
        return found["delivered"], found["rejected"]
    database.run("""CREATE TABLE gated (id int CHECK (id > 0)); CREATE TABLE gate (id int);
        CREATE FUNCTION put_off() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN SET CONSTRAINTS ALL DEFERRED; RETURN new; END $$;
        CREATE FUNCTION pass_gate() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
            WHILE NOT EXISTS (TABLE gate) LOOP PERFORM pg_sleep(0.2); END LOOP; RETURN new; END $$;
        CREATE TRIGGER t BEFORE INSERT ON gated FOR EACH ROW EXECUTE FUNCTION put_off();
        CREATE CONSTRAINT TRIGGER u AFTER INSERT ON gated DEFERRABLE FOR EACH ROW EXECUTE FUNCTION pass_gate()""")
    rig.deliver("gated", [{"id": n} for n in (1, -2, 3, "four", 5)], "--target", "db", "--table", "gated", "--columns", "id int", "--backup", "lake")
    wait_until(lambda: database.ask("SELECT query FROM pg_stat_activity WHERE wait_event = 'PgSleep'") == "COMMIT", 30, "no commit waits")
    rig.cluster.local("kill", "delivery-1")
    database.run("INSERT INTO gate VALUES (1)")
    wait_until(lambda: database.ask("SELECT count(*) FROM gated") == "3", 30, "the commit does not end")
    rig.cluster.local("start", "delivery-1")
    rig.wait("gated", counts, (3, 2))


def main():
    arguments = arguments_of(__doc__, "--only")
    alone()
    with Cluster(arguments.bin, controllers=1, deliveries=1) as cluster, contextlib.closing(Postgres()) as database:
        rig = Rig(cluster)
        database.run("ALTER USER weir SET log_statement = 'all'")
        rig.ctl("target", "create", "db", "--postgres", f"postgresql://weir@127.0.0.1:{database.port}/postgres")
        cases = [("sslmode means what libpq says", tls), ("another machine needs a certificate", tls_by_default),
                 ("refused rows go to the backup alone", refused_rows),
                 ("a table's trouble is no fault of the rows", table_in_trouble), ("a corrected definition reaches the rows that wait", corrected),
                 ("commits that fail are given up", failing_commits), ("rejected rows count after a crash in their commit", crash_in_a_commit)]
        return run_all([(name, lambda case=case: case(rig, database)) for name, case in cases], arguments.only)


if __name__ == "__main__":
    run_main(main)
