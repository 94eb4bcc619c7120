#!/usr/bin/env python3
"""What Firehose's processors do to records: jq queries, functions, CloudWatch Logs; and encryption from the start.

usage: firehose_processing.py --bin DIR [--only NAME]"""
import base64
import gzip
import json
import pathlib
import sys
import time

from cluster import arguments_of, expect, run_all, wait_until
from delivery_targets import serve
from firehose import ACCOUNT, Rig, refused, told
from kinesis_api import with_boto3


def processor(kind, **parameters):
    return {"Type": kind, "Parameters": [{"ParameterName": name, "ParameterValue": value} for name, value in parameters.items()]}


def query(text):
    return processor("MetadataExtraction", MetadataExtractionQuery=text, JsonParsingEngine="JQ-1.6")


def function(rig, name, handler):
    server = serve(lambda path, headers, body: (200, {"records": handler(json.loads(body))}))
    rig.cluster.run("weirctl", "delivery", "target", "create", name, "--function", f"http://127.0.0.1:{server.server_port}")
    return processor("Lambda", LambdaArn=f"arn:aws:lambda:us-east-1:{ACCOUNT}:function:{name}")


def create(rig, name, prefix, processors, **request):
    rig.firehose.create_delivery_stream(DeliveryStreamName=name, **request, ExtendedS3DestinationConfiguration=rig.config(
        Prefix=f"{name}/{prefix}", ErrorOutputPrefix=f"errors-{name}/", ProcessingConfiguration={"Enabled": True, "Processors": processors},
        DynamicPartitioningConfiguration={"Enabled": "partitionKey" in prefix}))


def put(rig, name, *records):
    rig.firehose.put_record_batch(DeliveryStreamName=name, Records=[{"Data": record} for record in records])


def errors(rig, name, count):
    """The reasons, by record."""
    def read():
        return {base64.b64decode(line["rawData"]): line["errorMessage"] for line in map(json.loads, rig.text("errors-" + name).splitlines())}
    wait_until(lambda: len(read()) >= count, 60, lambda: f"the errors of {name} are {read()}")
    return read()


def test_queries_mean_what_they_mean_to_jq(rig):
    record = b'{"user": "ann", "n": 1.0, "env": "prod", "detail": {"name": "bob", "first name": "cy"}}'
    cases = {"{\r\n\tk :\t.user\r\n}": "ann", "{user} | {k: .user}": "ann", ".detail | {k: .name}": "bob", "{env, k: .env}": "prod",
             '# who\n{"k": .detail["first name"]}': "cy", "{k: .user, k: .env}": "prod", "{k: (.n | tostring)}": "1",
             f"{{k: (now - {int(time.time())} | fabs < 3600)}}": "true", "{\r\n\tuser, # who\r\n\tk: .env[0:2]\r\n}": "pr"}
    for number, text in enumerate(cases):
        create(rig, f"q{number}", "!{partitionKeyFromQuery:k}/", [query(text)])
        put(rig, f"q{number}", record)
    for number, value in enumerate(cases.values()):
        rig.wait_for(f"q{number}/{value}", record)
    create(rig, "fifty", "".join(f"!{{partitionKeyFromQuery:{n}}}" for n in range(0, 50, 7)) + "/",
           [query("{" + ",".join(f'"{n}": (.n + {n})' for n in range(50)) + "}")])
    put(rig, "fifty", record)
    rig.wait_for("fifty/" + "".join(str(n + 1) for n in range(0, 50, 7)), record)


def test_each_object_of_a_record_has_its_own_partition(rig):
    for name, text in ("paths", "{t: .t}"), ("expressions", "{t: (.t | ascii_downcase)}"):
        create(rig, name, "!{partitionKeyFromQuery:t}/", [query(text)])
        put(rig, name, b'{"t":"a"}\n{"t":"b"}\r\n{"t":"c","cut\n{"t":"a","n":2}')
        rig.wait_for(name + "/a", b'{"t":"a"}\n{"t":"a","n":2}')
        rig.wait_for(name + "/b", b'{"t":"b"}\r\n')
        expect(list(errors(rig, name, 1)) == [b'{"t":"c","cut\n'], f"{name}: {errors(rig, name, 1)}")


