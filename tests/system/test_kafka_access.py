"""Logins of Kafka's clients, their sessions, and what holds on open connections. tests/access has each request's permissions."""
import base64
import json
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import confluent_kafka
import pytest
from aws_msk_iam_sasl_signer import MSKAuthTokenProvider
from botocore.credentials import CredentialProvider, Credentials
from kafka import KafkaAdminClient

from harness import ACCOUNT, patient, policy, unique, wait_for
from harness.clients import assume_role, create_role
from harness.kafka_clients import Kafka, dev_kafka, record_batch, records_in, scram_hello, scram_proof
from harness.oidc import Key, Provider as IdentityProvider

pytestmark = pytest.mark.cluster(kafka=True, cleartext=True, settings=["loops=2"])

UNKNOWN_TOPIC, NOT_LEADER, TOPIC_DENIED, GROUP_DENIED, NO_SUCH_MECHANISM, ILLEGAL_STATE, LOGIN_FAILED = 3, 6, 29, 30, 33, 34, 58
KINESIS = policy("kinesis:*")


@pytest.fixture(scope="module", autouse=True)
def fixed_leaders(cluster):
    cluster.run("weirctl", "balance", "off", "all")


def stream_arn(name):
    return f"arn:aws:kinesis:us-east-1:{ACCOUNT}:stream/{name}"


def key_in(response):
    return [response["Credentials"][name] for name in ("AccessKeyId", "SecretAccessKey", "SessionToken")]


def make_token(key, seconds=900, region="us-east-1"):
    """By AWS's signer, with its end in Unix milliseconds."""
    provider = mock.Mock(CredentialProvider, load=lambda: Credentials(*key))
    with mock.patch.object(MSKAuthTokenProvider, "DEFAULT_TOKEN_EXPIRY_SECONDS", seconds):
        return MSKAuthTokenProvider.generate_auth_token_from_credentials_provider(region, provider)


def present(connection, token, extensions=""):
    assert connection.call("SaslHandshake", mechanism="OAUTHBEARER").error_code == 0
    return connection.call("SaslAuthenticate", auth_bytes=f"n,,\1auth=Bearer {token}\1{extensions}\1".encode())


def with_token(kafka, key, broker=1, **options):
    connection = kafka.connect(broker, log_in=False)
    outcome = present(connection, make_token(key, **options)[0])
    assert outcome.error_code == 0, outcome.error_message
    return connection


def produce(connection, topic, value=b"secret"):
    data = [{"name": topic, "partition_data": [{"index": 0, "records": record_batch([value])}]}]
    return connection.call("Produce", transactional_id=None, acks=-1, timeout_ms=30000, topic_data=data).responses[0].partition_responses[0].error_code


def start_fetch(connection, topic, offset=0, wait_ms=25000):
    """Returns a function that waits for the error code and the values."""
    wanted = [{"topic": topic, "partitions": [{"partition": 0, "fetch_offset": offset, "partition_max_bytes": 1 << 20}]}]
    response = connection.send("Fetch", replica_id=-1, max_wait_ms=wait_ms, min_bytes=1, max_bytes=1 << 20, topics=wanted)

    def outcome():
        partition = response().responses[0].partitions[0]
        return partition.error_code, [record.value for record in records_in(partition.records)]
    return outcome


def is_served(connection):
    try:
        return bool(connection.call("Metadata", topics=[]).brokers)
    except OSError:
        return False


def audit(cluster, *options):
    return [json.loads(line) for line in cluster.run("weirctl", "audit", "--json", *options, check=False).stdout.splitlines()]


def new_session(admin, document=KINESIS, role=None, **more):
    role = role or unique("role")
    create_role(admin.iam, role, document)
    return assume_role(admin.cluster, role, **more)[0]


# ---- SASL ----

@pytest.mark.main
def test_a_new_key_works_at_once_at_every_broker(kafka, admin):
    user = admin.user()
    assert all(is_served(kafka.as_user(user).connect(broker)) for broker in (1, 2, 3))
    wait_for("the key's use is noted", 60, lambda: admin.iam.get_access_key_last_used(AccessKeyId=user.key[0])["AccessKeyLastUsed"].get(
        "ServiceName") == "kafka-cluster")


