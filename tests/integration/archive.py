#!/usr/bin/env python3
"""The archive between real processes: old records come from the store and no reader notices, an error is never an absence, and what it
costs in bytes and requests.

--store is folder (the default), minio or garage. --main runs the main cases, which need no Java.

usage: archive.py --bin DIR [--main] [--store NAME] [--only NAME]"""
import contextlib
import datetime
import json
import os
import re
import shutil
import socket
import time
import urllib.request

from archived import LOCAL_S, MARKER, PREFIX, Row, archived, offset_of, rows_of, shard_number
from cluster import Failed, arguments_of, expect, patient, run_all
from kinesis_api import S0, UTC, Api, succeeds, wait_for_consumer, with_boto3
from maven import Program, prepare
from observe import samples
from tools import run_main

MIB = 1 << 20
SEGMENT = 4 * MIB
KEY = "alias/records"


class World:
    """Streams whose records only the store has, each in three pieces or more. `border` is encrypted, was split and merged, and has
    newer records on the brokers. `doomed` was deleted."""

    def __init__(self, archive):
        self.archive, self.cluster, self.store = archive, archive.cluster, archive.store
        self.api = Api(self.cluster)
        self.ctl("keyring", "create", "--alias", "records")
        self.border = archive.create("border", shards=2, key=KEY)
        arn = self.api.any().describe_stream_summary(StreamName="border")["StreamDescriptionSummary"]["StreamARN"]
        self.plain = {name: archive.create(name) for name in ("removed", "flipped", "headless", "doomed", "stranded")}
        self.consumers = [self.api.any().register_stream_consumer(StreamARN=arn, ConsumerName=f"c{i}")["Consumer"]["ConsumerARN"] for i in range(3)]
        streams = [self.border, *self.plain.values()]
        for changes in ([], [("shard", "split", "border", "0")], [("shard", "merge", "border", "3", "1"), ("keyring", "rotate", KEY)]):
            for change in changes:
                self.ctl(*change)
            for records in streams:
                records.put(1000)
            for records in streams:
                records.wait_archived()
        self.doomed_objects = len(self.plain["doomed"].objects())
        self.ctl("stream", "delete", "doomed")
        for records in streams:
            if records.stream != "doomed":
                records.wait_dropped()
        self.ctl("stream", "archive", "border", "--local", "1h")
        self.border.put(1000)
        self.ready = time.monotonic()

    def ctl(self, *words):
        return self.cluster.run("weirctl", *words).stdout

    def served(self):
        """How many reads the brokers have asked workers for."""
        return sum(metrics_of(page).get("weir_archive_reads_total", 0) for page in self.cluster.env["WEIR_METRICS"].split(","))

    def new_worker(self):
        """Starts the worker again, so that its cache is empty. Returns a function for its metrics."""
        with socket.socket() as probe:
            probe.bind(("127.0.0.1", 0))
            address = f"127.0.0.1:{probe.getsockname()[1]}"
        self.cluster.configure("archivist-1", f"metrics-listen = {address}")
        self.archive.wait("the worker has its shards", lambda: metrics_of(f"http://{address}/metrics").get("weir_archivist_shards"))
        return lambda: metrics_of(f"http://{address}/metrics")


def metrics_of(page):
    try:
        with urllib.request.urlopen(page, timeout=patient(10)) as answer:
            return samples(answer.read().decode())
    except OSError as problem:
        raise Failed(f"{page}: {problem}") from problem


# ---- across the border ----

def starts_of(records):
    """Where readers begin: at TRIM_HORIZON, at a time within the store, and at a time on the brokers. For each: the time in Unix
    milliseconds or None, and the lines from there on."""
    text = records.cluster.run("weir", "get", records.stream, "--quiet", "--format", r"%T %v\n").stdout
    arrival = {json.loads(data)["n"]: int(ms) for ms, data in (line.split(" ", 1) for line in text.splitlines())}
    expect(len(arrival) == records.count, f"{len(arrival)} of {records.count} lines")
    return [(ms, {n for n in arrival if arrival[n] >= (ms or 0)}) for ms in (None, arrival[1500], arrival[3500])]


