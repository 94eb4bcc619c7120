"""Which CAs verify a target: its own and no other, or else the system's, wherever that keeps them."""
import pytest
from harness import unique, wait_for
from harness.tls import TlsServer, new_certificate

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1)


@pytest.fixture(scope="module", params=["SSL_CERT_FILE", "SSL_CERT_DIR"])
def public(request, cluster, tmp_path_factory):
    """A certificate that the worker's system trusts."""
    certificate = new_certificate(tmp_path_factory.mktemp("public"))
    cluster.local("term", "delivery-1")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv(request.param, str(certificate if request.param == "SSL_CERT_FILE" else certificate.parent))
        cluster.local("start", "delivery-1")
    return certificate


@pytest.mark.parametrize(("kind", "options"), [("--s3", "--bucket raw --interval 0s --target"), ("--function", "--invoke")])
def test_only_the_named_ca_verifies(cluster, public, tmp_path, kind, options):
    private = new_certificate(tmp_path)
    cluster.create(stream := unique("stream"), 1)
    cluster.run("weir", "put", stream, stdin="record\n")

    def is_reached(certificate, *trust):
        with TlsServer(certificate) as server:
            cluster.run("weirctl", "delivery", "target", "create", name := unique("target"), kind, f"https://127.0.0.1:{server.server_port}", *trust)
            cluster.run("weirctl", "delivery", "create", name, "--stream", stream, *options.split(), name)
            wait_for("an attempt", 60, lambda: server.requests or "certificate" in cluster.run("weirctl", "delivery", "describe", name).stdout)
            cluster.run("weirctl", "delivery", "delete", name)
            return bool(server.requests)

    assert is_reached(public) and not is_reached(private)
    assert is_reached(private, "--ca-file", str(private)) and not is_reached(public, "--ca-file", str(private))
