#!/usr/bin/env python3
"""Records through the console's API: hostile contents stay data, and its figures agree with what was put.

usage: console_records.py --bin DIR [--only TEXT]"""
import base64
import contextlib
import csv
import gzip
import io
import json
import os
import re
import sys
import time

from cluster import expect, wait_for, wait_until
from console_client import Browser, Live, run_cases, same
from health import make_kcl_application

MIB = 1 << 20
TEXTS = ["<script>alert(1)</script>", "<img src=x onerror=alert(1)>", "javascript:alert(1)", "</textarea>", "__proto__", "\u202eabc",
         "a\0b", "\n\ndata: {}\r\revent: bye\n\n", "=cmd()", '@a","b', "--help"]
RECORD = "GET /streams/:stream/records/:shard/:sequence"


def put(world, stream, key, data, id_=None):
    reply = world.admin("POST /streams/:stream/records", stream=stream, id=id_ or os.urandom(8).hex(), partition_key=key,
                        data_base64=base64.b64encode(data).decode())
    return {"stream": stream, "shard": reply["shard"], "sequence": reply["sequence_number"]}


def fill(world, stream, lines, *options):
    world.cluster.run("weir", "put", stream, *options, stdin="".join(f"{line}\n" for line in lines))


def previews(records):
    return [base64.b64decode(record["preview_base64"]) for record in records]


def hostile_records(world):
    admin = world.admin
    world.cluster.create("hostile", 1)
    records = [(text, text.encode()) for text in TEXTS] + [("k", data) for data in (b"\xff\xfe\xc0", b"", b"[" * 100000, b"\x1f\x8b\x08no")]
    with Live(admin) as live:
        tail = live.start("tails", stream="hostile")
        for key, data in records:
            same(admin(RECORD + "/download", **put(world, "hostile", key, data)), data, "the download")
            same([admin.response.getheader(name).split(";")[0] for name in ("Content-Type", "Content-Disposition")],
                 ["application/octet-stream", "attachment"], "its headers")
        wait_for("the tail has all", 20, lambda: len(live.items("records", tail)) == len(records))
        for rows in (live.items("records", tail), live.finish("searches", stream="hostile")[0],
                     admin("GET /streams/:stream/records", stream="hostile")["records"][::-1]):
            same([row["partition_key"] for row in rows], [key for key, _ in records], "keys")
            same(previews(rows), [data[:256] for _, data in records], "previews")
        same(live.finish("searches", stream="hostile", path=".[0][0]", value="1")[0], [], "a path in deep nesting")
        same(len(live.finish("searches", stream="hostile", key="a\0b")[0]), 1, "records of a key with a zero byte")
        same(live.events("bye"), [], "events that data has made")
    same(admin("GET /streams/:stream/export", stream="hostile", format="jsonl").decode(),
         world.cluster.run("weir", "get", "hostile", "--details").stdout, "the export")
    rows = list(csv.DictReader(io.StringIO(admin("GET /streams/:stream/export", stream="hostile", format="csv").decode(), newline="")))
    expect(not any(cell.startswith(tuple("=+-@")) for row in rows for cell in row.values()), "a cell is a formula")
    same([row["data"].removeprefix("'").encode() or base64.b64decode(row["data_base64"]) for row in rows],
         [data for _, data in records], "CSV")


def large_records(world):
    admin, line = world.admin, b"a" * (10 * MIB - 3) + b"!b"
    world.cluster.create("large", 1)
    at = put(world, "large", "k", line)
    same(admin(RECORD + "/download", **at), line, "the download")
    same([base64.b64decode(admin(RECORD, **at, offset=offset)["data_base64"]) for offset in (0, len(line) - 2, 1 << 40)],
         [line[:65536], b"!b", b""], "parts")
    bomb = gzip.compress(b"z" * MIB) * 1024
    at = put(world, "large", "k", bomb)
    part = admin(RECORD, **at)
    same((part["gzip"], part["total"], part["truncated"]), (True, 10 * MIB, True), "a gigabyte of gzip")
    same(admin(RECORD, **at, raw="true")["total"], len(bomb), "its raw size")
    same(len(admin("GET /streams/:stream/export", stream="large", format="jsonl").splitlines()), 2, "exported lines")
    with Live(admin) as live:
        same(previews(live.finish("searches", stream="large", match="^zzz")[0]), [b"z" * 256], "a match within gzip")
        for match in ("(a+)+b", "a*[bc]x"):
            expect("simplify" in str(live.finish("searches", stream="large", match=match)[1]), f"{match} is not given up")
        live.start("searches", expects=400, stream="large", match="(")


