"""Workers reach the listed hosts through a proxy, and all others directly, under the address guard."""
import pytest
from harness import unique, wait_for
from harness.archive_cipher import names_with
from harness.proxy import PASSWORD, Proxy
from harness.store import Store
from harness.tls import TlsServer, new_certificate

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1, archivists=1)


@pytest.fixture(scope="module")
def proxy(cluster):
    with Proxy() as server:
        for worker in "delivery-1", "archivist-1":
            cluster.configure(worker, f"proxy = {server.url}\nproxy-hosts = store.example, .hooks.example\nallow =")
        yield server


def ctl(cluster, *words, check=True):
    return cluster.run("weirctl", "delivery", *words, check=check)


def deliver(cluster, name, *options):
    cluster.create(name, 1)
    cluster.run("weir", "put", name, stdin=f"record of {name}\n")
    ctl(cluster, "create", name, "--stream", name, "--target", name, "--interval", "0s", *options)


def has(store, bucket, name):
    return any(f"record of {name}".encode() in body for body in store.bodies(bucket))


def test_deliveries_and_the_archive_pass_a_tunnel(cluster, proxy, tmp_path):
    store, certificate = Store(), new_certificate(tmp_path, "DNS:store.example")
    with TlsServer(certificate, store.respond) as server:
        url = f"https://store.example:{server.server_port}"
        ctl(cluster, "target", "create", "lake", "--s3", url, "--path-style", "--ca-file", str(certificate))
        proxy.denied.add("store.example")
        deliver(cluster, "lake", "--bucket", "raw")
        wait_for("the proxy is named", 30, lambda: "through the proxy" in ctl(cluster, "describe", "lake").stdout)
        proxy.denied.clear()
        cluster.run("weirctl", "archive", "set", "--target", "lake", "--bucket", "archive", "--lag", "1s")
        cluster.run("weirctl", "stream", "archive", "lake", "--allow-clear")
        wait_for("the record arrives", 90, lambda: has(store, "raw", "lake") and names_with(cluster, store, "archive", "record of lake"))
        wait_for("a state is fetched", 60, lambda: cluster.run(
            "weir-archivist", "fetch-state", "--s3", url, "--path-style", "--ca-file", str(certificate), "--bucket", "archive",
            "--out", str(tmp_path / "state"), "--proxy", proxy.url, "--proxy-hosts", "store.example", check=False).returncode == 0)
    assert ("CONNECT", "store.example") in proxy.seen
    assert not any(PASSWORD[-6:] in cluster.log(worker) for worker in ("delivery-1", "archivist-1"))


def test_plain_http_is_forwarded(cluster, admin, proxy, subscribers):
    store = Store()
    ctl(cluster, "target", "create", "plain", "--s3", f"http://eu.store.example:{subscribers(store.respond).server_port}", "--path-style")
    deliver(cluster, "plain", "--bucket", "raw")
    wait_for("the record arrives", 60, lambda: has(store, "raw", "plain"))

    subscriber, topic = subscribers(), admin.sns.create_topic(Name="news")["TopicArn"]
    subscriber.url = subscriber.url.replace("127.0.0.1", "a.hooks.example")
    subscriber.subscribe(admin.sns, topic)
    admin.sns.publish(TopicArn=topic, Message="hello")
    assert subscriber.next("Notification")["Message"] == "hello"
    assert {("PUT", "eu.store.example"), ("POST", "a.hooks.example")} <= set(proxy.seen)


def test_other_hosts_stay_under_the_guard(cluster, admin, proxy, subscribers):
    """An administrator's target may name this machine. A user's endpoint may not, whatever else its URL has."""
    store, endpoint = Store(), subscribers()
    ctl(cluster, "target", "create", "near", "--s3", f"http://127.0.0.1:{subscribers(store.respond).server_port}")
    deliver(cluster, "near", "--bucket", "raw")
    wait_for("the record arrives", 60, lambda: has(store, "raw", "near"))
    for url in f"https://localhost:{endpoint.server_port}/store.example", f"https://127.0.0.1:{endpoint.server_port}/?.store.example":
        admin.firehose.create_delivery_stream(DeliveryStreamName=(name := unique("own")), HttpEndpointDestinationConfiguration={
            "EndpointConfiguration": {"Url": url},
            "S3Configuration": {"RoleARN": "arn:aws:iam::000000000000:role/near", "BucketARN": "arn:aws:s3:::raw"}})
        assert "may not connect" in ctl(cluster, "test", name, check=False).stdout
    assert not endpoint.requests and all(host.endswith(".example") for _, host in proxy.seen)
