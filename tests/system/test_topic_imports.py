"""`weirctl topic import` and `export`, and messages for so many subscribers that a worker's end interrupts them."""
import collections
import json
import os
import re
import signal
import time
from pathlib import Path

import pytest
from harness import ACCOUNT, Cluster, Subscriber, policy, unique, wait_for, wait_until

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1, cleartext=True, controller_settings=["topics-bytes=2MiB"])

QUEUES = f"arn:aws:sqs:us-east-1:{ACCOUNT}:"
RAW = {"RawMessageDelivery": "true"}


def http(url: str, **attributes: object) -> dict:
    return {"Protocol": url.split(":")[0], "Endpoint": url} | ({"Attributes": attributes} if attributes else {})


def write(path: Path, *lines: dict | str) -> str:
    path.write_text("".join((line if isinstance(line, str) else json.dumps(line)) + "\n" for line in lines))
    return str(path)


def new_topic(cluster: Cluster, suffix: str = "") -> str:
    cluster.run("weirctl", "topic", "create", topic := unique("news") + suffix)
    return topic


def confirmed(cluster: Cluster, topic: str) -> int:
    return cluster.json("weirctl", "topic", "describe", topic, "-n", "1")["confirmed"]


def refusal(caller: object, *words: str) -> str:
    result = caller.run("weirctl", "topic", *words, check=False)
    assert result.returncode != 0
    return result.stderr


@pytest.mark.main
def test_imported_subscriptions_get_messages_and_are_exported(cluster, admin, subscriber, tmp_path):
    topic, queue = new_topic(cluster), unique("jobs")
    cluster.run("weir", "queue", "create", queue)
    for path in "waits", "confirmed":
        cluster.run("weirctl", "topic", "subscribe", topic, f"{subscriber.url}/{path}", "--raw")
    wait_for("both are asked to confirm", 30, lambda: len(subscriber.requests) == 2)
    lines = [http(f"{subscriber.url}/plain?key=1"), http(f"{subscriber.url}/confirmed", **RAW),
             http(f"{subscriber.url}/other", FilterPolicy='{"to":["us"]}', WeirKeepUndelivered="false", ConfirmationWasAuthenticated="true",
                  DeliveryPolicy='{"throttlePolicy":{"maxReceivesPerSecond":5}}', RedrivePolicy=f'{{"deadLetterTargetArn":"{QUEUES}dead"}}'),
             {"Protocol": "sqs", "Endpoint": QUEUES + queue, "Attributes": RAW}]
    secret = http(subscriber.url.replace("//", "//ann:s%3Acret@") + "/secret", RawMessageDelivery=True, FilterPolicy={"to": ["eu"]})
    path = write(tmp_path / "in", *lines, "", secret, lines[0])
    assert cluster.json("weirctl", "topic", "import", topic, path) == {"added": 5, "existed": 1, "differing": 0}
    assert cluster.json("weirctl", "topic", "import", topic, path) == {"added": 0, "existed": 6, "differing": 0}

    cluster.run("weir", "topic", "publish", topic, "--attribute", "to=eu", stdin="hello\n")
    assert cluster.run("weir", "queue", "receive", queue, "--count", "1", "--wait", "60s").stdout == "hello\n"
    wait_for("three URLs have it", 30, lambda: len(subscriber.requests) == 5)
    got = {request.path.removeprefix("/hook/"): request for request in subscriber.requests[2:]}
    assert got.keys() == {"plain?key=1", "confirmed", "secret"}
    assert (got["secret"].body, got["secret"].headers["Authorization"]) == (b"hello", "Basic YW5uOnM6Y3JldA==")
    assert got["plain?key=1"].json()["UnsubscribeURL"].startswith(cluster.env["AWS_ENDPOINT_URL"] + "/?Action=Unsubscribe")
    arn = got["plain?key=1"].headers["x-amz-sns-subscription-arn"]
    assert admin.sns.subscribe(TopicArn=arn.rpartition(":")[0], **lines[0], ReturnSubscriptionArn=True)["SubscriptionArn"] == arn

    out = tmp_path / "out"
    assert cluster.json("weirctl", "topic", "export", topic, str(out)) == {"exported": 5, "pending": 1, "without_password": 1}
    exported = [json.loads(line) for line in out.read_text().splitlines()]
    assert all(line in exported for line in lines) and "cret@" not in out.read_text() and out.stat().st_mode & 0o077 == 0
    assert re.search(r"line \d: Endpoint: put its password", refusal(cluster, "import", new_topic(cluster), str(out)))

    changed = write(tmp_path / "changed", http(f"{subscriber.url}/new"), http(f"{subscriber.url}/confirmed"))
    assert "line 2: that subscription exists with other attributes" in refusal(cluster, "import", topic, changed)
    cluster.run("weirctl", "topic", "unsubscribe", topic, f"{subscriber.url}/new")
    assert confirmed(cluster, topic) == 5


