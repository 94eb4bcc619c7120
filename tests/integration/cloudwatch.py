#!/usr/bin/env python3
"""CloudWatch's read calls give the metrics of streams, as KEDA, autoscalers and Grafana ask for them.

usage: cloudwatch.py --bin DIR [--main] [--only NAME]"""
import datetime
import sys
import time

from cluster import expect, wait_until
from kinesis_api import succeeds
from neighbours import client, main, refused

PROTOCOLS = "query", "json", "smithy-rpc-v2-cbor"
SHARD = "shardId-000000000000"


def cloudwatch(cluster, protocol="json", broker=0):
    import botocore.session
    session, env = botocore.session.Session(), cluster.env
    session.get_component("data_loader").load_service_model("cloudwatch", "service-2", api_version=None)["metadata"]["protocols"] = [protocol]
    made = session.create_client("cloudwatch", env["AWS_REGION"], endpoint_url=env["WEIR_KINESIS_ENDPOINTS"].split(",")[broker],
                                 verify=env["AWS_CA_BUNDLE"], aws_access_key_id=env["AWS_ACCESS_KEY_ID"],
                                 aws_secret_access_key=env["AWS_SECRET_ACCESS_KEY"])
    expect(made.meta.service_model.resolved_protocol == protocol, f"the client does not speak {protocol}")
    return made


def span():
    now = datetime.datetime.now(datetime.timezone.utc)
    return {"StartTime": now - datetime.timedelta(minutes=30), "EndTime": now + datetime.timedelta(minutes=1)}


def metric(name, stream="orders", **more):
    return {"Namespace": "AWS/Kinesis", "MetricName": name,
            "Dimensions": [{"Name": key, "Value": value} for key, value in {"StreamName": stream, **more}.items()]}


def query(name, of, statistic="Sum", period=3600, **more):
    return {"Id": name, "MetricStat": {"Metric": of, "Period": period, "Stat": statistic}, **more}


def results(api, *queries):
    return api.get_metric_data(MetricDataQueries=list(queries), **span())["MetricDataResults"]


def values(api, of, statistic="Sum"):
    return results(api, query("m", of, statistic))[0]["Values"]


def prepare(cluster):
    """60 records of 10 bytes go to `orders`, through all brokers."""
    cluster.create("orders", 3)
    cluster.create("idle", 1)
    for broker, count in enumerate((10, 20, 30)):
        records = [{"PartitionKey": f"{i:02}", "Data": b"12345678"} for i in range(count)]
        expect(client(cluster, "kinesis", endpoint=broker).put_records(StreamName="orders", Records=records)["FailedRecordCount"] == 0, "a put failed")


def test_every_broker_has_the_sum_in_every_protocol(cluster):
    for broker, protocol in enumerate(PROTOCOLS):
        api, times = cloudwatch(cluster, protocol, broker), span()
        wanted = {"SampleCount": 3, "Sum": 60, "Average": 20, "Minimum": 10, "Maximum": 30}
        points = api.get_metric_statistics(**metric("PutRecords.TotalRecords"), **times, Period=3600, Statistics=list(wanted))["Datapoints"]
        expect(points == [{**wanted, "Unit": "Count", "Timestamp": times["StartTime"].replace(second=0, microsecond=0)}], f"{protocol}: {points}")
        got = results(api, query("b", metric("IncomingBytes"), ReturnData=False), query("r", metric("IncomingRecords")),
                      {"Id": "size", "Expression": "b / r", "Label": "<size>"}, query("none", metric("IncomingRecords", "absent")))
        expect([(one["Label"], one["Values"], one["StatusCode"]) for one in got] ==
               [("IncomingRecords", [60], "Complete"), ("<size>", [10], "Complete"), ("IncomingRecords", [], "Complete")], f"{protocol}: {got}")
        expect(api.list_metrics(**metric("IncomingBytes"))["Metrics"] == [metric("IncomingBytes")], f"{protocol}: ListMetrics")
        code, text = refused(api.get_metric_data, MetricDataQueries=[query("m", metric("PutRecords.Latency"), "p99")], **times)
        expect(code == "InvalidParameterValue" and "p99" in text, f"{protocol}: {code}: {text}")


