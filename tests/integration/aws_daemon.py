#!/usr/bin/env python3
"""MultiLangDaemon as it is, with a record processor of Amazon's Python package, in a network that has only loopback: it is told
AWS_ENDPOINT_URL and a key, and nothing else of where services are.

usage: aws_daemon.py --bin DIR"""
import os
import sys

from cluster import Cluster, alone, arguments_of, expect, run_all, with_modules
from maven import SOURCE, Program, prepare
from tools import run_main

COUNT = 1000
SETTINGS = """executableName = {python} {processor}
streamName = words
applicationName = words-python
awsCredentialsProvider = DefaultCredentialsProvider
processingLanguage = python
initialPositionInStream = TRIM_HORIZON
regionName = us-east-1
failoverTimeMillis = 2000
shardSyncIntervalMillis = 2000
parentShardPollIntervalMillis = 500
metricsBufferTimeMillis = 1000
disableWorkerMetrics = true
inMemoryWorkerMetricsCaptureFrequencyMillis = 200
workerMetricsReporterFreqInMillis = 2000
"""


class Daemon:
    def __init__(self, cluster):
        self.said_in = os.path.join(cluster.dir, "words.said")
        settings = os.path.join(cluster.dir, "words.properties")
        with open(settings, "w", encoding="utf-8") as file:
            file.write(SETTINGS.format(python=sys.executable, processor=os.path.join(SOURCE, "processor.py")))
        self.program = Program(cluster, "daemon", "software.amazon.kinesis.multilang.MultiLangDaemon", "--properties-file", settings,
                               env={"WEIR_TEST_SAID": self.said_in})

    def of(self, event):
        if not os.path.exists(self.said_in):
            return []
        with open(self.said_in, encoding="utf-8") as said:
            return [line.split()[1:] for line in said if line.startswith(event + " ")]

    def wait_lines(self, count):
        self.program.wait(f"{count} lines have come", lambda: {int(line[1]) for line in self.of("record")} == set(range(count)))


def put(cluster, numbers):
    cluster.run("weir", "put", "words", stdin="".join(f"{number}\n" for number in numbers))


def a_python_record_processor_reads(cluster):
    """Through the end of a shard and a kill of the daemon: every line comes, and none again that was checkpointed."""
    cluster.create("words", 2)
    put(cluster, range(COUNT))
    daemon = Daemon(cluster)
    try:
        daemon.wait_lines(COUNT)
        cluster.run("weirctl", "shard", "split", "words", "shardId-000000000000")
        daemon.program.wait("a child has begun", lambda: ["shardId-000000000002"] in daemon.of("begin"))
    finally:
        daemon.program.kill()
    put(cluster, range(COUNT, 2 * COUNT))
    daemon = Daemon(cluster)
    try:
        daemon.wait_lines(2 * COUNT)
        behind = cluster.json("weirctl", "app", "describe", "words-python")["leases"]
        expect({lease["shard"][-1] for lease in behind} >= {"1", "2", "3"}, f"weirctl app describe: {behind}")
    finally:
        daemon.program.kill()
    twice = len(daemon.of("record")) - 2 * COUNT
    expect(["shardId-000000000000"] in daemon.of("end"), "the parent of the children has not ended")
    return f"{2 * COUNT} lines, {twice} of them twice"


def main():
    options = arguments_of(__doc__)
    with_modules(["amazon_kclpy"], ["amazon_kclpy"])
    alone()
    prepare("daemon")
    with Cluster(options.bin) as cluster:
        return run_all([("a_python_record_processor_reads", lambda: a_python_record_processor_reads(cluster))])


if __name__ == "__main__":
    run_main(main)
