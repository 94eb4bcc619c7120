"""Java's client, Kafka's own tools, franz-go, kafkajs and kcat, as they are, and Amazon's libraries on a topic."""
import contextlib
import hashlib
import json
import shutil
import time
from datetime import datetime, timezone

import confluent_kafka
import kafka_programs
import maven
import pytest
from kafka.record import MemoryRecords
from kafka_programs import Kcat, Session

from harness import attempt, patient, policy, unique, wait_for
from harness.clients import assume_role, create_role
from harness.kafka_clients import CODECS

pytestmark = pytest.mark.cluster(kafka=True, settings=["loops=2"])

CLIENTS = "java", "franz_go", "kafkajs", "kcat"
PAD = "ab" * 100  # clients do not compress what would grow
SKIP = 1 << 40
# Of a transaction. Clients drop some of Weir's messages.
REFUSALS = {"java": "TransactionalIdAuthorizationException", "franz_go": "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
            "kafkajs": "Failed to find group coordinator"}
MSK = "software.amazon.msk.auth.iam"
MSK_LOGINS = {
    "OAUTHBEARER": {"sasl.jaas.config": "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;",
                    "sasl.login.callback.handler.class": f"{MSK}.IAMOAuthBearerLoginCallbackHandler",
                    "sasl.client.callback.handler.class": f"{MSK}.IAMOAuthBearerLoginCallbackHandler"},
    "AWS_MSK_IAM": {"sasl.jaas.config": f"{MSK}.IAMLoginModule required;",
                    "sasl.client.callback.handler.class": f"{MSK}.IAMClientCallbackHandler"}}


def session_of(kafka, client):
    return Kcat(kafka) if client == "kcat" else Session(kafka, getattr(kafka_programs, client)())


def batches_in(kafka, topic, partition):
    """As they are stored."""
    def fetch():
        wanted = [{"topic": topic, "partitions": [{"partition": partition, "fetch_offset": 0, "partition_max_bytes": 1 << 20}]}]
        with kafka.leader(topic, partition) as connection:
            found = connection.call("Fetch", replica_id=-1, max_wait_ms=0, min_bytes=0, max_bytes=1 << 20, topics=wanted).responses[0].partitions[0]
        return found.error_code == 0 and found
    return list(iter(MemoryRecords(bytes(wait_for("a fetch", 30, fetch).records or b"")).next_batch, None))


def owned(session, member):
    return {int(partition) for partition in (session.of(member, "has") or [[]])[-1]}


@pytest.mark.parametrize("client", CLIENTS)
def test_a_client_produces_and_consumes_in_a_group(kafka, client):
    topic, group, written = kafka.create_topic(4), unique("group"), []
    codecs = CODECS[:2] if client == "kafkajs" else CODECS

    def write_and_wait(*codecs):
        for codec in codecs:
            records = [(f"k{n}", f"{n}{PAD}") for n in range(len(written), len(written) + 30)] + [("null", codec + PAD), (codec, "null")]
            session.do("write", topic, codec, *(word for record in records for word in record))
            written.extend([*record, f"codec={codec}"] for record in records)
        session.wait("all records are read", lambda: len(got("a", "b", "c")) >= len(written))

    def got(*members):
        return [record for member in members for record in session.of(member, "got")]

    with session_of(kafka, client) as session:
        session.do("join", "a", topic, group)
        write_and_wait(*codecs)
        session.do("join", "b", topic, group)
        session.wait("each member has two partitions", lambda: (
            len(owned(session, "b")) == 2 and owned(session, "a") == {0, 1, 2, 3} - owned(session, "b")))
        write_and_wait("none")
        assert {int(record[0]) for record in got("b")} == owned(session, "b")
        session.do("leave", "a")
        session.wait("the other takes over", lambda: len(owned(session, "b")) == 4)
        write_and_wait("gzip")
        session.do("leave", "b")
        session.do("join", "c", topic, group)
        write_and_wait("none")
        session.do("leave", "c")
        assert sorted(record[2:] for record in got("a", "b", "c")) == sorted(written)
        if client != "kcat":
            assert session.do("offsets", group) == str(len(written))
            session.do("forget", group)
            assert session.do("offsets", group) == "0"
    stored = [batches_in(kafka, topic, partition) for partition in range(4)]
    assert {CODECS[batch.compression_type] for batches in stored for batch in batches} == set(codecs)
    assert all(batch.producer_id >= 0 for batches in stored for batch in batches)
    for partition, batches in enumerate(stored):
        offsets = [int(record[1]) for record in got("a", "b", "c") if record[0] == str(partition)]
        assert sorted(offsets) == list(range(batches[-1].next_offset))


