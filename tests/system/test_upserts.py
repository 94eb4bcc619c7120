"""Deliveries with unique keys into a real PostgreSQL."""
import base64
import contextlib
import itertools
import json
import pathlib
import random
import shutil

import pytest

from delivery_trouble import Rig, Store
from harness import wait_for
from harness.base import expect_throughout
from harness.postgres import Postgres
from harness.results import lose_results

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1)
GONE = {"__deleted": True}
NUMBERS = itertools.count()


@pytest.fixture(scope="module")
def database():
    with contextlib.closing(Postgres()) as server:
        server.run("""CREATE EXTENSION citext; CREATE DOMAIN code AS varchar(3); CREATE TYPE mood AS ENUM ('ok'); CREATE TYPE pair AS (a int, b text);
            CREATE COLLATION caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false)""")
        yield server


@pytest.fixture(scope="module")
def rig(cluster, database):
    made = Rig(cluster)
    made.ctl("target", "create", "db", "--postgres", database.url)
    (file := pathlib.Path(cluster.dir, "no-directory")).touch()
    made.ctl("target", "create", "broken", "--folder", str(file))  # as a backup, it holds up a window that has rejected a record
    return made


class Table:
    """A stream, a delivery and a table of one name."""

    def __init__(self, rig, database):
        self.rig, self.database, self.name = rig, database, f"t{next(NUMBERS)}"
        self.target = "db"

    def use_own_role(self):
        """It has the table's name, and is neither its owner nor a superuser."""
        self.sql("CREATE ROLE $t LOGIN IN ROLE pg_read_all_data, pg_write_all_data; GRANT CREATE ON SCHEMA public TO $t")
        self.target = self.name
        self.rig.ctl("target", "create", self.target, "--postgres", self.database.url.replace("weir@", f"{self.name}@"))

    def sql(self, statements):
        return self.database.ask(statements.replace("$t", self.name))

    def deliver(self, columns, records, keys="id", options=("--backup", "lake"), **more):
        options += ("--unique-keys", keys) if keys else ()
        self.rig.deliver(self.name, records, "--target", self.target, "--table", self.name, "--columns", columns, *options, **more)

    def put(self, *records):
        self.rig.put(self.name, records)

    def ctl(self, verb, *words, check=True):
        return self.rig.ctl(verb, self.name, *words, check=check)

    def rows(self):
        return [tuple(row.values()) for row in self.database.rows(f"TABLE {self.name} ORDER BY 1")]

    def counted(self, total):
        def counts():
            found = json.loads(self.ctl("describe", "--json").stdout)["counts"]
            return found["delivered"] + found["rejected"] >= total and (found["delivered"], found["rejected"])
        return wait_for(f"{total} records are counted", 40, counts)

    def becomes(self, rows, rejected=()):
        self.rig.wait(self.name, lambda: (self.rows(), self.rig.errors(self.name)), (rows, sorted(map(json.dumps, rejected))))


@pytest.fixture
def table(rig, database):
    return Table(rig, database)


def test_replace_and_delete(table):
    table.sql("CREATE TABLE $t (id int PRIMARY KEY, v text DEFAULT 'none', note text); INSERT INTO $t SELECT generate_series(1, 5), 'old', 'kept'")
    table.deliver("id int, v string", [{"id": 1, "v": "a"}, {"id": 1, "v": "b", "__deleted": "false"}, {"id": 2, **GONE}, {"id": 2, "v": None}, {"id": 3},
                                       {"id": 4, "v": "a"}, {"id": 4, **GONE}, {"id": 9, **GONE}, {"v": "no key"}])
    table.rig.cluster.run("weir", "put", table.name, "--key", "5", stdin="null\n")
    table.becomes([(1, "b", "kept"), (2, None, None), (3, "none", "kept")], [{"v": "no key"}])
    assert table.counted(10) == (9, 1)
    assert "__deleted" not in table.ctl("describe").stdout


def test_only_keys_with_odd_names_in_partitions(table):
    table.sql('CREATE TABLE $t (n int, "Order $1" text, PRIMARY KEY (n, "Order $1")) PARTITION BY LIST (n); CREATE TABLE $t_1 PARTITION OF $t DEFAULT')
    one, other = ({"n": 1, "Order $1": text} for text in "ab")
    table.deliver("n int, `Order $1` string", [one, other, one, other | GONE, None], "Order $1,N")
    table.becomes([(1, "a")], [None])