@pytest.mark.main
def test_an_unknown_user_looks_like_a_wrong_password(kafka, admin, cluster):
    known, unknown = admin.user().key[0], "WEIR" + "A" * 16

    def attempt(name, broker):
        first, whole = kafka.connect(broker, log_in=False), kafka.connect(broker, log_in=False)
        first.call("SaslHandshake", mechanism="SCRAM-SHA-512")
        _, salt, rounds = bytes(first.call("SaslAuthenticate", auth_bytes=f"n,,n={name},r=x".encode()).auth_bytes).split(b",")
        outcome = whole.log_in((name, "wrong"))
        assert whole.is_closed()
        return salt, (len(salt), rounds, outcome.error_code, outcome.error_message)
    assert attempt(unknown, 1) == attempt(unknown, 2)
    assert attempt(known, 1)[1] == (seen := attempt(unknown, 1)[1]) and seen[2] == LOGIN_FAILED
    for name, code in (known, "InvalidSignatureException"), (unknown, "UnrecognizedClientException"):
        event = wait_for("the failed login", 20, lambda name=name: audit(cluster, "--key", name))[0]
        assert (event["weir"]["action"], event["errorCode"], event["sourceIPAddress"]) == ("kafka-cluster:Authenticate", code, "127.0.0.1")


def test_only_the_right_steps_lead_in(kafka):
    assert not is_served(kafka.connect(log_in=False))
    for version, mechanism in (1, "PLAIN"), (1, "SCRAM-SHA-256"), (0, "PLAIN"):
        response = (connection := kafka.connect(log_in=False)).call("SaslHandshake", version, mechanism=mechanism)
        assert (response.error_code, list(response.mechanisms)) == (NO_SUCH_MECHANISM, ["SCRAM-SHA-512", "OAUTHBEARER", "AWS_MSK_IAM"])
        assert connection.is_closed()
    assert (connection := kafka.connect(log_in=False)).call("SaslAuthenticate", auth_bytes=b"n,,n=a,r=b").error_code == ILLEGAL_STATE
    assert connection.is_closed()
    for mechanism in "SCRAM-SHA-512", "OAUTHBEARER", "AWS_MSK_IAM":
        (connection := kafka.connect(log_in=False)).call("SaslHandshake", mechanism=mechanism)
        assert connection.call("SaslAuthenticate", auth_bytes=b"\0user\0password").error_code == LOGIN_FAILED and connection.is_closed()
    (halfway := kafka.connect(log_in=False)).call("SaslHandshake", mechanism="SCRAM-SHA-512")
    halfway.call("SaslAuthenticate", auth_bytes=f"n,,n={kafka.key[0]},r=x".encode())
    assert not is_served(halfway)
    done = kafka.connect()
    assert done.call("SaslHandshake", mechanism="SCRAM-SHA-512").error_code == done.call("SaslAuthenticate", auth_bytes=b"").error_code == ILLEGAL_STATE
    assert is_served(done)


def test_the_older_handshake_is_followed_by_bare_messages(kafka, admin):
    """As kafka-python 2.0 logs in."""
    def begin(mechanism, message):
        connection = kafka.connect(leader, log_in=False)
        assert connection.call("SaslHandshake", 0, mechanism=mechanism).error_code == 0
        connection.send_frame(message)
        return connection

    def by_scram(key):
        connection = begin("SCRAM-SHA-512", hello := scram_hello(key))
        connection.send_frame(scram_proof(key, hello, connection.receive_frame()))
        return connection

    def by_token(key):
        return begin("OAUTHBEARER", f"n,,\1auth=Bearer {make_token(key)[0]}\1\1".encode())

    topic, other = kafka.create_topic(), kafka.create_topic()
    leader, key = kafka.leader_id(topic), admin.user(policy("kinesis:PutRecords", stream_arn(topic))).key
    for log_in, reply in (by_scram, b"v="), (by_token, b""):
        connection = log_in(key)
        assert connection.receive_frame()[:2] == reply
        assert (produce(connection, topic), produce(connection, other)) == (0, TOPIC_DENIED)
        assert log_in((key[0], "wrong")).is_closed()
    (halfway := begin("SCRAM-SHA-512", scram_hello(key))).receive_frame()
    assert not is_served(halfway)


