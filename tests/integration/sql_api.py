#!/usr/bin/env python3
"""Applications of Kinesis Data Analytics run unchanged: by both versions of its API, and by weirctl sql import.

usage: sql_api.py --bin DIR [--main] [--only NAME]"""
import copy
import json
import sys
from pathlib import Path

from cluster import expect, wait_for, wait_until
from neighbours import client, main, refused

ROLE = "arn:aws:iam::123456789012:role/analytics"
CODE = """CREATE OR REPLACE STREAM "OUT" (ticker VARCHAR(8), price DOUBLE);
CREATE OR REPLACE PUMP p AS INSERT INTO "OUT" SELECT STREAM "ticker", "price" FROM source_001 WHERE "price" > 1 -- without a semicolon"""
SCHEMA = {"RecordFormat": {"RecordFormatType": "JSON", "MappingParameters": {"JSONMappingParameters": {"RecordRowPath": "$"}}},
          "RecordEncoding": "UTF-8",
          "RecordColumns": [{"Name": "ticker", "SqlType": "VARCHAR(8)", "Mapping": "$.t"}, {"Name": "price", "SqlType": "DECIMAL(9,2)", "Mapping": "$.p.eur"}]}
NAMES = {"TableName": "NAMES",
         "S3ReferenceDataSource": {"BucketARN": "arn:aws:s3:::data", "FileKey": "tables/names.csv", "ReferenceRoleARN": ROLE},
         "ReferenceSchema": {"RecordFormat": {"RecordFormatType": "CSV",
                                              "MappingParameters": {"CSVMappingParameters": {"RecordRowDelimiter": "\n", "RecordColumnDelimiter": "\t"}}},
                             "RecordColumns": [{"Name": "T", "SqlType": "VARCHAR(8)"}, {"Name": "N", "SqlType": "VARCHAR(8)"}]}}


def arn(stream):
    return f"arn:aws:kinesis:us-east-1:123456789012:stream/{stream}"


class Application:
    """Its two streams, and its definition as CreateApplication of version 1 takes it."""

    def __init__(self, cluster, name, role=True):
        self.cluster, self.name, self.api = cluster, name, client(cluster, "kinesisanalytics")
        cluster.create(name, 1)
        cluster.create(f"{name}-out", 1)
        role = {"RoleARN": ROLE} if role else {}
        self.input = {"NamePrefix": "SOURCE", "KinesisStreamsInput": {"ResourceARN": arn(name), **role}, "InputSchema": copy.deepcopy(SCHEMA)}
        self.output = {"Name": "OUT", "KinesisStreamsOutput": {"ResourceARN": arn(f"{name}-out"), **role}, "DestinationSchema": {"RecordFormatType": "JSON"}}
        self.definition = {"ApplicationName": name, "ApplicationCode": CODE, "Inputs": [self.input], "Outputs": [self.output]}

    def detail(self):
        return self.api.describe_application(ApplicationName=self.name)["ApplicationDetail"]

    def current(self):
        return {"ApplicationName": self.name, "CurrentApplicationVersionId": self.detail()["ApplicationVersionId"]}

    def start(self, position="TRIM_HORIZON"):
        self.api.start_application(ApplicationName=self.name, InputConfigurations=[
            {"Id": self.detail()["InputDescriptions"][0]["InputId"], "InputStartingPositionConfiguration": {"InputStartingPosition": position}}])

    def wait_running(self):
        wait_for(f"{self.name} runs", 60, lambda: self.detail()["ApplicationStatus"] == "RUNNING")

    def put(self, *prices):
        self.cluster.run("weir", "put", self.name, "--key", "k", stdin="".join(json.dumps({"t": "ACME", "p": {"eur": price}}) + "\n" for price in prices))

    def records(self, stream):
        kinesis = client(self.cluster, "kinesis")
        start = kinesis.get_shard_iterator(StreamName=stream, ShardId="shardId-000000000000", ShardIteratorType="TRIM_HORIZON")
        return kinesis.get_records(ShardIterator=start["ShardIterator"])["Records"]

    def rows(self, stream):
        return [json.loads(record["Data"]) for record in self.records(stream)]

    def expect_prices(self, *prices, ticker="ACME", stream=None):
        stream, wanted = stream or f"{self.name}-out", [{"TICKER": ticker, "PRICE": price} for price in prices]
        wait_until(lambda: self.rows(stream) == wanted, 60, lambda: f"{stream} has {self.rows(stream)}, not {wanted}", every=0.3)


