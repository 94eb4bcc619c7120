"""Whole programs: the manual's examples, signals, exits, forks, and kills."""
import contextlib
import json
import os
import pathlib
import signal
import socket
import sqlite3
import ssl

import pytest
import weir
from markdown import blocks, section
from numbered import by_key, finish, frozen_brokers, next_line, put, resumes_at, stored

from harness import patient, wait_for

PAGE = "docs/using/python.md"


def example(heading):
    return next(block.text for block in section(PAGE, heading) if block.language == "python")


@pytest.mark.main
@pytest.mark.parametrize("where", [weir.dev, contextlib.nullcontext], ids=["weir dev", "cluster"])
def test_the_manual(program, where):
    printed = next(block.text for block in blocks(PAGE) if block.language == "text")
    with where(), weir.Client() as client:
        assert finish(program(example("Python"))) == (printed, "")
        worker = program(example("Consuming"))
        assert [next_line(worker) for _ in range(3)] == printed.splitlines()
        worker.terminate()
        assert finish(worker) == ("", "")
        for heading in "Producing", "Reading", "asyncio":
            output, errors = finish(program(example(heading)))
            assert output and not errors
        worker = program(section(PAGE, "asyncio")[1].text)
        assert next_line(worker).startswith("customer-")
        worker.send_signal(signal.SIGINT)
        worker.wait(patient(60))
        client.delete_stream("orders")


def test_the_manuals_consumers(program, client, cluster, tmp_path):
    def rows():
        with contextlib.closing(sqlite3.connect(tmp_path / "orders.db")) as db:
            return [int(item) for item, in db.execute("SELECT item FROM orders")]

    client.create_stream("orders")
    put(client, "orders", range(250))
    assert "'orders'" in finish(program(example("Connecting")))[0]
    assert finish(program(example("Testing a handler"))) == ("", "")
    worker = program(example("Batches by count or time"))
    assert [next_line(worker) for _ in range(2)] == ["200 records of shard 0", "50 records of shard 0"]
    for printed in [*map(str, range(250)), "250 records"], ["0 records"]:
        assert finish(program(example("Processing a backlog and exiting")))[0].splitlines() == printed
    finish(program(example("Positions in your database")))
    backup = (tmp_path / "orders.db").read_bytes()
    put(client, "orders", range(250, 300))
    for accident in lambda: cluster.run("weirctl", "app", "reset", "ledger", "--from", "trim-horizon"), lambda: (tmp_path / "orders.db").write_bytes(backup):
        accident()
        finish(program(example("Positions in your database")))
        assert rows() == list(range(300))
    client.delete_stream("orders")


def test_the_fixture_stands_for_the_package(program, tmp_path):
    (tmp_path / "test_it.py").write_text("""
import weir
def test_it(weir):
    assert weir.Client().list_streams() == [] and weir.endpoint and weir.aio.Client
""")
    assert "1 passed" in finish(program("import pytest; pytest.main(['-q', 'test_it.py'])"))[0]


def test_a_leader_and_a_worker_are_killed(program, client, cluster):
    """The workers are the manual's."""
    def seen():
        return [int(line.split()[-1]) for line in output.read_text().split("\n")[:-1]]

    def put_until(what, condition):
        def step():
            futures.extend([producer.put(str(number), str(number % 10)) for number in range(len(futures), len(futures) + 50)])
            return condition()
        wait_for(what, 90, step)

    client.create_stream("orders", 4)
    output, futures = pathlib.Path(cluster.dir, "seen"), []
    output.touch()
    prelude = f"import os, sys\nsys.stdout = open({str(output)!r}, 'a', buffering=1)\n"
    workers = [program(prelude + example("Consuming")) for _ in range(2)]
    with client.producer("orders") as producer:
        put_until("both have shards", lambda: len({lease.get("owner") for lease in leases_of(cluster)} - {None, ""}) == 2 and seen())
        leader = client.describe_stream("orders").shards[0].leader
        os.kill(cluster.pid(leader), signal.SIGSTOP)  # so that it dies with records in flight
        put_until("more are put", lambda: True)
        cluster.local("kill", leader)
        workers[0].kill()
        goal = set(range(len(futures) + 200))
        put_until("the other worker has all shards", lambda: goal <= set(seen()))
        assert producer.stats().batches_resent > 0
    everything = by_key(range(len(futures)))
    assert by_key(stored(client, "orders")) == everything
    wait_for("all records, at first in order", 60, lambda: by_key(dict.fromkeys(seen())) == everything)
    workers[1].terminate()
    finish(workers[1])
    cluster.local("start", leader)
    cluster.wait_in_sync("orders")
    client.delete_stream("orders")