def hostile_names_and_sql(world):
    admin, name = world.admin, {"stream": "--help"}
    admin("POST /streams", name="--help")
    admin("POST /streams", 409, name="--help")
    for text in TEXTS[:4] + TEXTS[5:9]:
        admin("POST /streams", 400, name=text)
        admin("GET /streams/:stream", (400, 404), stream=text)
    admin("POST /streams", 400, name="x", bootstrap="127.0.0.1:9")
    admin("PUT /streams/:stream/tags", 400, **name, key="a=b", value="c")
    admin("GET /streams/:stream/object-name", 400, **name, name="d", time_zone="../zoneinfo/UTC")
    put(world, "--help", "k", json.dumps({"n": 2**63 - 1, "b": TEXTS[7]}).encode())
    table = os.path.join(world.cluster.dir, "table.csv")
    with open(table, "w", encoding="ascii") as file:
        file.write("private\n")
    with Live(admin) as live:
        rows, end = live.finish("queries", sql='SELECT STREAM "n", "b" AS "<b>" FROM "--help"', until_now=True)
        same([(row["columns"], list(map(json.loads, row["values"]))) for row in rows], [(["n", "<b>"], [2**63 - 1, TEXTS[7]])], str(end))
        sql = f"""CREATE INPUT s ("n" BIGINT) FROM STREAM '--help' FORMAT JSON;
            CREATE REFERENCE TABLE t (n INTEGER) FROM FILE '{table}' FORMAT CSV;
            CREATE STREAM o (n BIGINT); CREATE PUMP p AS INSERT INTO o SELECT STREAM "n" FROM s;
            CREATE OUTPUT FROM o TO STREAM 'out' FORMAT JSON;"""
        world.cluster.create("out", 1)
        for said in (live.finish("queries", sql=sql), admin("POST /sql/check", sql=sql), admin("POST /sql/apps", 409, name="f", sql=sql)):
            expect("FROM FILE is not allowed" in str(said) and "private" not in str(said), str(said))


def queries_report_progress_and_skip_floods(world):
    world.cluster.create("flood", 1)
    fill(world, "flood", [f'{{"n": {n}}}' for n in range(20000)])
    with Live(world.admin) as live:
        rows, end = live.finish("queries", sql='SELECT STREAM * FROM "flood"', until_now=True)
        skipped = sum(event["skipped"] for event in live.events("rows", end["watch"]))
        expect(skipped > 0 and len(rows) + skipped == 20000 and end["reason"] == "done", f"{len(rows)} rows, {skipped} skipped, {end}")
        same([int(row["values"][0]) for row in rows], list(range(1000)), "the rows of a query with an end")
        watch = live.start("queries", from_="trim-horizon",
                           sql="""SELECT STREAM COUNT(*) AS c FROM "flood" s GROUP BY STEP(s.ROWTIME BY INTERVAL '1' HOUR)""")
        wait_for("all are read", 20, lambda: live.wait("progress", watch)["records"] == 20000)
        closes = live.wait("progress", watch)["window_closes_ms"]
        expect(closes and closes % 3600000 == 0 and abs(closes / 1000 - time.time()) < 3660, f"the window closes at {closes}")


