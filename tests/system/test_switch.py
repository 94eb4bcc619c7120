"""A planned switch goes on exactly where the primary has stopped, or leaves the primary as it was. test_sites_acceptance.py has
the switches under load."""
import contextlib
import json
import os
import signal
import subprocess
import time

from console_client import Browser
from harness import wait_for
from harness.clients import Administrator
from harness.kafka_clients import Kafka, record_batch
from harness.subscriber import Subscriber
from harness.two_sites import two_sites


def positions(site, stream):
    return [(row["sequence_number"], row["data"]) for row in map(json.loads, site.run("weir", "get", stream, "--json").stdout.splitlines())]


@contextlib.contextmanager
def switching(sites, until):
    """The result of `site switch b`, once it has printed that text."""
    with subprocess.Popen(["weirctl", "site", "switch", "b"], env=sites.a.env, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as command:
        assert any(until in line for line in command.stdout), command.stderr.read()
        yield command


def wait_ready(sites):
    sites.wait(sites.a, "the primary knows its standby", lambda: any(site["is_ready"] for site in sites.status(sites.a)["sites"]))


def expect_as_before(sites, command, cause):
    assert cause in command.communicate()[1] and command.returncode != 0
    sites.a.run("weir", "put", "orders", stdin="goes on\n")
    assert (sites.status(sites.a)["role"], sites.status(sites.b)["role"]) == ("primary", "standby")
    assert not sites.objects("claims/")


def test_offsets_and_producers_go_on(bin_dir):
    def produce(kafka, sequence):
        batch = record_batch([b"a", b"b"], producer=(producer, 0, sequence))
        (topic,) = kafka.leader("events").call("Produce", 9, acks=-1, timeout_ms=30000, topic_data=[
            {"name": "events", "partition_data": [{"index": 0, "records": batch}]}]).responses
        return topic.partition_responses[0].error_code, topic.partition_responses[0].base_offset

    with two_sites(bin_dir, kafka=True) as sites:
        sites.a.create("orders", 1)
        sites.a.run("weir", "put", "orders", stdin="first\n")
        sites.ctl(sites.a, "stream reshard orders 2")
        sites.a.run("weir", "put", "orders", "--key", "k", stdin="second\n")
        before = positions(sites.a, "orders")
        with Kafka.of(sites.a) as kafka:
            kafka.create_topic(name="events")
            producer = kafka.connect().call("InitProducerId", transactional_id=None, transaction_timeout_ms=0).producer_id
            assert [produce(kafka, sequence) for sequence in (0, 2)] == [(0, 0), (0, 2)]
        wait_ready(sites)
        sites.ctl(sites.a, "site switch b")
        sites.wait_role(sites.b, "primary")

        sites.b.run("weir", "put", "orders", "--key", "k", stdin="third\n")
        assert positions(sites.b, "orders")[:2] == before
        read = sites.b.run("weir", "get", "orders")
        assert (read.stdout.split(), read.stderr) == (["first", "second", "third"], "")  # it would name a gap
        with Kafka.of(sites.b) as kafka:
            assert [produce(kafka, sequence) for sequence in (2, 4)] == [(0, 2), (0, 4)]  # a retry, and the next batch
        assert "has all records" in sites.ctl(sites.a, "site lost").stdout

        both = Administrator(sites.b).env | {"WEIR_BOOTSTRAP": f"{sites.a.env['WEIR_BOOTSTRAP']},{sites.b.env['WEIR_BOOTSTRAP']}"}
        for step in "the old site is replaced", "it is a standby":
            for _ in range(5):  # a client begins at any address
                sites.a.run("weir", "put", "orders", "--key", "k", stdin=f"{step}\n", env=both)
            if "replaced" in step:
                sites.cut_power(sites.a)  # it then elects no leader, and needs none to follow
                sites.start(sites.a)
                sites.wait_role(sites.a, "replaced")
                sites.ctl(sites.a, "site follow")
        assert len(positions(sites.b, "orders")) == 13


def test_the_console_shows_the_standby_and_its_drill(bin_dir):
    def drilled():
        return next((site for site in browser("GET /archive")["standbys"] if site["role"] == "standby" and "drill" in site), None)

    with two_sites(bin_dir, console=True) as sites:
        browser = Browser(sites.a.env["WEIR_CONSOLE_URL"], Administrator(sites.a).key)
        sites.ctl(sites.b, "site drill")
        sites.ctl(sites.b, "site follow")
        standby = wait_for("the standby is ready again", 90, lambda: (site := drilled()) and not site["trouble"] and site)
        assert (standby["name"], standby["drill"]["failure"], browser("GET /archive")["role"]) == ("b", None, "primary")
        assert standby["behind_ms"] is not None and standby["drill"]["took_ms"] > 0


def test_a_slow_subscriber_gets_each_message_once(bin_dir):
    with two_sites(bin_dir, deliveries=1) as sites, Subscriber() as subscriber:
        sns = Administrator(sites.a).sns
        topic = sns.create_topic(Name="news")["TopicArn"]
        subscriber.subscribe(sns, topic, RawMessageDelivery="true")
        wait_ready(sites)
        bodies = []
        subscriber.respond = lambda request: bodies.append(int(request.body)) or time.sleep(3) or 204
        for number in range(6):
            sns.publish(TopicArn=topic, Message=str(number))
        wait_for("a request is under way", 30, lambda: bodies)
        sites.ctl(sites.a, "site switch b")
        sites.wait_role(sites.b, "primary")
        sites.b.run("weir", "topic", "publish", "news", stdin="6\n")  # unlike boto3, it retries until the brokers are back
        wait_for("all messages arrive", 90, lambda: len(set(bodies)) == 7)
        assert sorted(bodies) == list(range(7))


def test_a_switch_that_cannot_succeed_is_refused_or_given_up(bin_dir):
    with two_sites(bin_dir, kafka=True) as sites:
        for stream in "orders", "scratch":
            sites.a.create(stream, 1)
        sites.a.run("weir", "put", "orders", stdin="first\n")
        sites.a.run("weir", "consume", "billing", "orders", "--from", "trim-horizon", "--count", "1")  # so writes pause for 6 s
        wait_ready(sites)
        assert "no standby" in sites.ctl(sites.a, "site switch c", check=False).stderr
        assert "run the switch at the primary" in sites.ctl(sites.b, "site switch a", check=False).stderr
        sites.ctl(sites.a, "stream archive scratch --off")
        assert "--accept-loss" in sites.ctl(sites.a, "site switch b", check=False).stderr
        sites.ctl(sites.a, "stream delete scratch --yes")

        with switching(sites, "writes are paused") as command:
            assert "already under way" in sites.ctl(sites.a, "site switch b", check=False).stderr
            assert "switching" in sites.a.run("weir", "put", "orders", "--give-up", "1s", stdin="refused\n", check=False).stderr
            assert sites.status(sites.a)["role"] == "switching" and "site_switching" in sites.findings(sites.a)
            sites.a.local("kill", "controller-1")
            sites.a.local("start", "controller-1")
            expect_as_before(sites, command, "the active controller has changed")

        wait_ready(sites)
        with switching(sites, "writes are paused") as command:
            os.kill(archivist := sites.a.pid("archivist-1"), signal.SIGSTOP)
            try:
                expect_as_before(sites, command, "the switch is given up")
            finally:
                os.kill(archivist, signal.SIGCONT)

        wait_ready(sites)
        sites.ctl(sites.a, "site switch b")
        sites.wait_role(sites.b, "primary")
        read = sites.b.run("weir", "get", "orders")
        assert (read.stdout.splitlines(), read.stderr) == (["first", "goes on", "goes on"], "")