def test_the_plaintext_port_needs_a_login_and_is_not_secure(kafka, admin):
    topic = kafka.create_topic()
    user = admin.user(policy("kinesis:*", Condition={"Bool": {"aws:SecureTransport": "true"}, "IpAddress": {"aws:SourceIp": "127.0.0.0/8"}}))
    leader = kafka.leader_id(topic)
    host, port = kafka.addresses()[leader - 1]
    with Kafka(f"{host}:{port + 50}", key=user.key) as plain:
        assert not is_served(plain.connect(log_in=False))
        assert produce(plain.connect(), topic) == TOPIC_DENIED
    assert produce(kafka.as_user(user).connect(leader), topic) == 0


def test_weir_dev_admits_anybody_and_any_token(bin_dir):
    with dev_kafka(bin_dir) as kafka:
        topic = kafka.create_topic()
        assert produce(kafka.connect(), topic) == produce(with_token(kafka, ("test", "test"), region="eu-west-1"), topic) == 0


# ---- tokens ----

@pytest.mark.main
def test_tokens_of_users_and_roles(kafka, admin):
    topic, other = kafka.create_topic(), kafka.create_topic()
    allowed = policy("kinesis:PutRecords", stream_arn(topic))
    user = admin.user(allowed)
    temporary = key_in(user.sts.get_session_token())
    for key in user.key, temporary, new_session(admin, allowed), new_session(admin, Policy=allowed):
        connection = with_token(kafka, key, kafka.leader_id(topic))
        assert (produce(connection, topic), produce(connection, other)) == (0, TOPIC_DENIED)


def test_bad_tokens_are_refused_with_the_reason(kafka, admin):
    def reason(token):
        outcome = present(connection := kafka.connect(log_in=False), token)
        assert outcome.error_code == LOGIN_FAILED and connection.is_closed()
        return outcome.error_message
    session, other = new_session(admin), new_session(admin)
    assert len({reason(make_token(key)[0]) for key in ((admin.key[0], "wrong"), ("WEIR" + "B" * 16, "wrong"), (*session[:2], other[2]))}) == 1
    assert "the region here is 'us-east-1'" in reason(make_token(admin.key, region="eu-west-1")[0])
    assert "from 1 to 900" in reason(make_token(admin.key, seconds=3600)[0])
    assert "not a presigned URL" in reason(base64.urlsafe_b64encode(b'{"sub": "admin"}').decode())
    token, end_ms = make_token(admin.key, seconds=1)
    wait_for("the token's end", 10, lambda: time.time() > end_ms / 1000 + 1)
    assert "expired" in reason(token)


def test_a_session_ends_with_its_token_unless_it_is_renewed(kafka, admin):
    topic, life = kafka.create_topic(), int(patient(2)) + 1
    leader = kafka.leader_id(topic)
    renewed, waiting, ending = (with_token(kafka, admin.key, leader, seconds=life) for _ in range(3))
    fetched = start_fetch(waiting, topic)
    assert 0 < present(renewed, make_token(admin.key)[0]).session_lifetime_ms <= 901000
    wait_for("the session's end", 30, lambda: not is_served(ending))
    assert produce(renewed, topic) == 0
    assert fetched() == (NOT_LEADER, [])
    assert present(waiting, make_token(admin.key)[0]).error_code == 0
    assert start_fetch(waiting, topic)() == (0, [b"secret"])


def test_a_session_ends_with_the_credentials_of_its_role(kafka, admin):
    session = new_session(admin, DurationSeconds=900)
    issued = time.time()
    wait_for("two seconds have passed", 10, lambda: time.time() > issued + 2)
    token, end_ms = make_token(session)
    before_ms = time.time() * 1000
    assert 0 < present(kafka.connect(log_in=False), token).session_lifetime_ms < end_ms - before_ms - 500


def test_a_renewal_keeps_the_user_or_role(kafka, admin):
    role = unique("role")
    connection = with_token(kafka, new_session(admin, role=role))
    again = admin.sts.assume_role(RoleArn=f"arn:aws:iam::{ACCOUNT}:role/{role}", RoleSessionName="later")
    assert present(connection, make_token(key_in(again))[0]).error_code == 0
    assert "cannot change" in present(connection, make_token(admin.user(name=role).key)[0]).error_message
    assert connection.is_closed()