def queries_show_current_rows(world):
    world.cluster.create("votes", 1)
    fill(world, "votes", [f'{{"n": {n}, "odd": {n % 2}}}' for n in range(3001)])
    with Live(world.admin) as live:
        def current(sql):
            last = live.events("rows", live.finish("queries", sql=f"{sql} EMIT CHANGES", until_now=True)[1]["watch"])[-1]
            return sorted(int(row["values"][0]) for row in last["rows"]), last["skipped"]
        same(current("SELECT COUNT(*) FROM votes GROUP BY odd"), ([1500, 1501], 0), "totals")
        same(current("SELECT COUNT(*) FROM votes GROUP BY odd HAVING COUNT(*) <= 1500"), ([1500], 0), "a group that leaves")
        same(current("SELECT COUNT(*), ROWTIME FROM votes GROUP BY odd"), ([1500, 1501], 0), "totals that cannot be retracted")
        same(current("SELECT n FROM votes QUALIFY ROW_NUMBER() OVER (ORDER BY n DESC) <= 2"), ([2999, 3000], 0), "the top")
        same(current("SELECT COUNT(*) FROM votes WHERE n > 0 GROUP BY MOD(n, 1500)"), ([2] * 1000, 500), "more than a page shows")
        rows, _ = live.finish("queries", sql="SELECT n FROM votes ORDER BY n DESC", until="2100-01-01")
        same([int(row["values"][0]) for row in rows], list(range(3000, 2000, -1)), "the first final rows")
    for until_now, errors in (True, 0), (False, 1):
        same(len(world.admin("POST /sql/check", sql="SELECT n FROM votes ORDER BY n", until_now=until_now)["messages"]), errors, "errors")


def a_repeated_put_is_stored_once(world):
    world.cluster.create("once", 1)
    same(put(world, "once", "k", b"a", "id"), put(world, "once", "k", b"a", "id"), "the position")
    put(world, "once", "k", b"b", "id")
    same(world.cluster.run("weir", "get", "once").stdout, "a\nb\n", "the stream")


def searches_find_each_record_once(world):
    admin, stream = world.admin, {"stream": "haystack"}
    lines = [json.dumps({"user": {"id": n % 7}, "n": n}) for n in range(3000)]
    world.cluster.create("haystack", 40)
    fill(world, "haystack", lines[:1000], "--key-field", "3")
    world.weirctl("shard", "split", "haystack", str(admin("GET /streams/:stream/locate", **stream, key="3},")["shards"][0]))
    middle_ms = int(time.time() * 1000)
    fill(world, "haystack", lines[1000:2000], "--key-field", "3", "--aggregate")
    fill(world, "haystack", lines[2000:])
    newest = world.cluster.run("weir", "get", "haystack", "--tail", "50", "--deaggregate").stdout.encode().splitlines()
    same(previews(admin("GET /streams/:stream/records", **stream)["records"]), newest[::-1], "the newest")
    same(sum(admin("GET /streams/:stream/timeline", **stream, to_ms=middle_ms)["counts"]), 1000, "the timeline")
    with Live(admin) as live:
        def search(**filters):
            found, end = [], {"cursor": None, "reason": "limit"}
            while end["reason"] == "limit":
                rows, end = live.finish("searches", **stream, **filters, limit=97, cursor=end["cursor"])
                found += [json.loads(data)["n"] for data in previews(rows)]
            same(end["reason"], "done", str(end))
            return found
        same(search(key="3},"), list(range(3, 2000, 7)), "one key, in order, through a split and aggregates")
        same(sorted(search(path="user.id", value="5", from_ms=middle_ms)), list(range(1006, 3000, 7)), "by path")
        same(sorted(search(match="0}$", to_ms=middle_ms)), list(range(0, 1000, 10)), "by expression")
        tail = live.start("tails", **stream, key="placed", from_ms=int(time.time() * 1000))
        world.client("kinesis").put_records(StreamName="haystack", Records=[
            {"PartitionKey": "placed", "ExplicitHashKey": str(n << 126), "Data": json.dumps({"n": n})} for n in range(4)])
        same(sorted(search(key="placed")), [0, 1, 2, 3], "one key with explicit hash keys")
        wait_for("the tail has them too", 20, lambda: len(live.items("records", tail)) == 4)
        row = live.finish("searches", **stream, match=": 1500}")[0][0]
    same(admin(RECORD + "/download", **stream, shard=row["shard"], sequence=row["sequence_number"], sub_sequence=row["sub_sequence"]),
         lines[1500].encode(), "a part of an aggregate")