def test_values_are_those_of_inserts(rig, database):
    cases = {"text": ["", "NULL", "\\N", ' a,"b"\t{\\}\r\né ', "a\0b"], "varchar(3)": ["abc", "abcd"], "char(3)": ["ab", "abcd"], "code": ["abc", "abcd"],
             "numeric(4,2)": [1.005, 100], "bit(3)": ["101", "1"], "jsonb": [{"a": ['"\\']}, "text"], "json": [[1]], "int[]": [[[1], [None]], [], ["x"]],
             "varchar(2)[]": [['"\\'], ["abc"]], "code[]": [["abcd"]], "box": ["(1,1),(0,0)"], "mood": ["ok", "no"], "pair": ["(1,a)"], "bytea": ["\\x00ff"],
             "tsquery": ["a & b", "a & &"], "timestamp(0)": ["2026-01-01T01:00:00.6+02:00"], "interval day": ["3"], "interval": ["3"], "bool": [True, "?"]}
    values = [(f"c{i}", value) for i, some in enumerate(cases.values()) for value in some]
    records, results = [{"id": n, column: value} for n, (column, value) in enumerate(values)], []
    for keys in ("id", None):
        table = Table(rig, database)
        table.sql(f"CREATE TABLE $t (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, {', '.join(f'c{i} {kind}' for i, kind in enumerate(cases))})")
        table.deliver("id int, " + ", ".join(f"c{i} string" for i in range(len(cases))), records, keys)
        results.append((table.counted(len(records)), table.rows(), rig.errors(table.name)))
    assert results[0] == results[1]
    assert results[0][0][1] == 12


@pytest.mark.parametrize("keys", ["id", None])
def test_elements_of_arrays_follow_the_rules_for_strings(table, keys):
    table.sql("CREATE TABLE $t (id int PRIMARY KEY, times timestamp[], days date[], docs jsonb[])")
    given, in_utc = "2026-02-01T01:00:00+02:00", "2026-01-31T23:00:00"
    good = [{"id": 1, "times": [given, None], "days": ["2026-02-01"], "docs": ["123", 123]}, {"id": 2, "times": f"{{{given},NULL}}"}]
    ambiguous = [{"id": 3, "days": ["01/02/2026"]}, {"id": 4, "days": "{01/02/2026}"}]
    table.deliver("id int, times string, days string, docs string", good + ambiguous, keys)
    table.becomes([(1, [in_utc, None], ["2026-02-01"], ["123", 123]), (2, [in_utc, None], None, None)], ambiguous)


@pytest.mark.parametrize("kind, spellings", [("citext", ("a{}", "A{}")), ("text COLLATE caseless", ("a{}", "A{}")), ("numeric(4,1)", ("{}", "{}.01")),
                                             ("char(5)", ("{}", "{} "))])
def test_the_server_decides_which_keys_are_equal(table, kind, spellings):
    table.sql(f"CREATE TABLE $t (v int, id {kind} PRIMARY KEY)")
    first, second = ([{"id": spelling.format(n)} for n in range(3)] for spelling in spellings)
    table.deliver("id string, v int", [first[0] | GONE, second[0] | {"v": 1}, first[1] | {"v": 2}, second[1] | GONE])
    assert table.counted(4) == (4, 0)
    table.put(first[2] | {"v": 3}, second[2] | {"v": 4})
    assert table.counted(6) == (6, 0)
    assert [row[0] for row in table.rows()] == [1, 4]


def test_a_long_key_deletes_no_other_row(table):
    table.sql("CREATE TABLE $t (id varchar(2) PRIMARY KEY)")
    table.deliver("id string", [{"id": "ab"}, {"id": "abc", **GONE}])
    table.becomes([("ab",)])