def expect_rejection(call, code, words):
    got = refused(call)
    expect(got[0] == code and words in got[1], f"expected {code} with '{words}', got {got}")


def test_life_of_an_application(cluster):
    app = Application(cluster, "life")
    app.put(0.5, 10.5)
    expect(app.api.create_application(**app.definition)["ApplicationSummary"]["ApplicationStatus"] == "READY", "it is not READY")
    expect_rejection(lambda: app.api.create_application(**app.definition), "ResourceInUseException", "already exists")
    detail = app.detail()
    described = detail["InputDescriptions"][0]
    expect((detail["ApplicationCode"], described["InputSchema"], described["InAppStreamNames"]) == (CODE, SCHEMA, ["SOURCE_001"]), detail)
    expect(described["KinesisStreamsInputDescription"] == app.input["KinesisStreamsInput"], detail)
    app.start()
    app.expect_prices(10.5)
    app.wait_running()

    update = {**app.current(), "ApplicationUpdate": {"ApplicationCodeUpdate": CODE.replace("> 1", "> 5")}}
    app.api.update_application(**update)
    expect_rejection(lambda: app.api.update_application(**update), "ConcurrentModificationException", "version is 2")
    app.wait_running()
    app.api.stop_application(ApplicationName=app.name)
    app.put(2.5, 7.5)
    app.start("LAST_STOPPED_POINT")
    app.expect_prices(10.5, 7.5)

    expect_rejection(lambda: app.api.delete_application(ApplicationName=app.name, CreateTimestamp=1), "InvalidArgumentException", "CreateTimestamp")
    app.api.delete_application(ApplicationName=app.name, CreateTimestamp=detail["CreateTimestamp"])
    expect_rejection(app.detail, "ResourceNotFoundException", "life")


def test_built_step_by_step(cluster):
    app = Application(cluster, "steps")
    app.put(3.5)
    discovered = app.api.discover_input_schema(ResourceARN=arn(app.name), RoleARN=ROLE)["InputSchema"]
    expect([column["Mapping"] for column in discovered["RecordColumns"]] == ["$.t", "$.p.eur"], discovered)
    for column, name in zip(discovered["RecordColumns"], ("ticker", "price")):
        column["Name"] = name
    second_pump = '\n; CREATE PUMP q AS INSERT INTO "OUT" SELECT STREAM "ticker", "price" FROM source_002;'
    app.api.create_application(ApplicationName=app.name, ApplicationCode=CODE + second_pump)
    app.api.add_application_input(**app.current(), Input={**app.input, "InputSchema": discovered, "InputParallelism": {"Count": 2}})
    app.api.add_application_output(**app.current(), Output=app.output)
    app.api.delete_application_output(**app.current(), OutputId="3.1")
    expect_rejection(lambda: app.api.delete_application_output(**app.current(), OutputId="3.1"), "ResourceNotFoundException", "OutputId")
    app.api.add_application_output(**app.current(), Output=app.output)
    cluster.create("firehose.steps", 1)
    firehose = {"ResourceARNUpdate": "arn:aws:firehose:us-east-1:123456789012:deliverystream/steps"}
    app.api.update_application(**app.current(), ApplicationUpdate={"OutputUpdates": [{"OutputId": "5.1", "KinesisFirehoseOutputUpdate": firehose}]})
    app.start("NOW")
    app.put(4.5)
    app.expect_prices(4.5, stream="firehose.steps")