@pytest.mark.main
def test_a_bad_line_is_named_and_nothing_is_imported(cluster, tmp_path):
    topic, url = new_topic(cluster), "https://127.0.0.1:1/"
    for line, reason in [("{", "one whole JSON object on each line"), (http(url + "?****"), "put its query"),
                         (http(url) | {"SubscriptionArn": "PendingConfirmation"}, "lacks filter policies"),
                         ("[]", "Protocol and Endpoint"), ({"Protocol": "sms", "Endpoint": "1"}, "Protocol"),
                         (http("https://a b"), "spaces"), (http(url) | {"TopicArn": "x"}, "only Protocol"),
                         (http(url, RawMessageDelivery="yes"), "false or true"), (http(url, ReplayPolicy={}), "cannot be imported"),
                         (http(url, FilterPolicy={"to": "eu"}), "FilterPolicy"), (http(url, FilterPolicy='{"n":[1 2]}'), "FilterPolicy"),
                         (http(url, DeliveryPolicy={"healthyRetryPolicy": {"numRetries": -1}}), "DeliveryPolicy"),
                         (http(url, RedrivePolicy="dead"), "deadLetterTargetArn"), ({"Protocol": "sqs", "Endpoint": "jobs"}, QUEUES),
                         ({"Protocol": "sqs", "Endpoint": QUEUES + "jobs.fifo"}, "FIFO"), ("x" * 2**21, "1 MiB"),
                         ({"Protocol": "kinesis", "Endpoint": f"arn:aws:kinesis:us-east-1:{ACCOUNT}:stream/_weir_audit"}, "stream/NAME")]:
        said = refusal(cluster, "import", topic, write(tmp_path / "in", http(url), "", line))
        assert "in, line 3: " in said and reason in said
    assert confirmed(cluster, topic) == 0
    (tmp_path / "in").write_text(json.dumps(http(url)) + "\r\n", encoding="utf-16le")
    assert "--encoding" in refusal(cluster, "import", topic, str(tmp_path / "in"))
    good = write(tmp_path / "in", http(url))
    assert "line 1: Protocol: only queues" in refusal(cluster, "import", new_topic(cluster, ".fifo"), good)
    assert "does not exist" in refusal(cluster, "import", "missing", good)
    assert "public-url" in refusal(cluster, "import", topic, good, "--endpoint-url", "")
    assert "regular file" in refusal(cluster, "import", topic, str(tmp_path))
    assert "does not exist" in refusal(cluster, "export", "missing", str(tmp_path / "out"))
    assert [path.name for path in tmp_path.iterdir()] == ["in"]


def test_importing_takes_an_operator_who_may_subscribe(cluster, admin, tmp_path):
    topic, urls = new_topic(cluster), write(tmp_path / "urls", http("https://127.0.0.1:1/"))
    assert "weir:OperateCluster" in refusal(admin.user(policy("sns:*")), "import", topic, urls)
    assert "sns:Subscribe" in refusal(admin.user(policy("weir:OperateCluster")), "import", topic, urls)
    operator = admin.user(policy(["weir:OperateCluster", "sns:Subscribe"]))
    queues = write(tmp_path / "queues", {"Protocol": "sqs", "Endpoint": QUEUES + "jobs"})
    assert "line 1: without an admin certificate" in refusal(operator, "import", topic, queues)
    assert operator.json("weirctl", "topic", "import", topic, urls)["added"] == confirmed(cluster, topic) == 1


