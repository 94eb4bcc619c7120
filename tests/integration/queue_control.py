#!/usr/bin/env python3
"""The controllers' side of queues in a real cluster: the feed of rows, layouts, keys, ledgers that move, and a restored backup.

usage: queue_control.py --bin DIR [--only TEXT]"""
import collections
import concurrent.futures
import itertools
import json
import os
import shutil
import sys
import threading

from cluster import Cluster, alone, arguments_of, expect, run_all, wait_for, wait_until
from iam import World, certificate, refused
from kinesis_api import with_boto3
from stream_queues import fails, policy, same


def ledgers(c):
    return c.json("weirctl", "queue", "ledgers")["ledgers"]


def parts(c, queue):
    """Each as "shared" or "own", in capitals if it takes sends."""
    found = [("own" if part["dedicated"] else "shared", part["closed"]) for part in c.json("weir", "queue", "describe", queue)["parts"]]
    return [kind if closed else kind.upper() for kind, closed in found]


def send(c, queue, *lines):
    c.run("weir", "queue", "send", queue, stdin="".join(f"{line}\n" for line in lines))


def drain(c, queue):
    return sorted(c.run("weir", "queue", "receive", queue, "--delete").stdout.split())


def clients(c, **more):
    return [World(c).client("sqs", broker=broker, **more) for broker in range(3)]


def names(sqs):
    pages = sqs.get_paginator("list_queues").paginate(PaginationConfig={"PageSize": 1000})
    return [url.rsplit("/", 1)[1] for page in pages for url in page.get("QueueUrls", [])]


def every_broker_follows_the_rows(bin_dir):
    with Cluster(bin_dir, controller_settings=["queues-max=1200"]) as c:
        brokers, wanted = clients(c, attempts=8), [f"q{n:04}" for n in range(1200)]
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            created = [pool.submit(brokers[n % 3].create_queue, QueueName=name) for n, name in enumerate(wanted)]
            created[300].result()
            active = c.active_controller()
            c.local("kill", active)
            same(len({future.result()["QueueUrl"] for future in created}), len(wanted))
        expect("queues-max" in refused(brokers[0].create_queue, QueueName="more")["Message"], "the limit is not named")
        same([ledger["parts"] for ledger in ledgers(c)], [200] * 6)
        c.local("start", active)

        for seconds in map(str, range(20)):
            brokers[0].set_queue_attributes(QueueUrl="q0001", Attributes={"DelaySeconds": seconds})
            for sqs in brokers:
                same(sqs.get_queue_attributes(QueueUrl="q0001", AttributeNames=["DelaySeconds"])["Attributes"], {"DelaySeconds": seconds})

        c.local("kill", "broker-3")
        brokers[0].delete_queue(QueueUrl=wanted.pop(0))
        c.local("start", "broker-3")
        for sqs in brokers:
            same(names(sqs), wanted)
        same((c.json("weirctl", "stream", "list", "--all")["streams"], c.json("weirctl", "cluster", "status")["streams"]), ([], 0))
        c.no_reports()


