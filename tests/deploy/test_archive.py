"""The archive of deploy/archive.yaml and of the chart: their variables go through the image's entry point to a real cluster."""
import json
import os
import pathlib
import re
import subprocess

import pytest
import yaml
from harness import Cluster, Subscriber, wait_for
from harness.archive_cipher import plaintext
from harness.base import TREE, need_program
from harness.clients import client
from harness.store import Store

DEPLOY = pathlib.Path(TREE, "deploy")
NOT_HERE = "WEIR_CONTROLLERS", "WEIR_BOOTSTRAP"


@pytest.fixture
def store():
    objects = Store()
    with Subscriber(objects.respond) as server:
        objects.url = f"http://127.0.0.1:{server.server_port}"
        yield objects


@pytest.fixture
def started(bin_dir):
    with Cluster(bin_dir, controllers=1, deliveries=0, analysts=0) as cluster:
        yield cluster


def enter(cluster, arguments, variables):
    """As in a container, but with this cluster's addresses and certificate."""
    env = cluster.env | {"WEIR_RECOVERY_KEY": "", "WEIR_AUTHORITY": f"{cluster.dir}/certs"}
    env |= {name: value for name, value in variables.items() if name not in NOT_HERE}
    return cluster.run(DEPLOY / "docker" / "entrypoint", *arguments, env=env | {"WEIR_ARCHIVE_WAIT": "20"}, check=False)


def expect_all_archived(cluster, store, prefix):
    sqs = client(cluster, "sqs")
    sqs.send_message(QueueUrl=sqs.create_queue(QueueName="jobs")["QueueUrl"], MessageBody="encrypted")
    cluster.create("later", 1)
    cluster.run("weir", "put", "later", stdin="a known record\n")
    wait_for("the record is in the store", 60, lambda: any(
        b"a known record" in plaintext(cluster, name, body) for name, body in store.objects.copy().items() if "/packs/" in name))
    assert all(name.startswith(f"weir/{prefix}/") for name in list(store.objects))
    assert cluster.json("weirctl", "archive", "status")["wanted_lag_ms"] == 1000


def test_compose(started, store, tmp_path):
    public = started.json("weirctl", "archive", "key", "create", tmp_path / "recovery.key")["public"]

    def variables(which="archive", **more):
        given = {"S3": store.url, "BUCKET": "weir", "PREFIX": "my site", "PATH_STYLE": "true", "LAG": "1s", "ALLOW_CLEAR": "true",
                 "ACCESS_KEY_ID": "key", "SECRET_ACCESS_KEY": "secret", "RECOVERY_KEY": public} | more
        return {name: re.sub(r"\$\{WEIR_ARCHIVE_(\w+):(?:-(.*)|\?.*)}", lambda found: given.get(found[1], found[2]), value)
                for name, value in services[which]["environment"].items()}
    services = yaml.safe_load((DEPLOY / "archive.yaml").read_text())["services"]
    service = services["archive"]
    tools = yaml.safe_load((DEPLOY / "compose.yaml").read_text())["services"]["tools"]
    assert (service["volumes"][:1], service["environment"]["WEIR_CONTROLLERS"]) == (tools["volumes"], tools["environment"]["WEIR_CONTROLLERS"])
    for wrong, reason in ({"ALLOW_CLEAR": "yes"}, "true or false"), ({"LAG": "soon"}, "--lag"), \
            ({"RECOVERY_KEY": ""}, "needs a recovery key"), ({"RECOVERY_KEY": "0" * 64}, "public half"):
        result = enter(started, ["archive"], variables(**wrong))
        assert result.returncode != 0 and reason in result.stderr
    for lag in "5s", "1s":
        result = enter(started, ["archive"], variables(LAG=lag))
        assert result.returncode == 0, result.stderr
    expect_all_archived(started, store, "my site")
    authority = tmp_path / "authority"
    command = [word.replace("/etc/weir", str(tmp_path)) for word in services["keys"]["command"]]
    started.run(*command, env=started.env | variables("keys"), stdin=(tmp_path / "recovery.key").read_text())
    started.run(DEPLOY / "docker" / "certificates", env=started.env | {
        "WEIR_AUTHORITY": str(authority), "WEIR_ISSUED": str(tmp_path), "WEIR_ARCHIVE_STANDBY": "b", "WEIR_CONTROLLER_COUNT": "1"})
    assert (tmp_path / "controller" / "cluster-key").read_text() == pathlib.Path(started.dir, "cluster-key").read_text()
    issued = {f"WEIR_{name}": str(tmp_path / "client" / file) for name, file in (("CERT", "admin.crt"), ("KEY", "admin.key"), ("CA", "ca.crt"))}
    assert "later" in started.run("weirctl", "stream", "list", env=started.env | issued).stdout


def test_chart(started, store, tmp_path):
    import kubernetes_validate

    def render(**archive):
        values = {"storeCredentials": {"cold": {"endpoint": store.url, "secretName": "keys"}}, "archive": archive}
        return subprocess.run([need_program("helm"), "template", DEPLOY / "k8s", "--values", "-"], input=json.dumps(values), text=True,
                              capture_output=True, env=os.environ | {"KUBECONFIG": os.devnull, "KUBECACHEDIR": os.devnull}, check=False)
    assert "archive-1-" not in render().stdout
    assert "bucket" in render(target="cold").stderr and "storeCredentials" in render(target="other", bucket="weir").stderr
    public = started.json("weirctl", "archive", "key", "create", tmp_path / "recovery.key")["public"]
    assert "recoveryKey" in render(target="cold", bucket="weir", recoveryKey="0" * 64).stderr
    found = {item["metadata"]["name"]: item for item in yaml.safe_load_all(
        render(target="cold", bucket="weir", prefix="prod", pathStyle=True, recoveryKey=public, lag="1s", allowClear=True).stdout) if item}
    job, = (item for name, item in found.items() if name.startswith("archive-1-"))
    kubernetes_validate.validate(job, "1.31", strict=True)

    (tmp_path / "cold.credentials").write_text("[default]\naws_access_key_id = key\naws_secret_access_key = secret\n")
    (tmp_path / "targets").write_text(found["weir-store-credentials"]["data"]["targets"].replace("/etc/weir/stores", str(tmp_path)))
    started.configure("archivist-1", f"credentials-file = {tmp_path / 'targets'}")
    container, = job["spec"]["template"]["spec"]["containers"]
    result = enter(started, container["args"], {item["name"]: item["value"] for item in container["env"]})
    assert result.returncode == 0, result.stderr
    expect_all_archived(started, store, "prod")
    assert "/etc/weir/authority" in [mount["mountPath"] for mount in container["volumeMounts"]]
    assert started.json("weirctl", "archive", "status")["has_ca"]