def test_a_malformed_response_fails_its_record_alone(rig):
    def handle(event):
        out = [None, {}]
        for one in event["records"]:
            good = {"recordId": one["recordId"], "result": "Ok", "data": one["data"], "metadata": {"partitionKeys": {"k": 7, "unused": "x"}}}
            out += {b"capital": [{"recordId": one["recordId"], "result": "Ok", "Data": one["data"]}],
                    b"text": [dict(good, data="not base64!")], b"twice": [good, good], b"ok": [dict(good, result="OK")],
                    b"other id": [dict(good, recordId="1" + one["recordId"])],
                    b"folders": [dict(good, metadata={"partitionKeys": {"k": "a/../b/"}})]}.get(base64.b64decode(one["data"]), [good])
        return out
    create(rig, "slips", "!{partitionKeyFromLambda:k}/", [function(rig, "slipping", handle)])
    put(rig, "slips", b"capital", b"text", b"twice", b"ok", b"other id", b"folders", b"good")
    rig.wait_for("slips/7", b"good")
    rig.wait_for("slips/a/%2E%2E/b", b"folders")
    reasons = errors(rig, "slips", 5)
    for record, words in {b"capital": '"data"', b"text": "base64", b"twice": "more than once", b"ok": "must be Ok", b"other id": "record's id"}.items():
        expect(words in reasons[record], f"{record}: {reasons}")


def test_an_exception_of_a_function_is_named(rig):
    server = serve(lambda path, headers, body: (200, {"errorMessage": "no key 'user'", "errorType": "KeyError", "stackTrace": []}))
    rig.cluster.run("weirctl", "delivery", "target", "create", "throwing", "--function", f"http://127.0.0.1:{server.server_port}")
    create(rig, "throws", "", [processor("Lambda", LambdaArn=f"arn:aws:lambda:us-east-1:{ACCOUNT}:function:throwing")])
    put(rig, "throws", b"x")
    expect(errors(rig, "throws", 1) == {b"x": "The function has failed: no key 'user'"}, errors(rig, "throws", 1))


def test_a_reported_failure_is_no_success_even_with_records(rig):
    def respond(path, headers, body):
        return 200, {"records": [dict(one, result="Ok") for one in json.loads(body)["records"]], "errorType": "Sandbox.Timedout"}
    rig.cluster.run("weirctl", "delivery", "target", "create", "timing-out", "--function", f"http://127.0.0.1:{serve(respond).server_port}")
    create(rig, "times-out", "", [processor("Lambda", LambdaArn=f"arn:aws:lambda:us-east-1:{ACCOUNT}:function:timing-out")])
    put(rig, "times-out", b"x")
    expect("Sandbox.Timedout" in errors(rig, "times-out", 1)[b"x"], errors(rig, "times-out", 1))


def test_base64_may_have_line_ends(rig):
    def handle(event):
        return [dict(one, result="Ok", data=base64.encodebytes(b"y" * 100).decode()) for one in event["records"]]
    create(rig, "lines", "", [function(rig, "wrapping", handle)])
    put(rig, "lines", b"x")
    rig.wait_for("lines", b"y" * 100)