def time_of(ms):
    return datetime.datetime.fromtimestamp(0, UTC) + datetime.timedelta(milliseconds=ms)


def position_of(ms):
    return time_of(ms).isoformat(timespec="milliseconds").replace("+00:00", "Z") if ms else "trim-horizon"


def expect_lines(read, wanted, reader):
    expect(sorted(read) == sorted(wanted), f"{reader}: {len(read)} lines, not {len(wanted)}; these differ: {sorted(set(read) ^ wanted)[:5]}")


def across_the_border(world, read):
    """read(ms) returns Rows, or else the lines' numbers."""
    records, counts = world.border, []
    for ms, wanted in starts_of(records):
        reader, before = f"from {position_of(ms)}", world.served()
        got = read(ms)
        expect_lines(records.compare(got, reader, wanted) if got and isinstance(got[0], Row) else got, wanted, reader)
        expect(world.served() > before or min(wanted) >= 3000, f"{reader}: no broker has asked a worker")
        counts.append(len(wanted))
    newest = [place for number, place in records.acknowledged().items() if number >= 3000]
    starts = records.log_starts("broker-1")
    expect(all(offset_of(number) >= starts[shard_number(shard)] for shard, number in newest), "the newest records are not on the disks")
    return f"{counts} records"


def all_shards(world):
    return [shard["id"] for shard in world.cluster.shards("border")]


def weir_get_reads_across(world):
    return across_the_border(world, lambda ms: world.border.by_get("--from", position_of(ms)))


def get_records_reads_across(world):
    def read(ms):
        start = {"kind": "AT_TIMESTAMP", "Timestamp": time_of(ms)} if ms else {}
        return [row for shard in all_shards(world) for row in rows_of(shard, world.api.read(world.api.iterator("border", shard, **start))[0])]
    world.border.check()
    return across_the_border(world, read)


def subscriptions_read_across(world):
    newest = dict(sorted(world.border.acknowledged().values()))

    def subscribe(arn, shard, start):
        events = world.api.any().subscribe_to_shard(ConsumerARN=arn, ShardId=shard, StartingPosition=start)["EventStream"]
        try:
            for event in (event["SubscribeToShardEvent"] for event in events):
                yield from rows_of(shard, event["Records"])
                has_newest = any(record["SequenceNumber"] == newest[shard] for record in event["Records"])
                if has_newest or event["MillisBehindLatest"] == 0:
                    return
        finally:
            events.close()

    def read(ms):
        arn = world.consumers.pop()  # a consumer may subscribe to a shard once a second
        wait_for_consumer(world.api, arn)
        start = {"Type": "AT_TIMESTAMP", "Timestamp": time_of(ms)} if ms else {"Type": "TRIM_HORIZON"}
        return [row for shard in all_shards(world) for row in subscribe(arn, shard, start)]
    return across_the_border(world, read)


def deliveries_read_across(world):
    counts = {ms: len(wanted) for ms, wanted in starts_of(world.border)}

    def read(ms):
        name = f"from-{ms}"
        world.ctl("delivery", "create", name, "--stream", "border", "--target", "lake", *world.store.bucket, "--interval", "0ms",
                  "--prefix", f"{name}/", "--from", position_of(ms))

        def delivered():
            numbers = [json.loads(line)["n"] for _, body in world.store.objects(name) for line in body.splitlines()]
            return numbers if len(numbers) >= counts[ms] else None
        numbers = world.archive.wait(f"{name} delivers {counts[ms]} lines", delivered)
        world.ctl("delivery", "delete", name)
        return numbers
    return across_the_border(world, read)


def sql_reads_across(world):
    def read(ms):
        text = world.cluster.run("weir", "sql", "-c", 'SELECT STREAM n FROM "border"', "--until-now", "--from", position_of(ms)).stdout
        return [json.loads(line)["row"]["N"] for line in text.splitlines()]
    return across_the_border(world, read)


