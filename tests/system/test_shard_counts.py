"""What the Kinesis API says about the limits of shard counts."""
import pytest
from botocore.exceptions import ClientError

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