def test_librdkafka_renews_its_session_while_it_produces(kafka, admin):
    topic, session, ends, errors = kafka.create_topic(), new_session(admin), [], []

    def next_token(_):
        token, end_ms = make_token(session, seconds=int(patient(2)) + 2)
        ends.append(end_ms / 1000)
        return token, ends[-1]
    settings = {name: value for name, value in kafka.librdkafka().items() if not name.startswith("sasl.")}
    producer = confluent_kafka.Producer(settings | {"sasl.mechanism": "OAUTHBEARER", "oauth_cb": next_token, "enable.idempotence": True})
    sent = 0
    while len(ends) < 2 or time.time() < ends[1]:
        producer.produce(topic, str(sent), on_delivery=lambda error, _: errors.append(error))
        sent += 1
        producer.flush(patient(30))
        producer.poll(0.1)
    assert errors == [None] * sent


def test_kafka_python_logs_in_with_a_token(kafka, admin):
    from kafka.net.sasl.oauth import AbstractTokenProvider

    class Provider(AbstractTokenProvider):
        def token(self):
            return make_token(admin.key)[0]
    topic = kafka.create_topic()
    client = KafkaAdminClient(**kafka.kafka_python(sasl_mechanism="OAUTHBEARER", sasl_oauth_token_provider=Provider()))
    assert topic in client.list_topics()
    client.close()


# ---- tokens of OpenID Connect providers ----

@pytest.fixture
def provider(cluster, tmp_path):
    with IdentityProvider(tmp_path) as running:
        running.register(cluster)
        yield running


def role_for(admin, provider, subject, topic):
    role = unique("role")
    arn = admin.iam.create_role(RoleName=role, AssumeRolePolicyDocument=provider.trust({"StringEquals": {"sub": subject}}))["Role"]["Arn"]
    admin.iam.put_role_policy(RoleName=role, PolicyName="p", PolicyDocument=policy("kinesis:*", stream_arn(topic)))
    return role, arn


def test_a_providers_token_gets_the_role_that_trusts_it(kafka, admin, cluster, provider):
    def log_in(token, role=""):
        connection = kafka.connect(kafka.leader_id(topic), log_in=False)
        return connection, present(connection, token, role and f"role={role}\1")

    topic, other = kafka.create_topic(), kafka.create_topic()
    role, arn = role_for(admin, provider, "ann", topic)
    for named in "", role, arn:
        connection, outcome = log_in(provider.token(exp=int(time.time()) + 600), named)
        assert outcome.error_code == 0 and 0 < outcome.session_lifetime_ms <= 600_000, outcome
        wait_for("the role's policy is known", 20, lambda connection=connection: produce(connection, topic) == 0)
        assert produce(connection, other) == TOPIC_DENIED
    second = role_for(admin, provider, "ann", other)[0]
    assert "cannot change" in present(connection, provider.token(), f"role={second}\1").error_message
    stranger = unique("stranger")
    for token, named, why in ((provider.token(sub=stranger), role, f"does not trust the subject '{stranger}'"), (provider.token(), "", "Several roles"),
                              (provider.token(sub="bob"), "", "does not trust"), (provider.token(exp=1), role, "expired"),
                              (provider.token(aud="mail"), role, "audience"), (Key(provider.folder).sign(provider.claims()), role, "has signed"),
                              (provider.token(), "absent", "does not exist"), ("a.b.c", role, "JSON Web Token")):
        connection, outcome = log_in(token, named)
        assert outcome.error_code == LOGIN_FAILED and why in outcome.error_message and connection.is_closed(), outcome
    event = wait_for("the refusal's record", 20, lambda: [one for one in audit(cluster, "--refused") if one["userIdentity"].get("subject") == stranger])[0]
    assert event["userAgent"].startswith("kafka/") and event["resources"] == [{"ARN": arn}]