def test_conditions_on_subscribing_hold_for_each_line(cluster, admin, tmp_path):
    topic, shop = new_topic(cluster), "https://127.0.0.1:1/shop/"
    good = write(tmp_path / "good", http(shop + "1"), http(shop.replace("//", "//ann:secret@") + "2"))
    bad = write(tmp_path / "bad", *(http(f"{shop}{number}") for number in range(20)), http("http://ann:secret@127.0.0.1:2/"))
    for policies in ([policy("sns:Subscribe"), policy("sns:Subscribe", effect="Deny", Condition={"StringEquals": {"sns:Protocol": "http"}})],
                     [policy("sns:Subscribe"), policy("sns:Subscribe", effect="Deny", Condition={"StringLike": {"sns:Endpoint": "http://127.0.0.1:2/*"}})],
                     [policy("sns:Subscribe", Condition={"StringLike": {"sns:Endpoint": shop + "*"}})]):
        operator = admin.user(policy("weir:OperateCluster"), *policies)
        assert re.search("line 21: .* sns:Subscribe", refusal(operator, "import", topic, bad))
        operator.run("weirctl", "topic", "import", topic, good)
    assert confirmed(cluster, topic) == 2


def test_only_managers_export_the_keys_of_subscribers(cluster, admin, tmp_path):
    topic, out, actions = new_topic(cluster), tmp_path / "out", ["sns:ListSubscriptionsByTopic", "sns:Subscribe"]
    cluster.run("weirctl", "topic", "import", topic, write(tmp_path / "in", http("https://127.0.0.1:1/?code=secret")))
    assert "sns:SetTopicAttributes" in refusal(admin.user(policy(actions)), "export", topic, str(out))
    admin.user(policy([*actions, "sns:SetTopicAttributes"])).run("weirctl", "topic", "export", topic, str(out))
    assert "?code=secret" in out.read_text()


def test_the_native_listing_has_a_key_only_for_its_author(cluster, admin, tmp_path):
    """weirctl prints no query, but can tell two URLs apart only if it gets theirs."""
    topic, url = new_topic(cluster), "https://127.0.0.1:1/?code="
    author, other = (admin.user(policy(["weir:OperateCluster", "sns:List*", "sns:Subscribe", "sns:Unsubscribe"])) for _ in range(2))
    author.run("weirctl", "topic", "import", topic, write(tmp_path / "in", http(url + "a"), http(url + "b")))
    assert "has 2 subscriptions for" in refusal(other, "unsubscribe", topic, url + "a")
    author.run("weirctl", "topic", "unsubscribe", topic, url + "a")
    assert confirmed(cluster, topic) == 1


def test_the_empty_columns_of_a_database_are_left_out(cluster, tmp_path):
    topic, lines = new_topic(cluster), [http(f"https://127.0.0.1:1/{number}") for number in range(4)]
    nulls = dict.fromkeys(["RawMessageDelivery", "FilterPolicy", "DeliveryPolicy", "RedrivePolicy", "SubscriptionRoleArn"])
    given = (line | {"Attributes": empty} for line, empty in zip(lines, [None, nulls, {"RedrivePolicy": ""}, {"RedrivePolicy": {}}]))
    cluster.run("weirctl", "topic", "import", topic, write(tmp_path / "in", *given))
    cluster.run("weirctl", "topic", "export", topic, str(out := tmp_path / "out"))
    assert sorted(map(json.loads, out.read_text().splitlines()), key=str) == lines


def test_the_refusal_names_a_limit_that_admits_the_whole_file(own_cluster, tmp_path):
    cluster, topic = own_cluster, new_topic(own_cluster)
    path = write(tmp_path / "in", *(http(f"https://127.0.0.1:1/{number}/{'x' * 1500}") for number in range(3000)))
    said = refusal(cluster, "import", topic, path)
    limit = re.search(r"raise topics-bytes .* (\d+MiB) needs \d+ MiB of memory at each controller, and \d+ MiB at the delivery workers\.", said)
    assert limit and "the same command continues" in said
    before = confirmed(cluster, topic)
    cluster.configure("controller-1", f"topics-bytes = {limit[1]}")
    assert cluster.json("weirctl", "topic", "import", topic, path) == {"added": 3000 - before, "existed": before, "differing": 0}


