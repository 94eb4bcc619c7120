#!/usr/bin/env python3
"""A team's member and a reader of one stream find nothing of another team in the console, which says what their own commands say.

All that is the other team's has "hush" in its name, and only that team has traffic.

usage: sight.py --bin DIR [--only CASE]"""
import json
import pathlib
import sys

import shop
from browser import Browser
from cluster import Cluster, alone, arguments_of, expect, run_all, wait_for, wait_until
from console_client import ROUTES, same
from console_client import Browser as Api
from harness import Administrator, Caller, tenants
from harness.two_sites import two_sites

SETUP = """team set {0} --prefix {0}- --shards 50
stream create {0}-orders --shards 1
stream create {0}-large --shards 1
consumer register {0}-orders {0}-fan
queue create {0}-dead
queue create {0}-jobs --dead-letter {0}-dead --receives 3
queue create {0}-orders/work
topic create {0}-news
topic subscribe {0}-news {0}-jobs
delivery target create {0}-lake --folder {1}
delivery create {0}-copy --stream {0}-orders --target {0}-lake"""
TABS = "", "/traffic", "/shards", "/consumers", "/access", "/settings"
PAGES = [*shop.EMPTY_PAGES.values(), "/cluster?process=broker-1", "/rejected?stream=shop-orders", *(f"/streams/shop-orders{tab}" for tab in TABS),
         "/consumers/shop-app", "/deliveries/shop-copy", "/queues/shop-jobs", "/topics/shop-news", "/sql/apps?app=shop-sql"]
RATES = "in_bytes_per_s", "in_records_per_s", "out_bytes_per_s", "out_records_per_s"
# These need the position of a record or message, or give no JSON.
NOT_FETCHED = {"GET /live", "GET /streams/:stream/export", "GET /streams/:stream/records/:shard/:sequence",
               "GET /streams/:stream/records/:shard/:sequence/download", "GET /queues/:queue/messages/:id"}


def build(cluster):
    for team in "shop", "hush":
        (lake := pathlib.Path(cluster.dir, f"{team}-lake")).mkdir()
        for line in SETUP.format(team, lake).splitlines():
            cluster.run("weirctl", *line.split())
        sql = shop.APPLICATION.replace("'orders'", f"'{team}-orders'").replace("'reviews'", f"'{team}-large'")
        cluster.run("weirctl", "sql", "create", f"{team}-sql", "-", stdin=sql)
        cluster.run("weir", "put", f"{team}-orders", stdin='{"id": 1, "total": 1}\n')
        cluster.run("weir", "consume", f"{team}-app", f"{team}-orders", "--from", "trim-horizon", "--count", "1")
    cluster.run("weirctl", "team", "set", "hush", "--shards", "1")
    cluster.run("weirctl", "team", "set", "shop", "--shards", str(cluster.json("weirctl", "team", "describe", "shop")["shards"]["used"]))


def person(cluster, name, grant):
    key = cluster.json("weirctl", "key", "create", name, "--allow", grant)
    return Caller(cluster, name, (key["access_key_id"], key["secret_access_key"]))


def api_of(caller):
    return Api(caller.cluster.env["WEIR_CONSOLE_URL"], caller.key)


def fetch_all(api, team):
    """The reply of every route that reads, about this team's resources, if it is allowed."""
    values = {"stream": f"{team}-orders", "app": f"{team}-app", "queue": f"{team}-jobs", "topic": f"{team}-news", "process": "controller-1",
              "shard": 0, "key": "k", "count": 10, "q": "s", "of": "cluster", "from": "trim-horizon", "who": "admin", "verb": "read",
              "resource": f"{team}-orders", "name": f"{team}-copy"}
    replies = {}
    for name, route in ROUTES.items():
        if route.method == "GET" and name not in NOT_FETCHED:
            wanted = [part[1:] for part in route.path.split("/") if part.startswith(":")] + [one.name for one in route.parameters if not one.optional]
            given = {one: values[one] for one in wanted} | ({"name": f"{team}-sql"} if "/sql/apps/:" in name else {})
            reply = api(name, (200, 400, 403, 404, 409), **given)
            if api.response.status == 200:
                replies[name] = json.dumps(reply)
    return replies


def subjects(health):
    return sorted((finding["code"], finding["subject"]["name"]) for finding in health["findings"])


def expect_same_health(caller, code):
    api, said = api_of(caller), []

    def agrees():
        said[:] = api("GET /health"), json.loads(caller.run("weirctl", "health", "--json", "--timeout", "20s", check=False).stdout)
        return subjects(said[0]) == subjects(said[1]) and code in dict(subjects(said[0]))
    wait_until(agrees, 90, lambda: f"the console and weirctl health of {caller.name}, waiting for {code}: {said}", every=1)
    expect("hush" not in json.dumps(said), f"{caller.name} is told {said}")


def expect_nothing_of_hush(page, caller):
    api = api_of(caller)
    own = fetch_all(api, "shop")
    expect("shop-orders" in own["GET /streams"], own["GET /streams"])
    same({name: reply for name, reply in own.items() if "hush" in reply}, {}, f"what {caller.name} finds")
    same([name for name in fetch_all(api, "hush") if ":" in name], [], f"what {caller.name} gets by asking for it")
    page.tolerate("status of 40[34]")
    page.sign_in_with(*caller.key)
    page.resize(1280, 800)
    for path in PAGES:
        page.go(path)
        expect("hush" not in page.text(), f"{path} shows {page.text()}")
        expect(page.js("document.documentElement.scrollWidth") <= 1280, f"{path} scrolls sideways")