@pytest.mark.parametrize("client", CLIENTS[:3])
def test_a_client_manages_topics_and_hears_what_is_not_built(cluster, kafka, client):
    topic = unique("topic")
    with session_of(kafka, client) as session:
        session.do("create", topic, 3, "retention.ms", 7200000)
        kafka.wait_for_topic(topic)
        assert (session.do("count", topic), session.do("show", topic, "retention.ms")) == ("3", "7200000")
        session.do("set", topic, "retention.ms", 10800000)
        session.wait("the change is shown", lambda: session.do("show", topic, "retention.ms") == "10800000")
        assert cluster.json("weirctl", "stream", "describe", topic)["retention_hours"] == 3
        assert "config" in session.refusal("set", topic, "no.such", 1).lower()
        session.do("write", topic, "none", *["null", "v"] * 3)
        assert REFUSALS[client] in session.refusal("transact", topic)
        session.do("grow", topic)
        session.wait("the topic has grown", lambda: session.do("count", topic) == "9")
        assert "partitions" in session.refusal("grow", topic).lower()
        session.do("delete", topic)
        session.wait("the topic is gone", lambda: kafka.connect().topic(topic).error_code != 0)


def test_kcat_describes_a_topic_and_hears_what_is_not_built(kafka):
    topic = kafka.create_topic(2)
    kafka.kcat("-P", "-t", topic, "-p", "1", stdin="a\nb\n")
    listed = json.loads(kafka.kcat("-L", "-J", "-t", topic).stdout)
    assert (len(listed["brokers"]), [len(partition["replicas"]) for partition in listed["topics"][0]["partitions"]]) == (3, [3, 3])
    assert kafka.kcat("-Q", "-t", f"{topic}:1:-1").stdout.split()[-1] == "2"
    refused = kafka.kcat("-P", "-t", topic, "-X", "transactional.id=t", stdin="c\n", check=False)
    assert refused.returncode != 0 and "Weir has no transactions" in refused.stderr


def test_kafkas_own_tools(admin, kafka, tmp_path):
    topic, group, config = unique("topic"), unique("group"), tmp_path / "client.properties"
    config.write_text("".join(f"{name}={value}\n" for name, value in kafka.java().items()))

    viewer, viewers_config = admin.user(), tmp_path / "viewer.properties"
    admin.run("weirctl", "iam", "attach", viewer.name, "WeirViewer")
    viewers_config.write_text("".join(f"{name}={value}\n" for name, value in kafka.as_user(viewer).java().items()))

    def tool(name, arguments, code=0, config=config):
        *lines, answer = session.ask("tool", name, *arguments.split(), "--bootstrap-server", kafka.bootstrap, "--command-config", config)
        assert answer == f"ok {code}", (lines, session.errors[-20:])
        return "\n".join(lines)

    def column(arguments, name, **options):
        """By partition."""
        head, *rows = (line.split() for line in tool(groups, f"--group {group} {arguments}", **options).splitlines()
                       if line.startswith(("GROUP", group)))
        return [row[head.index(name)] for row in sorted(rows, key=lambda row: row[head.index("PARTITION")])]

    groups, entity = "consumer.group.ConsumerGroupCommand", f"--entity-type topics --entity-name {topic}"
    with session_of(kafka, "java") as session:
        tool("TopicCommand", f"--create --topic {topic} --partitions 2 --replication-factor 3 --config retention.ms=7200000")
        kafka.wait_for_topic(topic)
        assert topic in tool("TopicCommand", "--list").split()
        described = tool("TopicCommand", f"--describe --topic {topic}")
        assert all(part in described for part in ("PartitionCount: 2", "ReplicationFactor: 3", "retention.ms=7200000"))
        tool("ConfigCommand", f"--alter {entity} --add-config max.message.bytes=5000 --delete-config retention.ms")
        session.wait("the change is shown", lambda: "max.message.bytes=5000" in (shown := tool("ConfigCommand", f"--describe {entity}"))
                     and "retention.ms" not in shown)
        assert "log.retention" in tool("ConfigCommand", "--describe --all --entity-type brokers --entity-name 1")

        kafka.kcat("-P", "-t", topic, "-p", "0", stdin="early\n" * 3)
        between = time.time() + 0.002
        wait_for("time passes", 1, lambda: time.time() > between)
        for partition in "01":
            kafka.kcat("-P", "-t", topic, "-p", partition, stdin="late\n" * 2)
        assert tool("GetOffsetShell", f"--topic {topic}").split() == [f"{topic}:0:5", f"{topic}:1:2"]
        session.do("join", "a", topic, group)
        session.wait("the group has read all", lambda: len(session.of("a", "got")) == 7)
        assert group in tool(groups, "--list --state Stable").split()
        assert "Stable" in tool(groups, f"--describe --group {group} --state")
        assert f"{topic}:0,1" in tool(groups, f"--describe --group {group} --members --verbose")
        assert "inactive" in tool(groups, f"--group {group} --reset-offsets --all-topics --to-earliest --execute")
        session.do("leave", "a")
        assert column("--describe", "LAG") == ["0", "0"]
        when = datetime.fromtimestamp(between, timezone.utc).isoformat(timespec="milliseconds")
        for how, offsets in ("--to-earliest", "00"), ("--to-latest", "52"), (f"--to-datetime {when}", "30"), ("--shift-by 1", "41"):
            assert column(f"--reset-offsets --topic {topic} {how} --execute", "NEW-OFFSET") == list(offsets)
        assert column("--describe", "LAG", config=viewers_config) == ["1", "1"]
        sizes = tool("LogDirsCommand", f"--describe --topic-list {topic}", config=viewers_config).splitlines()[-1]
        assert sum(replica["size"] > 0 for broker in json.loads(sizes)["brokers"] for replica in broker["logDirs"][0]["partitions"]) >= 6
        session.do("join", "b", topic, group)
        session.wait("the group reads again", lambda: sorted(record[:2] for record in session.of("b", "got")) == [["0", "4"], ["1", "1"]])
        session.do("leave", "b")
        assert "Successful" in tool(groups, f"--delete-offsets --group {group} --topic {topic}:0")
        assert len(column("--describe", "LAG")) == 1
        assert "successful" in tool(groups, f"--delete --group {group}")
        assert group not in tool(groups, "--list").split()
        tool("TopicCommand", f"--alter --topic {topic} --partitions 3")
        assert tool("GetOffsetShell", f"--topic {kafka.wait_for_topic(topic)}").split() == [f"{topic}:0:5", f"{topic}:1:2", f"{topic}:2:0"]
        tool("TopicCommand", f"--delete --topic {topic}")
        session.wait("the topic is gone", lambda: topic not in tool("TopicCommand", "--list").split())