def test_version_2(cluster):
    app, api = Application(cluster, "second", role=False), client(cluster, "kinesisanalyticsv2")
    app.put(2.5, 6.5)
    request = {"ApplicationName": app.name, "ServiceExecutionRole": ROLE, "Tags": [{"Key": "team", "Value": "a"}, {"Key": "old", "Value": "1"}],
               "ApplicationConfiguration": {"SqlApplicationConfiguration": {"Inputs": [app.input], "Outputs": [app.output]},
                                            "ApplicationCodeConfiguration": {"CodeContentType": "PLAINTEXT", "CodeContent": {"TextContent": CODE}}}}
    expect_rejection(lambda: api.create_application(**request, RuntimeEnvironment="FLINK-1_15"), "InvalidArgumentException", "Run Flink beside")
    encrypted = {**request["ApplicationConfiguration"], "ApplicationEncryptionConfiguration": {"KeyType": "CUSTOMER_MANAGED_KEY", "KeyId": "alias/k"}}
    expect_rejection(lambda: api.create_application(**request | {"ApplicationConfiguration": encrypted}, RuntimeEnvironment="SQL-1_0"),
                     "InvalidArgumentException", "encrypted like its input")
    resource = api.create_application(**request, RuntimeEnvironment="SQL-1_0")["ApplicationDetail"]["ApplicationARN"]
    expect_rejection(lambda: api.update_application(ApplicationName=app.name, CurrentApplicationVersionId=1, ApplicationConfigurationUpdate={
        "ApplicationEncryptionConfigurationUpdate": {"KeyTypeUpdate": "AWS_OWNED_KEY"}}), "InvalidArgumentException", "encrypted like its input")
    api.tag_resource(ResourceARN=resource, Tags=[{"Key": "team", "Value": "b"}])
    api.untag_resource(ResourceARN=resource, TagKeys=["old"])
    code = CODE.replace("> 1", "> 5")
    detail = api.update_application(ApplicationName=app.name, CurrentApplicationVersionId=1, ApplicationConfigurationUpdate={
        "ApplicationCodeConfigurationUpdate": {"CodeContentUpdate": {"TextContentUpdate": code}}})["ApplicationDetail"]
    expect(detail["ApplicationConfigurationDescription"]["ApplicationCodeConfigurationDescription"]["CodeContentDescription"] == {"TextContent": code}, detail)
    api.start_application(ApplicationName=app.name, RunConfiguration={"SqlRunConfigurations": [
        {"InputId": "1.1", "InputStartingPositionConfiguration": {"InputStartingPosition": "TRIM_HORIZON"}}]})
    app.expect_prices(6.5)

    app.api.create_application(ApplicationName="second-draft")
    pages = api.get_paginator("list_applications").paginate(PaginationConfig={"PageSize": 1})
    listed = [one["ApplicationName"] for page in pages for one in page["ApplicationSummaries"]]
    expect(listed == [one["name"] for one in cluster.json("weirctl", "sql", "list")["applications"]], listed)

    replaced = cluster.run("weirctl", "sql", "describe", app.name).stdout
    cluster.run("weirctl", "sql", "update", app.name, "-", stdin=replaced)
    expect((app.detail()["ApplicationCode"], app.detail()["InputDescriptions"]) == (replaced, []), app.detail())
    expect(api.list_tags_for_resource(ResourceARN=resource)["Tags"] == [{"Key": "team", "Value": "b"}], "the tags have changed")


def test_mistakes_are_named(cluster):
    app = Application(cluster, "wrong")

    def create(**changes):
        return lambda: app.api.create_application(**{**app.definition, **changes})

    def typed(sql_type):
        return [{**app.input, "InputSchema": {**SCHEMA, "RecordColumns": [{"Name": "a", "SqlType": sql_type}]}}]

    function = {"ResourceARN": "arn:aws:lambda:us-east-1:123456789012:function:f", "RoleARN": ROLE}
    expect_rejection(create(ApplicationCode=CODE.replace('"price" FROM', '"prize" FROM')), "CodeValidationException", "ApplicationCode:2:71: ")
    expect_rejection(create(Inputs=typed("WORDS")), "CodeValidationException", "InputSchema:")
    for call, words in ((create(Inputs=typed("INT) FROM STREAM 'other'; --")), "SqlType"),
                        (create(Inputs=[{**app.input, "KinesisStreamsInput": {"ResourceARN": arn("nowhere"), "RoleARN": ROLE}}]), "nowhere"),
                        (create(Inputs=[{**app.input, "KinesisStreamsInput": function}]), "ResourceARN"),
                        (create(Inputs=[{**app.input, "InputProcessingConfiguration": {"InputLambdaProcessor": function}}]), "second stream"),
                        (create(Outputs=[{**app.output, "LambdaOutput": function}]), "weirctl delivery create"),
                        (create(ApplicationName="no spaces"), "applicationName")):
        expect_rejection(call, "InvalidArgumentException", words)
    create()()
    expect_rejection(lambda: app.api.add_application_reference_data_source(**app.current(), ReferenceDataSource=NAMES),
                     "InvalidArgumentException", "weirctl sql import")


