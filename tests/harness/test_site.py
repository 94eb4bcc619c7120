"""A site's links and disks are as slow as a test has asked for. Only lower bounds of times are asserted."""
import contextlib
import socket
import subprocess
import sys
import time

import pytest

from harness.links import CLIENT, Links
from harness.network import Network, address
from harness.site import enter_namespaces

# Reads all that a connection sends, and responds with the number of bytes.
COUNTER = """
import socket
listener = socket.create_server(("", 9))
print(flush=True)
while connection := listener.accept()[0]:
    with connection:
        connection.sendall(b"%d" % len(connection.makefile("rb").read()))
"""


@pytest.fixture
def links():
    if not enter_namespaces():
        pytest.skip("needs root to make network namespaces")
    with contextlib.closing(Network(["broker-1"])) as network, contextlib.closing(Links(network)) as made, \
            subprocess.Popen([*network.inside("broker-1"), sys.executable, "-c", COUNTER], stdout=subprocess.PIPE) as server:
        server.stdout.readline()
        yield made
        server.kill()


def seconds_to_send(size, timeout=60):
    began = time.monotonic()
    with socket.create_connection((address(1), 9), timeout) as connection:
        connection.sendall(bytes(size))
        connection.shutdown(socket.SHUT_WR)
        assert int(connection.recv(20)) == size
    return time.monotonic() - began


def test_links(links):
    links.shape([CLIENT], [1], rtt_ms=200)
    assert seconds_to_send(1) >= 0.4
    links.shape([CLIENT], [1], mbit=16)
    assert seconds_to_send(2_000_000) >= 1
    assert 2_000_000 < links.carried(CLIENT, 1) < 3_000_000 and links.carried(1, CLIENT) < 200_000
    links.shape([CLIENT], [1], loss=1)
    with pytest.raises(TimeoutError):
        seconds_to_send(1, timeout=1)
    links.shape([CLIENT], [1])
    before = links.carried(CLIENT, 1)
    seconds_to_send(2_000_000)
    assert links.carried(CLIENT, 1) == before


@pytest.mark.site(settings=["limit-write-bytes=0"])
def test_disks_and_zones(site):
    def seconds_to_put(lines=1, timeout=60):
        began = time.monotonic()
        site.run("weir", "put", "orders", stdin=("x" * 9999 + "\n") * lines, timeout=timeout)
        return time.monotonic() - began

    site.create("orders", 1)
    brokers = site.names_of("broker")
    site.sync(400, *brokers)
    assert seconds_to_put() >= 0.4
    site.hang(*brokers)
    with pytest.raises(subprocess.TimeoutExpired):
        seconds_to_put(timeout=1)
    site.sync(0)
    site.zones(100)
    assert seconds_to_put() >= 0.1
    assert "weir_" in site.page("broker-1")