def test_librdkafka_fetches_and_renews_a_providers_token(kafka, admin, provider):
    """With the client credentials flow, which librdkafka has built in."""
    def answer(request):
        if request.path != "/token":
            return provider.answer(request)
        ends.append(int(time.time() + patient(2)) + 3)
        return 200, {"access_token": provider.token(sub="loader", exp=ends[-1])}, {"Content-Type": "application/json"}

    topic, ends, errors, sent = kafka.create_topic(), [], [], 0
    role, provider.respond = role_for(admin, provider, "loader", topic)[0], answer
    role_for(admin, provider, "loader", "other")
    producer = confluent_kafka.Producer({name: value for name, value in kafka.librdkafka().items() if not name.startswith("sasl.")} | {
        "sasl.mechanism": "OAUTHBEARER", "sasl.oauthbearer.method": "oidc", "sasl.oauthbearer.token.endpoint.url": f"{provider.origin}/token",
        "sasl.oauthbearer.client.id": "loader", "sasl.oauthbearer.client.secret": "secret", "sasl.oauthbearer.extensions": f"role={role}",
        "https.ca.location": str(provider.ca), "enable.idempotence": True})
    while len(ends) < 2 or time.time() < ends[0] + 1:
        producer.produce(topic, str(sent), on_delivery=lambda error, _: errors.append(error))
        sent += 1
        assert producer.flush(patient(30)) == 0
        producer.poll(0.1)
    assert errors == [None] * sent


# ---- open connections ----

@pytest.mark.main
@pytest.mark.parametrize("loss", ["key", "policy", "tag"])
def test_a_loss_holds_for_the_next_request_and_a_waiting_fetch(kafka, admin, loss):
    topic = kafka.create_topic()
    user = admin.user(KINESIS, policy("kinesis:*", effect="Deny", Condition={"StringEquals": {"aws:ResourceTag/team": "other"}}))
    leader = kafka.leader_id(topic)
    writers, reader = [kafka.as_user(user).connect(leader), with_token(kafka, user.key, leader)], kafka.as_user(user).connect(leader)
    assert [produce(writer, topic) for writer in writers] == [0, 0]
    fetched = start_fetch(reader, topic, offset=2)
    assert is_served(writers[0])  # by now the Fetch waits
    if loss == "key":
        admin.iam.update_access_key(UserName=user.name, AccessKeyId=user.key[0], Status="Inactive")
        assert not any(map(is_served, writers))
        assert kafka.connect(log_in=False).log_in(user.key).error_code == LOGIN_FAILED
    elif loss == "tag":
        admin.client("kinesis", broker=leader - 1).add_tags_to_stream(StreamName=topic, Tags={"team": "other"})
        assert [produce(writer, topic) for writer in writers] == [TOPIC_DENIED] * 2
    else:
        admin.iam.delete_user_policy(UserName=user.name, PolicyName="p0")
        assert [produce(writer, topic) for writer in writers] == [TOPIC_DENIED] * 2
    assert produce(kafka.connect(leader), topic) == 0
    assert fetched() == (TOPIC_DENIED, [])
    admin.iam.update_access_key(UserName=user.name, AccessKeyId=user.key[0], Status="Active")
    assert is_served(kafka.as_user(user).connect())


def test_a_condition_on_the_time_ends_a_permission(kafka, admin):
    topic, user = kafka.create_topic(), admin.user()
    connection = kafka.as_user(user).connect(kafka.leader_id(topic))
    until = {"NumericLessThan": {"aws:EpochTime": int(time.time() + patient(2))}}
    admin.iam.put_user_policy(UserName=user.name, PolicyName="p", PolicyDocument=policy("kinesis:*", Condition=until))
    assert produce(connection, topic) == 0
    wait_for("the permission's end", 30, lambda: produce(connection, topic) == TOPIC_DENIED)


def test_a_renewal_brings_its_own_permissions(kafka, admin):
    topic, role = kafka.create_topic(), unique("role")
    wide, narrow = new_session(admin, role=role), assume_role(admin.cluster, role, Policy=policy("kinesis:GetRecords"))[0]
    connection = with_token(kafka, wide, kafka.leader_id(topic))
    assert produce(connection, topic) == present(connection, make_token(narrow)[0]).error_code == 0
    assert produce(connection, topic) == TOPIC_DENIED


