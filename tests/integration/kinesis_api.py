#!/usr/bin/env python3
"""The Kinesis interface as boto3 uses it, over three brokers, while brokers die and shards are split.

usage: kinesis_api.py --bin DIR [--only NAME]"""
import base64
import collections
import datetime
import itertools
import os
import sys
import threading
import time

from cluster import FAKETIME, Cluster, Failed, alone, arguments_of, expect, not_installed, patient, run_all, wait_for, wait_until, with_modules
from harness.load import Load
from harness.retries import is_tolerated, sdk_client

S0 = "shardId-000000000000"
UTC = datetime.timezone.utc


def with_boto3():
    """Runs this program again with the pinned boto3, in a network that has only loopback."""
    with_modules(["boto3"], ["boto3"])
    alone()


def succeeds(call, seconds, what, *named):
    """Repeats a call of boto3 while the cluster is unavailable or the error is named, and returns its response."""
    from botocore.exceptions import BotoCoreError, ClientError
    problems = []

    def attempt():
        try:
            return [call()]
        except (BotoCoreError, ClientError) as problem:
            expect(is_tolerated(problem, *named), f"{what}: {problem}")
            problems.append(problem)
            return None
    return wait_until(attempt, seconds, lambda: f"{what}: {problems[-1]}")[0]