def test_readers_consumers_and_shards(cluster):
    api, kinesis = cloudwatch(cluster), client(cluster, "kinesis", endpoint=1)
    cluster.create("lag", 1)
    arn = kinesis.enable_enhanced_monitoring(StreamName="lag", ShardLevelMetrics=["OutgoingRecords"])["StreamARN"]
    kinesis.get_waiter("stream_exists").wait(StreamName="lag", WaiterConfig={"Delay": 1})
    consumer = kinesis.register_stream_consumer(StreamARN=arn, ConsumerName="app")["Consumer"]["ConsumerARN"]
    kinesis.put_record(StreamName="lag", PartitionKey="k", Data=b"old")
    time.sleep(1)
    cluster.run("weir", "put", "lag", stdin="new\n")
    start = kinesis.get_shard_iterator(StreamName="lag", ShardId=SHARD, ShardIteratorType="TRIM_HORIZON")["ShardIterator"]
    behind = kinesis.get_records(ShardIterator=start, Limit=1)["MillisBehindLatest"]
    expect(behind > 0 and values(api, metric("GetRecords.IteratorAgeMilliseconds", "lag"), "Maximum") == [behind], f"the age is not {behind}")
    cluster.run("weir", "get", "lag", "--from", "trim-horizon")
    events = []
    succeeds(lambda: events.append(kinesis.subscribe_to_shard(ConsumerARN=consumer, ShardId=SHARD, StartingPosition={"Type": "TRIM_HORIZON"})),
             20, "a subscription", "ResourceInUse", "ResourceNotFound")
    next(event for event in events[0]["EventStream"] if event["SubscribeToShardEvent"]["Records"])
    events[0]["EventStream"].close()
    for of, wanted in ((metric("IncomingRecords", "lag"), [2]), (metric("GetRecords.Records", "lag"), [3]),
                       (metric("SubscribeToShardEvent.Records", "lag", ConsumerName="app"), [2]),
                       (metric("ReadProvisionedThroughputExceeded", "lag"), [0]), (metric("OutgoingRecords", "lag", ShardId=SHARD), [5]),
                       (metric("OutgoingRecords", "lag"), []), (metric("OutgoingBytes", "lag", ShardId=SHARD), [])):
        expect(values(api, of) == wanted, f"{of}: {values(api, of)}, not {wanted}")


def test_searches_as_grafana_writes_them(cluster):
    api = cloudwatch(cluster)
    for text in ('{"AWS/Kinesis","StreamName"} MetricName="PutRecords.Bytes"',
                 'Namespace="AWS/Kinesis" MetricName="IncomingBytes" "StreamName"=("orders" OR "idle")',
                 'Namespace="AWS/Kinesis" MetricName="IncomingBytes" "StreamName" NOT LAG'):
        got = results(api, {"Id": "q", "Expression": f"REMOVE_EMPTY(SEARCH('{text}', 'Sum', 3600))", "Label": "${LABEL}|&|${PROP('Dim.StreamName')}"})
        expect([(one["Label"], one["Values"]) for one in got] == [("orders|&|orders", [600])], f"{text}: {got}")


