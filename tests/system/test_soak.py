"""Resources come and go under a steady load, and what the processes hold levels off. See tests/harness/README.md."""
import contextlib
import json
import os
import pathlib
import time
import traceback

import pytest

from harness import levels
from harness.lifetimes import Lifetimes, produce
from harness.load import Load

MINUTES = float(os.environ.get("WEIR_TEST_MINUTES") or 6)
ROUND_S = 15  # at least
SAMPLES_MIN = 24  # so that a leak of one in each round exceeds the noise
FAILURES_MAX = 5
# Small buffers and short retentions, which are full early in the run.
SETTINGS = "segment-bytes=256KiB", "journal-file-bytes=4MiB", "journal-files=4", "ring-bytes=4MiB", "block-bytes=512KiB", "queue-cache-bytes=1MiB"
CONTROLLER_SETTINGS = "snapshot-entries=400", "trailing-entries=100", "topic-shards=2", "topic-retention=1h"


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
    with pipeline(new, "steady") as stream, new.topic("steady") as topic, Load(step, [None], pause=1):
        yield


@contextlib.contextmanager
def one_of_each(new, number):
    suffix = ".fifo" if number % 2 else ""
    with contextlib.ExitStack() as stack:
        enter = stack.enter_context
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
        yield


@pytest.mark.cluster(deliveries=1, analysts=1, archivists=1, console=True, settings=SETTINGS, controller_settings=CONTROLLER_SETTINGS)
def test_everything_levels_off(own_admin):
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
        number = 0
        while (sampled < began + 60 * MINUTES or len(samples) < SAMPLES_MIN) and len(failures) < FAILURES_MAX:
            number += 1
            with noting(failures), one_of_each(brokers[number % len(brokers)], number):
                time.sleep(max(0, sampled + ROUND_S - time.monotonic()))
                sampled = time.monotonic()
                samples.append(levels.take_sample(cluster, store, (sampled - began) / 60))
                print(json.dumps(samples[-1]), file=file, flush=True)

    if len(samples) >= SAMPLES_MIN:
        print(levels.report(samples))
    assert not failures, "\n".join(failures)
    growing = levels.growing(samples)
    assert not growing, ", ".join(growing)