class Api:
    """A client for each broker, and one that takes them in turn."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.endpoints = cluster.env["WEIR_KINESIS_ENDPOINTS"].split(",")
        self.clients = [self.client(endpoint) for endpoint in self.endpoints]
        self.turn = itertools.cycle(self.clients)
        self.wait_serving()

    def wait_serving(self, seconds=20):
        """Until every broker serves, and knows the key."""
        for client in self.clients:
            succeeds(client.list_streams, seconds, "not every broker serves", "UnrecognizedClient", "LimitExceeded")

    def client(self, endpoint, attempts=8, **more):
        from botocore.config import Config
        env = self.cluster.env
        return sdk_client("kinesis", endpoint_url=endpoint, region_name=env["AWS_REGION"], verify=env["AWS_CA_BUNDLE"],
                          aws_access_key_id=env["AWS_ACCESS_KEY_ID"], aws_secret_access_key=env["AWS_SECRET_ACCESS_KEY"],
                          config=Config(retries={"mode": "standard", "total_max_attempts": attempts}, connect_timeout=3,
                                        read_timeout=20, max_pool_connections=20, **more))

    def any(self):
        return next(self.turn)

    def create(self, name, shards=1):
        self.any().create_stream(StreamName=name, ShardCount=shards)
        self.wait_active(name)

    def wait_active(self, name):
        wait_until(lambda: all(c.describe_stream_summary(StreamName=name)["StreamDescriptionSummary"]["StreamStatus"] == "ACTIVE"
                               for c in self.clients), 30, f"{name} did not become ACTIVE", every=0.05)

    def iterator(self, name, shard=S0, kind="TRIM_HORIZON", **more):
        return self.any().get_shard_iterator(StreamName=name, ShardId=shard, ShardIteratorType=kind, **more)["ShardIterator"]

    def read(self, iterator, count=None, seconds=40):
        """Records from there on, from any broker: so many, or up to the tip or the end; and the last answer."""
        got = []

        def last_page():
            nonlocal iterator
            page = self.any().get_records(ShardIterator=iterator)
            got.extend(page["Records"])
            iterator = page.get("NextShardIterator")
            at_tip = count is None and page["MillisBehindLatest"] == 0 and not page["Records"]
            return page if iterator is None or at_tip or (count is not None and len(got) >= count) else None
        return got, wait_until(last_page, seconds, lambda: f"only {len(got)} records in {seconds} s", every=0.02)

    def read_family(self, name):
        """All records of a stream, each shard after its parents: {shard: records}."""
        done, todo = {}, [s["ShardId"] for s in self.any().list_shards(StreamName=name)["Shards"] if "ParentShardId" not in s]
        while todo:
            shard = todo.pop(0)
            if shard in done:
                continue
            records, page = self.read(self.iterator(name, shard))
            done[shard] = records
            for child in page.get("ChildShards", []):
                if all(parent in done for parent in child["ParentShards"]):
                    todo.append(child["ShardId"])
        return done


def fails(code, call, **arguments):
    from botocore.exceptions import ClientError
    try:
        call(**arguments)
    except ClientError as problem:
        got = problem.response["Error"]["Code"]
        expect(got == code, f"wanted {code}, got {problem}")
        return problem.response["Error"]["Message"]
    expect(False, f"wanted {code}, but it succeeded")


def numbered_puts(api, stream, keys, pause):
    """A writer at each broker, with so many keys of its own. The results are (shard, key, number, sequence number)."""
    def put(writer, number):
        key = f"w{writer}-{number % keys}"
        response = api.clients[writer].put_record(StreamName=stream, Data=b"%d" % number, PartitionKey=key)
        return response["ShardId"], key, number, response["SequenceNumber"]
    return Load(put, range(len(api.clients)), pause)


# ---- one call after another, over all brokers ----

def any_broker_answers(api):
    api.create("spread", 4)
    sent = {}
    for i in range(60):
        put = api.any().put_record(StreamName="spread", Data=b"%d" % i, PartitionKey=f"k{i}")
        sent[put["ShardId"], put["SequenceNumber"]] = b"%d" % i
    many = api.any().put_records(StreamName="spread", Records=[{"Data": b"m%d" % i, "PartitionKey": f"m{i}"} for i in range(200)])
    expect(many["FailedRecordCount"] == 0, f"{many['FailedRecordCount']} records failed")
    for i, one in enumerate(many["Records"]):
        sent[one["ShardId"], one["SequenceNumber"]] = b"m%d" % i
    got = {(shard, r["SequenceNumber"]): r["Data"] for shard, records in api.read_family("spread").items() for r in records}
    expect(got == sent, "what was read is not what was put")
    return f"{len(sent)} records"


def large_records(api):
    api.create("large")
    arn = api.any().describe_stream_summary(StreamName="large")["StreamDescriptionSummary"]["StreamARN"]
    data = os.urandom(1 << 20) * 10
    data = data[:-1]
    fails("ValidationException", api.any().put_record, StreamName="large", Data=data, PartitionKey="k")
    if hasattr(api.any(), "update_max_record_size"):
        api.any().update_max_record_size(StreamARN=arn, MaxRecordSizeInKiB=10240)
    else:  # the boto3 of Debian 12
        api.cluster.run("weirctl", "stream", "record-size", "large", "10240")
    api.wait_active("large")
    api.any().put_record(StreamName="large", Data=data, PartitionKey="k")
    got, _ = api.read(api.iterator("large"), 1)
    expect(got[0]["Data"] == data, "a record of 10 MiB came back changed")


def throttled_writers_lose_nothing(api):
    api.create("busy")
    acked, refused = [], 0
    for base in range(0, 3000, 500):
        todo = [b"%d" % (base + i) for i in range(500)]
        while todo:
            answer = api.any().put_records(StreamName="busy", Records=[{"Data": d, "PartitionKey": "k"} for d in todo])
            left = [d for d, one in zip(todo, answer["Records"]) if "ErrorCode" in one]
            expect(len(left) == answer["FailedRecordCount"], "FailedRecordCount does not count the failed records")
            acked += [d for d, one in zip(todo, answer["Records"]) if "ErrorCode" not in one]
            refused += len(left)
            todo = left
            if left:
                time.sleep(0.2)
    expect(refused > 0, "3,000 records at once were never over 1,000 a second")
    got, _ = api.read(api.iterator("busy"), 3000)
    expect(sorted(r["Data"] for r in got) == sorted(acked), "refused records are there, or others are not")
    expect([int(r["Data"]) for r in got] == list(range(3000)), "records of one key came out of order")
    return f"{refused} refused and sent again"


def retention_and_tags(api):
    api.create("kept")
    api.any().increase_stream_retention_period(StreamName="kept", RetentionPeriodHours=8760)
    api.wait_active("kept")
    fails("InvalidArgumentException", api.any().increase_stream_retention_period, StreamName="kept", RetentionPeriodHours=48)
    api.any().add_tags_to_stream(StreamName="kept", Tags={"a": "1", "b": "2"})
    api.any().remove_tags_from_stream(StreamName="kept", TagKeys=["a"])
    wait_for("the tags reach every broker", 20,
             lambda: all(c.list_tags_for_stream(StreamName="kept")["Tags"] == [{"Key": "b", "Value": "2"}] for c in api.clients))
    hours = {c.describe_stream_summary(StreamName="kept")["StreamDescriptionSummary"]["RetentionPeriodHours"] for c in api.clients}
    expect(hours == {8760}, f"brokers say that retention is {hours}")


# ---- shards that change ----

def split_and_merge_under_load(api):
    """A writer goes on while shards are split and merged; parents end before their children begin."""
    api.create("family", 2)
    with numbered_puts(api, "family", 50, 0.004) as load:
        half = str(1 << 126)
        api.any().split_shard(StreamName="family", ShardToSplit=S0, NewStartingHashKey=half)
        api.wait_active("family")
        load.wait_for_more()
        api.any().merge_shards(StreamName="family", ShardToMerge="shardId-000000000003",
                               AdjacentShardToMerge="shardId-000000000001")
        api.wait_active("family")
        load.wait_for_more()
        api.any().update_shard_count(StreamName="family", TargetShardCount=4, ScalingType="UNIFORM_SCALING")
        api.wait_active("family")
        load.wait_for_more()
    acked = load.results
    families = [api.read_family("family") for _ in range(2)]
    expect({s: [r["SequenceNumber"] for r in records] for s, records in families[0].items()} ==
           {s: [r["SequenceNumber"] for r in records] for s, records in families[1].items()}, "two readers differ")
    got, order = [], {}
    for shard, records in families[0].items():  # each shard stands behind its parents
        for r in records:
            number = int(r["Data"])
            got.append((shard, r["PartitionKey"], number, r["SequenceNumber"]))
            expect(order.get(r["PartitionKey"], -1) < number, f"{r['PartitionKey']}: {number} came late")
            order[r["PartitionKey"]] = number
    expect(sorted(got) == sorted(acked), f"{len(acked)} acknowledged, {len(got)} read, {len(set(got) ^ set(acked))} differ")
    return f"{len(acked)} records, {len(families[0])} shards"


# ---- brokers that die ----

def leader_of(api, name):
    return api.cluster.shards(name)[0]["leader"]


def writes_survive_a_leader(api):
    """Puts through the other brokers while the leader is killed: none fails, none is lost."""
    api.create("killed")
    leader = leader_of(api, "killed")
    clients = [c for i, c in enumerate(api.clients) if f"broker-{i + 1}" != leader]
    times = [time.monotonic()]

    def write(stream, i):
        put = clients[i % len(clients)].put_record(StreamName=stream, Data=b"%d" % i, PartitionKey="k")
        times.append(time.monotonic())
        return i, put["SequenceNumber"]
    try:
        with Load(write, ["killed"], 0.002) as load:
            load.wait_for_more()
            iterator = clients[0].get_shard_iterator(StreamName="killed", ShardId=S0, ShardIteratorType="TRIM_HORIZON")["ShardIterator"]
            api.cluster.local("kill", leader)
            load.wait_for_more()
        acked, got = load.results, []
        while True:
            page = clients[0].get_records(ShardIterator=iterator)
            got += [(int(r["Data"]), r["SequenceNumber"]) for r in page["Records"]]
            iterator = page["NextShardIterator"]
            if page["MillisBehindLatest"] == 0 and not page["Records"]:
                break
            time.sleep(0.2)
        expect(set(acked) <= set(got), f"{len(set(acked) - set(got))} acknowledged records are gone")
        expect(len(got) - len(acked) <= 5, f"{len(got)} records for {len(acked)} puts")
    finally:
        api.cluster.local("start", leader)
        api.cluster.wait_in_sync("killed")
    return f"{len(acked)} records, longest gap {max(b - a for a, b in itertools.pairwise(times)):.2f} s, {len(got) - len(acked)} twice"


def wait_for_consumer(api, consumer):
    wait_for("the consumer is ACTIVE", 30, lambda: all(
        c.describe_stream_consumer(ConsumerARN=consumer)["ConsumerDescription"]["ConsumerStatus"] == "ACTIVE" for c in api.clients))


def subscription_survives_a_leader(api):
    """Records go on coming, over another broker, when the shard's leader is killed."""
    api.create("pushed")
    arn = api.any().describe_stream_summary(StreamName="pushed")["StreamDescriptionSummary"]["StreamARN"]
    consumer = api.any().register_stream_consumer(StreamARN=arn, ConsumerName="app")["Consumer"]["ConsumerARN"]
    wait_for_consumer(api, consumer)
    leader = leader_of(api, "pushed")
    clients = [c for i, c in enumerate(api.clients) if f"broker-{i + 1}" != leader]
    got, seen_all = [], threading.Event()

    def listen():
        answer = clients[0].subscribe_to_shard(ConsumerARN=consumer, ShardId=S0, StartingPosition={"Type": "TRIM_HORIZON"})
        with_events = answer["EventStream"]
        for event in with_events:
            got.extend(int(r["Data"]) for r in event["SubscribeToShardEvent"]["Records"])
            if len(got) >= 200:
                break
        with_events.close()
        seen_all.set()
    listener = threading.Thread(target=listen, daemon=True)
    listener.start()
    try:
        for i in range(200):
            if i == 100:
                api.cluster.local("kill", leader)
            clients[1].put_record(StreamName="pushed", Data=b"%d" % i, PartitionKey="k")
        expect(seen_all.wait(30), f"{len(got)} of 200 records were pushed")
        expect(sorted(set(got)) == list(range(200)) and got == sorted(got), "records were lost or out of order")
    finally:
        api.cluster.local("start", leader)
        api.cluster.wait_in_sync("pushed")


