#!/usr/bin/env python3
"""Native clients with an access key, and the console's certificate: the cluster decides every call by the user's own permissions.

usage: access.py --bin DIR [--main] [--only TEXT]"""
import json
import os
import pathlib
import subprocess
import sys
import time

from cluster import Cluster, arguments_of, expect, patient, run_all, wait_for, wait_until
from iam import World, name_of, put, refused, told
from kinesis_api import with_boto3

DENIED = 6
CREATE, UPDATE, DELETE, GET = "1", "2", "5", "7"  # enum weir_define
READ = ["kinesis:GetRecords", "kinesis:GetShardIterator", "kinesis:DescribeStream"]


def stream(name):
    return f"arn:aws:kinesis:*:*:stream/{name}"


def allow(actions, resource="*", **more):
    return {"Effect": "Allow", "Action": actions, "Resource": resource, **more}


def deny(actions, resource="*"):
    return dict(allow(actions, resource), Effect="Deny")


def document(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


class Client:
    """Runs command lines with a key, a certificate, or both. Further words are not split."""

    def __init__(self, world, key=(), certificate=None, **variables):
        self.cluster, self.key = world.cluster, key
        path = certificate and os.path.join(self.cluster.dir, "certs", certificate)
        self.env = dict(self.cluster.env, WEIR_CERT=f"{path}.crt" if path else "", WEIR_KEY=f"{path}.key" if path else "", **variables)
        for name, value in zip(("ACCESS_KEY_ID", "SECRET_ACCESS_KEY", "SESSION_TOKEN"), key, strict=False):
            self.env[("WEIR_" if certificate else "AWS_") + name] = value

    def run(self, line, *words, stdin=""):
        return self.cluster.run(*line.split(), *words, env=self.env, stdin=stdin).stdout

    def rows(self, line):
        return [[int(word) if word.isdigit() else word for word in row.split()] for row in self.run(f"weir-probe {line}").splitlines()]

    def fails(self, line, *words, says="", code=DENIED):
        said = self.cluster.run(*line.split(), *words, env=self.env, stdin="x\n", check=False)
        expect(said.returncode == code and says in said.stderr + said.stdout and "classified" not in said.stdout, str(said))
        return said.stderr


def user(world, name, *statements, managed=None):
    key = world.user(name)
    if managed:
        world.weirctl("iam", "attach", name, managed)
    else:
        world.client("iam").put_user_policy(UserName=name, PolicyName="p", PolicyDocument=document(*statements))
    return Client(world, key)


def total(rows, column):
    return sum(row[column] for row in rows)


def an_access_key_is_enough_and_replaces_a_certificate(world):
    ann = user(world, "ann", allow([*READ, "kinesis:PutRecords"], stream("orders")))
    ann.run("weir put orders", stdin="by ann\n")
    session = json.loads(ann.run("weirctl key session --json"))
    temporary = [session[name] for name in ("AccessKeyId", "SecretAccessKey", "SessionToken")]
    for client in (ann, Client(world, ann.key, "admin"), Client(world, temporary, "console-1"), Client(world, ann.key, "delivery-1")):
        expect("by ann" in client.run("weir get orders"), "the record is missing")
        found = client.rows("identity kinesis:GetRecords stream/orders kinesis:GetRecords stream/secret weir:ReadLogs *")
        expect(found == [["ann", 1, 0, 0]], str(found))
        client.fails("weir get secret", code=3)
        client.fails("weirctl stream delete orders", says="kinesis:DeleteStream")
        client.fails("weirctl keyring list", says="role admin")
    wrong = ((ann.key[0], "wrong"), ("WEIR" + "A" * 16, ann.key[1]), (*temporary[:2], temporary[2].replace(".1", ".2", 1)))
    answers = {Client(world, key).fails("weirctl stream list", says="wrong") for key in wrong}
    expect(len(answers) == 1, f"the answers differ: {answers}")


def the_certificate_of_the_console_reads_only_status(world):
    console = Client(world, certificate="console-1")
    for line in ("cluster status", "shard list secret", "metrics all", "app list", "moves list", "topic streams"):
        console.run(f"weirctl {line}")
    expect(console.rows("traffic") and console.rows("sizes") and console.rows("history"), "it gets no figures")
    expect(console.rows("identity kinesis:GetRecords stream/secret") == [["console-1", 0]], "it claims a permission")
    for line in ("weir get secret", "weir get secret --follow", "weir put secret", "weir consume mine secret", "weir-probe hot-keys secret",
                 "weir queue receive jobs --delete", "weir queue peek jobs", "weir queue send jobs", "weir queue create more", "weirctl stream create more",
                 "weirctl app delete any", "weirctl key create --name x", "weirctl iam list", "weirctl delivery list", "weirctl events",
                 "weirctl topic rotate-key", "weirctl broker drain broker-1", "weirctl delivery target create x --folder /tmp"):
        console.fails(line)


def a_disabled_key_ends_its_reader(world):
    bob = user(world, "bob", allow(READ, stream("orders")))
    with subprocess.Popen(["weir", "get", "orders", "--follow"], env=bob.env, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as reader:
        try:
            expect(reader.stdout.readline(), "it has read nothing")
            world.weirctl("key", "disable", bob.key[0])
            began = time.monotonic()
            expect(reader.wait(patient(8)) == DENIED and "disabled" in reader.stderr.read(), f"exit code {reader.returncode}")
        finally:
            reader.kill()
    seconds = time.monotonic() - began
    bob.fails("weir-probe identity")
    return f"after {seconds:.1f} s"


def only_a_console_names_the_source_address(world):
    key = user(world, "eve", allow([*READ, "kinesis:CreateStream"], Condition={"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}})).key
    office = Client(world, key, "console-1", WEIR_SOURCE_ADDRESS="192.0.2.7")
    office.run("weir get orders")
    office.run("weirctl stream create eves --shards 1")
    Client(world, key, "console-1", WEIR_SOURCE_ADDRESS="198.51.100.1").fails("weirctl stream create more", says="kinesis:CreateStream")
    Client(world, key, "user", WEIR_SOURCE_ADDRESS="192.0.2.7").fails("weirctl stream list", says="role console")
    wait_for("the audit log names user, address and console", 20, lambda: any(
        all(word in line for word in ("user/eve", "192.0.2.7", "console-1", "GetRecords"))
        for line in world.weirctl("audit", "--json").stdout.splitlines()))
    expect(" eve " in world.weirctl("events", "--stream", "eves").stdout, "the event does not name the user")


def a_role_is_assumed_without_sts(world):
    iam, hal = world.client("iam"), user(world, "hal", allow("sts:AssumeRole"))
    trust = {"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": iam.get_user(UserName="hal")["User"]["Arn"]}}
    arn = iam.create_role(RoleName="reader", AssumeRolePolicyDocument=document(trust))["Role"]["Arn"]
    iam.put_role_policy(RoleName="reader", PolicyName="p", PolicyDocument=document(allow(READ, stream("orders"))))
    form = f"Action=AssumeRole&RoleArn={arn}&RoleSessionName=night"
    made = json.loads(hal.run("weir-probe rights", form))["Credentials"]
    session = Client(world, (made["AccessKeyId"], made["SecretAccessKey"], made["SessionToken"]))
    expect(session.rows("identity") == [["reader/night"]] and session.run("weir get orders"), "the session cannot read")
    session.fails("weir put orders", says="assumed-role/reader/night", code=1)
    expect("AccessDenied" in user(world, "ida", allow("sts:AssumeRole")).run("weir-probe rights", form), "a stranger assumed it")


def viewers_and_operators_get_no_records(world):
    viewer, operator = user(world, "viewer", managed="WeirViewer"), user(world, "operator", managed="WeirOperator")
    world.client("sns").create_topic(Name="news")
    for client in (viewer, operator):
        for line in ("cluster status", "shard list secret", "app list", "delivery list", "sql list", "topic describe news", "topic list"):
            client.run(f"weirctl {line}")
        expect("secret" in client.run("weirctl events") and "jobs" in client.run("weir queue list"), "it does not see everything")
        for line in ("weir get secret", "weir queue peek jobs", "weir-probe hot-keys secret", "weirctl key create --name admin",
                     "weirctl stream delete secret", f"weirctl key disable {world.root[0]}", "weirctl controller remove controller-1"):
            client.fails(line)
        client.fails("weirctl key list", says="iam:ListAccessKeys")
    viewer.fails("weirctl stream limits secret --write-bytes 4MiB")
    operator.run("weirctl stream limits secret --write-bytes 4MiB")
    for line, action in (("leader balance", "OperateCluster"), ("balance off leaders", "OperateCluster"), ("moves stop", "OperateCluster"),
                         ("log-level broker-1 info", "OperateCluster"), ("log-level controller-1 info", "OperateCluster"), ("audit", "ReadAudit")):
        viewer.fails(f"weirctl {line}", says=f"weir:{action}")
        operator.run(f"weirctl {line}")
    keeper = user(world, "keeper", allow("iam:CreateAccessKey"), allow("iam:ListAccessKeys", "arn:aws:iam::*:user/keeper"))
    listed = keeper.run("weirctl key list")
    expect(keeper.key[0] in listed and world.root[0] not in listed, listed)
    keeper.run("weirctl key create --name keeper")
    keeper.fails("weirctl key create --name nobody", says="no user", code=3)  # that takes iam:CreateUser
    keeper.fails("weirctl topic describe news", says="sns:GetTopicAttributes")


def a_delivery_gives_no_permission(world):
    admin, folder = Client(world, certificate="admin", WEIR_ENDPOINT_KEY="password"), pathlib.Path(world.cluster.dir, "lake")
    folder.mkdir()
    for name in ("lake", "vault"):
        admin.run(f"weirctl delivery target create {name} --folder {folder if name == 'lake' else world.cluster.dir}")
    admin.run("weirctl delivery create theirs --stream secret --target vault")
    dan = user(world, "dan", allow(READ, stream("orders")), allow(["firehose:*", "weir:DescribeTarget", "weir:UpdateTarget"]),
               allow("weir:UseTarget", "arn:aws:weir:*:*:target/lake"))
    dan.run("weirctl delivery create mine --stream orders --target lake --interval 1s --from trim-horizon")
    wait_for("an object", 60, lambda: any(path.is_file() for path in folder.rglob("*")))
    for verb in ("pause mine", "resume mine", "update mine --interval 2s", "rewind mine --from latest", "pause theirs"):
        dan.run(f"weirctl delivery {verb}")
    body = json.loads(dan.run("weir-probe define", GET, "delivery", "mine", ""))
    for change, says in (({"source": "secret"}, "stream/secret"), ({"target": "vault"}, "target/vault"), ({"function": "vault"}, "target/vault"),
                         ({"api": {}}, "through that API"), ({"own_target": True}, "through that API")):
        dan.fails("weir-probe define", CREATE, "delivery", "more", json.dumps(body | change), says=says)
        dan.fails("weir-probe define", UPDATE, "delivery", "mine", json.dumps(body | change), says=says)
    dan.fails("weir-probe define", UPDATE, "delivery", "theirs", json.dumps(body), says="stream/secret")
    dan.fails("weirctl delivery resume theirs", says="stream/secret")
    dan.fails(f"weirctl delivery target update vault --folder {folder}", says="stream/secret")
    dan.fails("weir-probe define", DELETE, "delivery", "mine", "", "delivery.theirs")
    dan.fails("weir-probe define", CREATE, "delivery-target", "mine", "{}")
    admin.run("weirctl delivery target create hook --function https://127.0.0.1:1/a --user ann")
    admin.run("weirctl delivery create polls --queue jobs --invoke hook")
    dan.fails("weir-probe define", CREATE, "delivery", "more", admin.run("weir-probe define", GET, "delivery", "polls", ""), says="sqs:Receive")
    admin.run("weirctl delivery delete polls")
    dan.fails("weirctl delivery target update hook --function https://127.0.0.1:1/b", says="secret again")
    listed = user(world, "fay", allow("firehose:Describe*", "arn:aws:firehose:*:*:deliverystream/mine")).run("weirctl delivery list")
    expect("mine" in listed and "theirs" not in listed, listed)
    dan.run("weirctl delivery delete mine")


def the_streams_of_workers_are_closed(world, body):
    """Even to AdministratorAccess. `body` is that of an SQL application."""
    root, kinesis, tasks = Client(world, world.root), world.client("kinesis"), "_weir_sql_tasks_1"
    world.cluster.run("weir", "get", tasks, "--json")
    expect(tasks not in root.run("weirctl stream list --all"), "it is listed")
    for name in (tasks, "_weir_sql_rows_99", "_weir_sql_state_99", "_weir_results_99"):
        root.fails(f"weirctl stream create {name}", says="reserved")
        for member in ("reads", "writes"):
            root.fails("weir-probe define", CREATE, "sql", "more", json.dumps(body | {member: name}), says="reserved")
    root.fails("weir-probe define", CREATE, "delivery", "more", json.dumps({"source": tasks, "target": "lake"}), says="reserved")
    root.fails(f"weir queue create {tasks}/more", says="reserved")
    for error in (refused(put, client=kinesis, stream=tasks), refused(kinesis.delete_stream, StreamName=tasks),
                  refused(kinesis.create_stream, StreamName="_weir_sql_rows_99", ShardCount=1),
                  refused(kinesis.get_shard_iterator, StreamName=tasks, ShardId="shardId-000000000000", ShardIteratorType="LATEST")):
        expect("reserved" in error["Message"], str(error))


def an_sql_application_gives_no_permission(world):
    world.cluster.create("copies", 1)
    sue = user(world, "sue", allow(READ, [stream("orders"), stream("copies")]), allow("kinesis:PutRecords", stream("copies")),
               allow("kinesisanalytics:*"))
    path = pathlib.Path(world.cluster.dir, "copy.sql")
    path.write_text("""CREATE INPUT source ("word" VARCHAR(20)) FROM STREAM 'orders' FORMAT JSON;
        CREATE STREAM words (word VARCHAR(20));
        CREATE PUMP copy AS INSERT INTO words SELECT STREAM "word" FROM source;
        CREATE OUTPUT FROM words TO STREAM 'copies' FORMAT JSON;""")
    sue.run(f"weirctl sql create mine {path} --from trim-horizon")
    wait_until(lambda: "public" in sue.run("weir get copies"), 30, lambda: sue.run("weirctl sql describe mine"))
    for verb in ("stop mine", "start mine", f"update mine {path}", "describe mine"):
        sue.run(f"weirctl sql {verb}")
    body = json.loads(sue.run("weir-probe define", GET, "sql", "mine", ""))
    for change, says in (({"reads": "orders,secret"}, "stream/secret"), ({"writes": "orders"}, "PutRecords"), ({"reads": "", "writes": ""}, "declare"),
                         ({"reads": "_weir_topics@1"}, "topics")):
        sue.fails("weir-probe define", CREATE, "sql", "more", json.dumps(body | change), says=says)
    sue.fails("weir-probe define", CREATE, "sql", "more", json.dumps(body)[:-1] + ', "r\\u0065ads": "secret"}', code=1)
    for name, declared in (("input", "orders"), ("output", "copies")):
        sue.run("weir-probe define", CREATE, "sql", name, json.dumps(body | {"sql": body["sql"].replace(declared, "secret")}))
        wait_for("the worker refuses it", 30, lambda name=name: "does not declare" in sue.run(f"weirctl sql describe {name}"))
    expect("classified" not in sue.run("weir get copies") and "public" not in world.cluster.run("weir", "get", "secret").stdout, "it has run")
    admin, tags = Client(world, certificate="admin"), json.dumps({"Tags": [{"Key": "locked", "Value": "yes"}]})
    admin.run("weir-probe define", CREATE, "sql", "earlier", json.dumps(body | {"reads": "", "writes": "", "api": tags}))
    sue.fails("weirctl sql start earlier", says="stream/*")
    Client(world, world.root).run("weirctl sql start earlier")
    locked = allow("*", Effect="Deny", Condition={"StringEquals": {"aws:ResourceTag/locked": "yes"}})
    user(world, "tom", allow("*"), locked).fails("weirctl sql stop earlier", says="explicit deny")
    the_streams_of_workers_are_closed(world, body)
    for name in ("mine", "input", "output", "earlier"):
        sue.run(f"weirctl sql delete {name}")


def figures_agree_and_show_only_ones_own(world):
    world.cluster.create("counted", 1)
    joe = user(world, "joe", allow([*READ, "kinesis:PutRecords"], stream("counted")), allow("weir:*Application", "arn:aws:weir:*:*:application/joes"))
    joe.run("weir put counted --key k", stdin="1\n")
    joe.run("weir consume joes counted --from trim-horizon --count 1")
    world.cluster.run("weir", "consume", "theirs", "counted", "--from", "trim-horizon", "--count", "1")
    expect(joe.rows("hot-keys counted") == [], "it has sampled unasked")
    began, lines = int(time.time() * 1000), "".join(f"{'heavy' if i % 5 else f'{i:05}'} data\n" for i in range(1000))
    for _ in range(5):
        joe.run("weir put counted --key-field 1", stdin=lines)
    key, share = joe.rows("hot-keys counted")[0]
    expect(key == "heavy" and 65 <= share <= 95, f"{key} has {share} %")
    expect(joe.rows(f"offsets counted {began} {began + 3600000}") == [[5000]], "the offsets differ")
    world.cluster.wait_in_sync("counted")
    world.weirctl("leader", "move", "counted", "0", "broker-2" if world.cluster.shards("counted")[0]["leader"] == "broker-1" else "broker-1")
    joe.run("weir put counted --key-field 1", stdin=lines)
    [[_, number, *_]] = joe.rows("streams")
    kinesis = world.client("kinesis", joe.key)  # a new native reader may get its first records from two replicas
    start = kinesis.get_shard_iterator(StreamName="counted", ShardId="shardId-000000000000", ShardIteratorType="TRIM_HORIZON")
    read = total(joe.rows("traffic"), 3) + len(kinesis.get_records(ShardIterator=start["ShardIterator"])["Records"])
    for line in ("traffic", "traffic counted", "history counted"):
        rows = joe.rows(line)
        expect([total(rows, column) for column in (1, 2, 3)] == [6001, 6000 * 15 + 2, read], f"{line}: {rows}")
    expect(all(row[0] for row in rows), f"the history is incomplete: {rows}")
    wait_for("size and lag", 60, lambda: joe.rows("sizes") == [["-", number, 6001], ["joes", number, 6000]])
    wait_for("the lag's history", 60, lambda: any(row[4] == 6000 for row in joe.rows("history counted joes")))
    joe.fails("weir-probe history", says="weir:DescribeCluster")
    joe.fails("weir-probe history counted theirs")
    joe.fails("weir-probe traffic secret", says="no stream", code=1)
    events = joe.run("weirctl events")
    expect("counted" in events and "secret" not in events and "joe" not in events, events)


def a_link_needs_a_trusted_certificate(world):
    path, url = os.path.join(world.cluster.dir, "certs", "console-1"), world.cluster.env["WEIR_CONSOLE_URL"].replace("http", "https")
    world.cluster.configure("console-1", f"console-cert-file = {path}.crt\nconsole-key-file = {path}.key")
    expect(Client(world).run("weirctl console link --url", url).startswith(f"{url}/#login="), "there is no link")
    Client(world, WEIR_CA="").fails("weirctl console link --url", url, says="not accepted")
    Client(world).fails("weirctl console link --url", url.replace("127.0.0.1", "localhost"), says="public-url", code=2)
    Client(world).fails("weirctl console link --url", url.replace("https://127.0.0.1", "http://0.0.0.0"), says="only over https", code=2)


def moving_messages_needs_their_keys_and_queues(world):
    sqs, key = world.client("sqs"), world.client("kms").create_key()["KeyMetadata"]["Arn"]
    dead = sqs.create_queue(QueueName="dead", Attributes={"KmsMasterKeyId": key})["QueueUrl"]
    sqs.send_message(QueueUrl=dead, MessageBody="classified")
    lou = user(world, "lou", allow("sqs:*"), deny("sqs:SendMessage", "arn:aws:sqs:*:*:jobs"))
    lou.fails("weir queue create plain --dead-letter jobs --receives 1", says="sqs:SendMessage")
    lou.fails("weir queue create plain --dead-letter dead --receives 1", says="kms:GenerateDataKey")
    world.cluster.run(*"weir queue create plain --dead-letter dead --receives 1".split())
    lou.fails("weir queue redrive dead --to plain", says="kms:Decrypt")
    found = lou.rows("identity sqs:SendMessage queue/plain sqs:SendMessage queue/dead kms:Decrypt queue/plain kms:Decrypt queue/dead")
    expect(found == [["lou", 1, 0, 1, 0]], str(found))
    sqs.set_queue_attributes(QueueUrl=dead, Attributes={"KmsMasterKeyId": ""})
    lou.fails("weir queue redrive dead --to plain", says="kms:Decrypt")
    user(world, "max", allow(["sqs:*", "kms:Decrypt"])).run("weir queue redrive dead --to plain")


def the_archive_honours_permissions_on_streams_and_targets(world):
    folder = os.path.join(world.cluster.dir, "attic")
    world.weirctl("delivery", "target", "create", "attic", "--folder", folder)
    world.cluster.create("old", 1)
    operator = user(world, "ned", managed="WeirOperator")
    barred = user(world, "oda", allow(["weir:*", "kinesis:*"]), deny("kinesis:*", stream("old")), deny("weir:UseTarget"))
    barred.fails("weirctl archive set --target attic", says="weir:UseTarget")
    operator.fails("weirctl archive set --target attic", says="weir:UseTarget")
    world.weirctl("iam", "allow", "ned", "use", "attic")
    operator.fails("weirctl archive set --target attic", says="recovery key")
    world.weirctl("archive", "set", "--target", "attic")
    operator.run("weirctl archive set --target attic")
    barred.fails("weirctl stream archive old --local 1h --allow-clear", says="explicit deny")
    operator.fails("weirctl stream archive old --local 1h --allow-clear", says="kinesis:StopStreamEncryption")
    world.cluster.run(*"weirctl stream archive old --local 1h --allow-clear".split())
    barred.fails("weirctl archive skip old 0 --accept-loss", says="explicit deny")
    barred.fails("weirctl archive reinitialize --accept-loss", says="explicit deny")
    operator.fails("weirctl stream archive old --off --accept-loss", says="kinesis:DecreaseStreamRetentionPeriod")
    user(world, "pia", allow("weir:*Target")).fails("weirctl delivery target update attic --folder", folder + "2", says="weir:OperateCluster")
    user(world, "quin", allow(["weir:*", "kinesis:DecreaseStreamRetentionPeriod"])).run("weirctl stream archive old --off --accept-loss")


def a_waiting_reader_is_decided_again(world):
    kinesis, ray = world.client("kinesis"), user(world, "ray", allow(READ))
    principal = {"AWS": world.client("iam").get_user(UserName="ray")["User"]["Arn"]}
    for name, command in (("followed", "weir get followed --follow"), ("pushed", "weir-probe subscribe pushed")):
        world.cluster.create(name, 1)
        world.cluster.run("weir", "put", name, stdin="public\n")
        arn = kinesis.describe_stream_summary(StreamName=name)["StreamDescriptionSummary"]["StreamARN"]
        with subprocess.Popen(command.split(), env=ray.env, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as reader:
            try:
                expect("public" in reader.stdout.readline(), "it has read nothing")
                kinesis.put_resource_policy(ResourceARN=arn, Policy=document(dict(deny("kinesis:GetRecords", arn), Principal=principal)))
                wait_for("the policy holds", 20, lambda name=name: world.cluster.run("weir", "get", name, env=ray.env, check=False).returncode == DENIED)
                world.cluster.run("weir", "put", name, stdin="classified\n")
                expect(reader.wait(patient(20)) == DENIED and "classified" not in reader.stdout.read(), f"{command} went on")
            finally:
                reader.kill()


def a_user_signs_in_without_controllers(world):
    key = user(world, "kim", allow(READ, stream("orders"))).key
    brokers = ",".join(f"{broker['host']}:{broker['port']}" for broker in world.cluster.json("weirctl", "broker", "list")["brokers"])
    kim, leader = Client(world, key, "console-1", WEIR_BROKERS=brokers), world.cluster.shards("orders")[0]["leader"]
    world.cluster.local("kill", "controller-1")
    world.cluster.local("kill", "broker-2" if leader == "broker-1" else "broker-1")
    expect(kim.rows("identity kinesis:GetRecords stream/orders kinesis:GetRecords stream/secret") == [["kim", 1, 0]], "another identity")
    expect([row[0] for row in kim.rows("streams")] == ["orders"], "it sees other streams")
    expect("public" in kim.run("weir-probe read orders"), "it cannot read")
    expect(not any(row[0] for row in kim.rows("history orders")), "the history is complete without a broker")
    Client(world, (key[0], "wrong"), WEIR_BROKERS=brokers).fails("weir-probe identity")
    world.cluster.no_reports()


MAIN = [an_access_key_is_enough_and_replaces_a_certificate, the_certificate_of_the_console_reads_only_status, a_disabled_key_ends_its_reader,
        a_delivery_gives_no_permission, an_sql_application_gives_no_permission]
CASES = [*MAIN, only_a_console_names_the_source_address, a_role_is_assumed_without_sts, viewers_and_operators_get_no_records,
         figures_agree_and_show_only_ones_own, a_link_needs_a_trusted_certificate, moving_messages_needs_their_keys_and_queues,
         the_archive_honours_permissions_on_streams_and_targets, a_waiting_reader_is_decided_again, a_user_signs_in_without_controllers]


def main():
    options = arguments_of(__doc__, "--only", main=map(name_of, MAIN))
    with_boto3()
    with Cluster(options.bin, controllers=1, console=True, settings=["loops=2"]) as cluster:
        world = World(cluster)
        for name, word in (("orders", "public"), ("secret", "classified")):
            cluster.create(name, 1)
            cluster.run("weir", "put", name, stdin=json.dumps({"word": word}) + "\n")
        cluster.run("weir", "queue", "create", "jobs")
        cluster.run("weir", "queue", "send", "jobs", stdin="classified\n")
        return run_all([(name_of(case), lambda case=case: told(case, world)) for case in CASES], options.only)


if __name__ == "__main__":
    sys.exit(main())
