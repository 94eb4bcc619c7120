#!/usr/bin/env python3
"""The interface of Amazon Data Firehose, spoken by an unmodified boto3: the sequence of calls that Terraform makes, records
into a folder, and what is refused.

It runs in a network that has only loopback, where a cluster is started for it.

usage: firehose.py --bin DIR [--main] [--only NAME]"""
import base64
import gzip
import json
import os
import sys
import urllib.request

from cluster import Cluster, Failed, arguments_of, expect, patient, run_all, wait_until
from delivery_targets import serve
from harness.retries import sdk_client
from harness.splunk import Indexer
from kinesis_api import Api, with_boto3
from neighbours import client

ACCOUNT = "000000000000"


class Rig:
    def __init__(self, bin_dir):
        self.cluster = Cluster(bin_dir, controllers=1)

    def __enter__(self):
        self.cluster.__enter__()
        from botocore.config import Config  # pylint: disable=import-outside-toplevel
        env = self.cluster.env
        self.firehose, self.kinesis = (
            sdk_client(name, endpoint_url=env["WEIR_KINESIS_ENDPOINT"], verify=env["AWS_CA_BUNDLE"], region_name=env["AWS_REGION"],
                       aws_access_key_id=env["AWS_ACCESS_KEY_ID"], aws_secret_access_key=env["AWS_SECRET_ACCESS_KEY"],
                       config=Config(retries={"max_attempts": 3}))
            for name in ("firehose", "kinesis"))
        self.api = Api(self.cluster)
        self.lake = os.path.join(self.cluster.dir, "lake")
        os.mkdir(self.lake)
        self.cluster.run("weirctl", "delivery", "target", "create", "lake", "--folder", self.lake)
        return self

    def __exit__(self, *failed):
        self.cluster.__exit__(*failed)

    def config(self, **more):
        return {"RoleARN": f"arn:aws:iam::{ACCOUNT}:role/lake", "BucketARN": "arn:aws:s3:::raw",
                "BufferingHints": {"SizeInMBs": 1, "IntervalInSeconds": 0}, **more}

    def wait_for_encryption(self, name, status):
        def now():
            return self.firehose.describe_delivery_stream(DeliveryStreamName=name)["DeliveryStreamDescription"][
                "DeliveryStreamEncryptionConfiguration"]["Status"]
        wait_until(lambda: now() == status, 60, lambda: f"the encryption of {name} is {now()}, not {status}")

    def text(self, folder):
        out = []
        for at, _, files in sorted(os.walk(os.path.join(self.lake, "raw", folder))):
            for name in sorted(files):
                if not name.endswith(".part"):
                    with open(os.path.join(at, name), "rb") as file:
                        body = file.read()
                    out.append(gzip.decompress(body) if name.endswith(".gz") else body)
        return b"".join(out)

    def wait_for(self, folder, text, seconds=60):
        wait_until(lambda: sorted(self.text(folder)) == sorted(text), seconds, lambda: (
            f"{folder} has {self.text(folder)[:200]!r}, not {text[:200]!r}: {self.cluster.run('weirctl', 'delivery', 'list').stdout}"))


def told(function, rig):
    """A test whose refused calls are its failures."""
    from botocore.exceptions import ClientError  # pylint: disable=import-outside-toplevel
    try:
        return function(rig)
    except ClientError as error:
        raise Failed(str(error)) from error


def refused(code, part, call, **arguments):
    from botocore.exceptions import ClientError  # pylint: disable=import-outside-toplevel
    try:
        call(**arguments)
    except ClientError as error:
        expect(error.response["Error"]["Code"] == code, f"{code} was expected, not {error}")
        expect(part in error.response["Error"]["Message"], f"'{part}' is not in: {error}")
        return
    raise Failed(f"{arguments} was not refused")