def sql_reads_a_period_of_the_store(world):
    (_, everything), (begin, later), (end, newest) = starts_of(world.border)
    bounds = (f"TIMESTAMP '{time_of(ms):%Y-%m-%d %H:%M:%S.%f}" [:-3] + "'" for ms in (begin, end))
    for condition, options, wanted in (("ROWTIME >= {} AND ROWTIME < {}".format(*bounds), ["--until-now"], later - newest),
                                       ("TRUE", ["--until", position_of(begin)], everything - later)):
        before = world.served()
        said = world.cluster.run("weir", "sql", "--csv", "-c", f"SELECT n FROM border WHERE {condition}", *options)
        expect_lines([int(line) for line in said.stdout.splitlines()[1:]], wanted, condition)
        expect(world.served() > before and f"{len(wanted)} records read" in said.stderr, f"{condition}: {said.stderr}")


def the_client_library_reads_across(world):
    prepare("3.5.1", "Libraries.java")
    records, modes = world.border, ("polling", "fan-out")
    program = Program(world.cluster, "3.5.1", "Libraries", "border", 0, *modes, settings=["-Dclient=3.5.1", f"-Dfailover={patient(5000):.0f}"])

    def lines_by(mode):
        return [json.loads(" ".join(said[2:]))["n"] for said in program.of(mode, "record")]
    try:
        for mode in modes:
            program.wait(f"every record has come by {mode}", lambda mode=mode: len(set(lines_by(mode))) >= records.count)
    finally:
        program.end()
    for mode in modes:
        begun = [shard for shard, *_ in program.of(mode, "begin")]
        expect(len(begun) == len(set(begun)), f"{mode}: a lease was lost and taken again, so records may come twice: {begun}")
        expect_lines(lines_by(mode), set(range(records.count)), mode)
    return f"{records.count} records by polling and by fan-out"


# ---- what the store has ----

def nothing_encrypted_is_in_clear(world):
    """For a worker, which can decrypt objects. Also in packs. The streams that are not encrypted show that the search would find it."""
    def holders(records):
        texts = [records.line(number)[-30:].encode() for number in range(0, records.count, 50)]
        return [name for name, body in bodies.items() if any(text in body for text in texts)]

    world.archive.wait("the newest records are in a pack", lambda: world.border.status()["lag_ms"] < (time.monotonic() - world.ready - 2) * 1000)
    bodies = {name: world.archive.plaintext(name) for name in world.store.sizes(PREFIX)}
    expect(any("/packs/" in name for name in bodies), "there is no pack")
    expect(len(holders(world.plain["stranded"])) >= 3, "the search does not find records in clear")
    found = holders(world.border) + [name for name in world.border.objects() if MARKER.encode() in bodies.get(name, b"")]
    expect(not found, f"records of an encrypted stream are in clear in {found}")
    return f"0 times in {len(bodies)} objects"


def a_deleted_stream_leaves_nothing(world):
    records = world.plain["doomed"]
    expect(world.doomed_objects >= 3, f"it had only {world.doomed_objects} objects")
    world.archive.wait("its objects and its rows are deleted", lambda: not records.objects() and world.archive.status()["shards_dropped"] == 0)
    return f"0 of {world.doomed_objects} objects"


# ---- an error is not an absence ----

def read_until_stuck(world, records, has_alarm):
    """GetRecords from TRIM_HORIZON, until a call returns nothing and has_alarm(). No call may claim the tip."""
    from botocore.exceptions import ClientError
    client, rows, errors = world.api.client(world.api.endpoints[0], attempts=1), [], []
    iterator = succeeds(lambda: client.get_shard_iterator(StreamName=records.stream, ShardId=S0, ShardIteratorType="TRIM_HORIZON"), 30,
                        "no iterator")["ShardIterator"]

    def is_stuck():
        nonlocal iterator
        before = len(rows)
        try:
            page = client.get_records(ShardIterator=iterator)
            rows.extend(rows_of(S0, page["Records"]))
            iterator = page.get("NextShardIterator")
            errors.extend([] if iterator and (page["Records"] or page["MillisBehindLatest"] > 0) else ["the end"])
        except ClientError as problem:
            errors.extend([] if problem.response["ResponseMetadata"]["HTTPStatusCode"] >= 500 else [problem])
        return errors or (len(rows) == before and has_alarm())
    world.archive.wait("the reader is stuck, and there is an alarm", is_stuck)
    expect(not errors, f"after {len(rows)} records GetRecords says what no client retries: {errors}")
    return records.compare(rows, "GetRecords", wanted=range(len(rows)))