def leases_of(cluster):
    return json.loads(cluster.run("weirctl", "app", "describe", "billing", "--json", check=False).stdout or "{}").get("leases", [])


WAITS = {
    "call": "weir.Client(sys.argv[2], timeout=900).list_streams()",
    "read": "next(reader)",
    "result": "producer.put('1').result()",
    "room": "producer.put('1'); producer.put('2')",
    "flush": "producer.put('1'); producer.flush()",
    "close": "producer.put('1')",
    "run": "client.consumer(sys.argv[1], application='interrupted').run(print, threads=2)",
    "asyncio": "asyncio.run(consume())",
}


def test_ctrl_c_ends_every_wait(program, stream, cluster):
    """The signal comes from a thread of the program, which therefore had the GIL."""
    with socket.create_server(("127.0.0.1", 0)) as silent:
        processes = [program(f"""
            import asyncio, os, signal, sys, threading, weir.aio
            async def consume():
                async with weir.aio.Client() as client, client.consumer(sys.argv[1], application='interrupted') as consumer:
                    await consumer.run(print)
            signal.signal(signal.SIGINT, signal.default_int_handler)
            with weir.Client() as client, client.reader(sys.argv[1]) as reader:
                other, producer = (client.producer(sys.argv[1], buffer_bytes=8, delivery_timeout=900) for _ in range(2))
                input("ready\\n")
                other.put('1')
                threading.Timer(0.5, os.kill, (os.getpid(), signal.SIGINT)).start()
                {wait}
            """, stream, f"127.0.0.1:{silent.getsockname()[1]}") for wait in WAITS.values()]
        assert all(next_line(process) == "ready" for process in processes)
        with frozen_brokers(cluster):
            for process in processes:
                print(file=process.stdin, flush=True)
            for process in processes:
                assert "KeyboardInterrupt" in finish(process, -signal.SIGINT)[1]


@pytest.mark.parametrize("wait", ["await (await client.consumer(name, application='asleep')).run(print)", "await (await client.reader(name)).read()"],
                         ids=["consumer", "reader"])
def test_ctrl_c_that_does_not_wake_the_event_loop(program, stream, wait):
    """A signal to another thread is like one that comes just before the loop sleeps."""
    process = program(f"""
        import asyncio, signal, sys, threading, weir.aio
        async def main(name):
            async with weir.aio.Client() as client:
                threading.Timer(3, lambda: signal.pthread_kill(threading.get_ident(), signal.SIGINT)).start()
                {wait}
        asyncio.run(main(sys.argv[1]))
        """, stream)
    assert "KeyboardInterrupt" in finish(process, -signal.SIGINT)[1]


def test_ctrl_c_in_a_handler(program, client, stream):
    put(client, stream, range(6))
    worker = program("""
        import signal, sys, time, weir
        def handle(batch):
            if batch[0].data == b"3":
                print("busy")
                while True:
                    time.sleep(0.1)
        signal.signal(signal.SIGINT, signal.default_int_handler)
        weir.Client().consumer(sys.argv[1], application=sys.argv[1], max_records=1).run(handle)
        """, stream)
    next_line(worker)
    worker.send_signal(signal.SIGINT)
    finish(worker, -signal.SIGINT)
    assert resumes_at(client, stream) == 3


def test_an_exit_flushes_what_is_open(program, client, stream):
    for _ in range(5):
        assert finish(program("""
            import sys, threading, weir
            client, stream = weir.Client(), sys.argv[1]
            idle = client.consumer(stream, application="idle")
            threading.Thread(target=client.consumer(stream, application=stream).run, args=(len,), daemon=True).start()
            threading.Thread(target=list, args=(client.reader(stream),), daemon=True).start()
            client.producer(stream, linger=60).put("1").add_done_callback(lambda future: print(future.result().shard))
            """, stream)) == ("0\n", "")
    assert stored(client, stream) == [1] * 5


ENDINGS = {"os._exit(7)": 7, "os.kill(os.getpid(), signal.SIGTERM); time.sleep(60)": -signal.SIGTERM, "ctypes.CDLL(None).exit(7)": 7,
           "signal.signal(signal.SIGTERM, signal.SIG_DFL); signal.raise_signal(signal.SIGTERM)": -signal.SIGTERM}  # as uvicorn does