def figures_agree_through_changes_of_leaders(world):
    admin, stream = world.admin, {"stream": "truth"}
    world.cluster.create("truth", 2)
    with Live(admin) as live:
        began = time.monotonic()
        tails = {live.start("tails", **stream): 9000, live.start("tails", **stream, match="7$"): 900}
        for broker in (1, 2, 3):
            world.weirctl("leader", "move", "truth", "0", f"broker-{broker}")
            world.weirctl("shard", "split", "truth", str(2 * broker - 1))
            fill(world, "truth", range(3000))

        def counted():
            return {tail: sum(len(event["records"]) + event["skipped"] for event in live.events("records", tail)) for tail in tails}
        wait_until(lambda: counted() == tails, 30, lambda: f"shown and skipped: {counted()}")
        expect(len(live.items("records", "1")) <= 50 * (time.monotonic() - began + 1), "more than 50 records a second")
    admin("GET /streams/:stream/records", **stream)
    admin("GET /streams/:stream/columns", **stream)

    def area(reply, name):
        ends = [min(reply["from_ms"] + i * reply["step_ms"], reply["as_of_ms"]) for i in range(len(reply["series"][name]) + 1)]
        return round(sum((value or 0) * (ends[i + 1] - ends[i]) / 1000 for i, value in enumerate(reply["series"][name])))
    for span in ("15m", "3h", "24h"):
        chart = admin.until(lambda r: area(r, "in_records_per_s") == 9000, "GET /history", of="stream/truth", range=span)
        same(area(chart, "out_records_per_s"), 0, "the console's own reads")
    admin.until(lambda r: r["streams"][0]["records"] == 9000, "GET /streams", q="truth")
    same(sum(admin("GET /streams/:stream/timeline", **stream)["counts"]), 9000, "the timeline")
    expect(any(admin("GET /history", of="cluster")["series"]["commit_p99_ms"]), "no commit times")
    world.cluster.run("weir", "consume", "billing", "truth", "--count", "9000")
    fill(world, "truth", range(1234))
    row = admin.until(lambda r: [a["lag_records"] for a in r["applications"]] == [1234], "GET /apps", **stream)["applications"][0]
    expect(23 * 3600000 < row["loses_records_in_ms"] <= 24 * 3600000, f"without workers: {row}")
    app = admin("GET /apps/:app", app="billing")
    same(app["lag_records"], 1234, "the lag of its leases")
    expect(app["lag_ms"] + app["loses_records_in_ms"] <= 24 * 3600000, f"the loss is forecast for after the expiry: {app}")
    for position, wanted in (("latest", (0, 1234)), ("trim-horizon", (9000, 0))):
        preview = admin("GET /apps/:app/reset", app="billing", from_=position)
        same((preview["repeated"], preview["skipped"]), wanted, f"a reset to {position}")


def a_kcl_application_beside_a_native_one_of_its_name(world):
    world.cluster.create("jobs", 1)
    first = put(world, "jobs", "k", b"first")
    fill(world, "jobs", range(4))
    world.cluster.run("weir", "consume", "nightly", "jobs", "--count", "5")
    make_kcl_application(world.cluster, "nightly", first["sequence"])
    lags = {"weir": 0, "kcl": 4}
    world.admin.until(lambda r: {a["kind"]: a["lag_records"] for a in r["applications"]} == lags, "GET /apps", q="nightly")
    same({kind: world.admin("GET /apps/:app", app="nightly", kind=kind)["lag_records"] for kind in lags}, lags, "their leases")