def test_constraints_between_rows(table):
    table.sql("""CREATE TABLE $t (id int PRIMARY KEY, parent int REFERENCES $t ON DELETE CASCADE, mail text UNIQUE);
        INSERT INTO $t VALUES (1, NULL, NULL), (2, 1, NULL), (3, 2, 'c')""")
    table.deliver("id int, parent int, mail string", [{"id": 2}, {"id": 1, **GONE}, {"id": 1}])
    table.becomes([(1, None, None), (2, None, None), (3, 2, "c")])
    table.put({"id": 3, **GONE}, {"id": 4, "mail": "c"}, orphan := {"id": 4, "parent": 9})
    table.becomes([(1, None, None), (2, None, None), (4, None, "c")], [orphan])


def test_rejected_changes_return_only_in_order(table):
    table.sql("CREATE TABLE $t (id int PRIMARY KEY, v int CONSTRAINT positive CHECK (v > 0))")
    bad = [{"id": 1, "v": -1}, {"id": 2, "v": -2}]
    table.deliver("id int, v int", [{"id": 1, "v": 1}, *bad])
    table.becomes([(1, 1)], bad)
    table.put({"id": 2, "v": 2})
    table.sql("ALTER TABLE $t DROP CONSTRAINT positive")
    refused = table.ctl("redrive", check=False)
    assert refused.returncode != 0 and "rewind" in refused.stderr
    table.ctl("rewind", "--from", "trim-horizon")
    table.becomes([(1, -1), (2, 2)], bad)


def test_a_correction_brings_no_old_change_back(table, subscribers):
    def respond(request):
        return 200, {"records": [record | {"result": "ProcessingFailed" if b"old" in base64.b64decode(record["data"]) and is_picky else "Ok"}
                                 for record in request.json()["records"]]}
    is_picky = True
    table.sql("CREATE TABLE $t (id int PRIMARY KEY, v text)")
    table.rig.ctl("target", "create", "picky", "--function", subscribers(respond).url)
    table.deliver("id int, v string", [{"id": 1, "v": "old"}, {"id": 1, "v": "new"}], options=("--through", "picky", "--backup", "broken"))
    table.rig.waits(table.name, "no-directory")
    is_picky = False
    table.ctl("update", "--backup", "lake")
    table.becomes([(1, "new")])


@pytest.mark.parametrize("first, second", [("odd", "even"), ("even", "odd")])
def test_a_repaired_function_loses_no_row(table, subscribers, first, second):
    def respond(request):
        return 200, {"records": [record | {"result": "ProcessingFailed" if b"odd" in base64.b64decode(record["data"]) and is_picky else "Ok"}
                                 for record in request.json()["records"]]}
    is_picky = True
    table.sql("CREATE TABLE $t (id int, v text)")
    table.rig.ctl("target", "create", table.name, "--function", subscribers(respond).url)
    table.deliver("id int, v string", [{"id": 1, "v": first}, {"id": 2, "v": second}], keys=None, options=("--through", table.name))
    assert table.counted(2) == (1, 1)
    is_picky = False
    for verb, worker in itertools.product(("kill", "start"), table.rig.cluster.workers("delivery")):
        table.rig.cluster.local(verb, worker)
    table.rig.cluster.run("weirctl", "rejected", "retry", "--delivery", table.name)
    table.becomes([(1, first), (2, second)])


@pytest.mark.parametrize("is_repaired", [False, True])
@pytest.mark.parametrize("is_lost", [False, True])
def test_errors_that_have_moved_outlive_a_crash(table, subscribers, is_repaired, is_lost):
    """They move from an endpoint to a table. Alone, they stay errors, since later changes are delivered."""
    def respond(request):
        return 200, {"records": [record | {"result": "ProcessingFailed" if b"odd" in base64.b64decode(record["data"]) and is_picky else "Ok"}
                                 for record in request.json()["records"]]}
    is_picky, rig, name = True, table.rig, table.name
    endpoint = subscribers(lambda request: (200, {"requestId": request.json()["requestId"], "timestamp": 1}))
    table.sql("CREATE TABLE $t (id int PRIMARY KEY, v text)")
    rig.ctl("target", "create", f"{name}-function", "--function", subscribers(respond).url)
    rig.ctl("target", "create", f"{name}-endpoint", "--http", endpoint.url)
    rig.deliver(name, [odd := {"id": 1, "v": "odd"}, {"id": 2, "v": "even"}], "--target", f"{name}-endpoint", "--through", f"{name}-function",
                "--backup", "broken")
    rig.waits(name, "no-directory")
    is_picky = not is_repaired
    table.ctl("update", "--target", "db", "--table", name, "--columns", "id int, v string", "--unique-keys", "id")
    wait_for("the errors move", 40, lambda: any(f"{name}, shardId-000000000000: pending records move" in rig.cluster.log(worker)
                                                for worker in rig.cluster.workers("delivery")))
    rig.cluster.local("kill", "delivery-1")
    if is_lost:
        lose_results(rig.cluster)
    rig.cluster.local("start", "delivery-1")
    table.ctl("update", "--backup", "lake")
    if is_repaired and is_lost:
        table.becomes([(1, "odd"), (2, "even")])
    else:
        table.becomes([], [odd])