def test_an_application_gives_no_permissions(cluster):
    app, iam = Application(cluster, "secret"), client(cluster, "iam")
    cluster.run("weirctl", "iam", "attach", "admin", "IAMFullAccess")
    iam.create_user(UserName="analyst")
    key = iam.create_access_key(UserName="analyst")["AccessKey"]
    api = client(cluster, "kinesisanalytics", (key["AccessKeyId"], key["SecretAccessKey"]))

    def allow(name, action, resource):
        policy = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": action, "Resource": resource}]}
        iam.put_user_policy(UserName="analyst", PolicyName=name, PolicyDocument=json.dumps(policy))

    expect_rejection(lambda: api.create_application(**app.definition), "AccessDeniedException", "kinesisanalytics:CreateApplication")
    allow("sql", "kinesisanalytics:*", "*")
    expect_rejection(lambda: api.create_application(**app.definition), "AccessDeniedException", "kinesis:GetShardIterator")
    expect_rejection(lambda: api.discover_input_schema(ResourceARN=arn("secret")), "AccessDeniedException", "kinesis:GetShardIterator")
    own_input = "CREATE INPUT s (t VARCHAR(8)) FROM STREAM 'secret' FORMAT JSON; CREATE OUTPUT FROM s TO STREAM 'secret-out' FORMAT JSON;"
    api.create_application(ApplicationName="sneaky", ApplicationCode=own_input)
    expect_rejection(lambda: api.start_application(ApplicationName="sneaky", InputConfigurations=[]), "AccessDeniedException", "stream/secret")
    expect("secret" not in cluster.run("weirctl", "sql", "describe", "sneaky").stdout, "a draft has SQL that a worker could run")
    allow("read", "kinesis:Get*", "arn:aws:kinesis:*:*:stream/secret")
    expect_rejection(lambda: api.create_application(**app.definition), "AccessDeniedException", "kinesis:PutRecords")
    allow("write", "kinesis:PutRecords", "arn:aws:kinesis:*:*:stream/secret-out")
    api.create_application(**app.definition)
    cluster.create("public", 1)
    allow("read", "kinesis:Get*", "arn:aws:kinesis:*:*:stream/public")
    other_input = {"InputUpdates": [{"InputId": "1.1", "KinesisStreamsInputUpdate": {"ResourceARNUpdate": arn("public")}}]}
    expect_rejection(lambda: api.update_application(**app.current(), ApplicationUpdate=other_input), "AccessDeniedException", "stream/secret ")