def filters_take_what_people_type(world):
    records = ['{"user-id": 7, "@timestamp": "2026-01-02", "log.level": "warn", "p": 1.10, "zip": "007", "$ref": null}',
               '\ufeff{ "log" : {"level": "info"}, "p": 20, "items": [{"sku": "a"}, {"sku": "b"}], "id": 9223372036854775809, "e": ""}',
               json.dumps({"name": "Müller 😀", "first name": "O'Neil", "p": None, "tags": ["x", "y"], "id": 10**30 + 1}),
               'Привет a\\/b \\uZZZZ \\\\u00fc \\', '{"log": {"p": [[1,']
    conditions = {"user-id = 7": [0], "@timestamp > 2026-01": [0], '"log.level" = warn': [0], "log.level != x": [0, 1], "$.log.level = 'info'": [1],
                  "p = 1.1": [0], "p > 3": [1], "p <= 20": [0, 1], "p != 20": [0, 2], "zip = 7": [], "zip = 007": [0], "$ref = null": [0],
                  "items[1].sku = b": [1], "items[0].sku = b": [], "items[*].sku = b": [1], "tags = y": [2], 'e = ""': [1], "items = ": [1],
                  "id = 9223372036854775809": [1], "id = 9223372036854775808": [], f"id = {10**30}": [], """.["first name"] = O'Neil""": [2]}
    patterns = {"Müller 😀": [2], "ü": [2], "(?i)привет": [3], "a/b": [3], r"^\xd0": [3]}

    def found(**parameters):
        lines = world.admin("GET /streams/:stream/export", stream="typed", format="jsonl", **parameters).splitlines()
        return [int(json.loads(line)["partition_key"]) for line in lines]
    world.cluster.create("typed", 1)
    for number, record in enumerate(records):
        put(world, "typed", str(number), record.encode())
    for text, wanted in conditions.items():
        path, op, value = text.rsplit(" ", 2)
        same(found(path=path, op=op, value=value), wanted, text)
    same({pattern: found(match=pattern) for pattern in patterns}, patterns, "matches")
    world.admin("GET /streams/:stream/export", 400, stream="typed", format="jsonl", path='"open', value="1")


def total(world, process, pattern):
    """The sum of the samples in the metrics whose line matches."""
    return sum(float(line.split()[-1]) for line in world.weirctl("metrics", process).stdout.splitlines() if re.match(pattern, line, re.I))


def the_newest_of_many_shards_take_few_reads(world):
    def check(what, reads_max):
        def reads():
            return sum(total(world, f"broker-{n}", 'weir_rpc_calls_total.*"(READ|RESOLVE)"') for n in (1, 2, 3))
        world.cluster.wait_in_sync("wide")
        before, reply = reads(), world.admin("GET /streams/:stream/records", stream="wide", limit=10)
        expect(0 < reads() - before <= reads_max, f"{what}: {reads() - before} calls")
        stored = [json.loads(line) for line in world.cluster.run("weir", "get", "wide", "--tail", "10", "--json").stdout.splitlines()]
        same((reply["unread_shards"], [row["sequence_number"] for row in reply["records"]]), (0, [row["sequence_number"] for row in stored[::-1]]), what)
    world.cluster.create("wide", 300)
    fill(world, "wide", [f"{n} x" for n in range(3000)], "--key-field", "1")
    check("all shards were written at once", 200)
    fill(world, "wide", range(7), "--key", "hot")
    for key in ("a", "b"):
        put(world, "wide", key, b"last")
    check("three were written later", 200)
    world.cluster.local("kill", "broker-1")
    world.cluster.local("start", "broker-1")
    check("leaders have changed", 3000)


def looking_is_not_counted(world):
    admin, stream = world.admin, {"stream": "observed"}
    world.cluster.create("observed", 1)
    places = [put(world, "observed", "k", json.dumps({"n": "x" * 500_000}).encode()) for _ in range(6)]
    admin("GET /streams/:stream/records", **stream)
    admin("GET /streams/:stream/columns", **stream)
    admin(RECORD, **places[0])
    with Live(admin) as live:
        same(len(live.finish("searches", **stream)[0]), 6, "records found")
        same(len(live.finish("queries", sql='SELECT STREAM CHAR_LENGTH("n") FROM "observed"', until_now=True)[0]), 6, "rows")
    series = admin("GET /history", of="stream/observed", range="3h")["series"]
    same([any(series[name]) for name in ("in_records_per_s", "out_records_per_s", "iterator_age_ms")], [True, False, False], "in, out, age")


