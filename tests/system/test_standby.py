"""A standby follows the archive, takes over, runs drills, and a replaced site becomes the standby."""
import glob

import pytest
from harness.two_sites import two_sites

TAKEOVER = "site takeover --accept-loss"


@pytest.fixture
def sites(request, bin_dir):
    marker = request.node.get_closest_marker("cluster")
    with two_sites(bin_dir, **(marker.kwargs if marker else {})) as made:
        yield made


def put(site, stream, *lines, check=True):
    return site.run("weir", "put", stream, "--give-up", "30s" if check else "3s", stdin="".join(f"{line}\n" for line in lines), check=check)


def get(site, stream):
    return site.run("weir", "get", stream, check=False).stdout.split()


def fill(sites):
    sites.a.create("orders", 2)
    sites.ctl(sites.a, "stream encrypt orders --key alias/aws/kinesis")
    put(sites.a, "orders", "one", "two")
    sites.a.run("weir", "queue", "create", "jobs")
    sites.a.run("weir", "queue", "send", "jobs", stdin="job\n")
    sites.wait_saved(sites.a)


def test_a_standby_takes_over_and_the_old_site_becomes_the_standby(sites):
    a, b = sites.a, sites.b
    fill(sites)
    assert "standby" in sites.ctl(b, "stream create other --timeout 2s", check=False).stderr
    other, = sites.wait(a, "the primary sees its standby", lambda: [site for site in sites.status(a)["sites"] if site["is_ready"]])
    assert (other["name"], other["followed_line"]) == ("b", sites.status(a)["line"])
    for site in a, b:
        sites.wait(site, "it is healthy", lambda site=site: not sites.findings(site))
    assert "--accept-loss" in sites.ctl(b, "site takeover", check=False).stderr
    assert "archive of its own" in sites.ctl(a, "site follow", check=False).stderr
    assert not sites.objects("^claims/")

    a.local("term", "archivist-1")
    put(a, "orders", "unsaved")
    sites.cut_power(a)
    pids = [b.pid(name) for name in sites.processes(b)]
    assert "primary" in sites.ctl(b, TAKEOVER).stdout
    put(b, "orders", "three")
    assert sorted(get(b, "orders")) == ["one", "three", "two"]
    assert "job" in b.run("weir", "queue", "receive", "jobs").stdout
    assert [b.pid(name) for name in sites.processes(b)] == pids
    sites.ctl(b, TAKEOVER)
    assert "three" in get(b, "orders")

    sites.start(a)
    assert put(a, "orders", "stray", check=False).returncode != 0
    sites.wait_role(a, "replaced")
    assert sites.wait(a, "its loss is counted", lambda: a.json("weirctl", "site", "lost"))["records"] == 1
    assert "1 record and 0 messages" in sites.ctl(a, "site follow", check=False).stderr
    assert "unsaved" in get(a, "orders")
    sites.ctl(a, "site follow --discard")
    assert sites.status(a)["standby"]["followed_line"] == sites.status(b)["line"]
    assert glob.glob(f"{a.dir}/broker-1/data/set-aside-*/shards/*")
    sites.wait(b, "the new primary sees its standby", lambda: [site["name"] for site in sites.status(b)["sites"] if site["is_ready"]] == ["a"])

    sites.wait_saved(b)
    sites.ctl(a, TAKEOVER)  # beside a primary that still runs
    sites.wait_role(b, "replaced")
    assert sorted(get(a, "orders")) == ["one", "three", "two"]
    sites.wait(b, "its loss is counted", lambda: b.json("weirctl", "site", "lost"))
    sites.ctl(b, "site follow")
    assert sites.status(b)["role"] == "standby"
    for site in a, b:
        sites.wait(site, "it is healthy", lambda site=site: not sites.findings(site))
