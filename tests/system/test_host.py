"""libweir inside other programs: the scenarios of tests/library/host.c, and names with several addresses."""
import contextlib
import os
import signal
import socket

import pytest
from harness import policy, unique, wait_for
from harness.clients import assume_role, create_role
from harness.running import Running

HOST, CHOSEN = "weir-host-test", 42


@pytest.fixture
def stream(cluster):
    name = unique("stream")
    cluster.create(name, 1)
    return name


def ask(service, *words):
    """The status, and the failed and pending records."""
    count = len(service.lines("done "))
    print(*words, file=service.stdin)
    return service.await_lines("done ", count + 1)[-1]


@pytest.mark.parametrize("scenario", ["exits", "exits_after_openssl"])
def test_exit_with_a_busy_handle(cluster, scenario):
    assert {cluster.run(HOST, scenario, "-", str(us), check=False).returncode for us in range(0, 5000, 50)} == {CHOSEN}


@pytest.mark.parametrize("scenario, records", [("puts_at_exit", 1), ("closes_descriptors", 1), ("forks", 2), ("forks_while_connecting", 20)])
def test_records_are_stored(cluster, stream, scenario, records):
    by_name = cluster.env["WEIR_BOOTSTRAP"].replace("127.0.0.1", "localhost")
    cluster.run(HOST, scenario, stream, env=cluster.env | {"WEIR_BOOTSTRAP": by_name})
    assert cluster.run("weir", "get", stream).stdout == "d\n" * records


@pytest.mark.parametrize("scenario", ["faults_in_a_callback", "handles_sigpipe"])
def test_signal_handlers_run(cluster, stream, scenario):
    assert cluster.run(HOST, scenario, stream, check=False).returncode == CHOSEN


def test_too_few_descriptors(cluster):
    results = [cluster.run(HOST, "lacks_descriptors", "-", str(limit), check=False) for limit in range(3, 16)]
    assert {(result.returncode, "too many open files" in result.stderr) for result in results} == {(1, True), (0, False)}


@pytest.mark.parametrize("first", ["drops packets", "is frozen"])
def test_a_later_address_is_tried(cluster, tmp_path, first):
    port = int(cluster.env["WEIR_BOOTSTRAP"].rsplit(":", 1)[1])
    (tmp_path / "hosts").write_text("::1 weir.test\n" * (5 if first == "drops packets" else 1) + "127.0.0.1 weir.test\n")
    with contextlib.ExitStack() as stack:
        stack.enter_context(socket.create_server(("::1", port), family=socket.AF_INET6, backlog=0 if first == "drops packets" else 99))
        stack.enter_context(socket.create_connection(("::1", port)))
        cluster.run("unshare", "-m", "sh", "-c", f"mount --bind {tmp_path}/hosts /etc/hosts && weirctl stream list --timeout 60s",
                    env=cluster.env | {"WEIR_BOOTSTRAP": f"weir.test:{port}", "RESOLV_MULTI": "on"})


def test_credentials_are_renewed(cluster, admin, stream):
    user = admin.user(policy("*"))
    create_role(admin.iam, "service", policy("*"))
    with Running(user.env, HOST, "serves", stream) as service:
        for _ in range(3):
            key = assume_role(cluster, "service")[0]
            assert [ask(service, "put"), ask(service, "key", *key), ask(service, "put"), ask(service, "flush 0")] == ["OK 0 0"] * 4
        cluster.run("weirctl", "key", "disable", user.key[0])
        wait_for("the first key is rejected", 30, lambda: user.run("weir", "get", stream, check=False).returncode != 0)
        assert ask(service, "key", "X" * 500, "secret") == "INVALID 0 0"
        assert [ask(service, "put"), ask(service, "flush 0")] == ["OK 0 0"] * 2
        offsets = service.await_lines("record ", 7)
        assert len(set(offsets)) == len(offsets) == len(cluster.run("weir", "get", stream).stdout.split())
        assert len(service.lines("log 2 credentials")) == 3 and not any(key[1] in line for line in service.lines())

        assert ask(service, "key", *admin.user(policy("kinesis:Describe*")).key) == ask(service, "put") == "OK 0 0"
        assert ask(service, "flush 0") == "DENIED 1 0"


def test_flush_and_log_report_failures(cluster, stream):
    brokers = [cluster.pid(f"broker-{number}") for number in (1, 2, 3)]
    with Running(cluster.env, HOST, "serves", stream) as service:
        assert service.await_lines("version ")[0] in cluster.run("weir", "--version").stdout.split()
        assert ask(service, "key", "ID", "secret") == "INVALID 0 0"  # it has a certificate
        assert ask(service, "put") == ask(service, "flush 0") == "OK 0 0"
        service.await_lines("log 2 net connected to broker-")
        try:
            for pid in brokers:
                os.kill(pid, signal.SIGSTOP)
            assert [ask(service, "put"), ask(service, "put"), ask(service, "flush 100")] == ["OK 0 0", "OK 0 0", "TIMEOUT 0 2"]
            cluster.run("weirctl", "stream", "delete", stream, "--no-wait")
            service.await_lines("log 0 producer ")
            assert ask(service, "flush 0") in ("UNCERTAIN 2 0", "NOT_FOUND 2 0")
            assert ask(service, "flush 0") == "OK 0 0"
        finally:
            for pid in brokers:
                os.kill(pid, signal.SIGCONT)
        broker = service.lines("log 2 net connected to broker-")[0]
        cluster.local("kill", f"broker-{broker}")
        service.await_lines(f"log 1 net no connection to broker-{broker}")
        cluster.local("start", f"broker-{broker}")