ODD, EVEN, BAD = {"id": 1, "v": "odd"}, {"id": 2, "v": "even"}, {"id": 4, "v": "bad"}


def picky_function(table, subscribers):
    """Creates a target of the table's name, which fails the records in the list that is returned."""
    def respond(request):
        return 200, {"records": [record | {"result": "ProcessingFailed" if json.loads(base64.b64decode(record["data"])) in failing else "Ok"}
                                 for record in request.json()["records"]]}
    failing = [ODD]
    table.rig.ctl("target", "create", table.name, "--function", subscribers(respond).url)
    return failing


def kill_during_commit(table, subscribers, records):
    """Then repairs the function. The commit waits for a row in $t_gate."""
    failing = picky_function(table, subscribers)
    table.sql("""CREATE TABLE $t (id int, v text CHECK (v <> 'bad')); CREATE TABLE $t_gate (id int);
        CREATE FUNCTION $t_defer() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN SET CONSTRAINTS ALL DEFERRED; RETURN new; END $$;
        CREATE FUNCTION $t_wait() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
            WHILE NOT EXISTS (TABLE $t_gate) LOOP PERFORM pg_sleep(0.2); END LOOP; RETURN new; END $$;
        CREATE TRIGGER t BEFORE INSERT ON $t FOR EACH ROW EXECUTE FUNCTION $t_defer();
        CREATE CONSTRAINT TRIGGER u AFTER INSERT ON $t DEFERRABLE FOR EACH ROW EXECUTE FUNCTION $t_wait()""")
    table.deliver("id int, v string", records, keys=None, options=("--through", table.name, "--backup", "lake"))
    wait_for("a commit waits", 30, lambda: table.sql("SELECT query FROM pg_stat_activity WHERE wait_event = 'PgSleep'") == "COMMIT")
    table.rig.cluster.local("kill", "delivery-1")
    lose_results(table.rig.cluster)
    failing.clear()


def test_a_repaired_function_repeats_no_row(table, subscribers):
    kill_during_commit(table, subscribers, [ODD, EVEN, BAD])
    table.rig.cluster.local("start", "delivery-1")
    wait_for("the repetition waits too", 60,
             lambda: table.sql("SELECT count(*) FROM pg_stat_activity WHERE wait_event IN ('PgSleep', 'transactionid')") == "2")
    table.sql("INSERT INTO $t_gate VALUES (1)")
    table.put({"id": 3, "v": "later"})
    assert (table.counted(4), table.rows()) == ((2, 2), [(2, "even"), (3, "later")])
    table.becomes([(2, "even"), (3, "later")], [ODD, BAD])


def test_a_repaired_function_loses_no_row_of_release_1_0(table, subscribers):
    """That release writes no mark with the number 9, and stores errors after the commit."""
    kill_during_commit(table, subscribers, [ODD, EVEN])
    table.sql("INSERT INTO $t_gate VALUES (1)")
    wait_for("the commit ends", 30, table.rows)
    table.sql("DELETE FROM weir_delivery WHERE id LIKE '%/9' AND xmin::text::bigint = (SELECT max(xmin::text::bigint) FROM weir_delivery)")
    shutil.rmtree(table.rig.lake / f"{table.name}-errors")
    table.rig.cluster.local("start", "delivery-1")
    assert table.counted(2) == (0, 2)
    table.put({"id": 3, "v": "later"})
    table.becomes([(2, "even"), (3, "later")], [ODD, EVEN])