def problems_of(world, records, kind):
    return [row for row in world.archive.status()["problems"] if (row["stream"], row["kind"]) == (records.stream, kind)]


def stops_at_the_damage(world, records):
    """Readers get what is before the damage and an error, and can begin behind it. Returns the lines in between."""
    read = read_until_stuck(world, records, lambda: problems_of(world, records, "damaged"))
    places = records.acknowledged()

    def unreadable():
        """The first alarm may be wider than what the repair leaves."""
        problems = problems_of(world, records, "damaged")
        lines = {n for n, (_, number) in places.items() if any(row["begin"] <= offset_of(number) < row["end"] for row in problems)}
        expect(lines and len(read) == min(lines), f"{len(read)} records were read, and the alarm is {problems}")
        last = world.cluster.run("weir", "get", records.stream, "--shard", S0, "--from", places[max(lines)][1], "--timeout", "1s", check=False)
        return not last.stdout and problems == problems_of(world, records, "damaged") and lines
    damaged = world.archive.wait("the alarm names what cannot be read", unreadable)
    expect("archive_damaged" in world.archive.findings(), f"weirctl health does not tell: {world.archive.findings()}")
    got = world.cluster.run("weir", "get", records.stream, "--timeout", "2s", check=False)
    expect(got.returncode != 0 and "archive" in got.stderr, f"weir get exited {got.returncode}: {got.stderr}")
    expect(got.stdout.splitlines() == [records.line(n) for n in range(len(read))], "weir get does not print what is before the damage")
    behind = set(range(max(damaged) + 1, records.count))
    expect_lines(records.compare(records.by_get("--shard", S0, "--from", places[min(behind)][1]), "behind it", behind), behind, "behind it")
    return damaged


def middle_piece(world, records):
    """It is the only copy of its records."""
    for pack in (name for name in world.store.sizes(PREFIX) if "/packs/" in name):
        body = world.archive.plaintext(pack)
        if any(records.line(number).encode() in body for number in (1000, 1500, 1999)):
            with contextlib.suppress(FileNotFoundError):
                world.store.delete(pack)
    name = next(name for name in records.objects(".piece") if offset_of(records.acknowledged()[1500][1]) in records.offsets_in(name))
    return name, world.store.read(name)


def a_missing_object_is_an_error(world):
    """Until it is put back."""
    records = world.plain["removed"]
    name, body = middle_piece(world, records)
    world.store.delete(name)
    damaged = stops_at_the_damage(world, records)
    expect(name.split("/", 2)[2] in world.cluster.log("archivist-1"), "the worker's log does not name the object")
    world.store.write(name, body)
    world.archive.wait("the alarm ends", lambda: not problems_of(world, records, "damaged"))
    records.check()
    return f"{len(damaged)} records unreadable, 0 skipped"


def a_flipped_byte_is_an_error(world):
    """Until the operator gives those records up."""
    records = world.plain["flipped"]
    name, body = middle_piece(world, records)
    at = len(body) // 2
    world.store.write(name, body[:at] + bytes([body[at] ^ 1]) + body[at + 1:])
    damaged = stops_at_the_damage(world, records)
    expect(world.cluster.run("weirctl", "archive", "skip", "flipped", "0", check=False).returncode != 0, "skip needs no --accept-loss")
    world.ctl("archive", "skip", "flipped", "0", "--accept-loss")
    world.archive.wait("the alarm ends", lambda: problems_of(world, records, "lost") and "archive_damaged" not in world.archive.findings())
    left = set(range(records.count)) - damaged
    expect_lines(records.compare(records.by_get_records(), "GetRecords", left), left, "GetRecords")
    got = world.cluster.run("weir", "get", "flipped", check=False)
    expect(got.stdout.splitlines() == [records.line(n) for n in sorted(left)], f"weir get does not print the rest: {got.stderr}")
    expect("lost" in got.stderr, f"weir get does not tell of the loss: {got.stderr}")
    return f"{len(damaged)} records given up, {len(left)} read"