def life(rig):
    """Create, describe until ACTIVE, put, update, tag, encrypt, delete."""
    f = rig.firehose
    made = f.create_delivery_stream(DeliveryStreamName="logs", DeliveryStreamType="DirectPut", Tags=[{"Key": "a", "Value": "1"}],
                                    ExtendedS3DestinationConfiguration=rig.config(Prefix="one/", CompressionFormat="GZIP"))
    expect(made["DeliveryStreamARN"].endswith(":deliverystream/logs"), made)
    said = f.describe_delivery_stream(DeliveryStreamName="logs")["DeliveryStreamDescription"]
    expect((said["DeliveryStreamStatus"], said["DeliveryStreamType"], said["VersionId"]) == ("ACTIVE", "DirectPut", "1"), said)
    target = said["Destinations"][0]
    for form in ("S3DestinationDescription", "ExtendedS3DestinationDescription"):
        expect(target[form]["CompressionFormat"] == "GZIP" and target[form]["Prefix"] == "one/", target)
    expect(target["ExtendedS3DestinationDescription"]["S3BackupMode"] == "Disabled", target)
    expect(f.list_delivery_streams()["DeliveryStreamNames"] == ["logs"], "it is not listed")
    one = f.put_record(DeliveryStreamName="logs", Record={"Data": b"hello "})
    many = f.put_record_batch(DeliveryStreamName="logs", Records=[{"Data": b"%d " % i} for i in range(500)])
    expect(many["FailedPutCount"] == 0 and len({r["RecordId"] for r in many["RequestResponses"]} | {one["RecordId"]}) == 501, many)
    rig.wait_for("one", b"hello " + b"".join(b"%d " % i for i in range(500)))
    f.update_destination(DeliveryStreamName="logs", CurrentDeliveryStreamVersionId="1", DestinationId=target["DestinationId"],
                         ExtendedS3DestinationUpdate={"Prefix": "two/"})
    refused("ConcurrentModificationException", "do not match", f.update_destination, DeliveryStreamName="logs",
            CurrentDeliveryStreamVersionId="1", DestinationId=target["DestinationId"], ExtendedS3DestinationUpdate={"Prefix": "x/"})
    said = f.describe_delivery_stream(DeliveryStreamName="logs")["DeliveryStreamDescription"]
    form = said["Destinations"][0]["ExtendedS3DestinationDescription"]
    expect(said["VersionId"] == "2" and form["Prefix"] == "two/" and form["CompressionFormat"] == "GZIP", said)
    later = []

    def goes_to_the_new_prefix():  # until the worker has the change, records go to the old one
        later.append(f.put_record(DeliveryStreamName="logs", Record={"Data": b"later"}))
        return rig.text("two")
    wait_until(goes_to_the_new_prefix, 60, "nothing is delivered to the new prefix", every=0.3)
    wait_until(lambda: rig.text("one").count(b"later") + rig.text("two").count(b"later") == len(later), 60, "records were lost over the update")
    expect(not rig.text("two").replace(b"later", b""), f"old records were delivered again: {rig.text('two')[:200]!r}")
    f.tag_delivery_stream(DeliveryStreamName="logs", Tags=[{"Key": "b", "Value": "ö" * 256}, {"Key": "a", "Value": "3"}])
    f.untag_delivery_stream(DeliveryStreamName="logs", TagKeys=["b"])
    expect(f.list_tags_for_delivery_stream(DeliveryStreamName="logs")["Tags"] == [{"Key": "a", "Value": "3"}], "wrong tags")
    for change, status in ((f.start_delivery_stream_encryption, "ENABLED"), (f.stop_delivery_stream_encryption, "DISABLED")):
        change(DeliveryStreamName="logs")
        rig.wait_for_encryption("logs", status)
        said = f.describe_delivery_stream(DeliveryStreamName="logs")["DeliveryStreamDescription"]["DeliveryStreamEncryptionConfiguration"]
        expect(said.get("KeyType") == ("AWS_OWNED_CMK" if status == "ENABLED" else None), said)
    f.delete_delivery_stream(DeliveryStreamName="logs")
    refused("ResourceNotFoundException", "not found", f.describe_delivery_stream, DeliveryStreamName="logs")