def a_consumer_has_one_place(api):
    """However its ARN is written: the region may be any text, and the time may have zeros before it."""
    api.create("placed")
    arn = api.any().describe_stream_summary(StreamName="placed")["StreamDescriptionSummary"]["StreamARN"]
    consumer = api.any().register_stream_consumer(StreamARN=arn, ConsumerName="app")["Consumer"]["ConsumerARN"]
    wait_for_consumer(api, consumer)
    client, latest = api.any(), {"Type": "LATEST"}
    name, created = consumer.rsplit(":", 1)
    events = client.subscribe_to_shard(ConsumerARN=consumer, ShardId=S0, StartingPosition=latest)["EventStream"]
    for other in (consumer, f"{name}:0{created}", consumer.replace(":kinesis:", ":kinesis:x")):
        fails("ResourceInUseException", client.subscribe_to_shard, ConsumerARN=other, ShardId=S0, StartingPosition=latest)
    events.close()


class Again:
    """A client whose call says that it is an attempt of some call: the next one, unless it is named."""
    made = collections.Counter()

    def __init__(self, api, number, invocation, attempt=None):
        self.client = api.client(api.endpoints[number])
        self.made[invocation] += 1
        attempt = self.made[invocation] if attempt is None else attempt

        def mark(request, **_):
            request.headers["amz-sdk-invocation-id"] = invocation
            # botocore says until when it waits, once it has had an answer.
            request.headers["amz-sdk-request"] = "ttl=20361219T000000Z; " * (number == 1) + f"attempt={attempt}; max=5"
        self.client.meta.events.register("before-send.kinesis", mark)

    def put(self, name, data=b"x", key="k"):
        answer = self.client.put_record(StreamName=name, Data=data, PartitionKey=key)
        return answer["ShardId"], answer["SequenceNumber"]


