"""The SDKs' waiters sleep for ten seconds unless their first look finds a change done."""
import time

import pytest

from harness.base import wait_for
from harness.clients import unique

pytestmark = [pytest.mark.cluster(controllers=1), pytest.mark.main]
GIVES_UP_S = 0.99  # a broker responds after a second, even if the change is not done


def test_a_change_is_done_when_its_call_returns(admin):
    kinesis, name = admin.kinesis, unique("orders")

    def status():
        try:
            summary = kinesis.describe_stream_summary(StreamName=name)["StreamDescriptionSummary"]
            return summary["StreamStatus"], [one["ConsumerStatus"] for one in kinesis.list_stream_consumers(StreamARN=summary["StreamARN"])["Consumers"]]
        except (kinesis.exceptions.ResourceNotFoundException, kinesis.exceptions.ResourceInUseException):
            return "gone" if name not in kinesis.list_streams()["StreamNames"] else "changing"

    def change(call, goal, **arguments):
        began = time.monotonic()
        call(**arguments)
        assert time.monotonic() - began > GIVES_UP_S or status() == goal, call.__name__
        wait_for("the change is done", 60, lambda: status() == goal)

    active = "ACTIVE", []
    change(kinesis.create_stream, active, StreamName=name, ShardCount=2)
    change(kinesis.increase_stream_retention_period, active, StreamName=name, RetentionPeriodHours=48)
    change(kinesis.start_stream_encryption, active, StreamName=name, EncryptionType="KMS", KeyId="alias/aws/kinesis")
    change(kinesis.update_shard_count, active, StreamName=name, TargetShardCount=4, ScalingType="UNIFORM_SCALING")
    consumer = {"StreamARN": kinesis.describe_stream_summary(StreamName=name)["StreamDescriptionSummary"]["StreamARN"], "ConsumerName": "billing"}
    change(kinesis.register_stream_consumer, ("ACTIVE", ["ACTIVE"]), **consumer)
    change(kinesis.deregister_stream_consumer, active, **consumer)
    change(kinesis.delete_stream, "gone", StreamName=name)