def from_a_stream(rig):
    """A Kinesis stream as the source, with partitions."""
    rig.api.create("clicks")
    query = '{user: .user.id, year: (.ts | strftime("%Y"))}'
    rig.firehose.create_delivery_stream(
        DeliveryStreamName="clicks", DeliveryStreamType="KinesisStreamAsSource",
        KinesisStreamSourceConfiguration={"KinesisStreamARN": f"arn:aws:kinesis:us-east-1:{ACCOUNT}:stream/clicks",
                                          "RoleARN": f"arn:aws:iam::{ACCOUNT}:role/lake"},
        ExtendedS3DestinationConfiguration=rig.config(
            Prefix="u=!{partitionKeyFromQuery:user}/y=!{partitionKeyFromQuery:year}/", ErrorOutputPrefix="bad/",
            DynamicPartitioningConfiguration={"Enabled": True},
            ProcessingConfiguration={"Enabled": True, "Processors": [
                {"Type": "MetadataExtraction", "Parameters": [{"ParameterName": "MetadataExtractionQuery", "ParameterValue": query},
                                                              {"ParameterName": "JsonParsingEngine", "ParameterValue": "JQ-1.6"}]},
                {"Type": "AppendDelimiterToRecord", "Parameters": []}]}))
    for user in "ann", "bob":
        rig.kinesis.put_record(StreamName="clicks", PartitionKey=user, Data=b'{"ts": 1769904000, "user": {"id": "%s"}}' % user.encode())
    for user in "ann", "bob":
        rig.wait_for(f"u={user}/y=2026", b'{"ts": 1769904000, "user": {"id": "%s"}}\n' % user.encode())
    refused("InvalidSourceException", "KinesisStreamAsSource", rig.firehose.put_record, DeliveryStreamName="clicks",
            Record={"Data": b"x"})


def expressions(rig):
    """Partition keys by expressions of jq. A record that eats memory, or one that never ends, fails alone."""
    query = """{
        "kind": (if .n % 2 == 0 then "even, \\(.n)" else (["odd", .n] | map(tostring) | join("-")) end),
        size: .n | if . == 7 then reduce range(40) as $i ("x"; . + .) | length elif . == 8 then last(repeat(1)) elif . == 9 then error("no") else . + 0.5 end
    }"""

    def create(name, value):
        rig.firehose.create_delivery_stream(DeliveryStreamName=name, ExtendedS3DestinationConfiguration=rig.config(
            Prefix=name + "/k=!{partitionKeyFromQuery:kind}/s=!{partitionKeyFromQuery:size}/", ErrorOutputPrefix="unsorted/",
            DynamicPartitioningConfiguration={"Enabled": True}, ProcessingConfiguration={"Enabled": True, "Processors": [
                {"Type": "MetadataExtraction", "Parameters": [{"ParameterName": "MetadataExtractionQuery", "ParameterValue": value},
                                                              {"ParameterName": "JsonParsingEngine", "ParameterValue": "JQ-1.6"}]}]}))
    create("sorted", query)
    numbers = [1, 2, 7, 9, 3, 8]
    rig.firehose.put_record_batch(DeliveryStreamName="sorted", Records=[{"Data": b'{"n": %d}' % n} for n in numbers])
    for folder, n in ("k=odd-1/s=1.5", 1), ("k=even, 2/s=2.5", 2), ("k=odd-3/s=3.5", 3):
        rig.wait_for("sorted/" + folder, b'{"n": %d}' % n, 90)

    def failed():
        return {json.loads(base64.b64decode(line["rawData"]))["n"]: line["errorMessage"]
                for line in map(json.loads, rig.text("unsorted").splitlines())}
    wait_until(lambda: len(failed()) == len(numbers) - 3, 90, lambda: f"failed are only {failed()}")
    expect("256 MiB" in failed()[7] and failed()[9].endswith(": no") and "5 seconds" in failed()[8], failed())
    refused("InvalidArgumentException", "uses env", create, name="x", value="{kind: env.HOME, size: 1}")
    refused("InvalidArgumentException", "no function nothing", create, name="x", value="{kind: .a | nothing, size: .n}")
    refused("InvalidArgumentException", "cannot compile", create, name="x", value="{kind: .a size: .n}")
    create("wrong", "{kind: (def f(x): x; f), size: .n}")
    wait_until(lambda: "f/0 is not defined" in rig.cluster.run("weirctl", "delivery", "list").stdout, 20,
               "nobody says that jq does not understand an expression")
    for name in "sorted", "wrong":
        rig.firehose.delete_delivery_stream(DeliveryStreamName=name)