def a_fifo_queue_keeps_order_and_deduplication_over_its_layouts(bin_dir):
    with Cluster(bin_dir, controllers=1) as c, concurrent.futures.ThreadPoolExecutor() as pool:
        brokers, got, sent, stop = clients(c), collections.defaultdict(list), [], threading.Event()
        url = brokers[0].create_queue(QueueName="a.fifo", Attributes={"FifoQueue": "true", "DeduplicationScope": "messageGroup"})["QueueUrl"]

        def send_round(n):
            batch = [{"Id": group, "MessageGroupId": group, "MessageDeduplicationId": f"{group}{n}", "MessageBody": f"{group} {n}"}
                     for group in "abcdefgh"]
            reply = brokers[n % 3].send_message_batch(QueueUrl=url, Entries=batch)
            same(reply.get("Failed", []), [])
            return {entry["Id"]: int(entry["SequenceNumber"]) for entry in reply["Successful"]}

        def send_all():
            while not stop.wait(0.01):
                sent.append(send_round(len(sent)))
                same(send_round(len(sent) // 2), sent[len(sent) // 2])  # a duplicate, from an earlier layout

        def receive(sqs):
            messages = sqs.receive_message(QueueUrl=url, MaxNumberOfMessages=10, WaitTimeSeconds=1).get("Messages", [])
            for message in messages:
                got[message["Body"][0]].append(int(message["Body"][2:]))
                sqs.delete_message(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])

        sender, turns = pool.submit(send_all), itertools.cycle(brokers)
        try:
            for change in (["weirctl", "queue", "parts", "a.fifo", "4"], ["weirctl", "queue", "parts", "a.fifo", "2"],
                           ["weir", "queue", "set", "a.fifo", "--keep", "1m"], ["true"]):
                goal = len(sent) + 10
                wait_for("sends go on", 60, lambda goal=goal: receive(next(turns)) or sender.done() or len(sent) >= goal)
                c.run(*change)
        finally:
            stop.set()
        sender.result()
        wait_until(lambda: receive(next(turns)) or sum(map(len, got.values())) >= 8 * len(sent), 60, "messages are missing", every=0)
        for group in "abcdefgh":
            same(got[group], list(range(len(sent))))
            expect(all(a[group] < b[group] for a, b in itertools.pairwise(sent)), f"the sequence numbers of {group} do not rise")
        same(parts(c, "a.fifo"), ["shared"] + ["own"] * 6 + ["OWN"] * 2)
        brokers[0].delete_queue(QueueUrl=url)
        same([ledger["parts"] for ledger in ledgers(c)], [0])
        c.no_reports()


def a_layout_follows_the_load_and_unused_ledgers_go(bin_dir):
    with Cluster(bin_dir, controllers=1, controller_settings=["scaling-window=3s", "scaling-idle=3s"]) as c:
        c.run("weir", "queue", "create", "jobs", "--visibility", "1h")
        send(c, "jobs", *range(30000))
        same(len(set(c.run("weir", "queue", "receive", "jobs", "--no-delete", "--count", "30000").stdout.split())), 30000)
        wait_until(lambda: parts(c, "jobs") == ["shared", "own", "SHARED"], 60, lambda: f"parts: {parts(c, 'jobs')}", every=0.5)
        send(c, "jobs", "new")
        same((drain(c, "jobs"), c.json("weir", "queue", "describe", "jobs")["in_flight"]), (["new"], 30000))
        expect("queue jobs has one part, in its own ledger" in c.run("weirctl", "events").stdout, "there is no event")
        clients(c)[0].delete_queue(QueueUrl="jobs")
        wait_for("the ledgers leave the disk", 60, lambda: not ledgers(c) and not c.paths("broker-1", "shards/*"))
        c.no_reports()


def a_queue_changes_its_key(bin_dir):
    with Cluster(bin_dir, controllers=1) as c:
        c.run("weirctl", "iam", "attach", "admin", "AdministratorAccess")
        sqs, kms = clients(c)[0], World(c).client("kms")
        url = sqs.create_queue(QueueName="pay")["QueueUrl"]
        send(c, "pay", "confidential-1")
        sqs.set_queue_attributes(QueueUrl=url, Attributes={"KmsMasterKeyId": "alias/pay"})
        fails("KMS.NotFoundException", sqs.send_message, QueueUrl=url, MessageBody="x")
        key = kms.create_key()["KeyMetadata"]["KeyId"]
        kms.create_alias(AliasName="alias/pay", TargetKeyId=key)
        wait_for("the queue takes its key", 30, lambda: [ledger["key"] for ledger in ledgers(c)] == ["", key])
        sqs.tag_queue(QueueUrl=url, Tags={"a": "b"})  # acknowledged when all brokers have the row
        send(c, "pay", "confidential-2")
        c.run("weirctl", "keyring", "rotate", key)
        send(c, "pay", "confidential-3")
        sqs.set_queue_attributes(QueueUrl=url, Attributes={"SqsManagedSseEnabled": "true"})
        send(c, "pay", "confidential-4")
        same(c.run("grep", "-rl", "confidential-", c.dir, check=False).stdout, "")
        same(drain(c, "pay"), [f"confidential-{n}" for n in range(1, 5)])
        expect("alias/aws/sqs" in [alias["AliasName"] for alias in kms.list_aliases()["Aliases"]], "the cluster has no key for queues")
        c.no_reports()


def native_clients_need_the_permissions_of_sqs_and_kinesis(bin_dir):
    with Cluster(bin_dir, controllers=1) as c:
        c.run("weirctl", "iam", "attach", "admin", "AdministratorAccess")
        c.create("orders", 1)
        c.run("weir", "queue", "create", "dead")
        iam, user, granted = World(c).client("iam"), certificate(c), []

        def needs(command, *permissions):
            for action, resource in permissions:
                result = c.run("weir", "queue", *command.split(), env=user, check=False)
                expect(result.returncode != 0 and action in result.stderr, f"{command} without {action}: {result}")
                granted.append({"Action": action, "Resource": f"arn:aws:{action.split(':')[0]}:*:*:{resource}"})
                iam.put_group_policy(GroupName="certificates", PolicyName="queues", PolicyDocument=policy(*granted))
            return c.run("weir", "queue", *command.split(), env=user).stdout

        needs("create jobs --dead-letter dead --receives 3", ("sqs:CreateQueue", "jobs"), ("sqs:SendMessage", "dead"))
        needs("create orders/work", ("kinesis:CreateQueue", "queue/*"), ("kinesis:AssociateStreamsWithQueue", "stream/orders"))
        needs("describe jobs", ("sqs:GetQueueAttributes", "*"))
        needs("set jobs --visibility 1m", ("sqs:SetQueueAttributes", "jobs"))
        same([queue["name"] for queue in json.loads(needs("list --json", ("sqs:ListQueues", "*")))["queues"]], ["dead", "jobs"])
        needs("redrive dead", ("sqs:StartMessageMoveTask", "dead"), ("sqs:ReceiveMessage", "dead"), ("sqs:DeleteMessage", "dead"),
              ("sqs:SendMessage", "jobs"))
        needs("delete jobs", ("sqs:DeleteQueue", "jobs"))
        c.run("weirctl", "iam", "attach", "certificates", "AdministratorAccess")
        result = c.run("weirctl", "queue", "parts", "dead", "2", env=user, check=False)
        expect(result.returncode == 6 and "role admin" in result.stderr, f"a user changes parts: {result}")


def a_ledger_moves_off_a_drained_broker(bin_dir):
    with Cluster(bin_dir, controllers=1, brokers=4) as c:
        for queue in "abcd":
            c.run("weir", "queue", "create", queue)
            send(c, queue, queue)
        expect("broker-1" in [ledger["leader"] for ledger in ledgers(c)], "broker-1 leads no ledger")
        c.run("weirctl", "broker", "drain", "broker-1")
        c.local("kill", "broker-1")
        same([drain(c, queue) for queue in "abcd"], [[queue] for queue in "abcd"])
        for ledger in ledgers(c):
            same({replica["broker"] for replica in c.shards(ledger["name"])[0]["replicas"]}, {"broker-2", "broker-3", "broker-4"})
        for command in (["weir", "get"], ["weir", "put"], ["weirctl", "stream", "delete"]):
            expect(c.run(*command, ledgers(c)[0]["name"], stdin="x\n", check=False).returncode != 0, f"{command} takes a ledger")
        c.no_reports()


def queues_that_a_backup_lacks_are_adopted(bin_dir):
    with Cluster(bin_dir, controllers=1) as c:
        backup, data = os.path.join(c.dir, "backup"), os.path.join(c.dir, "controller-1", "data")
        for queue, keep in (("moved", "1m"), ("kept", "2m"), ("deleted", "2m")):
            c.run("weir", "queue", "create", queue, "--keep", keep)
            send(c, queue, "before")
        c.run("weirctl", "controller", "backup", "--out", backup)
        c.run("weir", "queue", "create", "later", "--keep", "1m", "--retention", "1h")
        c.run("weir", "queue", "set", "moved", "--keep", "2m")
        c.run("weir", "queue", "delete", "deleted")
        for queue in ("moved", "kept", "later"):
            send(c, queue, "since")

        c.local("term", "controller-1")
        for number in (1, 2, 3):  # as with brokers of a release that stored none
            os.remove(os.path.join(c.dir, f"broker-{number}", "data", "escrow"))
        shutil.rmtree(data)
        os.mkdir(data)
        with open(os.path.join(c.dir, "controller-1", "config"), "a", encoding="utf-8") as config:
            config.write(f"restore-file = {backup}\n")
        c.local("start", "controller-1")
        wait_until(lambda: [ledger["orphans"] for ledger in ledgers(c)] == [1, 1], 60, lambda: f"no orphans: {ledgers(c)}")
        same(names(clients(c)[0]), ["deleted", "kept", "moved"])
        for queue in ("moved", "deleted"):  # their ledgers have closed or dropped what the rows list
            send(c, queue, "restored")
        same(sorted(c.json("weirctl", "queue", "adopt")["adopted"]), ["later", "moved"])
        same(c.json("weirctl", "queue", "adopt")["adopted"], [])
        same(c.json("weir", "queue", "describe", "later")["retention_s"], 3600)
        send(c, "later", "adopted")
        same([drain(c, queue) for queue in ("kept", "moved", "later")],
             [["before", "since"], ["before", "restored", "since"], ["adopted", "since"]])
        expect("restored" in drain(c, "deleted"), "the queue that came back does not work")
        for queue in ("kept", "moved", "later", "deleted"):
            clients(c)[0].delete_queue(QueueUrl=queue)
        wait_for("the orphans are gone", 30, lambda: not any(ledger["orphans"] for ledger in ledgers(c)))
        c.run("weirctl", "stream", "delete", ledgers(c)[0]["name"])
        same(len(ledgers(c)), 1)
        c.no_reports()


def main():
    arguments = arguments_of(__doc__, "--only")
    with_boto3()
    alone()
    cases = [every_broker_follows_the_rows, a_fifo_queue_keeps_order_and_deduplication_over_its_layouts,
             a_layout_follows_the_load_and_unused_ledgers_go, a_queue_changes_its_key, native_clients_need_the_permissions_of_sqs_and_kinesis,
             a_ledger_moves_off_a_drained_broker, queues_that_a_backup_lacks_are_adopted]
    return run_all([(case.__name__, lambda case=case: case(arguments.bin)) for case in cases], arguments.only)


if __name__ == "__main__":
    sys.exit(main())
