#!/usr/bin/env python3
"""Columns from the stream to the target: inferred schemas, members without a column, and values in PostgreSQL.

It runs in a network that has only loopback.

usage: delivery_columns.py --bin DIR [--only WORD]"""
import contextlib
import glob
import gzip
import json
import os
import pathlib

from cluster import Cluster, alone, arguments_of, expect, run_all, wait_until, with_modules
from harness.postgres import Postgres
from harness.retries import sdk_client
from tools import run_main


def deliver(cluster, name, lines, *options):
    cluster.create(name, shards=1)
    cluster.run("weir", "put", name, "--key", "k", "--quiet", stdin="".join(line + "\n" for line in lines))
    cluster.run("weirctl", "delivery", "create", name, "--stream", name, "--interval", "200ms", *options)


def rows_in(folder):
    import pyarrow.parquet  # pylint: disable=import-outside-toplevel
    return [row for path in glob.glob(folder + "/**/*.parquet", recursive=True) for row in pyarrow.parquet.read_table(path).to_pylist()]


def wait_for_unmatched(cluster, name, members):
    def counted():
        return cluster.json("weirctl", "delivery", "describe", name)["unmatched"]
    wait_until(lambda: counted() == {"members": members, "others": 0}, 30, lambda: f"counted are {counted()}, and not {members}")


def inferred(cluster, lake):
    cluster.create("events", shards=3)
    empty = cluster.run("weirctl", "delivery", "schema", "infer", "--stream", "events", check=False)
    expect(empty.returncode != 0 and "no records" in empty.stderr, empty)
    cluster.create("packed", shards=1)
    client_of(cluster, "kinesis").put_record(StreamName="packed", PartitionKey="k", Data=gzip.compress(b'{"id": 1}'))
    packed = cluster.run("weirctl", "delivery", "schema", "infer", "--stream", "packed", check=False)
    expect(packed.stdout == "id bigint\n" and "gzip" in packed.stderr, packed)
    records = [{"id": n, "detail-type": "x", "at": "2026-02-01T10:00:00.123456Z", "detail": {"tags": ["a"] * (n % 3)}} for n in range(60)]
    cluster.run("weir", "put", "events", "--quiet", stdin="".join(json.dumps(record) + "\n" for record in records) + "oops\n")
    said = cluster.run("weirctl", "delivery", "schema", "infer", "--stream", "events")
    expect(said.stdout == "id bigint, `detail-type` string, at timestamp, detail struct<tags:array<string>>\n", said)
    expect("left out: 1" in said.stderr, said)
    expect(cluster.json("weirctl", "delivery", "schema", "infer", "--stream", "events", "--count", "7")["records"] == 7, "--count is ignored")
    cluster.run("weirctl", "delivery", "create", "events", "--stream", "events", "--target", "lake", "--interval", "200ms",
                "--prefix", "events/", "--columns", said.stdout)
    wait_until(lambda: len(rows_in(lake + "/events")) == len(records), 30, "the rows do not come")
    expect(rows_in(lake + "/events")[0]["at"].microsecond == 123456, "a new delivery loses microseconds")
    cluster.run("weir", "put", "events", "--quiet", stdin='{"id": 1, "new": 1, "detail": {"state": "OK"}}\n{"new": 2}\n')
    wait_for_unmatched(cluster, "events", {"new": 2, "detail.state": 1})
    expect("new (2), detail.state (1)" in cluster.run("weirctl", "delivery", "describe", "events").stdout, "describe does not name them")


def blank_records(cluster, lake):
    deliver(cluster, "blank", [" ", "\t"], "--target", "lake", "--prefix", "blank/", "--error-prefix", "blank/errors/", "--columns", "n int")
    def is_done():
        report = cluster.json("weirctl", "delivery", "describe", "blank")["report"]
        return report["records"] == 2 and report["behind_records"] == 0
    wait_until(is_done, 30, "the blank records are not taken")
    expect(not os.path.exists(lake + "/blank"), "blank records make an object")