def retries_are_not_duplicates(api):
    """The same call at other brokers, after its shard's leader died, and after the shard was split, is stored once."""
    api.create("again")
    first = Again(api, 0, "11111111-0000-4000-8000-000000000001").put("again")
    for number in (1, 2, 0):
        got = Again(api, number, "11111111-0000-4000-8000-000000000001").put("again")
        expect(got == first, f"a retry got {got} instead of {first}")
    expect(Again(api, 0, "11111111-0000-4000-8000-000000000001").put("again", b"y") != first, "another body is another call")
    expect(Again(api, 0, "11111111-0000-4000-8000-000000000002").put("again") != first, "another id is another call")
    many = [{"Data": b"m%d" % i, "PartitionKey": f"k{i}"} for i in range(100)]
    batch = [Again(api, n, "22222222-0000-4000-8000-000000000001").client.put_records(StreamName="again", Records=many)["Records"]
             for n in (0, 1)]
    expect(batch[0] == batch[1], "a retry of PutRecords got other sequence numbers")
    leader = leader_of(api, "again")
    alive = [i for i in range(3) if f"broker-{i + 1}" != leader]
    api.cluster.local("kill", leader)
    try:
        for number in alive:
            expect(Again(api, number, "11111111-0000-4000-8000-000000000001").put("again") == first, "stored again by the new leader")
    finally:
        api.cluster.local("start", leader)
        api.cluster.wait_in_sync("again")
    api.any().split_shard(StreamName="again", ShardToSplit=S0, NewStartingHashKey=str(1 << 127))
    api.wait_active("again")
    for number in range(3):
        expect(Again(api, number, "11111111-0000-4000-8000-000000000001").put("again") == first, "stored again in a child")
    retried = Again(api, 1, "22222222-0000-4000-8000-000000000001").client.put_records(StreamName="again", Records=many)["Records"]
    expect(retried == batch[0], "a retry of PutRecords over a split got other sequence numbers")
    fresh = Again(api, 2, "33333333-0000-4000-8000-000000000001").put("again")
    expect(fresh[0] != S0, "a new call did not go to a child")
    count = sum(len(records) for records in api.read_family("again").values())
    expect(count == 104, f"{count} records instead of 104")