@pytest.mark.parametrize("of_person", [False, True])
def test_revoked_sessions_of_a_role_lose_their_permissions(kafka, admin, cluster, of_person):
    topic, role = kafka.create_topic(), unique("role")
    connection = with_token(kafka, new_session(admin, role=role), kafka.leader_id(topic))
    assert produce(connection, topic) == 0
    cluster.run("weirctl", "iam", "revoke-sessions", "person/admin" if of_person else role)
    assert produce(connection, topic) == TOPIC_DENIED


# ---- policies ----

def test_a_refusal_does_not_tell_what_exists(kafka, admin):
    topic, user = kafka.create_topic(), admin.user(policy("kinesis:*", stream_arn("ours*")))
    connection = kafka.as_user(user).connect()
    assert [produce(connection, name) for name in (topic, "missing", "ours")] == [TOPIC_DENIED, TOPIC_DENIED, UNKNOWN_TOPIC]
    assert [connection.topic(name).error_code for name in (topic, "missing", "ours")] == [TOPIC_DENIED, TOPIC_DENIED, UNKNOWN_TOPIC]
    assert produce(kafka.connect(), "_weir_ledger@1") == TOPIC_DENIED


def test_the_work_for_refused_names_is_bounded(kafka, admin):
    connection = kafka.as_user(admin.user(policy("kinesis:*", stream_arn("ours*")))).connect()
    for count, error in (999, UNKNOWN_TOPIC), (1000, TOPIC_DENIED):
        names = [f"a{i}" for i in range(count)] + ["ours"]
        assert connection.call("Metadata", topics=[{"name": name} for name in names], allow_auto_topic_creation=False).topics[-1].error_code == error


def test_old_records_need_their_former_key(kafka, admin):
    topic, keys = kafka.create_topic(), [admin.kms.create_key()["KeyMetadata"]["Arn"] for _ in range(2)]
    for key in keys:
        admin.kinesis.start_stream_encryption(StreamName=topic, EncryptionType="KMS", KeyId=key)
        admin.kinesis.get_waiter("stream_exists").wait(StreamName=topic, WaiterConfig={"Delay": 0.2, "MaxAttempts": 300})
        wait_for("the put", 30, lambda key=key: produce(kafka.leader(topic), topic, key.encode()) == 0)
    reader = kafka.as_user(admin.user(KINESIS, policy("kms:Decrypt", keys[1]))).leader(topic)
    assert start_fetch(reader, topic)() == (TOPIC_DENIED, [])
    assert start_fetch(reader, topic, offset=1)() == (0, [keys[1].encode()])


def test_the_policy_of_an_endpoint_holds(kafka, admin, cluster, tmp_path):
    allowed, other = unique("allowed"), unique("other")
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    cluster.configure("broker-3", f"kafka-endpoints = vpce-partner=127.0.0.1:{port}")
    (tmp_path / "policy").write_text(policy("kinesis:*", stream_arn(allowed), Principal="*"))
    cluster.run("weirctl", "endpoint", "policy", "vpce-partner", str(tmp_path / "policy"))
    user = kafka.as_user(admin.user(policy("*", Condition={"StringEquals": {"aws:SourceVpce": "vpce-partner"}})))
    inside = user.connect(("127.0.0.1", port))
    assert [produce(inside, allowed), produce(inside, other), produce(user.connect(3), allowed)] == [UNKNOWN_TOPIC, TOPIC_DENIED, TOPIC_DENIED]


def test_iam_allow_grants_what_a_consumer_needs(kafka, admin, cluster):
    topic, group, user = kafka.create_topic(), unique("billing"), admin.user()
    assert produce(kafka.leader(topic), topic) == 0
    cluster.run("weirctl", "iam", "allow", user.name, "read", topic, "--app", group)
    assert kafka.as_user(user).kcat("-G", group, "-X", "auto.offset.reset=earliest", "-c", "1", topic).stdout == "secret\n"
    assert kafka.as_user(user).connect().call("FindCoordinator", key=group + "x", key_type=0).error_code == GROUP_DENIED
    for name, verdict in (group, "allowed"), ("other", "denied"):
        assert cluster.run("weirctl", "iam", "explain", user.name, "kafka-cluster:AlterGroup", name, check=False).stdout.startswith(verdict)
    assert not audit(cluster, "--name", user.name, "--changes")  # heartbeats and commits are uses


