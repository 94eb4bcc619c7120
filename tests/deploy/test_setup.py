"""The set-up file of deploy/setup.yaml and of the chart: their commands go through the image's entry point to a real cluster."""
import pathlib
import re

import pytest
import yaml
from harness.base import TREE, need_program

pytestmark = pytest.mark.cluster(controllers=1)
DEPLOY = pathlib.Path(TREE, "deploy")
FILE = "streams: {NAME: {retention: {env: RETENTION}, tags: {owner: {file: more/owner.txt}}}}\n"


def enter(cluster, arguments, folder, **variables):
    """As in a container, but with this cluster's addresses and certificate."""
    env = cluster.env | {"WEIR_SETUP": str(folder / "weir.yaml"), "WEIR_SETUP_WAIT": "20", "RETENTION": "3d"} | variables
    return cluster.run(DEPLOY / "docker" / "entrypoint", *arguments, env=env, check=False)


def test_compose(cluster, tmp_path):
    service = yaml.safe_load((DEPLOY / "setup.yaml").read_text())["services"]["setup"]
    tools = yaml.safe_load((DEPLOY / "compose.yaml").read_text())["services"]["tools"]
    assert (service["volumes"][:1], service["environment"]["WEIR_CONTROLLERS"]) == (tools["volumes"], tools["environment"]["WEIR_CONTROLLERS"])
    (tmp_path / "weir.yaml").write_text(FILE.replace("NAME", "composed"))
    assert "weir.yaml:1: " in enter(cluster, ["apply"], tmp_path).stderr
    (tmp_path / "more").mkdir()
    (tmp_path / "more" / "owner.txt").write_text("ann\n")
    assert "nothing is applied" in enter(cluster, ["apply"], tmp_path, WEIR_ARCHIVE_STANDBY="b").stdout
    for said in "created stream composed", "No changes.":
        assert said in enter(cluster, service["command"][:1], tmp_path).stdout
    assert cluster.json("weirctl", "stream", "describe", "composed")["tags"] == {"owner": "ann"}


def test_a_refused_change_is_tried_again_and_a_loss_is_not(cluster, tmp_path):
    (tmp_path / "weir.yaml").write_text("streams: {early: {retention: 2d, archive: 6h}}")
    done = enter(cluster, ["apply"], tmp_path, WEIR_SETUP_WAIT="0")
    assert done.returncode == 1 and "the cluster has no archive" in done.stderr  # only 2 ends the attempts
    cluster.run("weir", "put", "early", stdin="a record\n")
    (tmp_path / "weir.yaml").write_text("streams: [early]")
    done = enter(cluster, ["apply"], tmp_path)
    assert done.returncode == 2 and done.stdout.count("needs --accept-loss") == 1
    assert "updated stream early" in enter(cluster, ["apply", "--accept-loss"], tmp_path).stdout


def test_chart(cluster, tmp_path):
    def rendered(text, *options):
        (tmp_path / "given.yaml").write_text(text)
        done = cluster.run(need_program("helm"), "template", "weir", DEPLOY / "k8s", "--set-file", f"setup.file={tmp_path}/given.yaml",
                           "--set", r"setup.files.more/owner\.txt=ann,setup.secretName=values", *options)
        return {(item["kind"], item["metadata"]["name"].rsplit("-", 2)[0] if item["kind"] == "Job" else item["metadata"]["name"]): item
                for item in yaml.safe_load_all(done.stdout) if item}

    objects = rendered("---\n" + FILE.replace("NAME", "charted"), "--set", "setup.options={--prune}")
    container = objects["Job", "setup"]["spec"]["template"]["spec"]["containers"][0]
    assert container["envFrom"] == [{"secretRef": {"name": "values"}}] and container["args"] == ["apply", "--prune"]
    (tmp_path / "more").mkdir()
    for item in objects["Job", "setup"]["spec"]["template"]["spec"]["volumes"][1]["configMap"]["items"]:
        assert re.fullmatch(r"[-.\w]+", item["key"])
        (tmp_path / item["path"]).write_text(objects["ConfigMap", "weir-setup"]["data"][item["key"]])
    done = enter(cluster, container["args"], tmp_path)
    assert done.returncode == 0, done.stderr
    assert cluster.json("weirctl", "stream", "describe", "charted")["retention_hours"] == 72
    assert rendered(FILE, "--set", "setup.options={--prune}")["Job", "setup"]["metadata"]["name"] != objects["Job", "setup"]["metadata"]["name"]