def test_a_repeated_batch_with_failures_moves_to_a_corrected_bucket(table, subscribers):
    picky_function(table, subscribers)
    rig, name = table.rig, table.name
    store = Store(rig, f"{name}-store")
    rig.deliver(name, [EVEN, ODD], "--target", f"{name}-store", "--bucket", "rwa", "--prefix", "data/", "--through", name)
    rig.waits(name, "no bucket rwa")
    rig.kill_worker()
    table.ctl("update", "--bucket", "raw")
    rig.wait(name, lambda: (store.lines("raw/data/"), len(store.lines())), ([json.dumps(EVEN)], 2))


def test_a_late_object_loses_no_record_of_a_repaired_function(table, subscribers):
    failing, rig, name = picky_function(table, subscribers), table.rig, table.name
    store = Store(rig, f"{name}-store")
    store.code_of = lambda key: 500 if failing and key.startswith("raw/data/") else 200
    rig.deliver(name, [EVEN, ODD], "--target", f"{name}-store", "--bucket", "raw", "--prefix", "data/", "--through", name)
    wait_for("the first upload", 30, lambda: store.lines("raw/data/"))
    rig.cluster.local("kill", "delivery-1")
    lose_results(rig.cluster)
    late = dict(store.objects)
    failing.clear()
    rig.cluster.local("start", "delivery-1")
    table.counted(2)
    store.objects.update(late)
    errors = [base64.b64decode(json.loads(line)["rawData"]) for line in store.lines(f"raw/{name}-errors/")]
    assert list(map(json.loads, store.lines("raw/data/") + errors)) == [EVEN, ODD]


def test_a_target_that_becomes_a_database_brings_no_partition_keys_to_a_table(table):
    rig, name, target = table.rig, table.name, f"{table.name}-changing"
    rig.ctl("target", "create", target, "--folder", str(rig.lake))
    rig.deliver(name, [], "--target", target, "--columns", "id int, v string", "--partition", "v=.v", "--prefix", "!{partitionKeyFromQuery:v}/")
    rig.ctl("target", "update", target, "--postgres", table.database.url)
    assert "--partition does not apply" in table.ctl("update", "--table", name, check=False).stderr


def test_faults_of_the_table_reject_nothing(table):
    table.deliver("id int, v int", [{"id": 1, "v": 1}, {"id": 2, **GONE}])
    for message, repair in (("does not exist", "CREATE TABLE $t (id int, more int NOT NULL)"), ('"v"', "ALTER TABLE $t ADD v int"),
                            ("unique index on exactly (id)", "CREATE UNIQUE INDEX ON $t (id)"), ('"more"', "ALTER TABLE $t DROP more")):
        table.rig.waits(table.name, message)
        assert message in table.ctl("test", check=False).stdout
        table.sql(repair)
    table.becomes([(1, 1)])
    table.ctl("test")
    assert "di is not among the --columns" in table.ctl("update", "--unique-keys", "di", check=False).stderr