@pytest.mark.parametrize("client, mechanism", [("java", "OAUTHBEARER"), ("java", "AWS_MSK_IAM"), ("franz_go", "AWS_MSK_IAM")])
def test_a_role_logs_in_as_at_msk(cluster, kafka, admin, client, mechanism):
    topic, role = unique("topic"), unique("role")
    create_role(admin.iam, role, policy(["kinesis:*", "kafka-cluster:*"]))
    names, key = ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"), assume_role(cluster, role)[0]
    env = dict(zip(names, key), AWS_REGION=cluster.env["AWS_REGION"], KAFKA_MECHANISM=mechanism, KAFKA_PASSWORD="unused")
    options = [f"-Dkafka.{name}={value}" for name, value in (MSK_LOGINS[mechanism] | {"sasl.mechanism": mechanism}).items()]
    command = kafka_programs.java(*options) if client == "java" else kafka_programs.franz_go()
    with Session(kafka, command, env) as session:
        session.wait("the role's policy is known", lambda: session.ask("create", topic, 1, "retention.ms", -1)[-1].startswith("ok"))
        session.do("write", kafka.wait_for_topic(topic), "none", "k", "v")
        session.do("join", "a", topic, unique("group"))
        assert session.wait("the record", lambda: session.of("a", "got")) == [["0", "0", "k", "v", "codec=none"]]
    with Session(kafka, command, env | {names[1]: "wrong"}) as session:
        assert "the access key or its secret is not valid" in session.refusal("count", topic)


def kinesis_partition(key, lowest):
    hashed = int.from_bytes(hashlib.md5(key).digest(), "big")
    return lowest.index(max(start for start in lowest if start <= hashed))


@pytest.mark.parametrize("client", ["java", "franz_go", "python"])
def test_the_partitioner_of_the_manual_agrees_with_put_records(cluster, kafka, admin, client):
    topic, keys = kafka.grow(kafka.create_topic(3), 7), [f"k{n}" for n in range(200)] + ["größe", "鍵"]
    lowest = cluster.json("weirctl", "stream", "describe", topic)["kafka"]["partition_hash_keys"]
    assert admin.kinesis.put_records(StreamName=topic, Records=[{"PartitionKey": key, "Data": "put"} for key in keys])["FailedRecordCount"] == 0
    if client == "python":
        producer = confluent_kafka.Producer(kafka.librdkafka())
        for key in map(str.encode, keys):
            producer.produce(topic, b"produced", key, partition=kinesis_partition(key, list(map(int, lowest))))
        assert producer.flush(patient(60)) == 0
    else:
        with session_of(kafka, client) as session:
            session.do("write-by-md5", topic, ",".join(lowest), *(word for key in keys for word in (key, "produced")))
    rows = [line.split() for line in kafka.kcat("-C", "-t", topic, "-e", "-f", r"%s %k %p\n").stdout.splitlines()]
    put, produced = ({key: partition for how, key, partition in rows if how == way} for way in ("put", "produced"))
    assert put == produced and set(put) == set(keys) and len(set(put.values())) == 7