def fan_out_consumers_show_their_lag(world):
    def listed(reply):
        return {row["application"]: (row["reading"], row["lag_ms"] and row["lag_ms"] >= 2000) for row in reply["applications"]}
    kinesis = world.client("kinesis")
    world.cluster.create("pushed", 1)
    arn = kinesis.describe_stream_summary(StreamName="pushed")["StreamDescriptionSummary"]["StreamARN"]
    arns = {name: kinesis.register_stream_consumer(StreamARN=arn, ConsumerName=name)["Consumer"]["ConsumerARN"] for name in ("idle", "late", "tip")}
    fill(world, "pushed", ["x" * 500_000] * 24)
    time.sleep(2)
    fill(world, "pushed", ["newest"])
    for name, start in (("late", "TRIM_HORIZON"), ("tip", "LATEST")):
        events = kinesis.subscribe_to_shard(ConsumerARN=arns[name], ShardId="shardId-000000000000", StartingPosition={"Type": start})["EventStream"]
        with contextlib.closing(events):
            next(iter(events))
    world.admin.until(lambda r: listed(r) == {"idle": (False, None), "late": (True, True), "tip": (True, 0)}, "GET /apps", stream="pushed")
    same(world.admin("GET /streams/:stream", stream="pushed")["lag_app"], "late", "the stream's slowest consumer")
    expect(max(filter(None, world.admin("GET /history", of="cluster")["series"]["lag_ms"])) >= 2000, "the cluster's chart lacks it")


def queues_are_listed_without_a_call_each(world):
    def counts(browser):
        return [(row["visible"], row["oldest_ms"] and abs(row["oldest_ms"] / 1000 - sent) < 60) for row in browser("GET /queues")["queues"]]

    def calls():
        return total(world, "all", "weir_rpc_calls_total.*QUEUE_LOOK")

    def is_free():
        before = calls()
        return counts(world.admin) == [(0, 0), (1, True), (2, True)] and calls() == before
    sqs, sent = world.client("sqs"), time.time()
    for count in range(3):
        url = sqs.create_queue(QueueName=f"work-{count}")["QueueUrl"]
        for _ in range(count):
            sqs.send_message(QueueUrl=url, MessageBody="x")
    world.admin("GET /queues/:queue", queue="work-0")
    expect(calls(), "calls are not counted")
    wait_for("the list takes no call for a queue", 20, is_free)
    key = world.user("viewer")
    world.weirctl("iam", "attach", "viewer", "WeirViewer")
    denial = {"Effect": "Deny", "Principal": {"AWS": "arn:aws:iam::000000000000:user/viewer"}, "Action": "sqs:GetQueueAttributes", "Resource": "*"}
    sqs.set_queue_attributes(QueueUrl=url, Attributes={"Policy": json.dumps({"Version": "2012-10-17", "Statement": [denial]})})
    viewer = Browser(world.console.url, key)
    wait_until(lambda: counts(viewer) == [(0, 0), (1, True), (None, None)], 10, lambda: f"despite the queue's policy: {counts(viewer)}")


def access_is_listed_without_a_call_each(world):
    iam = world.client("iam")
    world.cluster.create("shared", 1)
    iam.create_group(GroupName="readers")
    world.weirctl("iam", "allow", "group/readers", "read", "shared")
    for n in range(60):
        iam.create_user(UserName=f"user-{n:02}")
        if n % 19 == 0:
            iam.add_user_to_group(GroupName="readers", UserName=f"user-{n:02}")
    before = total(world, "controller-1", 'weir_rpc_calls_total.*RIGHTS_CONTROL')
    grants = world.admin("GET /streams/:stream/access", stream="shared")["identities"]
    same(total(world, "controller-1", 'weir_rpc_calls_total.*RIGHTS_CONTROL') - before, 5, "calls")
    same([one["who"] for one in grants if one["read"] and not one["put"]], ["user-00", "user-19", "user-38", "user-57"], "readers")