def test_iam_check_finds_what_a_policy_of_msk_cannot_do_here(admin):
    user = admin.user(policy("kafka-cluster:ReadData"), policy("kafka-cluster:AlterGroup", "arn:aws:kafka:eu-west-1:999999999999:group/*"))
    findings = " ".join(row["Finding"] for row in json.loads(admin.run("weirctl", "iam", "check", "--json", check=False).stdout)["Findings"]
                        if user.name in row["Where"])
    assert "no operation is called kafka-cluster:ReadData" in findings and "another account or region" in findings


def test_the_audit_trail_has_changes_and_denials(kafka, admin, cluster):
    user, names = admin.user(policy("kinesis:CreateStream")), [unique("a"), unique("b")]
    connection = kafka.as_user(user).connect()
    connection.call("CreateTopics", timeout_ms=30000, topics=[
        {"name": name, "num_partitions": count, "replication_factor": -1, "assignments": [], "configs": [{"name": setting, "value": "5000"}]}
        for name, count, setting in zip(names, (1, 2), ("segment.ms", "ssl.key.password"))])
    assert produce(connection, names[0]) == connection.topic(names[0]).error_code == TOPIC_DENIED
    events = wait_for("four events", 20, lambda: len(found := audit(cluster, "--name", user.name)) == 4 and found)
    assert {(event["userIdentity"]["accessKeyId"], event["userAgent"]) for event in events} == {(user.key[0], "kafka/weir-test")}
    assert {event["eventName"] for event in events if event.get("errorCode") == "AccessDenied"} == {"PutRecords", "DescribeStreamSummary"}
    common = {"kafkaRequest": "CreateTopics", "validateOnly": False}
    assert {event["resources"][0]["ARN"]: event["requestParameters"] for event in events if event["eventName"] == "CreateStream"} == {
        stream_arn(names[0]): common | {"numPartitions": 1, "configs": {"segment.ms": "5000"}},
        stream_arn(names[1]): common | {"numPartitions": 2, "configs": {"ssl.key.password": "HIDDEN_DUE_TO_SECURITY_REASONS"}}}


def test_a_reset_of_offsets_is_a_change_but_a_run_of_commits_only_one(kafka, admin, cluster):
    def commit(connection, group, offset):
        topics = [{"name": topic, "partitions": [{"partition_index": 0, "committed_offset": offset, "committed_metadata": ""}]}]
        response = connection.call("OffsetCommit", group_id=group, generation_id_or_member_epoch=-1, member_id="", topics=topics)
        assert response.topics[0].partitions[0].error_code == 0

    topic, group, user = kafka.create_topic(), unique("group"), admin.user(KINESIS, policy("kafka-cluster:AlterGroup"))
    consumer = kafka.as_user(user).connect()
    for offset in range(1, 5):
        commit(consumer, group, offset)
    commit(kafka.as_user(user).connect(), group, 0)
    events = wait_for("two events", 20, lambda: len(found := audit(cluster, "--name", user.name, "--changes")) >= 2 and found)
    assert {(event["eventName"], event["resources"][0]["ARN"].split(":")[-1]) for event in events} == {("SetOffsets", f"group/{group}")}
    assert sorted(event["requestParameters"]["offsets"][topic]["0"] for event in events) == [0, 1]


# ---- verifiers ----

def test_keys_from_before_a_restart_work_also_without_controllers(own_cluster, own_admin, own_kafka):
    """More of them than a controller derives at a time. No process keeps a verifier on disk."""
    with ThreadPoolExecutor(8) as pool:
        keys = sorted(user.key for user in pool.map(lambda _: own_admin.user(), range(80)))
    controllers = [name for name in own_cluster.names() if name.startswith("controller")]
    for step in "term", "start":
        for name in *controllers, "broker-1":
            own_cluster.local(step, name)

    def logs_in(key):
        try:
            outcome = own_kafka.connect(log_in=False).log_in(key)
        except OSError:  # it is not ready, which must not look like a wrong password
            return False
        assert outcome.error_code == 0
        return True
    wait_for("the last key works", 60, lambda: logs_in(keys[-1]))
    for name in controllers:
        own_cluster.local("term", name)
    assert all(map(logs_in, keys[::8]))