def test_import_errors_and_tail(cluster):
    app, file = Application(cluster, "imported"), Path(cluster.dir, "template.json")
    app.put(0.5, "much", 8.5)
    app.input["KinesisStreamsInput"] = {"ResourceARN": {"Fn::GetAtt": ["Source", "Arn"]}, "RoleARN": {"Fn::GetAtt": "Role.Arn"}}
    app.output["KinesisStreamsOutput"]["ResourceARN"] = {"Fn::Sub": "arn:aws:kinesis:${AWS::Region}:${AWS::AccountId}:stream/${Source}-out"}
    code = CODE.replace('"ticker", "price" FROM source_001', 'n, "price" FROM source_001 JOIN names ON t = "ticker"')
    kind = "AWS::KinesisAnalytics::Application"
    file.write_text(json.dumps({"Parameters": {"Name": {"Default": app.name}}, "Resources": {
        "Source": {"Type": "AWS::Kinesis::Stream", "Properties": {"Name": {"Ref": "Name"}}},
        "App": {"Type": kind, "Properties": {"ApplicationName": {"Ref": "Name"}, "ApplicationCode": {"Fn::Join": ["\n", code.split("\n")]},
                                             "Inputs": [{**app.input, "InputParallelism": {"Count": "1"}}]}},
        "Out": {"Type": f"{kind}Output", "Properties": {"ApplicationName": {"Ref": "App"}, "Output": app.output}},
        "Names": {"Type": f"{kind}ReferenceDataSource", "Properties": {"ReferenceDataSource": NAMES}}}}), encoding="utf-8-sig")
    expect("names.csv" in cluster.run("weirctl", "sql", "import", str(file), check=False).stderr, "the missing file is not named")
    file.with_name("names.csv").write_text("ACME\tAcme\n")
    cluster.run("weirctl", "sql", "import", str(file), "--from", "trim-horizon")
    app.expect_prices(8.5, ticker="Acme")

    errors = cluster.json("weirctl", "sql", "errors", app.name)
    expect((errors["name"], json.loads(errors["record"])) == ("COERCION", {"t": "ACME", "p": {"eur": "much"}}), errors)
    summary = cluster.run("weirctl", "sql", "errors", app.name).stderr
    expect(summary == "found 1 error by replaying 3 records\n", summary)
    for stream, prices in (("source_001", [0.5, 8.5]), ("out", [8.5])):
        lines = cluster.run("weirctl", "sql", "tail", app.name, stream, "--until-now").stdout.splitlines()
        expect([list(json.loads(line)["row"].values())[1] for line in lines] == prices, lines)

    no_cluster = {"PATH": cluster.env["PATH"], "HOME": str(file.with_name("nobody"))}
    sql = cluster.run("weirctl", "sql", "import", str(file), "--dry-run", env=no_cluster).stdout
    for text, advice in (("Resources:\n  App: !Ref A\n", "cfn-flip --json"), ('resource "aws_kinesis_stream" "s" {}', "terraform apply"),
                         ("", "--output json")):
        said = cluster.run("weirctl", "sql", "import", "-", stdin=text, env=no_cluster, check=False)
        expect(said.returncode != 0 and advice in said.stderr, said)
    for service in ("kinesisanalytics", "kinesisanalyticsv2"):
        file.write_text(json.dumps(client(cluster, service).describe_application(ApplicationName=app.name), default=str))
        expect(cluster.run("weirctl", "sql", "import", str(file), "--dry-run").stdout == sql, f"the description of {service} is another application")
    app.api.stop_application(ApplicationName=app.name)
    app.start("LAST_STOPPED_POINT")
    app.wait_running()
    app.put(9.5)
    app.expect_prices(8.5, 9.5, ticker="Acme")


def test_partition_by_sets_the_keys_of_records(cluster):
    app, file = Application(cluster, "rekeyed"), Path(cluster.dir, "rekeyed.sql")
    app.put(1, None)
    file.write_text("""CREATE STREAM trades (t STRING, p STRUCT<eur INT>) WITH (KAFKA_TOPIC='rekeyed');
        CREATE STREAM flat AS SELECT t, p->eur FROM trades;
        CREATE STREAM keyed WITH (KAFKA_TOPIC='rekeyed-out') AS SELECT LCASE(t) AS name FROM flat PARTITION BY name, eur;""")
    cluster.run("weirctl", "sql", "create", app.name, str(file), "--from", "trim-horizon")
    wait_for("both rows", 60, lambda: app.rows("rekeyed-out") == [{"name": "acme"}] * 2)
    keys = [record["PartitionKey"] for record in app.records("rekeyed-out")]
    expect(keys == ["acme|1", "acme|"], keys)


def test_without_a_worker(cluster):
    app = Application(cluster, "alone")
    cluster.local("kill", "analyst-1")
    expect_rejection(lambda: app.api.create_application(**app.definition), "ServiceUnavailableException", "weir-analyst")
    cluster.local("start", "analyst-1")
    app.api.create_application(**app.definition)
    cluster.no_reports()


if __name__ == "__main__":
    sys.exit(main(__doc__, globals(), [test_life_of_an_application, test_import_errors_and_tail, test_partition_by_sets_the_keys_of_records]))