def calls_of_one_id_are_all_stored(api):
    """Processes that were forked or restored from one snapshot go on with the same ids. What was refused in part is not."""
    api.create("clones", 2)
    one = "44444444-0000-4000-8000-000000000001"
    first = Again(api, 0, one, 1).put("clones")
    expect(Again(api, 1, one, 2).put("clones") == first, "a retry was stored again")
    time.sleep(1.1)  # signatures have seconds
    second = Again(api, 1, one, 1).put("clones")
    expect(second != first, "the call of another process was taken for a retry")
    old_ruby = "55555555-0000-4000-8000-000000000001"
    zero = Again(api, 0, old_ruby, 0).put("clones")
    expect(Again(api, 2, old_ruby, 1).put("clones") == zero, "attempts that are counted from 0: a retry was stored again")

    def put(number, invocation):
        records = [{"Data": f"{invocation} {i}".encode(), "PartitionKey": "many"} for i in range(500)]
        return Again(api, number, invocation).client.put_records(StreamName="clones", Records=records)
    for i in range(20):
        refused = f"66666666-0000-4000-8000-{i:012}"
        answer = put(0, refused)
        if 0 < answer["FailedRecordCount"] < 500:
            break
    expect(0 < answer["FailedRecordCount"] < 500, "no call was refused in part")
    time.sleep(1)  # now there would be room
    again = put(1, refused)
    expect([r.get("SequenceNumber") for r in again["Records"]] == [r.get("SequenceNumber") for r in answer["Records"]],
           "a call that had been refused in part got another answer when it was sent again")
    data = [r["Data"] for records in api.read_family("clones").values() for r in records]
    expect(data.count(b"x") == 3, f"{data.count(b'x')} records of three calls")
    expect(len(data) - 2 == len(set(data)), "records of a call that was refused in part are there twice")


