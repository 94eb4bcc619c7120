"""What the Kinesis API says about the limits of shard counts, and who leads new shards."""
from collections import Counter

import pytest
from botocore.exceptions import ClientError
from harness.base import wait_for, wait_until

pytestmark = pytest.mark.cluster(controllers=1, settings=["limit-operations=off"])


def test_describe_limits_counts_as_the_limit_does(admin):
    kinesis = admin.client("kinesis", attempts=1)
    admin.sqs.create_queue(QueueName="jobs")
    kinesis.create_stream(StreamName="on-demand", StreamModeDetails={"StreamMode": "ON_DEMAND"})
    count = kinesis.describe_limits()["OpenShardCount"]
    admin.run("weirctl", "cluster", "limits", "--open-shards", str(count + 1))
    with pytest.raises(ClientError, match=rf"Current shard count for the account: {count}\."):
        kinesis.create_stream(StreamName="more", ShardCount=2)
    kinesis.create_stream(StreamName="more", ShardCount=1)


@pytest.mark.parametrize("before, after", [(1, 6), (3, 1)])
def test_a_step_that_is_too_large_names_the_way_round(cluster, admin, before, after):
    kinesis, name = admin.client("kinesis", attempts=1), f"from-{before}"
    cluster.create(name, before)
    kinesis.get_waiter("stream_exists").wait(StreamName=name, WaiterConfig={"Delay": 1})
    with pytest.raises(ClientError, match="LimitExceeded.*cannot scale.*weirctl stream reshard"):
        kinesis.update_shard_count(StreamName=name, TargetShardCount=after, ScalingType="UNIFORM_SCALING")
    cluster.run("weirctl", "stream", "reshard", name, str(after))


def test_the_broker_that_leads_least_gets_only_its_share_of_a_new_stream(own_cluster):
    cluster = own_cluster

    def leaders(name):
        return wait_for("all shards have leaders", 60, lambda: all(found := [s["leader"] for s in cluster.shards(name)]) and found)

    def is_spread():
        cluster.run("weirctl", "leader", "balance")  # a slow broker can miss its first election
        return max(Counter(leaders("wide")).values()) <= 3

    cluster.run("weirctl", "balance", "off", "all")
    names = [f"single-{i}" for i in range(18)]
    for name in names:
        cluster.create(name, 1)
    for name in names:
        if leaders(name) == ["broker-3"]:
            cluster.run("weirctl", "stream", "delete", name)
    cluster.create("wide", 6)
    wait_until(is_spread, 20, lambda: f"the leaders are {leaders('wide')}", every=1)