def a_missing_head_is_made_again(world):
    records = world.plain["headless"]
    heads = records.objects(".head")
    for name in heads:
        world.store.delete(name)
    world.new_worker()
    world.archive.wait("there is a new head", lambda: set(records.objects(".head")) - set(heads) and not problems_of(world, records, "damaged"))
    records.put(100)
    records.wait_archived()
    records.check()


def a_missing_piece_is_uploaded_again(world):
    """While brokers have its records."""
    records = world.archive.create("mended", local="1h", size=10000)
    records.put(600)
    name = next(iter(world.archive.wait("there is a piece", lambda: records.objects(".piece"))))
    world.archive.wait("it is committed", lambda: records.status()["pieces"])
    world.store.delete(name)
    world.archive.wait("it is there again", lambda: any(records.offsets_in(name)[0] in records.offsets_in(new) for new in records.objects(".piece")))
    world.ctl("stream", "archive", "mended", "--local", f"{LOCAL_S}s")
    records.wait_dropped()
    records.check()
    expect(not problems_of(world, records, "damaged"), "the alarm stays")


def the_store_is_away(world):
    """For three times --local, with a change of the leader."""
    archive, records = world.archive, world.plain["stranded"]
    first, brokers = records.count, [name for name in world.cluster.names() if name.startswith("broker")]
    with archive.away():
        with records.feed(200):
            archive.wait("the archive is behind", lambda: records.status()["lag_ms"] > LOCAL_S * 1000)
            leader = world.cluster.shards("stranded")[0]["leader"]
            world.cluster.local("kill", leader)
            archive.wait("another broker leads", lambda: world.cluster.shards("stranded")[0]["leader"] not in (leader, None, ""))
            world.cluster.local("start", leader)
            world.api.wait_serving()
            expect(not read_until_stuck(world, records, lambda: True), "old records were read")
            archive.wait("weirctl health tells", lambda: "archive_store_failing" in archive.findings())
            archive.wait("it is behind by three times --local", lambda: records.status()["lag_ms"] > 3 * LOCAL_S * 1000)
            archive.wait("the status says how long the disks last", lambda: archive.status()["disks_last_s"] is not None)
        status, text = archive.status(), world.ctl("archive", "status")
        expect(status["lag_ms"] > 3 * LOCAL_S * 1000 and status["workers"][0]["error"] and "a restore would lose" in text, text)
        expect(not problems_of(world, records, "damaged"), f"a store that is away counts as damage: {text}")
        oldest = offset_of(records.acknowledged()[first][1])
        segments = len(records.segments(brokers[0]))
        starts = [records.log_starts(broker)[0] for broker in brokers]
        expect(max(starts) <= oldest, f"the logs begin at {starts}, and the store has nothing from {oldest} on")
    records.wait_archived()
    archive.wait("the alarm ends", lambda: "archive_store_failing" not in archive.findings())
    records.check()
    return f"0 of {segments} segments dropped, {records.count - first} records put meanwhile"


def a_store_that_takes_only_small_objects_is_failing(world):
    """As one that is nearly full. States and packs succeed all the while."""
    archive, records = world.archive, world.archive.create("large", size=10000)
    archive.way.refuses = lambda method, path: method == "PUT" and path.endswith(".piece")
    try:
        with records.feed(100):
            archive.wait("weirctl health tells", lambda: "archive_store_failing" in archive.findings(), 30)
    finally:
        archive.way.refuses = lambda method, path: False
    archive.wait("the alarm ends", lambda: "archive_store_failing" not in archive.findings())
    records.wait_dropped()
    records.check()
    world.ctl("stream", "delete", "large")


# ---- what it costs ----