def test_consumers_cross_the_gap_of_a_forced_recovery(own_cluster, own_kafka):
    """One member of each client has read the records that are lost, and another begins afterwards."""
    def put(*values):
        own_cluster.run("weir", "put", topic, "--key", "k", stdin="".join(f"{value}\n" for value in values))

    def wait_all(member, *wanted):
        for client, session in sessions.items():
            session.wait(f"{client} has read {wanted}", lambda session=session: len(session.of(member, "got")) >= len(wanted))
            assert [(int(record[1]), record[3]) for record in session.of(member, "got")] == list(wanted), client

    topic = own_kafka.create_topic()
    with contextlib.ExitStack() as stack:
        sessions = {client: stack.enter_context(session_of(own_kafka, client)) for client in CLIENTS}
        put("kept")
        own_cluster.wait_in_sync(topic)
        own_cluster.local("term", "broker-1")
        put("lost", "lost")
        for client, session in sessions.items():
            session.do("join", "a", topic, f"{client}-a")
        wait_all("a", (0, "kept"), (1, "lost"), (2, "lost"))
        for broker in "broker-2", "broker-3":
            own_cluster.local("kill", broker)
        own_cluster.local("start", "broker-1")
        for broker in "broker-2", "broker-3":
            shutil.rmtree(own_cluster.groups(broker)[0])
            own_cluster.local("start", broker)
        command = "weirctl", "shard", "force-recover", topic, "0", "--survivor=broker-1", "--accept-loss"
        too_early = "may come back", "is not there", "needs no forced recovery", "need 3 brokers"
        wait_for("the recovery is accepted", 60, lambda: attempt(lambda: own_cluster.run(*command), *too_early))
        own_kafka.wait_for_topic(topic)
        for client, session in sessions.items():
            session.do("join", "b", topic, f"{client}-b")
        wait_all("b", (0, "kept"))
        put("new")
        wait_all("b", (0, "kept"), (SKIP + 1, "new"))
        wait_all("a", (0, "kept"), (1, "lost"), (2, "lost"), (SKIP + 1, "new"))
        for client, session in sessions.items():
            session.do("join", "c", topic, f"{client}-c")
        wait_all("c", (0, "kept"), (SKIP + 1, "new"))
        assert sessions["franz_go"].of("a", "lost") == [["1", "3"]]


def test_amazons_libraries_share_a_topic_with_java(cluster, kafka):
    """KCL reads what Kafka's producers wrote, by polling and by fan-out, through a split. Java's consumer reads KPL's aggregates."""
    topic, count = kafka.create_topic(2), 1000
    keys = {b"text": "text", None: "null", b"": "null", b"\xff\x00": "base64:/wA=", b"\xff" * 200: "sha256:" + hashlib.sha256(b"\xff" * 200).hexdigest()}
    wanted = [[f"key-{n % 50}", f"key-{n % 50}", str(n)] for n in range(count)]
    for codec in CODECS:
        producer = confluent_kafka.Producer(kafka.librdkafka({"compression.type": codec}))
        for key, shown in keys.items():
            producer.produce(topic, codec + PAD, key, headers={"h": "x"})
            producer.produce(topic, None, key)
            wanted += [shown, codec + PAD], [shown]
        assert producer.flush(patient(60)) == 0
    with session_of(kafka, "java") as session:
        session.do("write", kafka.grow(topic, 3), "snappy", "java", PAD, "null", PAD)
        wanted += ["java", PAD], ["null", PAD]
    maven.prepare("3.5.1", "Libraries.java")
    program = maven.Program(cluster, "3.5.1", "Libraries", topic, count, "polling", "fan-out", settings=["-Xmx512m", "-Dclient=3.5.1", "-Dfailover=10000"])
    try:
        for mode in "polling", "fan-out":
            program.wait(f"KCL has all by {mode}", lambda mode=mode: len(program.of(mode, "record")) >= len(wanted))
            assert sorted(record[1:] for record in program.of(mode, "record")) == sorted(wanted)
    finally:
        program.end()
    assert len(cluster.run("weir", "get", topic, "--format", r"%s\n").stdout.split()) < count, "KPL has not aggregated"
    with session_of(kafka, "java") as session:
        session.do("join", "a", topic, unique("group"))
        session.wait("Java has all", lambda: len(session.of("a", "got")) >= len(wanted))
        got = session.of("a", "got")
    assert sorted(record[2:] for record in got if record[2].startswith("key-")) == sorted(wanted[:count])
    for partition in "012":
        offsets = [int(record[1]) for record in got if record[0] == partition]
        assert offsets == list(range(len(offsets)))
