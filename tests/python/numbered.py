"""What the tests of this folder share. Their records are numbers, and a number's key is its last digit."""
import contextlib
import os
import select
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

from harness import patient, wait_for


def put(client, stream, numbers, **options):
    with client.producer(stream, **options) as producer:
        return [producer.put(str(number), str(number % 10)) for number in numbers]


def numbers(records):
    return [int(record.data) for record in records]


def stored(client, stream):
    return numbers(client.reader(stream, follow=False))


def by_key(found):
    """Equal for two sequences that have the same order within each key."""
    return sorted(found, key=lambda number: number % 10)


def run(consumer, handler, **options):
    """Fails unless the worker ends by itself."""
    late = []
    timer = threading.Timer(patient(60), lambda: (late.append(True), consumer.stop()))
    timer.start()
    try:
        consumer.run(handler, **options)
    finally:
        timer.cancel()
    assert not late


@contextlib.contextmanager
def running(consumer, handler, **options):
    with ThreadPoolExecutor() as pool, consumer:
        result = pool.submit(consumer.run, handler, **options)
        yield consumer
    result.result()


def resumes_at(client, stream):
    """The first number that the next worker gets. Applications are named after their stream."""
    seen = []
    consumer = client.consumer(stream, application=stream, auto_checkpoint=False)
    run(consumer, lambda batch: (seen.extend(numbers(batch)), consumer.stop()))
    return seen[0]


@contextlib.contextmanager
def frozen_brokers(cluster):
    pids = [cluster.pid(f"broker-{number}") for number in (1, 2, 3)]
    try:
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        yield
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)
    wait_for("the brokers are back", 60, lambda: cluster.run("weirctl", "upgrade", "check", check=False).returncode == 0)


def next_line(process):
    line = b""
    while not line.endswith(b"\n"):
        assert select.select([process.stdout], [], [], patient(60))[0], "the program prints nothing"
        byte = os.read(process.stdout.fileno(), 1)
        assert byte, process.stderr.read()
        line += byte
    return line.decode().strip()


def finish(process, status=0):
    output, errors = process.communicate(timeout=patient(60))
    assert process.returncode == status, errors
    return output, errors