def test_a_window_of_several_statements(table):
    table.sql("CREATE TABLE $t (id int PRIMARY KEY, v int, pad text)")
    records = [{"id": n // 7, "v": n, "pad": "x" * 2000, "__deleted": n % 5 == 0} for n in range(5000)]
    table.deliver("id int, v int, pad string", records, interval="5s")
    assert table.counted(5000) == (5000, 0)
    assert [row[1] for row in table.rows()] == [last["v"] for last in {record["id"]: record for record in records}.values() if not last["__deleted"]]


def test_a_first_load_is_copied(table):
    records = [{"id": n, "pad": "x" * 20000} for n in range(150)]
    table.sql("CREATE TABLE $t (id int, pad text, how text DEFAULT left(current_query(), 4))")
    table.deliver("id int, pad string", records, interval="5s")
    table.rig.waits(table.name, "unique index")
    table.sql("ALTER TABLE $t ADD PRIMARY KEY (id)")
    assert table.counted(150) == (150, 0)
    table.put(*({"id": n, "pad": "y" * 20000} for n in reversed(range(151))))
    assert table.counted(301) == (301, 0)
    assert table.sql("SELECT how, left(pad, 1), count(*) FROM $t GROUP BY 1, 2 ORDER BY 1").split() == ["COPY|y|150", "INSE|y|1"]


def test_inferred_columns(table):
    table.sql("CREATE TABLE $t (id int PRIMARY KEY, mail text UNIQUE)")
    table.deliver("auto", [{"id": 1, "mail": "a"}, {"id": 9, **GONE}, "  "])
    table.becomes([(1, "a")])
    table.put({"id": 1, **GONE}, {"id": 2, "mail": "a"})
    table.becomes([(2, "a")])


def test_debezium(table):
    def event(op, before, after):
        return {"op": op, "before": before, "after": after, "source": {}}
    table.sql("CREATE TABLE $t (id int PRIMARY KEY, v text NOT NULL)")
    table.deliver("id int, v string", [event("r", None, {"id": 1, "v": "a"}), event("c", None, {"id": 2, "v": "b"}), event("u", None, {"id": 1, "v": "c"}),
                                       event("d", {"id": 2, "v": None}, None), None], options=("--input-format", "debezium-json"))
    table.becomes([(1, "c")])


def test_order_through_reshards_and_kills(table, cluster):
    """A trigger holds up the first shard while its descendants fill, and rejects any change that is repeated or late."""
    def put_round():
        for key in range(12):
            last[key] = {"id": key, "v": next(versions), "__deleted": rng.random() < 0.2}
        cluster.run("weir", "put", table.name, "--key-field", "id", stdin="".join(json.dumps(change) + "\n" for change in last.values()))
    rng, versions, last = random.Random(1), itertools.count(1), {}
    table.sql("""CREATE TABLE $t (id int PRIMARY KEY, v int); CREATE TABLE history (LIKE $t); CREATE TABLE gate ();
        CREATE FUNCTION in_order() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
            IF new.v = 0 AND NOT EXISTS (TABLE gate) THEN RAISE lock_not_available; END IF;
            IF EXISTS (SELECT FROM history WHERE id = new.id AND v >= new.v) THEN RAISE 'repeated or late'; END IF;
            INSERT INTO history VALUES (new.*); RETURN new; END $$;
        CREATE TRIGGER t AFTER INSERT OR UPDATE ON $t FOR EACH ROW EXECUTE FUNCTION in_order()""")
    table.deliver("id int, v int", [{"id": 0, "v": 0}])
    table.rig.waits(table.name, "SQLSTATE 55P03")
    for shards in "23":
        cluster.run("weirctl", "stream", "reshard", table.name, shards)
        put_round()
    expect_throughout(3, lambda: not table.rows(), "a shard has overtaken its parent")
    table.sql("INSERT INTO gate DEFAULT VALUES")
    for shards in "212":
        applied = table.sql("SELECT count(*) FROM history")
        put_round()
        cluster.run("weirctl", "stream", "reshard", table.name, shards)
        put_round()
        wait_for("a commit", 60, lambda applied=applied: table.sql("SELECT count(*) FROM history") != applied)
        table.rig.kill_worker()
    total = next(versions)
    assert table.counted(total) == (total, 0)
    table.becomes([(key, change["v"]) for key, change in last.items() if not change["__deleted"]])


def test_debezium_events_are_applied(table):
    table.sql("CREATE TABLE $t (id int PRIMARY KEY, v text)")
    events = [{"op": "r", "after": {"id": 1, "v": "a"}}, {"op": "c", "after": {"id": 2, "v": "b"}}, {"op": "u", "after": {"id": 1, "v": "c"}},
              {"op": "d", "before": {"id": 2, "v": None}}, None]
    table.deliver("auto", events, options=("--backup", "lake", "--input-format", "debezium-json"))
    table.becomes([(1, "c")])


def flattened(**row):
    fields = [{"field": "id", "type": "int32"}, {"field": "op", "type": "string"}, {"field": "day", "type": "int32", "name": "io.debezium.time.Date"},
              {"field": "total", "type": "bytes", "name": "org.apache.kafka.connect.data.Decimal", "parameters": {"scale": "2"}},
              {"field": "data", "type": "bytes"}, {"field": "__deleted", "type": "string"}]
    return {"schema": {"type": "struct", "fields": fields}, "payload": row or None}


@pytest.mark.parametrize("options", [(), ("--input-format", "json")])
def test_flattened_events_with_their_schema(table, options):
    table.deliver("auto", [flattened(id=id, op="d", day=1, total="B88=", data="AP8=", __deleted="false") for id in (1, 2, 3, 4)],
                  options=("--backup", "lake", *options))
    assert table.counted(4) == (4, 0)
    table.put(flattened(id=2, __deleted="true"))
    for id, tombstone in (3, None), (4, flattened()):
        table.rig.cluster.run("weir", "put", table.name, "--key", json.dumps({"id": id}), stdin=json.dumps(tombstone))
    table.becomes([(1, "d", "1970-01-02", 19.99, r"\x00ff")])
    assert table.sql("SELECT pg_typeof(id), pg_typeof(day), pg_typeof(total) FROM $t") == "integer|date|numeric"


def test_flattened_events_are_refused_where_their_tombstones_would_be_skipped(table):
    table.sql("CREATE TABLE $t (id int PRIMARY KEY)")
    table.deliver("id int", [flattened(id=1)], options=("--backup", "lake", "--input-format", "debezium-json"))
    assert table.counted(1) == (0, 1)
    wait_for("the reason", 40, lambda: "without --input-format" in table.rig.cluster.run("weirctl", "health", check=False).stdout)


@pytest.mark.parametrize("columns, stored", [("auto", [(1, 5, None), (2, None, "+49"), (3, None, "1e3"), (4, 7, None)]),
                                             ("id int, n bigint", [(1, 5), (2, 49), (3, 1000), (4, 7)])])
def test_only_a_declared_column_respells_text_as_a_number(table, columns, stored):
    if columns != "auto":
        table.sql("CREATE TABLE $t (id int PRIMARY KEY, n bigint)")
    table.deliver(columns, [{"id": 1, "n": 5}])
    table.counted(1)
    table.put({"id": 2, "n": "+49"}, {"id": 3, "n": "1e3"}, {"id": 4, "n": "7"})
    table.becomes(stored)


@pytest.mark.parametrize("columns", ["auto", "id binary, parts array<binary>, took string"])
def test_debezium_bytes_and_intervals_keep_their_values(table, columns):
    def event(op, side, **row):
        fields = [{"field": "id", "type": "bytes"}, {"field": "parts", "type": "array", "items": {"type": "bytes"}},
                  {"field": "took", "type": "int64", "name": "io.debezium.time.MicroDuration"}]
        return {"schema": {"fields": [{"field": side, "fields": fields}]}, "payload": {"op": op, side: row}}
    table.sql(r"CREATE TABLE $t (id bytea PRIMARY KEY, parts bytea[], took interval); INSERT INTO $t VALUES ('\x02')")
    table.deliver(columns, [event("c", "after", id="AP8=", parts=["////", "", None], took=90_000_001),
                            event("c", "after", id="AQ==", parts=None, took=-500_000), event("d", "before", id="Ag==")],
                  options=("--backup", "lake", "--input-format", "debezium-json"))
    table.becomes([(r"\x00ff", [r"\xffffff", r"\x", None], "00:01:30.000001"), (r"\x01", None, "-00:00:00.5")])


@pytest.mark.parametrize("configured, used", [("off", "local"), ("remote_apply", "remote_apply")])
def test_commits_wait_for_the_disk(table, configured, used):
    table.use_own_role()
    table.sql(f"ALTER ROLE $t SET synchronous_commit = {configured}")
    table.sql("CREATE TABLE $t (id int PRIMARY KEY, how text DEFAULT current_setting('synchronous_commit'))")
    table.deliver("id int", [{"id": 1}])
    table.becomes([(1, used)])


@pytest.mark.parametrize("goes_on", [True, False])
def test_health_reports_rows_that_the_database_has_lost(table, goes_on):
    def has_gap():
        return f"{table.name} has a gap" in table.rig.cluster.run("weirctl", "health", check=False).stdout

    table.sql("CREATE TABLE $t (id int PRIMARY KEY)")
    table.deliver("id int", [{"id": 1}])
    table.becomes([(1,)])
    assert not has_gap()
    table.sql("DELETE FROM weir_delivery WHERE xmin::text::bigint = (SELECT max(xmin::text::bigint) FROM weir_delivery); DELETE FROM $t")
    if goes_on:
        table.put({"id": 2})
    wait_for("the gap", 90, has_gap)
    table.ctl("rewind", "--from", "trim-horizon")
    table.becomes([(1,), (2,)] if goes_on else [(1,)])


@pytest.mark.parametrize("change", ["worker", "shards", "url"])
def test_the_next_lease_notices_lost_rows(table, cluster, change):
    def has_gap():
        return f"{table.name} has a gap" in cluster.run("weirctl", "health", check=False).stdout

    def put_under_next_lease(n):
        if change == "worker":
            table.rig.kill_worker()
        elif change == "url":
            table.rig.ctl("target", "update", "db", "--postgres", table.database.url + ("?sslmode=disable" if n == 2 else ""))
            table.rig.kill_worker()
        else:
            cluster.run("weirctl", "stream", "reshard", table.name, str(4 - n))
        table.put({"id": n})
        assert table.counted(n) == (n, 0)

    table.sql("CREATE TABLE $t (id int PRIMARY KEY)")
    table.deliver("id int", [{"id": 1}])
    table.counted(1)
    put_under_next_lease(2)
    expect_throughout(3, lambda: not has_gap(), "a gap without a loss")
    table.sql("DELETE FROM weir_delivery WHERE xmin::text::bigint = (SELECT max(xmin::text::bigint) FROM weir_delivery); DELETE FROM $t WHERE id = 2")
    put_under_next_lease(3)
    wait_for("the gap", 30, has_gap)


def test_deletions_wait_for_a_policy(table):
    table.use_own_role()
    table.sql("""CREATE TABLE $t (id int PRIMARY KEY, v int); ALTER TABLE $t ENABLE ROW LEVEL SECURITY;
        CREATE POLICY s ON $t FOR SELECT USING (true); CREATE POLICY i ON $t FOR INSERT WITH CHECK (true);
        CREATE POLICY u ON $t FOR UPDATE USING (true); CREATE POLICY d ON $t FOR DELETE TO weir USING (true)""")
    table.deliver("id int, v int", [{"id": 1}, {"id": 2}])
    table.becomes([(1, None), (2, None)])
    table.put({"id": 1, **GONE})
    table.rig.waits(table.name, "no policy")
    assert "no policy" in table.ctl("test", check=False).stdout
    table.sql("ALTER POLICY d ON $t TO $t")
    table.becomes([(2, None)])
    table.sql("ALTER POLICY d ON $t TO PUBLIC")
    table.ctl("test")


def test_deletions_wait_for_a_wider_policy(table):
    table.use_own_role()
    table.sql("""CREATE TABLE $t (id int PRIMARY KEY); INSERT INTO $t VALUES (1), (2), (3); ALTER TABLE $t ENABLE ROW LEVEL SECURITY;
        CREATE POLICY a ON $t USING (true); CREATE POLICY d ON $t AS RESTRICTIVE FOR DELETE USING (id = 1)""")
    table.deliver("id int", [{"id": 1, **GONE}, {"id": 9, **GONE}])
    table.becomes([(2,), (3,)])
    table.put({"id": 2, **GONE})
    table.rig.waits(table.name, "no policy")
    table.sql("DROP POLICY d ON $t")
    table.becomes([(3,)])


@pytest.mark.parametrize("declared, stored, good, value, bad", [
    ("binary", "bytea", "AP8=", r"\x00ff", "?"), ("string", "bytea", None, None, "AP8="), ("string", "interval", "PT90S", "00:01:30", 90_000_000),
    ("timestamp", "timestamp", 1700000000000, "2023-11-14T22:13:20", 365 * 86400000)])
def test_debezium_without_a_schema_is_decoded_or_rejected(table, declared, stored, good, value, bad):
    table.sql(f"CREATE TABLE $t (id int PRIMARY KEY, v {stored})")
    table.deliver(f"id int, v {declared}", [{"op": "c", "after": {"id": i, "v": v}} for i, v in enumerate((good, bad))],
                  options=("--backup", "lake", "--input-format", "debezium-json"))
    assert (table.counted(2), table.rows()) == ((1, 1), [(0, value)])