def brokers_do_as_they_are_configured(bin_dir):
    """Retries are new records with kinesis-deduplicate off, as at AWS, and clients' clocks may be off by kinesis-clock-skew."""
    with Cluster(bin_dir, controllers=1, settings=("kinesis-deduplicate=false", "kinesis-clock-skew=12m")) as cluster:
        api = Api(cluster)
        api.create("twice")
        numbers = {Again(api, 0, "11111111-0000-4000-8000-000000000001", attempt).put("twice") for attempt in (1, 2)}
        expect(len(numbers) == 2 and len(api.read(api.iterator("twice"))[0]) == 2, f"two attempts got {numbers}")
        expect(os.path.exists(FAKETIME), not_installed("faketime", "--tests"))
        for minutes, status in ((11, "200"), (13, "400")):
            said = cluster.run("curl", "-sS", "-o", os.devnull, "-w", "%{http_code}", "--cacert", cluster.env["AWS_CA_BUNDLE"], "--aws-sigv4",
                               f"aws:amz:{cluster.env['AWS_REGION']}:kinesis", "--user",
                               f"{cluster.env['AWS_ACCESS_KEY_ID']}:{cluster.env['AWS_SECRET_ACCESS_KEY']}", "-H",
                               "X-Amz-Target: Kinesis_20131202.ListStreams", "-H", "Content-Type: application/x-amz-json-1.1", "-d", "{}",
                               api.endpoints[0], env=dict(cluster.env, LD_PRELOAD=FAKETIME, FAKETIME=f"+{minutes}m")).stdout
            expect(said == status, f"a clock {minutes} minutes ahead: {said}")


def iterators_survive_a_restart(api):
    api.create("held")
    api.any().put_record(StreamName="held", Data=b"a", PartitionKey="k")
    iterator = api.iterator("held")
    for broker in ("broker-1", "broker-2", "broker-3"):
        api.cluster.local("term", broker)
        api.cluster.local("start", broker)
        api.cluster.wait_in_sync("held")
    api.wait_serving()
    for client in api.clients:
        page = client.get_records(ShardIterator=iterator)
        expect([r["Data"] for r in page["Records"]] == [b"a"], f"{page['Records']} after every broker was restarted")


# ---- strangers ----

def reads_go_on_without_a_leader(api):
    """Nobody can elect one: followers give what they know as committed."""
    cluster = api.cluster
    api.create("orphan", 1)
    for i in range(50):
        api.any().put_record(StreamName="orphan", Data=b"%d" % i, PartitionKey="k")
    iterator = api.iterator("orphan")
    time.sleep(0.5)  # for the followers to hear of the last commit
    leader = leader_of(api, "orphan")
    left = [c for c, name in zip(api.clients, ("broker-1", "broker-2", "broker-3")) if name != leader]
    controllers = [name for name in cluster.names() if name.startswith("controller")]
    for name in controllers:
        cluster.local("stop", name)
    try:
        cluster.local("kill", leader)
        for client in left:
            got = wait_until(lambda client=client: (records := client.get_records(ShardIterator=iterator)["Records"])[49:] and records,
                             30, "not all 50 records are read without a leader", every=0.25)
            expect([int(r["Data"]) for r in got] == list(range(50)), f"{len(got)} of 50 records without a leader")
    finally:
        for name in controllers:
            cluster.local("cont", name)
        cluster.local("start", leader)
    api.wait_serving()
    api.any().put_record(StreamName="orphan", Data=b"50", PartitionKey="k")
    expect(len(api.read(iterator)[0]) == 51, "what was written before and after")


