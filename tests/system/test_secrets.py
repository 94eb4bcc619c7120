"""What must not reach a caller: the query of an address, and records after a permission was revoked."""
import concurrent.futures
import threading

import pytest

from harness import policy, unique, wait_for
from harness.archive_cipher import names_with
from harness.store import Store

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1, archivists=1, settings=["segment-bytes=1MiB"])

SECRET = "Zq81kEy"


def repeat_address(request):
    return 500, f"no route for {request.path}".encode()


def assert_hidden(cluster, *commands):
    for command in (*commands, ["health"], ["events"]):
        for form in ([], ["--json"]):
            result = cluster.run("weirctl", *command, *form, check=False)
            assert result.stdout and SECRET not in result.stdout + result.stderr, command
    for name in (*cluster.names(), "delivery-1"):
        assert SECRET not in cluster.log(name), name


def test_the_query_of_a_target_is_sent_and_kept_but_not_shown(cluster, subscribers):
    function, name = subscribers(repeat_address), unique("jobs")
    cluster.run("weirctl", "delivery", "target", "create", name, "--function", f"{function.url}?code={SECRET}")
    cluster.run("weirctl", "delivery", "target", "update", name, "--function", f"{function.url}?****")
    moved = cluster.run("weirctl", "delivery", "target", "update", name, "--function", f"{function.url}2?****", check=False)
    assert "real query" in moved.stderr
    cluster.run("weir", "queue", "create", name)
    cluster.run("weir", "queue", "send", name, stdin="a\n")
    cluster.run("weirctl", "delivery", "create", name, "--queue", name, "--invoke", name)
    wait_for("the error is shown", 30, lambda: "500" in cluster.run("weirctl", "delivery", "list").stdout)
    assert function.requests[0].path == f"/hook?code={SECRET}"
    assert_hidden(cluster, ["delivery", "list"], ["delivery", "describe", name], ["delivery", "target", "list"])


def test_the_query_of_a_subscriber_is_shown_only_to_its_author_and_managers(cluster, admin, subscriber):
    name = unique("news")
    topic = admin.sns.create_topic(Name=name)["TopicArn"]
    subscriber.url += f"?code={SECRET}"
    author, other = (admin.user(policy(["sns:List*", "sns:Get*", "sns:Subscribe", "sns:ConfirmSubscription"])) for _ in range(2))
    subscription = subscriber.subscribe(author.sns, topic)
    subscriber.respond = repeat_address
    admin.sns.publish(TopicArn=topic, Message="a")
    subscriber.next("Notification")
    for caller in (admin, author, other):
        for response in (caller.sns.list_subscriptions(), caller.sns.list_subscriptions_by_topic(TopicArn=topic),
                         caller.sns.get_subscription_attributes(SubscriptionArn=subscription)):
            assert (f"?code={SECRET}" if caller is not other else "?****") in str(response)
    assert_hidden(cluster, ["topic", "describe", name])


def test_a_read_that_waits_for_the_archive_is_decided_again(cluster, admin, subscribers):
    def respond(request):
        response = store.respond(request)
        if "Range" in request.headers and is_armed.is_set() and request.path[1:] in names_with(cluster, store, "cold", SECRET):
            is_held.set()
            is_revoked.wait(60)
        return response

    def is_trimmed():
        cluster.run("weir", "put", "old", stdin="later" * 40000)
        return not any(cluster.paths(f"broker-{i}", f"shards/{stream}-0/{0:020}.log") for i in (1, 2, 3))

    store, is_armed, is_held, is_revoked = Store(), threading.Event(), threading.Event(), threading.Event()
    cluster.run("weirctl", "delivery", "target", "create", "store", "--s3", subscribers(respond).url.removesuffix("/hook"))
    cluster.run("weirctl", "archive", "set", "--target", "store", "--bucket", "cold", "--lag", "2s")
    cluster.create("old", 1)
    cluster.run("weirctl", "stream", "archive", "old", "--local", "5s", "--allow-clear")
    cluster.run("weir", "put", "old", stdin=SECRET)
    stream = cluster.json("weirctl", "stream", "describe", "old")["id"]
    wait_for("the record is in a segment", 40, lambda: not is_trimmed())
    wait_for("only the store has the record", 40, is_trimmed)
    reader = admin.user(policy("kinesis:*"))
    is_armed.set()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        reading = pool.submit(reader.run, "weir", "get", "old", check=False)
        wait_for("the read reaches the store", 30, is_held.is_set)
        admin.iam.put_user_policy(UserName=reader.name, PolicyName="no", PolicyDocument=policy("kinesis:GetRecords", effect="Deny"))
        is_revoked.set()
    assert SECRET not in reading.result().stdout and "kinesis:GetRecords" in reading.result().stderr
