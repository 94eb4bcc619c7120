"""What a set-up file only refers to: secrets, and reference tables that are too large for a definition."""
import pytest
from test_setup_files import MISTAKE, TIERS, Files

from harness import Subscriber, wait_for
from harness.store import Store

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1, analysts=1)


def test_a_target_gets_the_secret_of_its_reference_and_no_other(cluster, tmp_path):
    files = Files(cluster, tmp_path)
    text = """streams: [clicks]
targets:
  hook: {http: {env: HOOK}, secret: {file: token.txt}}
  store: {s3: {env: STORE}, path-style: true, access-key: AKIASTORE, secret: {env: STORE_SECRET}}
deliveries:
  posted: {stream: clicks, target: hook, interval: 1s}
  stored: {stream: clicks, target: store, bucket: raw, interval: 1s}
"""
    with Subscriber(lambda request: (200, {"requestId": request.json()["requestId"]})) as hook, Subscriber(Store().respond) as store:
        def arrives_with(token):
            cluster.run("weir", "put", "clicks", stdin="a\n")
            return any(request.headers["X-Amz-Firehose-Access-Key"] == token for request in hook.requests)

        files.env |= {"HOOK": hook.url, "STORE": store.url.removesuffix("/hook"), "WEIR_ENDPOINT_KEY": "of-something-else"}
        files.write("first\r\n", "token.txt")
        assert "STORE_SECRET is not set" in files.plan(text).stdout
        assert "weir.yaml:4: target store: secret: " in files.run("apply", files.write(text), code=MISTAKE).stderr
        files.env["STORE_SECRET"] = "secret"
        files.apply(text)
        wait_for("the first token", 60, lambda: arrives_with("first"))
        assert "Credential=AKIASTORE/" in wait_for("an object", 60, lambda: store.requests)[0].headers["Authorization"]
        files.write("second\n", "token.txt")
        files.apply(text, "--update-secrets")
        wait_for("the second token", 60, lambda: arrives_with("second"))


def test_a_large_reference_table_is_compared_and_exported(cluster, tmp_path):
    files = Files(cluster, tmp_path)
    text, table = "streams: [orders, sums]\nsql: {'@tiers': {file: tiers.sql}}", "".join(f"c{i},gold\n" for i in range(30000))
    files.write(TIERS, "tiers.sql")
    files.write(table, "tiers.csv")
    files.apply(text)
    exported = files.export()
    assert exported.count(",gold\n") == 30000
    files.write(table.replace("c7,gold", "c7,iron"), "tiers.csv")
    files.plan(exported, code=0)
    assert [one["key"] for one in files.changes(text)["update", "tiers"]["settings"]] == ["tables.tiers.csv"]
    files.apply(text)
    assert "c7,iron" in files.export()
