"""The encrypted archive of everything, in a directory, and undoing. The cost is that of all processes, beside a cluster without an archive."""
import contextlib
import time

from cluster import wait_until

from harness.clients import unique

from .world import ALL, Row, World


@contextlib.contextmanager
def world(bin_dir, rounds):
    with World(bin_dir, rounds, archivists=1) as w:
        w.plain = w.enter_context(World(bin_dir, rounds))
        w.run("archive", "key", "create", "recovery.key")
        w.run("archive", "set", "--target", w.target(), "--recovery-key", "recovery.key", "--lag", "1s")
        wait_uploaded(w)
        yield w


def wait_uploaded(w):
    def is_uploaded():
        asked, status = time.time(), w.cluster.json("weir", "archive", "status")
        return status["state_bytes"] and asked - status["lag_ms"] / 1000 > began

    began = time.time()
    wait_until(is_uploaded, 120, "the archive stays behind", every=0.5)


def streams(w, records):
    stream, plain = w.stream(), w.plain.stream()
    floor = w.plain.cost(lambda: w.plain.run("put", plain, stdin=w.scans_file(records)), ALL)
    yield Row("putting, with the upload", "command", w.cost(lambda: (w.run("put", stream, stdin=w.scans_file(records)), wait_uploaded(w)), ALL),
              "no archive", floor)
    w.run("stream", "delete", stream, "--yes")
    yield Row("undoing a stream's deletion", "command", w.cost(lambda: (w.run("archive", "undo", stream), w.run("get", stream, "-n", "1", lines=1)), ALL),
              "putting the records", floor)
    yield Row("reading from the archive", "command", w.cost(lambda: w.run("get", stream, lines=records), ALL), "from brokers",
              w.plain.command("get", plain, lines=records, kinds=ALL))
    text = "SELECT depot, COUNT(*) AS n FROM {} GROUP BY depot".format
    yield Row("SQL over the archive", "command", w.command("sql", "--until-now", "-c", text(stream), kinds=ALL), "over brokers",
              w.plain.command("sql", "--until-now", "-c", text(plain), kinds=ALL))


def queues(w, records):
    """A fifth of the records."""
    def receive(world):
        world.run("queue", "receive", queue, "--count", count, "--wait", "1m", lines=count)

    count, queue = records // 5, unique("queue")
    for world in w, w.plain:
        world.run("queue", "create", queue)
    floor = w.plain.cost(lambda: w.plain.run("queue", "send", queue, stdin=w.scans_file(count)), ALL)
    yield Row("sending messages, with the upload", "command",
              w.cost(lambda: (w.run("queue", "send", queue, stdin=w.scans_file(count)), wait_uploaded(w)), ALL), "no archive", floor)
    w.run("queue", "purge", queue, "--yes")
    yield Row("undoing a purge, and receiving", "command", w.cost(lambda: (w.run("archive", "undo", queue), receive(w)), ALL), "sending and receiving",
              floor + w.plain.cost(lambda: receive(w.plain), ALL))


FUNCTIONS = streams, queues