def client_of(cluster, service):
    return sdk_client(service, endpoint_url=cluster.env["WEIR_KINESIS_ENDPOINT"], region_name="us-east-1",
                      verify=cluster.env["AWS_CA_BUNDLE"], aws_access_key_id=cluster.env["AWS_ACCESS_KEY_ID"],
                      aws_secret_access_key=cluster.env["AWS_SECRET_ACCESS_KEY"])


def deserializers(cluster, lake):
    firehose, role = client_of(cluster, "firehose"), "arn:aws:iam::000000000000:role/lake"
    cluster.run("weirctl", "delivery", "schema", "create", "bus.events", "--columns", "kind string, a_b int, n int, ts timestamp")
    cases = {"openx": ({"OpenXJsonSerDe": {"ColumnToJsonKeyMappings": {"kind": "detail-type", "ts": "timestamp"}, "CaseInsensitive": False,
                                           "ConvertDotsInJsonKeysToUnderscores": True}}, ["x", "1", "None", "2026-03-04 00:00:00+00:00"]),
             "hive": ({"HiveJsonSerDe": {"TimestampFormats": ["millis", "dd/MM/yyyy HH:mm"]}}, ["None", "None", "2", "2026-02-01 10:00:00+00:00"])}
    record = b'{"detail-type": "x", "a.b": 1, "N": 2, "timestamp": "2026-03-04", "ts": "01/02/2026 10:00"}'
    for name, (deserializer, expected) in cases.items():
        firehose.create_delivery_stream(DeliveryStreamName=name, ExtendedS3DestinationConfiguration={
            "RoleARN": role, "BucketARN": "arn:aws:s3:::" + name, "DataFormatConversionConfiguration": {
                "SchemaConfiguration": {"RoleARN": role, "DatabaseName": "bus", "TableName": "events"},
                "InputFormatConfiguration": {"Deserializer": deserializer},
                "OutputFormatConfiguration": {"Serializer": {"ParquetSerDe": {}}}},
            "BufferingHints": {"SizeInMBs": 64, "IntervalInSeconds": 0}})
        firehose.update_destination(DeliveryStreamName=name, CurrentDeliveryStreamVersionId="1", DestinationId="destinationId-000000000001",
                                    ExtendedS3DestinationUpdate={"Prefix": "kept/"})
        firehose.put_record(DeliveryStreamName=name, Record={"Data": record})
        folder = os.path.join(lake, name)
        wait_until(lambda folder=folder: rows_in(folder), 30, f"{name} gives no row")
        expect([str(value) for value in rows_in(folder)[0].values()] == expected, rows_in(folder))


def changed_schema(cluster):
    firehose = client_of(cluster, "firehose")
    role = "arn:aws:iam::000000000000:role/lake"
    for name in ("shop.orders", "shop.other"):
        cluster.run("weirctl", "delivery", "schema", "create", name, "--columns", "items array<struct<price:decimal(10,2)>>")
    firehose.create_delivery_stream(DeliveryStreamName="converts", ExtendedS3DestinationConfiguration={
        "RoleARN": role, "BucketARN": "arn:aws:s3:::raw", "DataFormatConversionConfiguration": {
            "SchemaConfiguration": {"RoleARN": role, "DatabaseName": "shop", "TableName": "orders"},
            "InputFormatConfiguration": {"Deserializer": {"OpenXJsonSerDe": {}}},
            "OutputFormatConfiguration": {"Serializer": {"ParquetSerDe": {}}}}})
    for name, is_used in (("shop.orders", True), ("shop.other", False)):
        said = cluster.run("weirctl", "delivery", "schema", "update", name, "--columns", "n int")
        expect(("converts keeps its old columns" in said.stderr) == is_used, said)
    long = cluster.run("weirctl", "delivery", "schema", "update", "shop.other", "--columns", "n int" + " " * 100000, check=False)
    expect("the limit is" in long.stderr, long.stderr)