def refusals(rig):
    f, config = rig.firehose, rig.config
    refused("ResourceNotFoundException", "not found", f.put_record, DeliveryStreamName="nobody", Record={"Data": b"x"})
    refused("InvalidArgumentException", "No target stands for the role", f.create_delivery_stream, DeliveryStreamName="x",
            ExtendedS3DestinationConfiguration=config(RoleARN=f"arn:aws:iam::{ACCOUNT}:role/nobody"))
    refused("InvalidArgumentException", "ErrorOutputPrefix cannot be null", f.create_delivery_stream, DeliveryStreamName="x",
            ExtendedS3DestinationConfiguration=config(Prefix="!{timestamp:yyyy}/"))
    refused("InvalidArgumentException", "Exactly one destination", f.create_delivery_stream, DeliveryStreamName="x")
    refused("InvalidArgumentException", "not supported", f.create_delivery_stream, DeliveryStreamName="x",
            SnowflakeDestinationConfiguration={"AccountUrl": "https://a.snowflakecomputing.com", "Database": "d", "Schema": "s", "Table": "t",
                                               "RoleARN": config()["RoleARN"], "S3Configuration": config()})
    refused("InvalidArgumentException", "DataTableName", f.create_delivery_stream, DeliveryStreamName="x",
            RedshiftDestinationConfiguration={"RoleARN": config()["RoleARN"], "ClusterJDBCURL": "jdbc:redshift://a.example:5439/db", "Username": "user",
                                              "Password": "secret", "CopyCommand": {"DataTableName": "t; DROP TABLE t"}, "S3Configuration": config()})
    refused("ValidationException", "pattern", f.describe_delivery_stream, DeliveryStreamName="a name")


def bulk(seen):
    """Search that takes every document."""
    def answer(_path, _headers, body):
        lines = [json.loads(line) for line in body.splitlines()]
        seen.update({action["create"]["_id"]: (action["create"]["_index"], document) for action, document in zip(lines[::2], lines[1::2])})
        return 200, {"errors": False, "items": [{"create": {"status": 201}} for _ in lines[::2]]}
    return answer


def allow(cluster, addresses):
    """Restarts the worker with this in place of the loopback addresses that weir-local allows."""
    with open(os.path.join(cluster.dir, "delivery-1", "config"), "r+", encoding="utf-8") as file:
        lines = [line for line in file if not line.startswith("allow")]
        file.seek(0)
        file.writelines(lines + [f"allow = {addresses}\n"] * bool(addresses))
        file.truncate()
    cluster.local("term", "delivery-1")
    cluster.local("start", "delivery-1")