@pytest.mark.parametrize("ending", ["kill", "term", "term during a write"])
def test_the_next_worker_continues_a_message_also_for_those_who_have_failed(own_cluster, subscribers, tmp_path, ending):
    """One in a hundred fails until the worker has ended. Progress passes them only because they have cursors."""
    def respond(request: object) -> int:
        time.sleep(pause_s)
        return 503 if pause_s and request.path.endswith("00") else 204

    def accepted() -> collections.Counter:
        return collections.Counter((request.path, request.body) for request in subscriber.accepted())

    cluster, topic, count, pause_s = own_cluster, new_topic(own_cluster), 3000, 0.1
    subscriber: Subscriber = subscribers(respond)
    cluster.configure("delivery-1", "memory = 16MiB\ntopic-connections = 32")
    cluster.run("weirctl", "topic", "isolate", topic, "--slices", "1")
    retries = {"healthyRetryPolicy": {"minDelayTarget": 1, "maxDelayTarget": 1, "numRetries": 100}}
    lines = (http(f"{subscriber.url}/{number}", **RAW, **({} if number % 100 else {"DeliveryPolicy": retries})) for number in range(100, 100 + count))
    cluster.run("weirctl", "topic", "import", topic, write(tmp_path / "in", *lines))
    cluster.run("weir", "topic", "publish", topic, stdin="first\n")
    if ending == "term during a write":
        wait_for("half have it", 120, lambda: len(subscriber.accepted()) > count // 2)
        cluster.local("stop", "controller-1")
        frozen_at = len(subscriber.accepted())
        wait_for("the write is out of date", 30, lambda: len(subscriber.accepted()) > frozen_at + 650)
        os.kill(cluster.pid("delivery-1"), signal.SIGTERM)
        time.sleep(0.3)  # nothing shows that the handover has begun
        os.kill(cluster.pid("controller-1"), signal.SIGCONT)
        wait_for("the worker ends", 30, lambda: not os.path.exists(f"/proc/{cluster.pid('delivery-1')}"))
    else:
        wait_for("most have it", 120, lambda: len(subscriber.accepted()) > count * 3 // 4)
        cluster.local(ending, "delivery-1")
    before, pause_s = len(subscriber.accepted()), 0
    assert before < count * 0.97
    cluster.local("start", "delivery-1")
    cluster.run("weir", "topic", "publish", topic, stdin="second\n")
    wait_until(lambda: len(accepted()) == 2 * count, 120, lambda: f"only {len(accepted())} have arrived", every=0.5)
    repeated = sum(accepted().values()) - 2 * count
    assert repeated < (before * 3 // 4 if ending == "kill" else 200)
    wait_for("no cursor is left", 60, lambda: not any(stream["cursors"] for stream in cluster.json("weirctl", "topic", "streams")["streams"]))


def test_an_election_leaves_the_brokers_their_subscriptions_unless_a_stream_has_gone_unnoticed(own_cluster, tmp_path):
    def copy_with(topic: str) -> int:
        wait_for("the broker has the topic", 60, lambda: path.exists() and topic.encode() in path.read_bytes())
        return path.stat().st_ino

    def elect() -> None:
        cluster.local("kill", "controller-1")
        cluster.local("start", "controller-1")

    cluster, path = own_cluster, Path(own_cluster.dir, "broker-1", "data", "escrow")
    cluster.create("vanishing", 1)
    cluster.run("weirctl", "topic", "import", new_topic(cluster), write(tmp_path / "in", http("https://127.0.0.1:1/once")))
    first = copy_with(new_topic(cluster))
    elect()
    assert copy_with(new_topic(cluster)) == first and path.read_bytes().count(b"/once") == 1
    cluster.local("stop", "broker-1")
    new_topic(cluster)  # the reply to its poll
    cluster.run("weirctl", "stream", "delete", "vanishing", "--yes")
    wait_for("the stream is gone", 60, lambda: "vanishing" not in cluster.run("weirctl", "stream", "list").stdout)
    elect()
    cluster.local("cont", "broker-1")
    assert copy_with(new_topic(cluster)) != first and b"vanishing" not in path.read_bytes()