def in_postgres(cluster):
    with contextlib.closing(Postgres()) as database:
        database.run("""CREATE DOMAIN country AS text DEFAULT 'NZ';
                        CREATE TABLE "It's" (id int GENERATED BY DEFAULT AS IDENTITY (START 100), total numeric, n int, "createdAt" timestamptz,
                        tags text[], days date[], detail jsonb, state text DEFAULT E'new\\t', day date DEFAULT now(), land country)""")
        cluster.run("weirctl", "delivery", "target", "create", "db", "--postgres", f"postgresql://weir@127.0.0.1:{database.port}/postgres")
        deliver(cluster, "orders", [
            r'{"id": 1, "total": 19.99, "n": 5.0, "createdAt": "2026-02-01 11:00:00.123456 +0100", "tags": ["a,\"b\\", null, "NULL"],'
            r' "days": ["1 Feb 2026"], "detail": {"Price": 0.10, "more": [1]}, "state": null, "day": "", "land": "DE", "x": NaN}',
            " ", '{"total": 12345678901234567890.10}', '{"total": "0.1", "state": "paid"}'],
            "--target", "db", "--table", '"It\'s"', "--columns",
            'id int, total double, n double, "createdAt" timestamp, tags string, days array<date>, detail struct<price:decimal(4,2)>, '
            "state string, day date, land string")
        wait_until(lambda: database.ask('SELECT count(*) FROM "It\'s"') == "3", 30, lambda: cluster.run("weirctl", "delivery", "list").stdout)
        got = database.ask("""SELECT id, total, n, "createdAt" AT TIME ZONE 'UTC', to_json(tags), days, detail, state, day IS NULL, land
                              FROM "It's" ORDER BY id""").splitlines()
        expect(got == [r'1|19.99|5|2026-02-01 10:00:00.123456|["a,\"b\\",null,"NULL"]|{2026-02-01}|{"more": [1], "Price": 0.10}||t|DE',
                       "100|12345678901234567890.10||||||new\t|f|NZ", "101|0.1||||||paid|f|NZ"], got)
        wait_for_unmatched(cluster, "orders", {"x": 1})
        cluster.run("weirctl", "delivery", "delete", "orders")


def strings_in_postgres(cluster, lake):
    with contextlib.closing(Postgres()) as database:
        database.run("CREATE TABLE notes (n int, body jsonb, at timestamp, day date)")
        cluster.run("weirctl", "delivery", "target", "create", "notes", "--postgres", f"postgresql://weir@127.0.0.1:{database.port}/postgres")
        deliver(cluster, "notes", ['{"n": 1, "body": "007", "at": "2026-02-01T11:00:00+01:00", "day": "2026-02-01"}',
                                   '{"n": 2, "day": "01/02/2026"}', r'{"n": 3, "body": "{\"a\": 1}"}'],
                "--target", "notes", "--table", "notes", "--columns", "n int, body string, at string, day string",
                "--backup", "lake", "--error-prefix", "notes/")
        wait_until(lambda: database.ask("SELECT count(*) FROM notes") == "2", 30, lambda: cluster.run("weirctl", "delivery", "list").stdout)
        got = database.ask("SELECT * FROM notes ORDER BY n").splitlines()
        expect(got == ['1|"007"|2026-02-01 10:00:00|2026-02-01', '3|{"a": 1}||'], got)
        wait_until(lambda: any("the order of year, month and day is ambiguous" in message for message in error_messages(lake, "notes")),
                   30, "the ambiguous date is not in the backup")
        cluster.run("weirctl", "delivery", "delete", "notes")


def error_messages(lake, name):
    errors = [json.loads(line) for path in pathlib.Path(lake, name).rglob(f"{name}-*") for line in path.read_text().splitlines()]
    return [error.get("errorMessage") or error["lastErrorMessage"] for error in errors]