def endpoints(rig):
    """HTTP, Splunk and search by the interface alone. Workers connect where no administrator has said so only when they may."""
    f, got, seen, splunk = rig.firehose, [], {}, Indexer()
    allow(rig.cluster, "")

    def take(_path, headers, body):
        asked = json.loads(gzip.decompress(body))
        got.append((headers["X-Amz-Firehose-Access-Key"], headers["X-Amz-Firehose-Common-Attributes"], headers["X-Amz-Firehose-Source-Arn"],
                    [base64.b64decode(r["data"]) for r in asked["records"]]))
        return 200, {"requestId": asked["requestId"], "timestamp": 1}
    http, search, hec = serve(take), serve(bulk(seen)), serve(splunk.answer)
    common = {"BufferingHints": {"SizeInMBs": 1, "IntervalInSeconds": 0}, "S3Configuration": rig.config(Prefix="kept/")}
    f.create_delivery_stream(DeliveryStreamName="http", HttpEndpointDestinationConfiguration={
        "EndpointConfiguration": {"Url": f"http://127.0.0.1:{http.server_port}/in", "Name": "mine", "AccessKey": "sesame"},
        "RequestConfiguration": {"ContentEncoding": "GZIP", "CommonAttributes": [{"AttributeName": "a", "AttributeValue": "1"}]}, **common})
    refused("ResourceInUseException", "already exists", f.create_delivery_stream, DeliveryStreamName="http",  # and nothing goes there
            HttpEndpointDestinationConfiguration={"EndpointConfiguration": {"Url": f"http://127.0.0.1:{hec.server_port}/other"}, **common})
    f.create_delivery_stream(DeliveryStreamName="hec", SplunkDestinationConfiguration={
        "HECEndpoint": f"http://127.0.0.1:{hec.server_port}", "HECEndpointType": "Raw", "HECToken": "sesame", **common})
    f.create_delivery_stream(DeliveryStreamName="search", AmazonopensearchserviceDestinationConfiguration={
        "RoleARN": rig.config()["RoleARN"], "ClusterEndpoint": f"http://127.0.0.1:{search.server_port}", "IndexName": "log",
        "IndexRotationPeriod": "NoRotation", "S3BackupMode": "AllDocuments", **common})
    for name in "http", "hec", "search":
        f.put_record_batch(DeliveryStreamName=name, Records=[{"Data": b'{"n": %d}' % n} for n in range(3)])
    wait_until(lambda: "may not connect" in rig.cluster.json("weirctl", "delivery", "describe", "http")["report"].get("trouble", ""), 20,
               "the worker connects to its own machine for somebody who is no administrator")
    expect(not got and not seen and not splunk.posts, "a worker has connected where it may not")
    allow(rig.cluster, "127.0.0.1")
    records = [b'{"n": %d}' % n for n in range(3)]
    wait_until(lambda: got and len(seen) == 3 and splunk.indexed, 40,
               lambda: f"{got} {seen} {splunk.indexed}: {rig.cluster.run('weirctl', 'delivery', 'list').stdout}")
    expect(got[0] == ("sesame", '{"commonAttributes":{"a":"1"}}', f"arn:aws:firehose:us-east-1:{ACCOUNT}:deliverystream/http", records), got)
    expect(sorted(d["n"] for _, d in seen.values()) == [0, 1, 2] and {i for i, _ in seen.values()} == {"log"}, seen)
    rig.wait_for("kept", b"".join(records))
    said = f.describe_delivery_stream(DeliveryStreamName="http")["DeliveryStreamDescription"]
    form = said["Destinations"][0]["HttpEndpointDestinationDescription"]
    expect(form["EndpointConfiguration"]["Name"] == "mine" and "sesame" not in json.dumps(form), form)
    f.update_destination(DeliveryStreamName="http", CurrentDeliveryStreamVersionId="1", DestinationId=said["Destinations"][0]["DestinationId"],
                         HttpEndpointDestinationUpdate={"S3Update": {"Prefix": "later/"}, "RequestConfiguration": {"ContentEncoding": "GZIP"}})
    f.put_record(DeliveryStreamName="http", Record={"Data": b"more"})
    wait_until(lambda: got[-1][3] == [b"more"], 20, lambda: f"after an update came {got}")
    expect(got[-1][0] == "sesame", "an update has lost the access key")
    for name in "http", "hec", "search":
        f.delete_delivery_stream(DeliveryStreamName=name)
    for server in http, search, hec:
        server.shutdown()


def signature(path, headers, body, secret):
    """What AWS's own library makes of the request."""
    from botocore.auth import SigV4Auth  # pylint: disable=import-outside-toplevel
    from botocore.awsrequest import AWSRequest  # pylint: disable=import-outside-toplevel
    from botocore.credentials import Credentials  # pylint: disable=import-outside-toplevel
    scope, names = (part.split("=")[1].split(",")[0] for part in headers["Authorization"].split()[1:3])
    key, _, region, service, _ = scope.split("/")
    signer = SigV4Auth(Credentials(key, secret), service, region)
    request = AWSRequest("POST", f"http://{headers['Host']}{path}", data=body,
                         headers={name: headers[name] for name in names.split(";") if name != "host"})
    request.context["timestamp"] = headers["X-Amz-Date"]
    return service, region, signer.signature(signer.string_to_sign(request, signer.canonical_request(request)), request)