def test_a_function_is_told_the_source(rig):
    events = []
    through = function(rig, "watching", lambda event: events.append(event) or [dict(one, result="Ok") for one in event["records"]])
    rig.cluster.create("source", 1)
    arn = rig.kinesis.describe_stream_summary(StreamName="source")["StreamDescriptionSummary"]["StreamARN"]
    create(rig, "sourced", "", [through], DeliveryStreamType="KinesisStreamAsSource",
           KinesisStreamSourceConfiguration={"KinesisStreamARN": arn, "RoleARN": rig.config()["RoleARN"]})
    stored = rig.kinesis.put_records(StreamName="source", Records=[{"Data": b"x", "PartitionKey": key} for key in ("k1", "second")])["Records"]
    rig.wait_for("sourced", b"xx")
    got = [one["kinesisRecordMetadata"] for event in events for one in event["records"]]
    expect([(one["partitionKey"], one["sequenceNumber"], one["shardId"]) for one in got] ==
           [(key, one["SequenceNumber"], one["ShardId"]) for key, one in zip(("k1", "second"), stored)], f"{got}, not {stored}")
    expect(events[0]["sourceKinesisStreamArn"] == arn, events[0])
    create(rig, "direct", "", [through])
    put(rig, "direct", b"y")
    rig.wait_for("direct", b"y")
    expect("sourceKinesisStreamArn" not in events[-1] and "kinesisRecordMetadata" not in events[-1]["records"][0], events[-1])


def test_cloudwatch_logs(rig):
    def logs(kind, *messages):
        return json.dumps({"logEvents": [{"id": "1", "message": text} for text in messages], "logGroup": "g", "messageType": kind}).encode()
    for name in "true", "false":
        create(rig, name, "", [processor("Decompression", CompressionFormat="GZIP"), processor("CloudWatchLogProcessing", DataMessageExtraction=name)])
    put(rig, "true", gzip.compress(logs("CONTROL_MESSAGE", "checking health")),
        gzip.compress(logs("DATA_MESSAGE", "GET /", "GET /cart\n")) + gzip.compress(logs("DATA_MESSAGE", "PUT /")))
    put(rig, "false", gzip.compress(logs("DATA_MESSAGE", "GET /")))
    rig.wait_for("true", b"GET /\nGET /cart\nPUT /\n")
    rig.wait_for("false", logs("DATA_MESSAGE", "GET /"))


def test_parameters_are_followed_or_rejected(rig):
    for words, wrong in [("true or false", processor("CloudWatchLogProcessing", DataMessageExtraction="yes")),
                         ("GZIP", processor("Decompression", CompressionFormat="ZSTD")),
                         ("Delimiter", processor("AppendDelimiterToRecord", Delimiter="-" * 65)),
                         ("must be a number", processor("Lambda", LambdaArn="arn:aws:lambda:r:1:function:f", NumberOfRetries="many")),
                         ("must be an object", query(".user"))]:
        refused("InvalidArgumentException", words, create, rig=rig, name="wrong", prefix="", processors=[wrong])


def test_encryption_from_the_start(rig):
    missing = {"KeyType": "CUSTOMER_MANAGED_CMK", "KeyARN": f"arn:aws:kms:us-east-1:{ACCOUNT}:key/11111111-2222-3333-4444-555555555555"}
    refused("InvalidKMSResourceException", "does not exist", create, rig=rig, name="keyless", prefix="", processors=[],
            DeliveryStreamEncryptionConfigurationInput=missing)
    wait_until(lambda: "firehose.keyless" not in rig.kinesis.list_streams()["StreamNames"], 60, "a rejected creation left its stream")
    create(rig, "secret", "", [], DeliveryStreamEncryptionConfigurationInput={"KeyType": "AWS_OWNED_CMK"})
    expect(rig.firehose.put_record(DeliveryStreamName="secret", Record={"Data": b"the first record"})["Encrypted"], "it is not encrypted")
    rig.wait_for_encryption("secret", "ENABLED")
    rig.wait_for("secret", b"the first record")
    journal = [pathlib.Path(path) for path in rig.cluster.paths("broker-1", "journal/*")]
    expect(journal and not any(b"the first record" in file.read_bytes() for file in journal), "the journal has the record in clear")


def main():
    arguments = arguments_of(__doc__, "--only")
    with_boto3()
    with Rig(arguments.bin) as rig:
        return run_all([(name, lambda test=test: told(test, rig)) for name, test in globals().items() if name.startswith("test_")],
                       arguments.only)


if __name__ == "__main__":
    sys.exit(main())
