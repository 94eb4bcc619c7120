"""The limits of docs/reference/limits.md: a rejection says how to raise them, and that works."""
from pathlib import Path

import pytest
from botocore.exceptions import ClientError
from harness.base import wait_until

pytestmark = [pytest.mark.main, pytest.mark.cluster(settings=["limit-operations=off"])]
PAGE = Path(__file__).parents[2] / "docs/reference/limits.md"


def limits(cluster, *options):
    return cluster.json("weirctl", "cluster", "limits", *options)


def test_the_page_has_the_defaults(cluster):
    for name, value in limits(cluster).items():
        assert f"| {value:,} | `weirctl cluster limits --{name.replace('_', '-')}`" in PAGE.read_text()


@pytest.mark.parametrize("name, stream", [("open_shards", {"ShardCount": 1}),
                                          ("on_demand_streams", {"StreamModeDetails": {"StreamMode": "ON_DEMAND"}})])
def test_a_limit_can_be_raised(cluster, admin, name, stream):
    kinesis, option = admin.client("kinesis", attempts=1), "--" + name.replace("_", "-")
    kinesis.create_stream(StreamName=f"{name}-1", **stream)
    assert limits(cluster, option, "1")[name] == 1
    with pytest.raises(ClientError, match="LimitExceeded.*weirctl cluster limits"):
        kinesis.create_stream(StreamName=f"{name}-2", **stream)
    limits(cluster, option, "none")
    wait_until(lambda: limits(cluster)[name] == "none", 10, "the new limit is not shown")
    kinesis.create_stream(StreamName=f"{name}-2", **stream)


def test_only_operators_set_limits(cluster, admin):
    assert "OperateCluster" in admin.user().run("weirctl", "cluster", "limits", "--open-shards", "5", check=False).stderr
    assert "--open-shards" in cluster.run("weirctl", "cluster", "limits", "--open-shards", "0", check=False).stderr