def a_new_disk_copies_little(world):
    """Although the other brokers have all of the history. Then it leads, and readers get everything."""
    cluster, records, copied = world.cluster, world.archive.create("replaced", local="1h", size=10000), []
    for history in (1000, 10000):
        records.put(history - records.count)
        world.archive.wait("only a part of a piece is left", lambda: records.status()["bytes"] > records.count * records.size - SEGMENT - MIB // 8)
        shard = cluster.shards("replaced")[0]
        victim = max(shard["replicas"], key=lambda row: (row["disk_gen"], not row["leader"]))  # the same broker, even if it leads by now
        cluster.local("kill", victim["broker"])
        shutil.rmtree(os.path.join(cluster.dir, victim["broker"], "data"))
        cluster.local("start", victim["broker"])

        def is_whole(victim=victim):
            moves, replicas = cluster.json("weirctl", "moves", "list"), cluster.shards("replaced")[0]["replicas"]
            return not moves["moves"] and not moves["under_replicated"] and records.segments(victim["broker"]) and any(
                row["broker"] == victim["broker"] and row["disk_gen"] > victim["disk_gen"] and row["in_sync"] for row in replicas)
        world.archive.wait("the broker has its replicas again", is_whole, 120)
        start = records.log_starts(victim["broker"])[0]
        copied.append((shard["commit"] - start) * records.size)
        expect(copied[-1] <= 2 * SEGMENT + MIB // 8, f"with {history} records, {copied[-1]} bytes were copied")
    world.ctl("leader", "move", "replaced", "0", victim["broker"])
    records.compare(records.by_get(), "weir get")
    world.api.wait_serving()
    for other in (world.border, world.plain["stranded"]):
        other.check()
    world.ctl("stream", "delete", "replaced")
    return f"{copied[0] / MIB:.1f} of 10 MB, {copied[1] / MIB:.1f} of 100 MB"


def disks_and_store_hold_no_more_than_needed(world):
    """Brokers drop segments every 5 s, so their disks are looked at until they have just done so."""
    rate, records = 100, world.archive.create("steady", shards=2, size=10000)
    covered, ratios = rate * LOCAL_S * records.size, []

    def is_small():
        segments = records.segments("broker-1")
        allowance = sum(max(size for (shard, _), size in segments.items() if shard == number) for number in {shard for shard, _ in segments})
        ratios.append((sum(segments.values()) - allowance) / covered)
        return ratios[-1] <= 1.3
    with records.feed(rate):
        world.archive.wait("four times --local is put", lambda: records.count >= 4 * rate * LOCAL_S, 120)
        world.archive.wait("a disk has at most 1.3 times what --local covers, and a segment for each shard", is_small)
    records.wait_dropped()
    data = sum(len(records.line(number)) for number in range(records.count))

    def stored():
        return (sum(records.objects().values()) + sum(size for name, size in world.store.sizes(PREFIX).items() if "/packs/" in name)) / data
    world.ctl("stream", "archive", "border", "--local", f"{LOCAL_S}s")  # its newest records keep a pack
    world.archive.wait("the store has at most 1.02 times the records' bytes", lambda: stored() <= 1.02)
    records.check()
    return f"disk {ratios[-1]:.2f} and a segment, store {stored():.3f}"


def counting_puts(world, lag):
    """Nothing is deleted from now on, so the new names are the PUTs. Returns a function that lists them."""
    def states():
        return {name for name in world.store.sizes(PREFIX) if "/state/" in name and not name.endswith(".part")}
    before = states()
    world.ctl("archive", "set", "--lag", lag, "--keep", "7d")
    # With a long lag, any later change leaves the state behind for that long.
    world.archive.wait("the state is saved", lambda: states() - before and (lag == "1h" or world.archive.status()["state_lag_ms"] == 0))
    known, way = set(world.store.sizes(PREFIX)), world.archive.way
    asked = len(way.answered) if way else 0
    if way:
        return lambda: [exchange.path for exchange in way.answered[asked:] if exchange.method == "PUT"]
    return lambda: [name for name in set(world.store.sizes(PREFIX)) - known if not name.endswith(".part")]


def quiet_shards_share_requests(world):
    """A pack and a state for each `lag`, however many shards there are."""
    records = world.archive.create("quiet", shards=32, local="24h")
    puts, begin = counting_puts(world, "1s"), time.monotonic()
    with records.feed(200):
        world.archive.wait("there are ten packs", lambda: sum("/packs/" in name for name in puts()) >= 10)
    names, lags = puts(), time.monotonic() - begin
    expect(not records.objects(), f"quiet shards have objects of their own: {list(records.objects())[:3]}")
    shared = [name for name in names if "/packs/" in name or "/state/" in name]
    expect(len(shared) <= 2 * (lags + 2), f"{len(shared)} PUTs in {lags:.1f} times the lag")
    world.ctl("stream", "delete", "quiet")
    return f"{len(shared)} PUTs for 32 shards in {lags:.0f} times the lag"


def busy_shards_need_few_requests(world):
    """The lag is long, so that the count does not depend on this machine's speed."""
    archive, records = world.archive, world.archive.create("busy", local="1h", size=50000)
    puts = counting_puts(world, "1h")
    for _ in range(9):
        records.put(600)
    archive.wait("eight pieces are stored", lambda: records.status()["pieces"] >= 8, 120)
    names = [name for name in puts() if re.search(rf"/[0-9a-f]{{16}}/({records.id}|packs|state)/", name)]
    stored = sum(size for name, size in world.store.sizes(PREFIX).items() if name.endswith(".piece") and any(name in put for put in names))
    shared = [name for name in names if re.search("/(packs|state)/", name)]  # these do not grow with the bytes
    for_a_gib = (len(names) - len(shared)) * (1 << 30) / stored
    # Two for each 32 MiB, but the first piece may be small, and the last one's head may be missing.
    expect(len(names) - len(shared) <= 2 * (stored / (32 << 20) + 1.1) and len(shared) <= 6,
           f"{for_a_gib:.0f} PUTs for a GiB: {[os.path.basename(name) for name in names]}")
    world.ctl("stream", "archive", "busy", "--local", f"{LOCAL_S}s")
    records.wait_dropped()

    gets = 'weir_archivist_requests_total{method="GET"}'
    ms = int(world.cluster.run("weir", "get", "busy", "--shard", S0, "--from", records.acknowledged()[3000][1], "-n", "1", "--format", "%T").stdout)
    metrics = world.new_worker()
    counts = []  # a new worker first looks at the store, and uploads a state

    def has_settled():
        counts.append(metrics()[gets])
        return counts[-12:] == [counts[-1]] * 12
    archive.wait("the worker makes no more requests", has_settled)
    before = counts[-1]
    world.api.iterator("busy", kind="AT_TIMESTAMP", Timestamp=time_of(ms))
    seek = metrics()[gets] - before
    expect(0 < seek <= 6, f"{seek} GETs for AT_TIMESTAMP")

    metrics = world.new_worker()
    rows = records.by_get()
    fetched = metrics()["weir_archivist_fetched_bytes_total"] / sum(len(row.data) for row in rows)
    records.compare(rows, "weir get")
    expect(1 <= fetched <= 1.1, f"{fetched:.3f} bytes fetched for each that was returned")
    return f"{for_a_gib:.0f} PUTs for a GiB, {seek:.0f} GETs for a time, {fetched:.3f} bytes fetched for one"


MAIN = (weir_get_reads_across, get_records_reads_across, subscriptions_read_across, nothing_encrypted_is_in_clear, deliveries_read_across,
        sql_reads_across, sql_reads_a_period_of_the_store, a_flipped_byte_is_an_error, a_deleted_stream_leaves_nothing)
WAITING = (the_store_is_away,)  # a step of its own in the default tier
OF_AN_OBJECT_STORE = (a_store_that_takes_only_small_objects_is_failing,)
OTHERS = (the_client_library_reads_across, a_missing_object_is_an_error, a_missing_head_is_made_again, a_missing_piece_is_uploaded_again,
          a_new_disk_copies_little, disks_and_store_hold_no_more_than_needed, quiet_shards_share_requests, busy_shards_need_few_requests)


def main():
    options = arguments_of(__doc__, "--only", "--store", main=MAIN)
    with_boto3()
    with archived(options.bin, options.store, deliveries=1, settings=(f"segment-bytes={SEGMENT}",)) as archive:
        world = World(archive)
        cases = MAIN + WAITING + (OF_AN_OBJECT_STORE if archive.way else ()) + OTHERS
        return run_all([(case.__name__, lambda case=case: case(world)) for case in cases], options.only)


if __name__ == "__main__":
    run_main(main)