def a_broker_that_is_cut_off_sends_clients_on(api):
    """It refuses puts as a whole, so that the SDK sends them again; they are stored once when the others are back."""
    api.create("alone", 2)
    records = [{"Data": b"%d" % i, "PartitionKey": f"k{i}"} for i in range(50)]
    once, persistent = (api.client(api.endpoints[0], attempts=attempts) for attempts in (1, 12))
    for name in ("broker-2", "broker-3"):
        api.cluster.local("stop", name)
    sent = []
    writer = threading.Thread(target=lambda: sent.append(persistent.put_records(StreamName="alone", Records=records)))
    try:
        try:
            answer = once.put_records(StreamName="alone", Records=[{"Data": b"once", "PartitionKey": "k"}])
            expect(False, f"wanted 503, got {answer}")
        except once.exceptions.ClientError as problem:
            expect(problem.response["ResponseMetadata"]["HTTPStatusCode"] == 503, f"wanted 503, got {problem}")
        writer.start()
        time.sleep(3)
    finally:
        for name in ("broker-2", "broker-3"):
            api.cluster.local("cont", name)
    writer.join(patient(120))
    expect(sent and sent[0]["FailedRecordCount"] < len(records), f"the patient client got {sent}")
    api.cluster.wait_in_sync("alone")
    # An attempt that meets the brokers' return can have given up on one shard, and succeed on the other.
    if failed := [record for record, result in zip(records, sent[0]["Records"]) if "ErrorCode" in result]:
        outcomes = {result.get("ErrorCode") or result["ShardId"] for result in sent[0]["Records"]}
        expect(len(outcomes) == 2 and "InternalFailure" in outcomes, f"the patient client got {outcomes}")
        persistent.put_records(StreamName="alone", Records=failed)
    got = sorted(int(r["Data"]) for records in api.read_family("alone").values() for r in records if r["Data"] != b"once")
    expect(got == list(range(50)), f"{len(got)} records, {len(set(got))} different ones, instead of 50")


def changed_tokens_are_refused(api):
    api.create("sealed")
    raw = bytearray(base64.b64decode(api.iterator("sealed")))
    for at in range(len(raw)):
        bad = bytes(b ^ 1 if i == at else b for i, b in enumerate(raw))
        if at % 7 == 0:
            fails("InvalidArgumentException", api.any().get_records, ShardIterator=base64.b64encode(bad).decode())
    fails("InvalidArgumentException", api.any().list_shards, NextToken="AAAA")


def told(function, api):
    """What a client raises is what a test found."""
    from botocore.exceptions import BotoCoreError, ClientError
    try:
        return function(api)
    except (BotoCoreError, ClientError) as problem:
        raise Failed(str(problem)) from problem


def main():
    arguments = arguments_of(__doc__, "--only")
    with_boto3()
    tests = [("any broker answers", any_broker_answers), ("records of 10 MiB", large_records),
             ("throttled writers lose nothing", throttled_writers_lose_nothing), ("retention and tags", retention_and_tags),
             ("split and merge under load", split_and_merge_under_load), ("writes survive a leader", writes_survive_a_leader),
             ("a subscription survives a leader", subscription_survives_a_leader),
             ("a consumer has one place", a_consumer_has_one_place),
             ("retries are not duplicates", retries_are_not_duplicates),
             ("calls of one id are all stored", calls_of_one_id_are_all_stored),
             ("brokers do as they are configured", lambda api: brokers_do_as_they_are_configured(arguments.bin)),
             ("iterators survive a restart", iterators_survive_a_restart),
             ("reads go on without a leader", reads_go_on_without_a_leader),
             ("a broker that is cut off sends clients on", a_broker_that_is_cut_off_sends_clients_on),
             ("changed tokens are refused", changed_tokens_are_refused)]
    with Cluster(arguments.bin) as cluster:
        api = Api(cluster)
        failed = run_all([(name, lambda function=function: told(function, api)) for name, function in tests if arguments.only in name])
        cluster.no_reports()
        if failed:
            cluster.show_logs()
    return failed


if __name__ == "__main__":
    sys.exit(main())
