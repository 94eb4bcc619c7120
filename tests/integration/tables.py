#!/usr/bin/env python3
"""Tables beside Amazon's own DynamoDB Local: each call goes to both, by boto3 and by the SDK for Java, and both give the same answer,
or refuse it with the same error.

usage: tables.py --bin DIR"""
import base64
import json
import os
import socket
import subprocess
import tempfile

from cluster import Cluster, alone, arguments_of, expect, run_all, wait_until, with_modules
from maven import FOLDER, Program, prepare
from neighbours import client
from tools import run_main

LOCAL = os.path.join(FOLDER, "local")


class Local:
    """DynamoDB Local in memory, on a free port of this network."""

    def __enter__(self):
        with socket.socket() as free:
            free.bind(("127.0.0.1", 0))
            self.port = free.getsockname()[1]
        self.scratch = tempfile.TemporaryDirectory(prefix="weir-dynamodb-")
        self.process = subprocess.Popen(
            ["java", "-XX:-UsePerfData", f"-Djava.io.tmpdir={self.scratch.name}", "-Dsqlite4java.library.path=lib", "-cp", "lib/*",
             "com.amazonaws.services.dynamodbv2.local.main.ServerRunner",
             "-inMemory", "-disableTelemetry", "-port", str(self.port)], cwd=LOCAL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        self.scratch.cleanup()

    def client(self, like):
        import boto3
        from botocore.exceptions import BotoCoreError, ClientError
        made = boto3.client("dynamodb", endpoint_url=f"http://127.0.0.1:{self.port}", region_name="us-east-1",
                            aws_access_key_id="local", aws_secret_access_key="local")

        def serves():
            expect(self.process.poll() is None, "DynamoDB Local has ended")
            try:
                return made.list_tables()
            except (BotoCoreError, ClientError):
                return None

        wait_until(serves, 60, "DynamoDB Local does not serve")
        return made


S, N = (lambda text: {"S": text}), (lambda number: {"N": str(number)})
KEY = {"k": S("a"), "r": N(1)}
ITEM = dict(KEY, n=N("1.50"), s=S("text"), e=S(""), t={"BOOL": True}, z={"NULL": True}, b={"B": b"\x00\xff"}, ss={"SS": ["y", "x"]},
            ns={"NS": ["2", "10"]}, l={"L": [N(1), S("x"), {"M": {}}]}, m={"M": {"a": N(1), "b": {"M": {"c": S("deep")}}}})
VALUES = {":1": N(1), ":2": N(2), ":s": S("text"), ":t": S("te"), ":x": S("x"), ":set": {"SS": ["x", "q"]}, ":l": {"L": [S("new")]},
          ":type": S("SS"), ":m": {"M": {"a": N(1)}}, ":ns": {"NS": ["2"]}}
CREATE = {"TableName": "tbl", "BillingMode": "PAY_PER_REQUEST",
          "AttributeDefinitions": [{"AttributeName": "k", "AttributeType": "S"}, {"AttributeName": "r", "AttributeType": "N"}],
          "KeySchema": [{"AttributeName": "k", "KeyType": "HASH"}, {"AttributeName": "r", "KeyType": "RANGE"}]}

CONDITIONS = [
    "n = :1", "n > :1", "n < :2", "n <> :1", "gone = :1", "gone <> :1", "gone < :1", "NOT gone < :1", "s = :1", "s <> :1", "s < :1",
    "n BETWEEN :1 AND :2", "n IN (:1, :2)", "s IN (:s, :x)", "begins_with(s, :t)", "begins_with(n, :t)", "contains(s, :t)", "contains(ss, :x)",
    "contains(l, :x)", "contains(l, :1)", "contains(ns, :2)", "size(s) > :2", "size(ss) = :2", "size(m) = :2", "size(l) > :2", "size(n) > :1",
    "size(e) < :1", "attribute_exists(m.b.c)", "attribute_not_exists(m.b.d)", "attribute_exists(l[2])", "attribute_exists(l[3])",
    "attribute_type(ss, :type)", "attribute_type(s, :type)", "m.a = :1", "m = :m", "ss = :set", "l[0] = :1", "l[0] = l[0]",
    "(n = :1 OR s = :s) AND NOT n = :1", "n = :1 OR s = :s AND n = :1", "attribute_exists(gone) OR attribute_not_exists(gone)",
    "n = ", "n", "n == :1", "(n = :1", "attribute_exists(:1)", "unknown(n)", "n = :nothing", "#nothing = :1", "",
]
UPDATES = [
    "SET n = n + :1", "SET n = n - :2, s = :x", "SET c = if_not_exists(c, :1) + :1", "SET l = list_append(l, :l)", "SET l = list_append(:l, l)",
    "SET l[1] = :2", "SET l[9] = :2", "SET m.a = :2", "SET m.fresh = :2", "SET gone.x = :1", "SET s.x = :1", "SET n = s", "SET a = gone",
    "REMOVE n, l[0], m.b", "REMOVE l[0], l[1]", "REMOVE gone", "ADD n :1", "ADD gone :2", "ADD ss :set", "ADD s :1", "ADD ss :1", "ADD n :s",
    "DELETE ss :set", "DELETE gone :set", "DELETE n :set", "DELETE ss :1", "SET k = :s", "SET r = :2", "SET n = :1, n = :2",
    "SET m = :m REMOVE m.a", "SET n = :1 SET s = :2", "SET n = :1,", "NOTHING", "SET s = n REMOVE n ADD c :1", "SET s = s + :1", "SET e = :set",
    "SET n = :1 + :2", "SET a = l[0], b = m.b.c",
]


def given(text):
    """Only the values that an expression uses: the others would be refused."""
    import re
    used = {value: VALUES[value] for value in set(re.findall(r":\w+", text)) if value in VALUES}
    return {"ExpressionAttributeValues": used} if used else {}


def cases():
    yield "create_table", CREATE
    yield "create_table", CREATE
    for values in ({}, {"n": N("x")}, {"n": N("1" * 39)}, {"n": N("1e126")}, {"n": N("1e-131")}, {"x": {"SS": []}}, {"x": {"NS": ["1", "1.0"]}},
                   {"x": {"SS": ["a", "a"]}}, {"x": {"NULL": False}}):
        yield "put_item", {"TableName": "tbl", "Item": dict(KEY, **values)}
    for item in ({"k": S("a")}, {"k": S(""), "r": N(1)}, {"k": N(1), "r": N(1)}, dict(KEY, big=S("x" * 100))):
        yield "put_item", {"TableName": "tbl", "Item": item}
    for condition in CONDITIONS:
        yield "put_item", {"TableName": "tbl", "Item": ITEM}
        yield "update_item", {"TableName": "tbl", "Key": KEY, "ConditionExpression": condition, "UpdateExpression": "SET held = :s",
                              "ReturnValues": "ALL_NEW", **given(condition + ":s")}
    for update in UPDATES:
        for wanted in ("ALL_NEW", "UPDATED_OLD", "UPDATED_NEW"):
            yield "put_item", {"TableName": "tbl", "Item": ITEM, "ReturnValues": "ALL_OLD"}
            yield "update_item", {"TableName": "tbl", "Key": KEY, "UpdateExpression": update, "ReturnValues": wanted, **given(update)}
    new = {"k": S("new"), "r": N(7)}
    yield "update_item", {"TableName": "tbl", "Key": new, "UpdateExpression": "ADD n :1", "ReturnValues": "ALL_NEW", **given(":1")}
    yield "delete_item", {"TableName": "tbl", "Key": new, "ReturnValues": "ALL_OLD"}
    yield "delete_item", {"TableName": "tbl", "Key": new, "ReturnValues": "ALL_OLD"}
    yield "get_item", {"TableName": "tbl", "Key": new}
    yield "get_item", {"TableName": "tbl", "Key": {"k": S("new")}}
    yield "get_item", {"TableName": "tbl", "Key": KEY, "ProjectionExpression": "n, m.b, l[1]"}
    yield "get_item", {"TableName": "tbl", "Key": KEY, "AttributesToGet": ["n", "gone"]}
    yield "get_item", {"TableName": "none", "Key": KEY}
    for number in (5, -3, 10, 0.5):
        yield "put_item", {"TableName": "tbl", "Item": {"k": S("q"), "r": N(number), "x": N(number)}}
    for condition in ("k = :q", "k = :q AND r > :0", "k = :q AND r BETWEEN :0 AND :9", "r < :9 AND k = :q", "k > :q", "k = :q AND x = :0", "r = :0"):
        used = {name: value for name, value in {":q": S("q"), ":0": N(0), ":9": N(9)}.items() if name in condition}
        for more in ({}, {"ScanIndexForward": False}, {"Limit": 2}, {"Select": "COUNT"}):
            yield "query", {"TableName": "tbl", "KeyConditionExpression": condition, "ExpressionAttributeValues": used, **more}
    yield "query", {"TableName": "tbl", "KeyConditionExpression": "k = :q", "FilterExpression": "x > :0",
                    "ExpressionAttributeValues": {":q": S("q"), ":0": N(0)}}
    both = [{"Put": {"TableName": "tbl", "Item": {"k": S("t"), "r": N(1)}, "ConditionExpression": "attribute_not_exists(k)"}},
            {"ConditionCheck": {"TableName": "tbl", "Key": KEY, "ConditionExpression": "attribute_exists(k)"}}]
    yield "transact_write_items", {"TransactItems": both}
    yield "transact_write_items", {"TransactItems": both}
    yield "transact_write_items", {"TransactItems": [both[0], both[0]]}
    yield "batch_get_item", {"RequestItems": {"tbl": {"Keys": [KEY, new]}}}
    yield "update_item", {"TableName": "tbl", "Key": KEY, "Expected": {"n": {"Value": N(1)}}, "AttributeUpdates": {"n": {"Value": N(2)}}}
    yield "update_item", {"TableName": "tbl", "Key": KEY, "Expected": {"n": {"Exists": True}}, "AttributeUpdates": {"n": {"Value": N(2)}}}
    for operator, values in (("EQ", [N(2)]), ("NE", [N(2)]), ("LT", [N(9)]), ("GE", [N(9)]), ("NOT_NULL", []), ("NULL", []), ("IN", [N(1), N(2)]),
                             ("BETWEEN", [N(1), N(3)]), ("BETWEEN", [N(1)]), ("NULL", [N(1)])):
        for name in ("n", "gone"):
            expected = {"ComparisonOperator": operator, **({"AttributeValueList": values} if values else {})}
            yield "update_item", {"TableName": "tbl", "Key": KEY, "Expected": {name: expected}, "AttributeUpdates": {"n": {"Value": N(2)}}}
    yield "update_item", {"TableName": "tbl", "Key": KEY, "Expected": {"gone": {"Exists": False}}, "ReturnValues": "ALL_NEW",
                          "AttributeUpdates": {"n": {"Action": "ADD", "Value": N(2)}, "s": {"Action": "DELETE"},
                                               "ss": {"Action": "DELETE", "Value": {"SS": ["x"]}}}}
    yield "delete_table", {"TableName": "tbl"}
    yield "delete_table", {"TableName": "tbl"}


def plain(value):
    """An answer without what no two servers share; sets have no order."""
    if isinstance(value, dict):
        if "SS" in value or "NS" in value:
            return {kind: sorted(members) for kind, members in value.items()}
        return {name: plain(member) for name, member in value.items()
                if name not in ("ResponseMetadata", "TableDescription", "ConsumedCapacity", "ItemCollectionMetrics")}
    return [plain(member) for member in value] if isinstance(value, list) else value


def outcome(at, operation, arguments):
    from botocore.exceptions import ClientError
    try:
        return plain(getattr(at, operation)(**arguments))
    except ClientError as problem:
        return problem.response["Error"]["Code"]


def by_boto3(cluster, local):
    return [[outcome(at, *case) for case in cases()] for at in (client(cluster, "dynamodb"), local.client(cluster))]


def by_java(cluster, local):
    calls = [(operation.title().replace("_", ""), arguments) for operation, arguments in cases()]
    with open(os.path.join(cluster.dir, "calls"), "w", encoding="utf-8") as file:
        json.dump(calls, file, default=lambda data: base64.b64encode(data).decode())
    local.client(cluster)
    programs = [Program(cluster, "local", "Tables", endpoint, file.name)
                for endpoint in (cluster.env["AWS_ENDPOINT_URL"], f"http://127.0.0.1:{local.port}")]
    try:
        for program in programs:
            program.wait("every call is answered", lambda program=program: len(program.said) == len(calls))
    finally:
        for program in programs:
            program.kill()
    return [[plain(json.loads(" ".join(words))) for words in program.said] for program in programs]


def the_same_answers(cluster, local, ask):
    ours, theirs = ask(cluster, local)
    differences = []
    for (operation, arguments), got, wanted in zip(cases(), ours, theirs, strict=True):
        if got != wanted:
            what = {name: value for name, value in arguments.items() if name not in ("TableName", "Item", "ExpressionAttributeValues")}
            differences.append(f"{operation} {what}: {got}, not {wanted}")
    expect(not differences, f"{len(differences)} of {len(ours)} answers differ:\n  " + "\n  ".join(differences))
    refused = sum(isinstance(got, str) for got in ours)
    expect(0 < refused < len(ours) / 2, f"{refused} of {len(ours)} calls were refused")
    return f"{len(ours)} calls, {refused} of them refused"


def main():
    options = arguments_of(__doc__)
    with_modules(["boto3"], ["boto3"])
    alone()
    prepare("local", "Tables.java")
    with Cluster(options.bin, controllers=1, brokers=1) as cluster, Local() as local:
        return run_all([(f"the same answers {ask.__name__.replace('_', ' ')}", lambda ask=ask: the_same_answers(cluster, local, ask))
                        for ask in (by_boto3, by_java)])


if __name__ == "__main__":
    run_main(main)