def narrow_columns_in_postgres(cluster, lake):
    cases = [  # the table's type, the delivery's, a value that fits, one that would be rounded
        ("numeric(10,2)", "double", "19.990", "19.995"), ("cents", "string", '"1e-2"', '"1e-3"'), ("numeric(5)", "decimal(6,1)", "0.0", "2.5"),
        ("numeric(4,1)[]", "array<double>", "[1.5, null]", "[1.5, 1.25]"), ("real", "double", "-1234.567", "52.52000812"),
        ("float8", "bigint", "9007199254740992", "9007199254740993"), ("date", "timestamp", '"2026-02-01"', '"2026-02-01 10:00"'),
        ("timestamptz(0)", "timestamp", '"2026-02-01 23:59:59"', '"2026-02-01 23:59:59.6"'),
        ("timestamp(3)", "string", '"2026-02-01 10:00:00.123"', '"2026-02-01 10:00:00.1234"')]
    table, columns = (", ".join(f"c{n} {case[side]}" for n, case in enumerate(cases)) for side in (0, 1))
    with contextlib.closing(Postgres()) as database:
        database.run(f"CREATE DOMAIN cents AS numeric(8,2); CREATE TABLE narrow (fits bool, {table})")
        cluster.run("weirctl", "delivery", "target", "create", "narrow", "--postgres", f"postgresql://weir@127.0.0.1:{database.port}/postgres")
        deliver(cluster, "narrow", [f'{{"fits": {fits}, "c{n}": {case[3 - fits]}}}' for n, case in enumerate(cases) for fits in (0, 1)],
                "--target", "narrow", "--table", "narrow", "--columns", f"fits boolean, {columns}", "--backup", "lake", "--error-prefix", "narrow/")
        wait_until(lambda: database.ask("SELECT count(*), max(c0) FROM narrow") == f"{2 * len(cases)}|20.00", 30,
                   lambda: database.ask("SELECT * FROM narrow"))
        wait_until(lambda: cluster.json("weirctl", "delivery", "describe", "narrow")["rounded"] == len(cases), 30,
                   lambda: cluster.json("weirctl", "delivery", "describe", "narrow"))
        cluster.run("weirctl", "delivery", "test", "narrow")
        for wrong in ("c7 bigint", "c3 array<date>"):
            cluster.run("weirctl", "delivery", "update", "narrow", "--columns", wrong)
            said = cluster.run("weirctl", "delivery", "test", "narrow", check=False)
            expect(said.returncode != 0 and f'"{wrong[:2]}" of narrow has type' in said.stdout + said.stderr, said)
        cluster.run("weirctl", "delivery", "delete", "narrow")


def several_results(cluster, lake):
    deliver(cluster, "several", ['{"tags": ["a", "b"]}', '{"tags": ["c"]}'], "--target", "lake",
            "--partition", "tag=.tags[]?,head=first(.tags[])", "--prefix", "tags/!{partitionKeyFromQuery:tag}/", "--error-prefix", "several/")
    wait_until(lambda: error_messages(lake, "several") and os.path.exists(lake + "/tags/c"), 30, "the records are not delivered")
    expect(["several results" in text for text in error_messages(lake, "several")] == [True], error_messages(lake, "several"))
    expect(os.listdir(lake + "/tags") == ["c"], "one of several results was chosen")
    said = cluster.run("weirctl", "delivery", "update", "several", "--partition", "tag=.tag | lower", check=False)
    expect(said.returncode != 0 and "no function lower" in said.stderr, said)


def main():
    arguments = arguments_of(__doc__, "--only")
    with_modules(["boto3", "pyarrow"], ["boto3", "pyarrow"])
    alone()
    with Cluster(arguments.bin, controllers=1) as cluster:
        lake = os.path.join(cluster.dir, "lake")
        os.mkdir(lake)
        cluster.run("weirctl", "delivery", "target", "create", "lake", "--folder", lake)
        return run_all([("inferred columns take the records, and new members are counted", lambda: inferred(cluster, lake)),
                        ("blank records make no object", lambda: blank_records(cluster, lake)),
                        ("a changed schema names the delivery streams that keep the old one", lambda: changed_schema(cluster)),
                        ("the options of deserializers are followed", lambda: deserializers(cluster, lake)),
                        ("PostgreSQL does not guess at strings", lambda: strings_in_postgres(cluster, lake)),
                        ("PostgreSQL rounds nothing, and test compares types", lambda: narrow_columns_in_postgres(cluster, lake)),
                        ("a jq expression with several results is an error", lambda: several_results(cluster, lake)),
                        ("PostgreSQL gets digits, arrays and defaults", lambda: in_postgres(cluster))], arguments.only)


if __name__ == "__main__":
    run_main(main)
