"""Resources come and go under a steady load, and what the processes hold levels off. See tests/harness/README.md."""
import contextlib
import json
import os
import pathlib
import time
import traceback

import pytest

from harness import levels
from harness.lifetimes import TIMEOUT, WAIT_S, Lifetimes, persist, produce
from harness.load import Load

MINUTES = float(os.environ.get("WEIR_TEST_MINUTES") or 6)
ROUND_S = 15  # at least
SAMPLES_MIN = 24  # so that a leak of one in each round exceeds the noise
FAILED_ROUNDS_MAX = max(5, MINUTES / 4)  # each may leave resources behind
TRIM_ROUNDS = 4
# The longest of the controllers' bounds, two days for a deleted topic, becomes 14 or 3 minutes.
DIVISOR, KEEP = (200, "10m") if MINUTES >= levels.FILLED_MINUTES else (1000, "1m")
# Small buffers and short retentions, which are full early in the run.
SETTINGS = ("segment-bytes=256KiB", "journal-file-bytes=4MiB", "journal-files=4", "ring-bytes=4MiB", "block-bytes=512KiB", "queue-cache-bytes=1MiB",
            f"metrics-history={KEEP}")
CONTROLLER_SETTINGS = "snapshot-entries=400", "trailing-entries=100", "topic-shards=2", "topic-retention=1h", f"test-history-divisor={DIVISOR}"


@contextlib.contextmanager
def noting(failures):
    """A failure fails the test only at its end, so that a long run still yields its samples."""
    try:
        yield
    except Exception as problem:
        failures.append(repr(problem))
        print(traceback.format_exc(), flush=True)


@contextlib.contextmanager
def pipeline(new, name):
    with new.stream(name) as stream:
        new.ctl("stream", "archive", name, "--local", "1m", "--allow-clear")
        with new.consumer(stream), new.delivery(stream), new.sql(stream):
            yield stream


@contextlib.contextmanager
def steady_load(new, failures):
    def step(*_):
        with noting(failures):
            produce(stream, topic.source)
            new.receive(topic)
            return
        time.sleep(ROUND_S)
    with pipeline(new, "steady") as stream, new.topic("steady") as topic, Load(step, [None], pause=1) as load:
        yield
        load.finish(WAIT_S)


def run_round(new, number, sample):
    """Calls sample() while a resource of each kind exists. Returns the failures."""
    def enter(resource):
        stack.enter_context(noting(failures))  # if it fails, the others are still checked and deleted
        return stack.enter_context(resource)
    failures = []
    suffix = ".fifo" if number % 2 else ""
    with contextlib.ExitStack() as stack, noting(failures):
        orders, secrets = enter(pipeline(new, f"orders{number}")), enter(new.stream(f"secrets{number}"))
        new.ctl("stream", "encrypt", secrets.name)
        enter(new.fan_out(secrets))
        enter(new.user(orders))
        jobs, news = enter(new.queue(f"jobs{number}{suffix}")).source, enter(new.topic(f"news{number}{suffix}")).source
        if not suffix:
            enter(new.subscriber(news))
        produce(orders, secrets, jobs, news)
        for shards in "2", "1":
            new.ctl("stream", "reshard", orders.name, shards)
            produce(orders)
        sample()
    return failures


def trim(new):
    """Topics keep delivered messages for at least two hours, and queues of the SQS API keep deleted ones for one."""
    for log in persist(new.cluster.json, "weirctl", "space", *TIMEOUT)["logs"]:
        if noun := {"topics": "topic", "ledger": "queue"}.get(log["kind"]):
            new.ctl(noun, "trim", log["name"], "--keep", KEEP)


@pytest.mark.cluster(deliveries=1, analysts=1, archivists=1, console=True, settings=SETTINGS, controller_settings=CONTROLLER_SETTINGS)
def test_everything_levels_off(own_admin):
    def sample():
        nonlocal sampled
        time.sleep(max(0, sampled + ROUND_S - time.monotonic()))
        sampled = time.monotonic()
        samples.append(levels.take_sample(cluster, store, (sampled - began) / 60))
        print(json.dumps(samples[-1]), file=file, flush=True)

    cluster, samples, failures = own_admin.cluster, [], []
    brokers = [Lifetimes(cluster, broker) for broker in range(cluster.brokers)]
    for folder in (store := pathlib.Path(cluster.dir, "cold")), (scratch := pathlib.Path(cluster.dir, "analyst-1", "scratch")):
        folder.mkdir()
    cluster.configure("analyst-1", f"snapshot-interval = 5s\ntask-log-size = 256KiB\nscratch-directory = {scratch}")
    brokers[0].ctl("delivery", "target", "create", "cold", "--folder", str(store))
    brokers[0].ctl("archive", "set", "--target", "cold", "--lag", "10s", "--keep", "1m")

    path = os.environ.get("WEIR_TEST_SAMPLES") or os.path.join(cluster.dir, "samples.jsonl")
    print(f"cluster in {cluster.dir}, samples in {path}", flush=True)
    with open(path, "w", encoding="ascii") as file, noting(failures), steady_load(brokers[0], failures):
        began = sampled = time.monotonic()
        number = failed_rounds = 0
        while (sampled < began + 60 * MINUTES or len(samples) < SAMPLES_MIN) and failed_rounds < FAILED_ROUNDS_MAX:
            number += 1
            if found := run_round(brokers[number % len(brokers)], number, sample):
                failures.extend(f"round {number}: {failure}" for failure in found)
                failed_rounds += 1
            if number % TRIM_ROUNDS == 1:
                with noting(failures):
                    trim(brokers[0])

    if len(samples) >= SAMPLES_MIN:
        print(levels.report(samples))
    assert not failures, "\n".join(failures)
    growing = levels.growing(samples)
    assert not growing, ", ".join(growing)