def signed(rig):
    """Search services of AWS get signatures: of the role that a client names, or of a target's own keys. Its worker may connect to this
    machine since the test of endpoints."""
    seen, wrong, take = {}, [], None

    def answer(path, headers, body):
        service, region, mine = signature(path, headers, body, "secret")
        if (service, region) != ("es", "eu-central-1") or not headers["Authorization"].endswith("Signature=" + mine):
            wrong.append(headers["Authorization"])
            return 403, {"message": "The request signature we calculated does not match"}
        return take(path, headers, body)
    take, server = bulk(seen), serve(answer)
    url = f"http://127.0.0.1:{server.server_port}"
    env = {**rig.cluster.env, "AWS_ACCESS_KEY_ID": "AKIDEXAMPLE", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_SESSION_TOKEN": ""}
    rig.cluster.run("weirctl", "delivery", "target", "create", "signer", "--s3", "https://s3.example", "--region", "eu-central-1", env=env)
    rig.cluster.run("weirctl", "delivery", "target", "create", "domain", "--search", url, "--region", "eu-central-1", env=env)
    rig.cluster.create("words", shards=1)
    rig.cluster.run("weirctl", "delivery", "create", "words", "--stream", "words", "--target", "domain", "--index", "words", "--interval", "0ms")
    rig.cluster.run("weir", "put", "words", "--quiet", stdin='{"n": 1}\n')
    rig.firehose.create_delivery_stream(DeliveryStreamName="by-role", ElasticsearchDestinationConfiguration={
        "RoleARN": f"arn:aws:iam::{ACCOUNT}:role/signer", "ClusterEndpoint": url, "IndexName": "log",
        "BufferingHints": {"SizeInMBs": 1, "IntervalInSeconds": 0}, "S3Configuration": rig.config()})
    rig.firehose.put_record(DeliveryStreamName="by-role", Record={"Data": b'{"n": 2}'})
    wait_until(lambda: sorted(d["n"] for _, d in seen.values()) == [1, 2], 20,
               lambda: f"{seen} {wrong}: {rig.cluster.run('weirctl', 'delivery', 'list').stdout}")
    expect(not wrong, wrong)
    expect({name.split("@")[-1] for name in seen} == {"words", "firehose.by-role"}, f"ids of two streams may be the same: {seen}")
    rig.firehose.delete_delivery_stream(DeliveryStreamName="by-role")
    rig.cluster.run("weirctl", "delivery", "delete", "words")
    server.shutdown()


def converted(rig):
    """JSON becomes Parquet by a schema of the cluster, and the source records are kept."""
    rig.cluster.run("weirctl", "delivery", "schema", "create", "shop.orders", "--columns", "id bigint, name string")
    conversion = {"SchemaConfiguration": {"RoleARN": rig.config()["RoleARN"], "DatabaseName": "shop", "TableName": "orders"},
                  "InputFormatConfiguration": {"Deserializer": {"OpenXJsonSerDe": {}}},
                  "OutputFormatConfiguration": {"Serializer": {"ParquetSerDe": {}}}}
    rig.firehose.create_delivery_stream(DeliveryStreamName="orders", ExtendedS3DestinationConfiguration=rig.config(
        Prefix="orders/", DataFormatConversionConfiguration=conversion, S3BackupMode="Enabled", S3BackupConfiguration=rig.config(Prefix="source/")))
    rig.firehose.put_record_batch(DeliveryStreamName="orders", Records=[{"Data": b'{"id": 1, "name": "a"}'}, {"Data": b"no json"}])
    rig.wait_for("source", b'{"id": 1, "name": "a"}no json')
    wait_until(lambda: rig.text("orders").startswith(b"PAR1"), 20, "there is no Parquet file")
    wait_until(lambda: b"DataFormatConversion.ParseError" in rig.text("format-conversion-failed"), 20, "what is no JSON is not kept")
    orc = {"DictionaryKeyThreshold": 0.8, "PaddingTolerance": 0.05, "FormatVersion": "V0_12"}
    said = rig.firehose.describe_delivery_stream(DeliveryStreamName="orders")["DeliveryStreamDescription"]
    rig.firehose.update_destination(
        DeliveryStreamName="orders", CurrentDeliveryStreamVersionId=said["VersionId"], DestinationId=said["Destinations"][0]["DestinationId"],
        ExtendedS3DestinationUpdate={"Prefix": "as-orc/", "DataFormatConversionConfiguration": {
            "OutputFormatConfiguration": {"Serializer": {"OrcSerDe": orc}}}})

    def is_there():  # what comes at once may be written as before
        rig.firehose.put_record(DeliveryStreamName="orders", Record={"Data": b'{"id": 2, "name": "b"}'})
        return rig.text("as-orc").startswith(b"ORC")
    wait_until(is_there, 20, "there is no ORC file")
    form = rig.firehose.describe_delivery_stream(DeliveryStreamName="orders")["DeliveryStreamDescription"]["Destinations"][0]
    shown = form["ExtendedS3DestinationDescription"]["DataFormatConversionConfiguration"]["OutputFormatConfiguration"]["Serializer"]
    expect(shown == {"OrcSerDe": orc}, shown)
    expect(form["ExtendedS3DestinationDescription"]["S3BackupDescription"]["Prefix"] == "source/", form)
    refused("InvalidArgumentException", "shop.nothing is not there", rig.firehose.create_delivery_stream, DeliveryStreamName="x",
            ExtendedS3DestinationConfiguration=rig.config(DataFormatConversionConfiguration={
                **conversion, "SchemaConfiguration": {**conversion["SchemaConfiguration"], "TableName": "nothing"}}))
    rig.firehose.delete_delivery_stream(DeliveryStreamName="orders")


def channel_call(rig, operation, **body):
    """What newer SDKs than the one here would send."""
    from botocore.auth import SigV4Auth  # pylint: disable=import-outside-toplevel
    from botocore.awsrequest import AWSRequest  # pylint: disable=import-outside-toplevel
    import ssl  # pylint: disable=import-outside-toplevel
    env = rig.cluster.env
    request = AWSRequest("POST", env["WEIR_KINESIS_ENDPOINT"] + "/", data=json.dumps(body).encode(),
                         headers={"Content-Type": "application/x-amz-json-1.1", "X-Amz-Target": f"Kinesis_20131202.{operation}"})
    SigV4Auth(rig.kinesis._request_signer._credentials, "kinesis", env["AWS_REGION"]).add_auth(request)  # pylint: disable=protected-access
    try:
        with urllib.request.urlopen(urllib.request.Request(request.url, request.data, dict(request.headers)), timeout=patient(20),
                                    context=ssl.create_default_context(cafile=env["AWS_CA_BUNDLE"])) as answer:
            return json.loads(answer.read() or b"{}")
    except urllib.error.HTTPError as error:
        return json.loads(error.read())


def channel(rig):
    """A channel of the Kinesis interface delivers a stream to S3."""
    rig.api.create("flow")
    arn = f"arn:aws:kinesis:us-east-1:{ACCOUNT}:stream/flow"
    asked = {"ChannelName": "flow-to-s3", "ServiceExecutionRoleARN": rig.config()["RoleARN"],
             "StreamConfigurationList": [{"StreamARN": arn, "RecordConfiguration": {"RecordFormatType": "JSON"}}],
             "S3DestinationConfiguration": {"DataFreshnessInSeconds": 0, "StorageConfiguration": {
                 "BucketARN": "arn:aws:s3:::raw", "ExpectedBucketOwner": ACCOUNT, "CompressionType": "GZIP",
                 "OutputKeyTemplate": "ch/!{channel-name}/!{yyyy}/part!{extension}"}}}
    rig.kinesis.put_resource_policy(ResourceARN=arn, Policy=json.dumps({"Statement": {
        "Effect": "Deny", "Principal": "*", "Action": "kinesis:GetRecords", "Resource": arn}}))
    expect("kinesis:GetRecords" in str(channel_call(rig, "CreateChannel", **asked)), "who may not read a stream has it delivered")
    rig.kinesis.delete_resource_policy(ResourceARN=arn)
    made = channel_call(rig, "CreateChannel", **asked).get("ChannelDescription")
    expect(made and made["ChannelStatus"] == "ACTIVE" and made["StreamConfigurationList"][0]["StreamARN"] == arn, made)
    expect("ResourceInUse" in channel_call(rig, "CreateChannel", **asked)["__type"], "there are two channels of one name")
    rig.kinesis.put_record(StreamName="flow", PartitionKey="a", Data=b'{"n": 1}')
    rig.wait_for("ch/flow-to-s3", b'{"n": 1}\n')
    found = channel_call(rig, "ListChannels", StreamFilter=[{"StreamARN": arn}])["ChannelSummaries"]
    expect([c["ChannelARN"] for c in found] == [made["ChannelARN"]] and found[0]["ChannelDestinationType"] == "S3", found)
    expect("flow-to-s3" not in str(rig.firehose.list_delivery_streams()), "a channel is no delivery stream")

    def counted():
        return channel_call(rig, "DescribeStreamSummary", StreamName="flow")["StreamDescriptionSummary"]["ChannelCount"]
    wait_until(lambda: counted() == 1, 20, "the stream's channel is not counted")
    expect(channel_call(rig, "DescribeLimits")["ChannelCount"] == 1, "channels are not counted")
    said = channel_call(rig, "UpdateChannel", ChannelARN=made["ChannelARN"], S3DestinationConfiguration={"DataFreshnessInSeconds": 600})
    expect(said["ChannelDescription"]["S3DestinationConfiguration"]["DataFreshnessInSeconds"] == 600, said)
    said = channel_call(rig, "DescribeChannel", ChannelARN=made["ChannelARN"])["ChannelDescription"]
    expect(said["S3DestinationConfiguration"]["DataFreshnessInSeconds"] == 600 and said["ChannelName"] == "flow-to-s3", said)
    expect(channel_call(rig, "DeleteChannel", ChannelARN=made["ChannelARN"]) == {}, "it cannot be deleted")
    wait_until(lambda: counted() == 0, 20, "a deleted channel is counted")
    expect("ResourceNotFound" in channel_call(rig, "DescribeChannel", ChannelARN=made["ChannelARN"])["__type"], "it is there still")


def another_stream_of_the_name(rig):
    """Somebody's own stream that is called as a delivery stream's would be: nothing is put into it, and nothing deletes it."""
    f = rig.firehose
    rig.cluster.create("firehose.mine", shards=1)
    refused("ResourceInUseException", "another one of this name", f.create_delivery_stream, DeliveryStreamName="mine",
            ExtendedS3DestinationConfiguration=rig.config())
    refused("ResourceNotFoundException", "not found", f.put_record, DeliveryStreamName="mine", Record={"Data": b"x"})
    f.create_delivery_stream(DeliveryStreamName="reader", DeliveryStreamType="KinesisStreamAsSource",
                             KinesisStreamSourceConfiguration={"KinesisStreamARN": f"arn:aws:kinesis:us-east-1:{ACCOUNT}:stream/firehose.mine",
                                                               "RoleARN": f"arn:aws:iam::{ACCOUNT}:role/lake"},
                             ExtendedS3DestinationConfiguration=rig.config(Prefix="reader/"))
    f.delete_delivery_stream(DeliveryStreamName="reader")
    said = rig.kinesis.describe_stream_summary(StreamName="firehose.mine")["StreamDescriptionSummary"]
    expect(said["StreamStatus"] == "ACTIVE", f"the stream is {said['StreamStatus']}")


def large_batches(rig):
    """A broker that follows the shard keeps what it sends to the leader, and gets only the header back."""
    rig.firehose.create_delivery_stream(DeliveryStreamName="large", ExtendedS3DestinationConfiguration=rig.config(Prefix="large/"))
    batches = [[b"%d %03d " % (broker, number) * 50 for number in range(200)] for broker in range(3)]
    for broker, batch in enumerate(batches):
        client(rig.cluster, "firehose", endpoint=broker).put_record_batch(DeliveryStreamName="large", Records=[{"Data": one} for one in batch])
    rig.wait_for("large", b"".join(one for batch in batches for one in batch))
    rig.cluster.wait_in_sync("firehose.large")
    rig.firehose.delete_delivery_stream(DeliveryStreamName="large")


CASES = {life: "a delivery stream's life", from_a_stream: "a Kinesis stream, by partitions",
         converted: "JSON becomes Parquet, and its source is kept", expressions: "partition keys by jq",
         channel: "a channel of the Kinesis interface", endpoints: "endpoints, Splunk and search", signed: "search that wants signatures",
         another_stream_of_the_name: "a stream of somebody's own stays his", large_batches: "large batches, at each broker",
         refusals: "what is wrong is refused with a reason"}


def main():
    arguments = arguments_of(__doc__, "--only", main=[CASES[case] for case in (life, from_a_stream, converted, large_batches, refusals)])
    with_boto3()
    with Rig(arguments.bin) as rig:
        return run_all([(name, lambda case=case: told(case, rig)) for case, name in CASES.items()], arguments.only)


if __name__ == "__main__":
    sys.exit(main())
