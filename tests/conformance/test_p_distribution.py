"""Streams that go by no partition keys (RecordDistributionStrategy AUTO), by parameters on the wire: older SDKs do not know them."""
import pytest

import kds

ON_DEMAND = {"StreamMode": "ON_DEMAND"}


@pytest.fixture(scope="module")
def spread(kin):
    name = kds.unique("auto")
    kds.call("CreateStream", StreamName=name, StreamModeDetails=ON_DEMAND, RecordDistributionStrategy="AUTO")
    kds.wait_active(kin, name)
    yield name
    kin.delete_stream(StreamName=name)


def read_all(kin, name):
    """{shard: records}"""
    rows = [s["ShardId"] for s in kin.list_shards(StreamName=name)["Shards"]]
    got = {}
    for shard in rows:
        answer = kds.call("GetRecords", ShardIterator=kds.iterator(kin, name, shard))
        got[shard] = answer["Records"]
    return got


def test_records_without_keys_reach_all_shards(kin, spread):
    assert kds.call("DescribeStreamSummary", StreamName=spread)["StreamDescriptionSummary"]["RecordDistributionStrategy"] == "AUTO"
    answer = kds.call("PutRecords", StreamName=spread, Records=[{"Data": kds.b64(b"%d" % i)} for i in range(40)])
    assert answer["FailedRecordCount"] == 0
    one = kds.call("PutRecord", StreamName=spread, Data=kds.b64(b"40"), PartitionKey="same", ExplicitHashKey="0")
    more = kds.call("PutRecords", StreamName=spread, Records=[
        {"Data": kds.b64(b"%d" % (41 + i)), "PartitionKey": "same", "ExplicitHashKey": "0"} for i in range(40)])
    assert one["SequenceNumber"] and more["FailedRecordCount"] == 0
    assert len({r["ShardId"] for r in more["Records"]}) > 1, "they went by their keys"
    got = read_all(kin, spread)
    records = [r for rows in got.values() for r in rows]
    assert sorted(kds.b64(b"%d" % i) for i in range(81)) == sorted(r["Data"] for r in records)
    assert all(len(rows) >= 10 for rows in got.values()), {shard: len(rows) for shard, rows in got.items()}
    assert sum("PartitionKey" not in r for r in records) == 40
    assert {r["PartitionKey"] for r in records if "PartitionKey" in r} == {"same"}


def test_no_number_orders_records_that_are_spread(spread):
    last = kds.call("PutRecord", StreamName=spread, Data="")["SequenceNumber"]
    kds.fails("InvalidArgumentException", kds.call, op="PutRecord", StreamName=spread, Data="", SequenceNumberForOrdering=last)


def test_without_the_strategy_a_key_is_needed(stream):
    text = kds.fails("ValidationException", kds.call, op="PutRecord", StreamName=stream, Data="")
    assert text == ("1 validation error detected: Value null at 'partitionKey' failed to satisfy constraint: "
                    "Member must not be null")
    text = kds.fails("ValidationException", kds.call, op="PutRecords", StreamName=stream,
                     Records=[{"Data": "", "PartitionKey": "k"}, {"Data": ""}])
    assert "Value null at 'records.2.member.partitionKey'" in text


def test_the_strategy_changes_with_the_mode(kin, stream):
    arn = kds.summary(kin, stream)["StreamARN"]

    def strategy(value):
        return kds.call("UpdateStreamRecordDistributionStrategy", StreamARN=arn, RecordDistributionStrategy=value)
    kds.fails("InvalidArgumentException", strategy, value="AUTO")
    kds.fails("InvalidArgumentException", kds.call, op="CreateStream", StreamName=kds.unique("auto"), ShardCount=1,
              RecordDistributionStrategy="AUTO")
    kin.update_stream_mode(StreamARN=arn, StreamModeDetails=ON_DEMAND)
    kds.wait_active(kin, stream)
    strategy("AUTO")
    kds.wait_active(kin, stream)
    kds.call("PutRecord", StreamName=stream, Data="")
    strategy("USER_PARTITION_KEY")
    kds.wait_active(kin, stream)
    kds.fails("ValidationException", kds.call, op="PutRecord", StreamName=stream, Data="")