@pytest.mark.parametrize("ending", ENDINGS)
def test_an_exit_without_pythons_handlers_stores_or_warns(program, client, stream, cluster, ending):
    source = f"""
        import ctypes, os, signal, sys, time, weir
        producer = weir.Client().producer(sys.argv[1], delivery_timeout={patient(4)})
        producer.put("0").result()
        input("ready\\n")
        producer.put("1")
        {ending}
        """
    healthy, cut_off = program(source, stream), program(source, stream)
    assert next_line(healthy) == next_line(cut_off) == "ready"
    print(file=healthy.stdin, flush=True)
    assert "may be lost" in finish(healthy, ENDINGS[ending])[1] or 1 in stored(client, stream)
    with frozen_brokers(cluster):
        print(file=cut_off.stdin, flush=True)
        assert "may be lost" in finish(cut_off, ENDINGS[ending])[1]


@pytest.mark.parametrize("value, is_hooked", [("", True), ("0", False), ("False", False)])
def test_the_exit_hooks_can_be_switched_off(program, stream, value, is_hooked):
    assert finish(program("""
        import os, re, signal, sys, weir
        os.environ["WEIR_EXIT_HOOKS"] = sys.argv[2]
        exit_now, raise_now = os._exit, signal.raise_signal
        weir.Client().producer(sys.argv[1]).put("0").result()
        caught = int(re.search(r"SigCgt:\\s*(\\w+)", open("/proc/self/status").read())[1], 16)
        print(os._exit is not exit_now, signal.raise_signal is not raise_now, bool(caught >> signal.SIGTERM - 1 & 1))
        """, stream, value))[0].split() == [str(is_hooked)] * 3


def test_a_fork_that_python_is_not_told_of(program, client, stream):
    finish(program("""
        import ctypes, os, sys, time, weir
        client = weir.Client()
        parents = client.producer(sys.argv[1], linger=60)
        parents.put("1")
        time.sleep(1)  # no thread may be waiting for the GIL
        if ctypes.PyDLL(None).fork() == 0:
            client.producer(sys.argv[1]).put("2").result()
            os._exit(0)
        assert os.wait()[1] == 0
        """, stream))
    assert stored(client, stream) == [2, 1]


@pytest.mark.parametrize("method", ["fork", "spawn", "forkserver"])
def test_multiprocessing(program, client, stream, method):
    finish(program("""
        import multiprocessing, sys, weir
        def work(client, stream, number):
            client.producer(stream, linger=60).put(str(number))
        if __name__ == "__main__":
            with weir.Client() as client:
                work(client, sys.argv[1], 0)
                children = [multiprocessing.get_context(sys.argv[2]).Process(target=work, args=(client, sys.argv[1], n)) for n in (1, 2, 3)]
                for child in children:
                    child.start()
                for child in children:
                    child.join()
                    assert child.exitcode == 0
        """, stream, method))
    assert sorted(stored(client, stream)) == [0, 1, 2, 3]


def test_what_a_child_inherits_raises(program, client, stream):
    output, _ = finish(program("""
        import os, sys, weir
        stream = sys.argv[1]
        with weir.Client() as client, client.producer(stream, linger=60) as producer, client.reader(stream) as reader:
            consumer, future = client.consumer(stream, application=stream), producer.put("1")
            if os.fork():
                assert os.wait()[1] == 0
            else:
                for call in lambda: producer.put("2"), producer.flush, future.result, reader.read, lambda: consumer.run(print):
                    try:
                        call()
                    except weir.ClosedError as error:
                        print(error)
        """, stream))
    assert output.count("belongs to the parent process") == 5 and stored(client, stream) == [1]


@pytest.mark.main
def test_the_wheel_and_ssl_each_have_their_own_openssl(program):
    output, _ = finish(program("""
        import sys, weir
        assert "weir._native" not in sys.modules
        from weir import *
        def loaded():
            return {line.split()[-1] for line in open("/proc/self/maps") if "libssl" in line or "libuv" in line}
        assert loaded() and all(path.startswith(weir.__path__[0]) for path in loaded())
        import ssl
        Client().list_streams()
        print(ssl.OPENSSL_VERSION, len(loaded()))
        """))
    assert output.split() == [*ssl.OPENSSL_VERSION.split(), "3"]


def test_green_threads_are_refused(program):
    """As with gevent, a thread's function runs on the system's thread that started it."""
    _, errors = finish(program("""
        import threading, weir
        threading.Thread.start = threading.Thread.run
        weir.Client()
        """), 1)
    assert "RuntimeError: weir needs real threads" in errors