def test_pages(cluster):
    api, times = cloudwatch(cluster, "query"), span()
    times["EndTime"] -= datetime.timedelta(minutes=5)
    queries = [{"Id": name, "Expression": "TIME_SERIES(1)", "Period": 60} for name in "ab"]
    for order in ("TimestampAscending", "TimestampDescending"):
        pages = list(api.get_paginator("get_metric_data").paginate(MetricDataQueries=queries, ScanBy=order, MaxDatapoints=7, **times))
        for name in "ab":
            got = [at for page in pages for one in page["MetricDataResults"] if one["Id"] == name for at in one["Timestamps"]]
            expect(len(pages) == 8 and len(got) in (26, 27) and got == sorted(set(got), reverse="Desc" in order), f"{order}: {pages}")
    cluster.create("wide", 80)
    client(cluster, "kinesis").enable_enhanced_monitoring(StreamName="wide", ShardLevelMetrics=["ALL"])
    pages = list(api.get_paginator("list_metrics").paginate(Dimensions=[{"Name": "StreamName", "Value": "wide"}, {"Name": "ShardId"}]))
    expect(len(pages) == 2 and len({str(one) for page in pages for one in page["Metrics"]}) == 560, "ListMetrics lost or repeated some")
    expect("at most 500" in refused(api.get_metric_data, MetricDataQueries=[{"Id": "q", "Expression": "SEARCH('wide', 'Sum')"}], **times)[1], "no limit")


def test_what_is_not_supported_is_named(cluster):
    api, good = cloudwatch(cluster), {**metric("IncomingBytes"), **span(), "Period": 60, "Statistics": ["Sum"]}
    for change, word in (({"Period": 90}, "Period"), ({"ExtendedStatistics": ["p50"]}, "ExtendedStatistics"), ({"Namespace": "app"}, "'app'"),
                         ({"EndTime": good["StartTime"]}, "StartTime")):
        expect(word in refused(api.get_metric_statistics, **{**good, **change})[1], f"{change} was accepted")
    one = query("m", metric("IncomingBytes"))
    for queries, word in (([one, one], "earlier"), ([{**one, "Id": "M"}], "lowercase"), ([{**one, "Label": "${MAX}"}], "${MAX}"),
                          ([one, query("n", metric("IncomingBytes"), period=60), {"Id": "e", "Expression": "m+n"}], "different periods")):
        expect(word in refused(api.get_metric_data, MetricDataQueries=queries, **span())[1], f"{queries} was accepted")
    expect(refused(api.list_metrics, NextToken="x")[0] == "InvalidNextToken", "a wrong token was accepted")
    expect("GetMetricData" in refused(api.describe_alarms)[1], "the error does not name the supported operations")


def test_permissions(cluster):
    cluster.run("weirctl", "iam", "attach", "admin", "IAMFullAccess")
    iam = client(cluster, "iam")
    iam.create_user(UserName="keda")
    key = iam.create_access_key(UserName="keda")["AccessKey"]
    api = client(cluster, "cloudwatch", (key["AccessKeyId"], key["SecretAccessKey"]))
    expect("cloudwatch:ListMetrics" in refused(api.list_metrics)[1], "listed without permission")
    expect("cloudwatch:GetMetricData" in refused(lambda: values(api, metric("IncomingRecords")))[1], "read without permission")
    iam.attach_user_policy(UserName="keda", PolicyArn="arn:aws:iam::aws:policy/CloudWatchReadOnlyAccess")
    expect(values(api, metric("IncomingRecords")) == [60], "CloudWatchReadOnlyAccess does not read")


def test_a_broker_that_is_down_leaves_a_marked_gap(cluster):
    api = cloudwatch(cluster)

    def is_marked(text):
        got = api.get_metric_data(MetricDataQueries=[query("m", metric("PutRecords.TotalRecords"))], **span())
        return text in str(got["Messages"]) and [(one["Values"], one["StatusCode"]) for one in got["MetricDataResults"]] == [([30], "PartialData")]

    cluster.local("kill", "broker-3")
    expect(is_marked("broker-3 has not reported"), "no gap while the broker is down")
    cluster.local("start", "broker-3")
    wait_until(lambda: is_marked("broker-3 may be missing samples"), 30, "no gap after the restart")
    cluster.no_reports()


if __name__ == "__main__":
    sys.exit(main(__doc__, globals(), [test_every_broker_has_the_sum_in_every_protocol, test_searches_as_grafana_writes_them], prepare))
