#!/usr/bin/env python3
"""Unmodified Celery and sqs-consumer work off their queues over HTTPS, and sns-validator checks signatures, in a network that has only loopback.

usage: sqs_clients.py --bin DIR [--only NAME]"""
import json
import os
import subprocess
import sys

import npm
from cluster import Cluster, alone, arguments_of, run_all, wait_until, with_modules
from javascript import FOLDER, SOURCE
from kinesis_api import Api
from sns import Topic, take
from sqs import AWKWARD, Queue, same
from tools import run_main, tool

CELERY = os.path.join(os.path.dirname(os.path.abspath(__file__)), "celery_app")
TASKS = 25


def celery_runs_each_task_once(cluster, suffix, **attributes):
    q = Queue(cluster, suffix, **attributes)
    q.delete_queue()  # Celery creates it again
    log = os.path.join(cluster.dir, q.name)
    env = dict(cluster.env, PYTHONPATH=CELERY, PYTHONDONTWRITEBYTECODE="1", QUEUE=q.name)
    cluster.run(sys.executable, "-c", f"import jobs; [jobs.record.delay({log!r}, n) for n in range({TASKS})]", env=env)
    same(q.counts(), [TASKS, 0, 0])
    with open(log, "w+", encoding="ascii") as done, subprocess.Popen(
            [sys.executable, "-m", "celery", "--quiet", "--app", "jobs", "worker", "--pool", "solo"], env=env) as worker:
        try:
            wait_until(lambda: q.counts() == [0, 0, 0], 90, "the worker does not empty the queue")
        finally:
            worker.kill()
        same(sorted(map(int, done)), list(range(TASKS)))


def node(cluster, program, *arguments):
    npm.prepare(FOLDER, os.path.join(SOURCE, program))
    env = dict(cluster.env, NODE_EXTRA_CA_CERTS=cluster.env["AWS_CA_BUNDLE"])
    return json.loads(cluster.run(tool("node"), os.path.join(FOLDER, program), *arguments, env=env).stdout)


def sns_validator_accepts_only_what_was_signed(cluster):
    for version in "12":
        t = Topic(cluster, SignatureVersion=version)
        q = t.add(Queue(cluster), RawMessageDelivery="false")
        t.publish(Message=AWKWARD, Subject="true")
        envelope = take(q, 1)[0]["Body"]
        same(node(cluster, "sns.cjs", envelope, envelope.replace('"true"', '"false"')), ["valid", "The message signature is invalid."])


def sqs_consumer_retries_and_extends(cluster):
    q = Queue(cluster)
    got = node(cluster, "sqs.mjs", q.url)
    same(got, {"receives": {"größer": 1, "fails once": 2, "slow": 1}, "missing": "QueueDoesNotExist"})
    same(q.counts(), [0, 0, 0])


def main():
    options = arguments_of(__doc__, "--only")
    with_modules(["boto3", "celery", "pycurl"], ["celery", "pycurl"])
    alone()
    with Cluster(options.bin) as cluster:
        Api(cluster)  # waits until every broker serves
        return run_all([("Celery", lambda: celery_runs_each_task_once(cluster, "")),
                        ("Celery with a FIFO queue", lambda: celery_runs_each_task_once(cluster, ".fifo", FifoQueue="true")),
                        ("sns-validator", lambda: sns_validator_accepts_only_what_was_signed(cluster)),
                        ("sqs-consumer", lambda: sqs_consumer_retries_and_extends(cluster))], options.only)


if __name__ == "__main__":
    run_main(main)