def the_hot_key_is_named_first(world):
    admin = world.admin
    world.cluster.create("skewed", 1)
    admin("GET /streams/:stream/hot-keys", stream="skewed", shard=0)
    admin("GET /streams/:stream/shards", stream="skewed")
    for start in range(0, 1000, 50):  # a leader samples about 64 records of a batch, so all of these count
        fill(world, "skewed", ["tenant-17" if n % 5 else f"{n:09}" for n in range(start, start + 50)], "--key-field", "1")
    first = admin("GET /streams/:stream/hot-keys", stream="skewed", shard=0)["keys"][0]
    expect(first["key"] == "tenant-17" and 0.7 < first["share"] < 0.9, str(first))
    admin.until(lambda r: r["shards"][0]["load"], "GET /streams/:stream/shards", stream="skewed")


def a_new_tab_does_not_wait_for_the_next_round(world):
    """A round may happen to end between the two first events, but not for tab after tab."""
    newer = 0
    for _ in range(10):
        with Live(world.admin) as live:
            greeted_ms = time.time() * 1000
            live.wait("tick")
            newer += live.events("tick")[0]["as_of_ms"] > greeted_ms
    expect(newer <= 2, f"{newer} of 10 tabs began with a later round")


def rounds_reuse_their_connections(world):
    def counts():
        text = world.weirctl("metrics", "broker-1").stdout
        return [sum(float(value) for value in re.findall(rf"^{name}\S* (\S+)$", text, re.I | re.M))
                for name in ("weir_connections_accepted_total", r"weir_rpc_calls_total\S*PROCESS_METRICS")]
    before = counts()
    with Live(world.admin) as live:
        wait_for("six rounds", 40, lambda: len(live.events("tick")) > 6)
    connections, calls = (now - then for now, then in zip(counts(), before, strict=True))
    expect(calls >= 6 and connections <= calls - 3, f"{connections} connections for {calls} calls")


def lists_are_sorted_and_paged(world):
    for n in (10, 9, 2):
        world.cluster.create(f"page-{n}", 1)
        fill(world, f"page-{n}", range(n % 10))

    def names(reply):
        return [row["name"] for row in reply["streams"]]
    world.admin.until(lambda r: names(r) == ["page-9", "page-2", "page-10"], "GET /streams", q="page", sort="-records")
    first = world.admin("GET /streams", q="page", limit=2)
    second = world.admin("GET /streams", q="page", limit=2, cursor=first["cursor"])
    same((names(first), names(second), second["total"], second["cursor"]), (["page-2", "page-9"], ["page-10"], 3, None), "pages")
    for wrong in ({"limit": 201}, {"limit": -1}, {"sort": "colour"}, {"cursor": "x"}):
        world.admin("GET /streams", 400, **wrong)


if __name__ == "__main__":
    sys.exit(run_cases(__doc__, (rounds_reuse_their_connections, a_new_tab_does_not_wait_for_the_next_round,
                                 hostile_records, large_records, hostile_names_and_sql, queries_report_progress_and_skip_floods,
                                 queries_show_current_rows,
                                 a_repeated_put_is_stored_once, searches_find_each_record_once, figures_agree_through_changes_of_leaders,
                                 a_kcl_application_beside_a_native_one_of_its_name, the_hot_key_is_named_first, lists_are_sorted_and_paged,
                                 looking_is_not_counted, fan_out_consumers_show_their_lag, queues_are_listed_without_a_call_each,
                                 access_is_listed_without_a_call_each, filters_take_what_people_type, the_newest_of_many_shards_take_few_reads),
                       controllers=1, deliveries=0, analysts=0))