def expect_no_traffic(cluster, caller):
    admin, api = Administrator(cluster), api_of(caller)
    operator, kinesis = api_of(admin), admin.kinesis
    with tenants.repeating(lambda: kinesis.put_record(StreamName="hush-large", PartitionKey="k", Data="x" * 10000)):
        operator.until(lambda reply: (reply["in_bytes_per_s"] or 0) > 5000, "GET /overview")
        totals, brokers = api("GET /overview"), api("GET /cluster")["brokers"]
        same([totals["in_bytes_per_s"], *(broker[rate] for broker in brokers for rate in RATES)], [0] + [None] * 12, "the rates")
    for of in "cluster", "stream/hush-large":
        expect(max(value or 0 for value in api("GET /history", of=of)["series"]["in_bytes_per_s"]) < 1000, f"the chart of {of} has the other's traffic")


def an_administrator_finds_both_teams(page):
    """The control of the next two."""
    api = api_of(Administrator(page.cluster))
    api.until(lambda reply: {("team_quota_near", "hush"), ("team_quota_near", "shop")} <= set(subjects(reply)), "GET /health")
    replies = fetch_all(api, "shop")
    lists = "health", "overview", "search", "cluster/shards", "events", "teams", "streams", "apps", "deliveries", "targets", "sql/apps", "queues", "topics"
    same([name for name in lists if "hush" not in replies[f"GET /{name}"]], [], "lists without the other team")
    expect(len([name for name in fetch_all(api, "hush") if ":" in name]) > 15, "few routes accept the test's parameters")
    page.go("/deliveries")
    page.see("hush-copy")
    expect("only what you may see" not in page.text(), page.text())


def a_member_sees_only_the_team(page):
    sam = person(page.cluster, "sam", "team:shop")
    expect_same_health(sam, "team_quota_near")
    expect_nothing_of_hush(page, sam)
    expect_no_traffic(page.cluster, sam)
    for listed, own in ((sam.sqs.list_queues(), "shop-jobs"), (sam.sns.list_topics(), "shop-news"), (sam.kinesis.list_queues(), "work"),
                        (sam.json("weir", "queue", "list"), "shop-orders/work"), (sam.json("weir", "topic", "list"), "shop-news")):
        expect(own in str(listed) and "hush" not in str(listed), f"sam lists {listed}")
    page.go("/queues")
    page.see_row("Queues", {"Name": "shop-jobs"})
    page.see("This list has only what you may see.")
    page.go("/")
    page.click("link", "Show shop")
    page.find("heading", "Usage")


def a_reader_sees_only_the_stream(page):
    ann = person(page.cluster, "ann", "read:shop-orders")
    expect_nothing_of_hush(page, ann)
    expect_no_traffic(page.cluster, ann)
    expect("team_quota_near" not in dict(subjects(api_of(ann)("GET /health"))), "she sees a team's quota")
    for path in "/deliveries", "/sql/apps", "/queues", "/topics":
        page.go(path)
        page.see("None that you may see.")
        expect(" yet." not in page.text(), f"{path} shows {page.text()}")


def a_publisher_can_publish(page):
    page.tolerate("status of 403")
    page.sign_in_with(*person(page.cluster, "pat", "publish:shop-news").key)
    page.go("/topics/shop-news")
    page.see("Not allowed")
    page.change("Publish", {"Message": "extra"})
    wait_for("the message", 30, lambda: "extra" in page.cluster.run("weir", "queue", "peek", "shop-jobs").stdout)


def findings_about_the_cluster_name_nobody_else(page):
    cluster = page.cluster
    people = person(cluster, "sue", "team:shop"), person(cluster, "ray", "read:shop-orders")
    cluster.local("kill", "broker-3")
    for caller in people:
        expect_same_health(caller, "broker_down")
    page.sign_in_with(*people[0].key)
    page.see("broker-3 is down", "region", "Health")
    expect("hush" not in page.text(), page.text())
    cluster.local("kill", "controller-1")
    page.tolerate("status of 503")
    page.see("weir-controller", "region", "Health")
    expect("hush" not in page.text(), page.text())


def a_finding_without_a_subject_names_only_the_own(bin_dir):
    with two_sites(bin_dir, console=True) as sites, Browser(sites.b) as page:
        a = sites.a
        sites.ctl(a, "archive set --no-all")
        sites.ctl(a, "team set shop --prefix shop-")
        for name in "shop-scratch", "hush-scratch":
            a.create(name, 1)
        admin, sam = Administrator(a), person(a, "sam", "team:shop")
        sites.wait_saved(a)
        sites.cut_power(a)
        sites.ctl(sites.b, "site takeover --accept-loss")
        sites.wait(sites.b, "health names them", lambda: "restored_empty" in sites.findings(sites.b))
        page.sign_in_with(*admin.key)
        page.see("hush-scratch", "region", "Health")
        page.sign_in_with(*sam.key)
        page.see("came back empty in the restore: 1 stream (shop-scratch)", "region", "Health")
        expect("hush" not in page.text(), page.text())


def main():
    arguments = arguments_of(__doc__, "--only")
    alone()
    with Cluster(arguments.bin, controllers=1, console=True, deliveries=1, analysts=1, archivists=0) as cluster, Browser(cluster) as page:
        build(cluster)
        cases = page.cases(an_administrator_finds_both_teams, a_member_sees_only_the_team, a_reader_sees_only_the_stream,
                           a_publisher_can_publish, findings_about_the_cluster_name_nobody_else)
        restore = a_finding_without_a_subject_names_only_the_own
        return run_all([*cases, (restore.__name__, lambda: restore(arguments.bin))], arguments.only)


if __name__ == "__main__":
    sys.exit(main())
