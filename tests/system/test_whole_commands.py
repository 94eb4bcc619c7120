"""A command does all that it says, or fails."""
import json
import os
import signal
import time

import pytest
from harness import unique, wait_for
from harness.base import expect_throughout
from harness.consumers import put

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1)
STORE = "http://127.0.0.1:9"  # nothing is delivered there


def refusal(cluster, *words, code=2, **more):
    result = cluster.run(*words, check=False, **more)
    assert result.returncode == code, result
    return result.stderr


class Target:
    def __init__(self, cluster, *options, **env):
        self.cluster, self.name = cluster, unique("target")
        self.run("create", *options, **env)

    def run(self, verb, *options, check=True, **env):
        plain = {key: value for key, value in self.cluster.env.items() if key not in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")}
        return self.cluster.run("weirctl", "delivery", "target", verb, self.name, *options, env=plain | env, check=check)

    def stored(self):
        return next(row["target"] for row in self.cluster.json("weirctl", "delivery", "target", "list")["targets"] if row["name"] == self.name)


@pytest.mark.main
def test_an_update_of_a_target_keeps_what_it_is_not_given(cluster):
    ca, keys = ("--ca-file", cluster.env["WEIR_CA"]), {"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "old"}
    store = Target(cluster, "--s3", STORE, "--path-style", "--region", "eu-west-1", "--buckets", "logs", "--roles", "r", "--sse", "aws:kms",
                   "--sse-kms-key-id", "k", "--share-with", "none", *ca, **keys)
    before = store.stored()
    store.run("update", "--s3", STORE, **keys | {"AWS_SECRET_ACCESS_KEY": "new"})
    store.run("update")
    assert store.stored() == before
    for address, options in (
            (("--folder", "/srv/lake"), ("--buckets", "raw")),
            (("--postgres", "postgresql://127.0.0.1:9/db?sslmode=verify-full"), ("--user", "u", "--max-connections", "3", *ca)),
            (("--function", STORE + "/{name}?code=secret"), ("--user", "u", "--functions", "resize-*", *ca)),
            (("--registry", STORE), ("--user", "u", "--unknown-ids", "reject")),
            (("--search", STORE), ("--region", "eu-west-1")),
            (("--weir", "127.0.0.1:9"), ("--user", "u", *ca)),
            (("--iceberg", STORE), ("--store", store.name, "--warehouse", "w", "--auth", "oauth2", "--user", "u", "--oauth-scope", "s"))):
        target = Target(cluster, *address, *options, WEIR_ENDPOINT_KEY="old", **keys)
        stored = target.stored()
        target.run("update", *address, WEIR_ENDPOINT_KEY="new", **keys)
        target.run("update")
        assert target.stored() == stored, address
    target.run("update", "--auth", "none")
    assert not {"access_key", "oauth_scope"} & set(target.stored())

    other = {"AWS_ACCESS_KEY_ID": "other", "AWS_SECRET_ACCESS_KEY": "new"}
    for said, options, env in (("not the target's key", ("--roles", "s"), other), ("without their dashes", ("--unset", "bucket"), {}),
                               ("both given and unset", ("--unset", "roles", "--roles", "s"), {}), ("does not apply", ("--user", "u"), {})):
        assert said in store.run("update", *options, check=False, **env).stderr
    store.run("update", "--unset", "path-style,ca-file", "--sse", "AES256")
    store.run("update", **other)
    assert store.stored() == {key: value for key, value in before.items() if key not in ("path_style", "authority", "sse_kms_key")} | {
        "sse": "AES256", "access_key": "other"}
    store.run("update", "--folder", "/srv/lake")
    assert store.stored() == {"path": "/srv/lake", "roles": "r", "buckets": "logs"}


@pytest.mark.main
def test_a_queues_commands_lose_and_hide_nothing(cluster):
    name = unique("jobs")
    cluster.run("weir", "queue", "create", name)
    cluster.run("weir", "queue", "send", name, stdin="a\nb\nc\nd\n")
    assert "--count N, --delete or --no-delete" in refusal(cluster, "weir", "queue", "receive", name)
    assert len(cluster.run("weir", "queue", "peek", name).stdout.split()) == 4
    work = "weir", "queue", "work", name, "--retry-delay", "1h"
    assert "0 succeeded, 1 failed" in refusal(cluster, *work, "--count", "1", "--", "false", code=1)
    assert "0 succeeded, 3 failed" in refusal(cluster, *work, "--until-empty", "--", "false", code=1)
    cluster.run("weir", "queue", "send", name, stdin="e\n")
    cluster.run(*work, "--until-empty", "--", "true")
    cluster.run("weir", "queue", "send", name, stdin="f\n")
    assert cluster.run("sh", "-c", f"weir queue receive {name} >{cluster.dir}/received && cat {cluster.dir}/received").stdout == "f\n"


def test_a_reset_of_kcl_reads_the_finished_shards_again(cluster, admin):
    def leases():
        return {item["leaseKey"]["S"][-1]: (item["checkpoint"]["S"], item.get("parentShardId", {}).get("SS"))
                for item in admin.dynamodb.scan(TableName=name)["Items"]}

    def finish(checkpoint):
        for shard in range(3):
            admin.dynamodb.delete_item(TableName=name, Key={"leaseKey": {"S": ids[shard]}})
        admin.dynamodb.put_item(TableName=name, Item={"leaseKey": {"S": ids[3]}, "leaseCounter": {"N": "1"}, "checkpoint": {"S": checkpoint},
                                                      "parentShardId": {"SS": ids[1:3]}})
    name, ids = unique("stream"), [f"shardId-{shard:012}" for shard in range(4)]
    time.sleep(1)  # its stream is known by the second of its creation
    cluster.create(name, 1)
    time.sleep(1)
    put(cluster, name, range(100))
    for shards in "2", "1":
        cluster.run("weirctl", "stream", "reshard", name, shards)
    put(cluster, name, range(40))
    last = cluster.run("weir", "get", name, "--shard", "3", "--format", "%s\\n").stdout.split()[-1]
    admin.dynamodb.create_table(TableName=name, BillingMode="PAY_PER_REQUEST", KeySchema=[{"AttributeName": "leaseKey", "KeyType": "HASH"}],
                                AttributeDefinitions=[{"AttributeName": "leaseKey", "AttributeType": "S"}])
    reset, parents = ("weirctl", "app", "reset", name, "--from"), {"0": None, "1": ids[:1], "2": ids[:1], "3": ids[1:3]}
    for place in "trim-horizon", "1h":
        finish(last)
        assert cluster.json(*reset, place, "--dry-run")["repeated"] == 140
        assert cluster.json(*reset, place)["shards_reset"] == 4
        assert {shard: lease[1] for shard, lease in leases().items()} == parents
        assert "SHARD_END" not in str(leases())
        cluster.run("weirctl", "app", "undo", name)
        assert [leases()[shard][0] for shard in "012"] == ["SHARD_END"] * 3
    finish("LATEST")
    assert "add --stream" in refusal(cluster, *reset, "trim-horizon")
    assert cluster.json(*reset, "trim-horizon", "--stream", name, "--dry-run")["repeated"] == 140
    cluster.run(*reset, "trim-horizon", "--stream", name)
    assert leases() == {shard: ("TRIM_HORIZON", of) for shard, of in parents.items()}


def test_a_delivery_moves_to_another_stream(cluster, tmp_path):
    def delivered():
        return sorted(line for path in tmp_path.rglob(f"{name}-*") for line in path.read_text().split())

    def health():
        return cluster.run("weirctl", "health", check=False).stdout
    name, old, new = unique("raw"), unique("old"), unique("new")
    for stream in old, new:
        cluster.create(stream, 1)
    put(cluster, old, ["first"])
    put(cluster, new, ["earlier"])
    cluster.run("weirctl", "delivery", "target", "create", name, "--folder", str(tmp_path))
    cluster.run("weirctl", "delivery", "create", name, "--stream", old, "--target", name, "--interval", "0ms")
    wait_for("the old stream's record", 60, lambda: delivered() == ["first"])
    update = "weirctl", "delivery", "update", name
    assert "delivery rewind" in refusal(cluster, *update, "--from", "trim-horizon")
    cluster.run(*update, "--stream", new, "--from", "latest")
    wait_for("the new stream's record", 60, lambda: put(cluster, new, ["later"]) or "later" in delivered())
    put(cluster, old, ["left"] * 50)
    expect_throughout(45, lambda: name not in health(), health)
    assert set(delivered()) == {"first", "later"}
    assert "has read" in refusal(cluster, *update, "--stream", old, "--from", "latest")


def test_health_does_not_know_what_it_could_not_ask(cluster):
    pid = cluster.pid("broker-1")
    os.kill(pid, signal.SIGSTOP)
    try:
        report = json.loads(cluster.run("weirctl", "health", "--json", "--timeout", "2s", check=False).stdout)
    finally:
        os.kill(pid, signal.SIGCONT)
    assert report["takes_records"] is None and not any(finding["stops_records"] for finding in report["findings"]), report
    assert any("its state is unknown" in finding["what"] for finding in report["findings"]), report
