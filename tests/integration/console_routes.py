#!/usr/bin/env python3
"""Every route of the console's API: what it does for an administrator, and that the guards and the cluster keep others out.

usage: console_routes.py --bin DIR [--main] [--only TEXT]"""
import json
import os
import ssl
import sys
import time

from cluster import TREE, expect, patient, wait_for
from console_client import ROUTES, Browser, Live, console, console_command, run_cases, same

SQL = """CREATE INPUT s ("n" INTEGER) FROM STREAM 'payroll' FORMAT JSON START AT TRIM_HORIZON;
CREATE STREAM o (n INTEGER);
CREATE PUMP p AS INSERT INTO o SELECT STREAM "n" FROM s;
CREATE OUTPUT FROM o TO STREAM 'orders' FORMAT JSON;
"""
S = {"stream": "payroll"}


def reader(world, name, stream):
    key = world.user(name)
    world.weirctl("iam", "allow", name, "read", stream)
    return key


class Tour:
    """Sends each request as everyone who must not succeed, and then as the administrator. Ann may only read the stream `orders`;
    everything else has "payroll" in its name."""

    def __init__(self, world, read_only):
        self.admin, self.read_only = world.admin, Browser(read_only.url, world.root)
        self.ann = Browser(world.console.url, reader(world, "ann", "orders"))
        self.visited = set()

    def guards(self, name, /, **parameters):
        route = ROUTES[name]
        self.visited.add(name)
        changes = [{"Origin": "http://elsewhere.test"}, {"Sec-Fetch-Site": "same-site"}]
        if route.method != "GET":
            changes += [{"Origin": None}, {"Content-Type": "text/plain"}]
        if route.access != "PUBLIC":
            self.admin.but({"Cookie": None})(name, 401, **parameters)
            changes += [{"X-Weir-Csrf": None}, {"X-Weir-Csrf": self.ann.headers["X-Weir-Csrf"]}] * (route.method != "GET")
        for change in changes:
            same(self.admin.but(change)(name, 403, **parameters)["code"], "forbidden", f"{name} with {change}")
        if route.access == "CHANGE":
            same(self.read_only(name, 403, **parameters)["code"], "read_only", name)

    def __call__(self, name, holds=None, /, ann=403, expects=200, **parameters):
        self.guards(name, **parameters)

        def as_ann():
            reply = str(self.ann(name, ann, **parameters))
            expect("salary" not in reply and ("payroll" not in reply or "payroll" in str(parameters)), f"{name} tells Ann: {reply}")
        if ROUTES[name].method == "GET":
            reply = self.admin.until(holds or bool, name, **parameters)
            as_ann()
        else:
            as_ann()
            reply = self.admin(name, expects, **parameters)
            expect(not holds or holds(reply), f"{name}: {reply}")
        return reply


def has(text):
    return lambda reply: text in str(reply)


def tour_streams(world, t):
    t("POST /streams", lambda r: r["command"] == "weirctl stream create payroll --shards 2", name="payroll", shards=2)
    put = t("POST /streams/:stream/records", **S, id="1", partition_key="salary", data='{"n": 1, "salary": "high"}')
    at = {**S, "shard": put["shard"], "sequence": put["sequence_number"]}
    t("GET /streams/:stream/records", has(put["sequence_number"]), **S)
    t("GET /streams/:stream/records/:shard/:sequence", has("salary"), **at)
    t("GET /streams/:stream/records/:shard/:sequence/download", has("high"), **at)
    t("GET /streams/:stream/export", has("high"), **S, format="jsonl")
    t("GET /streams/:stream/timeline", lambda r: sum(r["counts"]) == 1, **S)
    t("GET /streams/:stream/locate", lambda r: r["shards"] == [put["shard"]], **S, key="salary")
    t("GET /streams/:stream/hot-keys", **S, shard=0)
    t("PUT /streams/:stream", ann=(403, 404), **S, retention="48h", write_bytes="4MiB", retention_size="none",
      record_size="2MiB", encryption="alias/aws/kinesis")
    t("PUT /streams/:stream/tags", **S, key="team", value="a b")
    wanted = {"retention_hours": 48, "tags": [{"key": "team", "value": "a b"}], "records": 1}
    t("GET /streams/:stream", lambda r: r == r | wanted and r["limits"]["write_bytes"] == 4 << 20 and r["settings"]["record-size"] == "2MiB", **S)
    t("DELETE /streams/:stream/tags", **S, key="team")
    t("PUT /streams/:stream", ann=(403, 404), **S, encryption="none")
    t("POST /streams/:stream/split", **S, shard=0)
    t("POST /streams/:stream/merge", **S, shard=2, neighbour=3)
    t("POST /streams/:stream/move-leader", **S, shard=4, broker="broker-3")
    t("GET /streams/:stream/shards/:shard", lambda r: r["leader"] == "broker-3" and len(r["replicas"]) == 3, **S, shard=4)
    t("GET /streams/:stream/shards", lambda r: [one["parents"] for one in r["shards"]] == [[], [], [0], [0], [2, 3]], **S)
    t("POST /streams/:stream/reshard", **S, shards=1)
    t("GET /streams", lambda r: [(one["state"], one["shard_count"]) for one in r["streams"]] == [("ACTIVE", 1)], ann=200, q="PAY")
    t("PUT /streams/:stream/kafka", **S, state="on")
    t("GET /streams/:stream", lambda r: r["kafka"] == "on", **S)
    t("PUT /streams/:stream/kafka", **S, state="off")


def tour_consumers(world, t):
    app = {"app": "payroll-app"}
    world.cluster.run("weir", "consume", "payroll-app", "payroll", "--count", "1")
    world.weirctl("consumer", "register", "payroll", "payroll-fan")
    t("GET /apps/:app/reset", lambda r: (r["repeated"], r["skipped"]) == (1, 0), **app, from_="1h")
    t("POST /apps/:app/reset", **app, from_="trim-horizon")
    t("POST /apps/:app/skip", **app, shard=next(one["shard"] for one in t.admin("GET /apps/:app", **app)["leases"] if one["lag_records"]))
    t("DELETE /apps/:app/streams/:stream", **app, **S)
    t("POST /apps/:app/undo", **app)
    world.weirctl("app", "reset", "payroll-app", "--from", "trim-horizon")
    t("GET /apps/:app", lambda r: r["lag_records"] == 1 and any(one["next_sequence_number"] for one in r["leases"]), **app)
    t("GET /apps", lambda r: [(a["kind"], a["lag_records"]) for a in r["applications"]] == [("weir", 1), ("fan-out", None)], ann=200)
    t("GET /health", has("application payroll-app is not reading"), ann=200)
    t("GET /overview", lambda r: r["lag_app"] == "payroll-app", ann=200)
    for of in ("stream/payroll", "app/payroll-app"):
        t("GET /history", lambda r: any(map(any, r["series"].values())), ann=200, of=of)
        same({value for series in t.ann("GET /history", of=of)["series"].values() for value in series}, {None}, "Ann's series")
        t("GET /history", ann=(403, 404), of=of, range="24h")
    t("DELETE /streams/:stream/consumers/:name", **S, name="payroll-fan")


def tour_deliveries(world, t):
    lake, name = os.path.join(world.cluster.dir, "lake"), {"name": "payroll-copy"}
    os.mkdir(lake)
    made = t("POST /targets", name="payroll-hook", http="http://127.0.0.1:9/", password="hunter2")
    expect("hunter2" not in str([made, t("GET /targets", has("payroll-hook"), ann=(200, 403))]), "a secret can be read")
    t.admin("POST /targets", name="payroll-lake", folder=world.cluster.dir)
    t("PUT /targets/:name", name="payroll-lake", folder=lake)
    t("GET /streams/:stream/object-name", lambda r: r["object"].startswith("high/d-1-") and r["object"].endswith(".gz"), **S, name="d",
      partition="s=.salary", prefix="!{partitionKeyFromQuery:s}/", compression="gzip", time_zone="Europe/Berlin")
    t("POST /deliveries", **name, **S, target="payroll-lake", interval="1s")
    t("GET /deliveries", lambda r: r["deliveries"][0]["report"].get("records") == 1, ann=(200, 403))
    t("POST /deliveries/:name/test", **name)
    t("POST /deliveries/:name/redrive", **name)
    t("PUT /deliveries/:name", **name, prefix="it's/")
    t("POST /deliveries/:name/pause", **name)
    t("GET /deliveries/:name", lambda r: (r["state"], r["definition"]["prefix"]) == ("paused", "it's/"), **name)
    t("POST /deliveries/:name/rewind", **name, from_="latest")
    t("POST /deliveries/:name/resume", lambda r: not r["result"]["paused"], **name)
    same(t.admin("GET /streams/:stream", **S)["deliveries"], ["payroll-copy"], "the stream's deliveries")
    t.admin("POST /targets", name="payroll-gone", folder=f"{lake}/missing")
    t.admin("POST /deliveries", name="payroll-stuck", **S, target="payroll-gone", interval="1s")
    t("GET /health", has("delivery payroll-stuck is failing"), ann=200)
    t.admin("POST /deliveries/:name/pause", name="payroll-stuck")
    t.admin.until(lambda reply: "delivery_failing" not in str(reply), "GET /health")
    t.admin("DELETE /deliveries/:name", name="payroll-stuck")


def tour_sql(world, t):
    name = {"name": "payroll-sql"}
    t("GET /streams/:stream/columns", has("salary"), ann=(403, 404), **S)
    t("POST /sql/check", lambda r: r["messages"][0]["line"] == 2, ann=200, sql='SELECT STREAM\nsalery FROM "payroll"')
    t("POST /sql/apps", ann=(403, 404, 409), **name, sql=SQL)
    t("GET /sql/apps", has("RUNNING"), ann=(200, 403))
    t("PUT /sql/apps/:name", **name, sql=SQL + "-- changed\n")
    t("GET /sql/apps/:name/text", has("-- changed"), **name)
    t("POST /sql/apps/:name/stop", **name)
    t("GET /sql/apps/:name", has("STOPPED"), **name)
    t("POST /sql/apps/:name/start", **name)


def tour_live(world, t):
    t.guards("GET /live")
    with Live(t.admin) as live, Live(t.ann) as anns, Live(t.read_only) as read_only:
        query = {"sql": 'SELECT STREAM * FROM "payroll"', "until_now": True}
        for kind, event, parameters in (("tails", "records", {**S, "from_ms": 1}), ("searches", "records", S), ("queries", "rows", query)):
            t(f"POST /live/:live/{kind}", ann=404, live=live.id, watch=kind, **parameters)
            expect("salary" in str(live.wait(event, kind)), f"{kind} found nothing")
        t("DELETE /live/:live/watches/:watch", ann=200, live=live.id, watch="tails")
        same(live.wait("end", "tails")["reason"], "stopped", "the end of the tail")
        expect("payroll" in str(live.wait("tick")) and "payroll" not in str(anns.wait("tick")), "ticks are not cut to the user")
        for kind in ("tails", "searches"):
            anns.start(kind, expects=403, **S)
        for sql in (query["sql"], SQL):
            rows, end = anns.finish("queries", sql=sql, until_now=True)
            same((rows, end["reason"]), ([], "error"), "Ann's query")
        expect("not allowed here" in str(read_only.finish("queries", sql=SQL, until_now=True)), "a read-only console writes by SQL")


def tour_queues(world, t):
    queue, dead = {"queue": "payroll-jobs"}, {"queue": "payroll-dead"}
    t.admin("POST /queues", name="payroll-dead")
    t("POST /queues", name="payroll-jobs", dead_letter="payroll-dead", receives=3)
    t("PUT /queues/:queue", **queue, visibility="2m")
    sent = t("POST /queues/:queue/messages", **queue, body="salary\nslip", attributes={"a": "b"})
    t("GET /queues/:queue/messages", lambda r: r["items"][0]["body"] == "salary\nslip", **queue, count=5)
    t("GET /queues/:queue/messages/:id", lambda r: r["receive_count"] == 0 and "a" in r["attributes"], **queue, id=sent["id"])
    t("GET /queues", lambda r: [one["visible"] for one in r["queues"]] == [0, 1], ann=(200, 403))
    world.cluster.run("weir", "queue", "receive", "payroll-jobs", "--delete")
    t("GET /queues/:queue/replay", lambda r: r["total"] == 1, **queue, since="10m")
    t("POST /queues/:queue/replay", lambda r: r["result"]["replayed"] == 1, **queue, since="10m")
    t("POST /queues/:queue/purge", **queue)
    t("GET /queues/:queue", lambda r: (r["visibility_s"], r["visible"]) == (120, 0), **queue)
    world.cluster.run("weir", "queue", "send", "payroll-dead", stdin="x\n" * 200)
    t("POST /queues/:queue/redrive", **dead, to="payroll-jobs", rate=1, no_wait=True)
    t("DELETE /queues/:queue/redrive", **dead)
    t("GET /queues/:queue", has("CANCEL"), **dead)


def tour_topics(world, t):
    topic, sns = {"topic": "payroll-news"}, world.client("sns")
    arn = sns.create_topic(Name="payroll-news")["TopicArn"]
    sns.subscribe(TopicArn=arn, Protocol="sqs", Endpoint=arn.replace("sns", "sqs").replace("news", "jobs"),
                  Attributes={"FilterPolicy": '{"salary": [{"numeric": [">", 5]}]}'})
    t("GET /topics", has("payroll-news"), ann=(200, 403))
    t("GET /topics/:topic", lambda r: r["confirmed"] == 1 and "numeric" in r["subscriptions"][0]["filter"], **topic)
    passed = [t("POST /topics/:topic/match", **topic, message="m", attributes={"salary": n})["passed"] for n in (5, 6)]
    same(passed, [0, 1], "subscriptions whose filter is passed")
    sent = t("POST /topics/:topic/publish", lambda r: len(r["id"]) == 36, **topic, message="a&b=c", attributes={"salary": 6})
    t.admin.until(has(sent["id"]), "GET /queues/:queue/messages", queue="payroll-jobs", count=1, match="a&b=c")
    t.admin("POST /topics/:topic/publish", 404, topic="none", message="m")
    t("POST /topics/:topic/replay", **topic, subscription="payroll-jobs", from_="trim-horizon")
    t("GET /history", lambda r: any(r["series"]["published"]) and any(r["series"]["delivered"]), of="topic/payroll-news")
    t("GET /history", lambda r: any(r["series"]["sent"]), of="queue/payroll-jobs", range="24h")
    t("POST /topics", name="payroll-old", archive_days=7)
    made = t("POST /topics/:topic/subscriptions", topic="payroll-old", endpoint="payroll-jobs", raw=True)
    t("PUT /topics/:topic/subscriptions/:id", topic="payroll-old", id=made["result"]["arn"][-36:], unset="raw")
    t("DELETE /topics/:topic/subscriptions/:id", topic="payroll-old", id=made["result"]["arn"][-36:])
    t("DELETE /topics/:topic", topic="payroll-old", with_archive=True)


def tour_access(world, t):
    who, grant = {"who": "clerk"}, {"verb": "put", "resource": "payroll"}
    t("POST /keys", name="shipper", allow="read:orders", app="shipping")
    expect("application/shipping" in world.weirctl("iam", "show", "shipper").stdout, "the key's user lacks its grant")
    key = t("POST /keys", name="clerk")["result"]
    t("POST /identities/:who/allow", **who, **grant)
    t("GET /identities/:who", has("payroll"), **who)
    t("GET /identities/:who/explain", has("'allowed'"), **who, **grant)
    t("GET /streams/:stream/access", lambda r: {**who, "put": True, "read": False, "manage": False} in r["identities"], **S)
    t("POST /identities/:who/revoke", **who, **grant)
    t("POST /identities/:who/attach", **who, policy="WeirViewer")
    t("GET /identities", has("WeirViewer"))
    viewer = Browser(world.console.url, (key["access_key_id"], key["secret_access_key"]))
    viewer("GET /streams/:stream/shards", **S)
    same(viewer("GET /streams/:stream/records", 403, **S)["needs"]["action"][:11], "kinesis:Get", "what a viewer lacks")
    viewer("GET /streams/:stream/hot-keys", 403, **S, shard=5)
    t("POST /identities/:who/detach", **who, policy="WeirViewer")
    viewer.until(lambda r: r["verdict"] == "unknown" and not r["findings"], "GET /health")
    viewer.until(lambda r: not r["streams"], "GET /streams")
    viewer("GET /cluster", 403)
    t("GET /policy-findings")
    t("GET /denials", has("user/ann"))
    t("POST /iam/:operation", has("group/team"), operation="CreateGroup", parameters={"GroupName": "team"})
    t.read_only("POST /iam/:operation", operation="ListGroups")
    t.read_only("POST /iam/:operation", 403, operation="DeleteGroup", parameters={"GroupName": "team"})
    t.read_only("POST /iam/:operation", 400, operation="ListGroups", parameters={"Action": "DeleteGroup", "GroupName": "team"})
    t("GET /keys", lambda r: key["access_key_id"] in str(r) and key["secret_access_key"] not in str(r), ann=(200, 403))
    for name in ("POST /keys/:key/disable", "POST /keys/:key/enable", "DELETE /keys/:key"):
        t(name, key=key["access_key_id"])
    t("DELETE /identities/:who", who="group/team")
    checks = [{"action": "kinesis:GetRecords", "resource": f"stream/{name}"} for name in ("orders", "payroll")]
    t("POST /may", lambda r: r["allowed"] == [True, True], ann=200, checks=checks)
    same(t.ann("POST /may", checks=checks)["allowed"], [True, False], "what Ann may")


def tour_cluster(world, t):
    t("GET /search", lambda r: {one["kind"] for one in r["results"]} == {"stream", "app", "delivery", "sql", "queue", "topic"},
      ann=200, q="pay")
    t("GET /cluster", lambda r: [one["state"] for one in r["brokers"]] == ["up"] * 3, ann=200)
    t("GET /cluster/shards", has("payroll"), ann=200)
    t("GET /events", has("payroll"), ann=(200, 403), limit=200)
    t("GET /usage", has("payroll"), **{"from": "1d"})
    world.weirctl("team", "set", "accounts", "--prefix", "accounts-")
    t("GET /teams", has("accounts-"), ann=200)
    t("GET /processes/:process/log", lambda r: r["lines"], process="broker-1")
    # Three brokers cannot spare one, and the cluster says so.
    t("POST /brokers/:broker/drain", has("broker"), expects=409, broker="broker-1")
    t("POST /brokers/:broker/replace", has("broker"), expects=(400, 409), broker="broker-1")
    t("POST /brokers/:broker/undrain", broker="broker-1")
    for name in ("POST /rebalance", "DELETE /rebalance", "POST /cluster/balance-leaders", "POST /cluster/consent-failover"):
        t(name)


def tour_archive(world, t):
    t("GET /archive", lambda r: (r["target"], r["loss_ms"], r["disks_last_ms"]) == (None, None, None), ann=200)
    store = os.path.join(world.cluster.dir, "cold")
    os.mkdir(store)
    world.weirctl("delivery", "target", "create", "cold", "--folder", store)
    world.weirctl("archive", "set", "--target", "cold", "--lag", "1s", "--no-all")
    t("GET /archive", lambda r: "payroll" in r["unprotected"] and (r["role"], r["standbys"]) == ("primary", []), ann=200)
    same("payroll" in t.ann("GET /archive")["unprotected"], False, "whether Ann sees another's stream among the unprotected")
    for stream in ("payroll", "orders"):
        world.weirctl("stream", "archive", stream, "--local", "5s", "--allow-clear")
    t("GET /archive", lambda r: r["streams"] == 2 and r["loss_ms"] is not None and r["stream"]["bytes"] > 0, ann=200, **S)
    hers = t.ann("GET /archive", **S)
    same((hers["streams"], "stream" in hers), (1, False), "what Ann sees of the archive")
    same(t.ann("GET /archive", stream="orders")["stream"]["local_ms"], 5000, "her own stream")
    Browser(world.console.url, world.user("nobody"))("GET /archive", 403)


def tour_end(world, t):
    t("GET /rejected", lambda r: r["items"] == [], ann=(403, 404), delivery="payroll-copy", count=1)
    for action in "retry", "dismiss":  # tests/browser/rejected.py has records
        t(f"POST /rejected/{action}", ann=(403, 404), delivery="payroll-copy")
    t("DELETE /sql/apps/:name", name="payroll-sql")
    t("DELETE /deliveries/:name", name="payroll-copy")
    t("DELETE /targets/:name", name="payroll-lake")
    t("DELETE /queues/:queue", queue="payroll-jobs")
    t("DELETE /apps/:app", app="payroll-app")
    t("DELETE /streams/:stream", **S)
    t("GET /session", lambda r: r["features"] == {"queues": True, "topics": True}, ann=200)
    stranger = Browser(world.console.url)
    same(stranger("GET /sso")["issuer"], None, "the provider")
    stranger("POST /sso", 404)
    stranger("POST /session", 404, flow="a", state="b", code="c")
    for name in ("POST /session", "GET /sso", "POST /sso", "POST /links", "DELETE /session"):
        t.guards(name)


def every_route(world):
    world.cluster.create("orders", 1)
    with console(world.cluster, "--read-only") as read_only:
        tour = Tour(world, read_only)
        for part in (tour_streams, tour_consumers, tour_deliveries, tour_sql, tour_live, tour_queues, tour_topics, tour_access,
                     tour_cluster, tour_archive, tour_end):
            part(world, tour)
    same(set(ROUTES) - tour.visited, set(), "routes without a case")
    return f"{len(ROUTES)} routes"


def generated_files_are_current(world):
    world.cluster.run(os.path.join(TREE, "scripts/console_api.py"), "--check")


def a_disabled_key_ends_its_tail(world):
    world.cluster.create("watched", 1)
    key = reader(world, "bob", "watched")
    bob = Browser(world.console.url, key)
    with Live(bob) as live:
        tail = live.start("tails", stream="watched")
        world.cluster.run("weir", "put", "watched", stdin="x\n")
        live.wait("records", tail)
        bob("POST /streams/:stream/records", 403, stream="watched", id="1", partition_key="k", data="x")
        world.weirctl("key", "disable", key[0])
        began = time.monotonic()
        wait_for("the tail and the session end", 2, lambda: live.events("end", tail) and live.events("bye"))
        took = time.monotonic() - began
    bob("GET /streams", 401)
    wait_for("the audit log names the user and the console", 15,
             lambda: "console-1" in world.weirctl("audit", "--name", "bob", "--json").stdout)
    return f"after {took:.1f} s"


def signing_in(world):
    browser, (key, secret) = Browser(world.console.url), world.root
    same(browser.raw("GET", "/api/v1/session?optional=true"), (204, b""), "without a session")
    url, code = browser("POST /links", access_key_id=key, secret_access_key=secret)["url"].split("/#login=")
    same((url, browser.sign_in(code=code)["user"]), (browser.url, "admin"), "the link")
    expect("HttpOnly; SameSite=Strict" in browser.response.getheader("Set-Cookie"), "the cookie lacks attributes")
    browser("POST /session", 401, code=code)
    before = browser.but({})
    trust = {"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": browser("GET /session")["arn"]}}
    world.client("iam").create_role(RoleName="idle", AssumeRolePolicyDocument=json.dumps({"Version": "2012-10-17", "Statement": [trust]}))
    same(browser.sign_in(access_key_id=key, secret_access_key=secret, role="idle")["user"], "idle/admin", "with a role")
    before("GET /session", 401)
    browser("POST /streams", 403, name="by-role")
    arn = world.client("iam").create_role(RoleName="nested", Path="/team/a/", AssumeRolePolicyDocument=json.dumps(
        {"Version": "2012-10-17", "Statement": [trust]}))["Role"]["Arn"]
    for role in "nested", "role/nested", "team/a/nested", "/team/a/nested", arn:
        same(browser.sign_in(access_key_id=key, secret_access_key=secret, role=role)["user"], "nested/admin", role)
    world.client("iam").put_role_policy(RoleName="nested", PolicyName="team", PolicyDocument=json.dumps(
        {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "iam:*", "Resource": "arn:aws:iam::*:role/team/*"}]}))
    checks = [{"action": "iam:PutRolePolicy", "resource": arn.replace("team/a/nested", name)} for name in ("nested", "idle")]
    browser.until(lambda reply: reply["allowed"] == [True, False], "POST /may", checks=checks)
    denial = Browser(browser.url)("POST /session", 403, access_key_id=key, secret_access_key=secret, role="absent")
    expect("PATH/NAME" in denial["message"], str(denial))
    browser("DELETE /session")
    browser("GET /session", 401)
    temporary = world.cluster.json("weirctl", "key", "session")
    Browser(browser.url, [temporary[name] for name in ("AccessKeyId", "SecretAccessKey", "SessionToken")])("GET /streams")
    expect(secret not in world.console.log() and code not in world.console.log(), "the log has a secret")


def headers_and_hosts(world):
    admin = world.admin
    for path, status, cache in (("/streams/x", 200, "no-cache"), ("/api/v1/health", 200, "no-store"), ("/assets/no.js", 404, "no-store")):
        same((admin.raw("GET", path)[0], admin.response.getheader("Cache-Control")), (status, cache), path)
        headers = str(admin.response.getheaders())
        expect("default-src 'none'" in headers and "nosniff" in headers and "Access-Control" not in headers, headers)
        same(admin.but({"Host": "rebound.test"}).raw("GET", path)[0], 421, "another host")
    same(admin.but({"Accept-Encoding": None}).raw("GET", "/"), admin.raw("GET", "/"), "the page without gzip")
    certs = os.path.join(world.cluster.dir, "certs")
    for options, says in ((["--listen", "0.0.0.0:7380"], "trusted-proxies"), (["--public-url", "http://console.test"], "must be https"),
                          (["--cert-file", f"{certs}/admin.crt", "--key-file", f"{certs}/admin.key"], "role console")):
        said = world.cluster.run(*console_command(world.cluster, *options), check=False, timeout=20)
        expect(said.returncode == 1 and says in said.stderr, str(said))


def behind_a_proxy_over_tls(world):
    pem = os.path.join(world.cluster.dir, "browser")
    world.cluster.run("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=console", "-addext",
                      "subjectAltName=IP:127.0.0.1", "-keyout", f"{pem}.key", "-out", f"{pem}.crt")
    key = world.user("office")
    statement = {"Effect": "Allow", "Action": "*", "Resource": "*", "Condition": {"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}}}
    world.client("iam").put_user_policy(UserName="office", PolicyName="p",
                                        PolicyDocument=json.dumps({"Version": "2012-10-17", "Statement": [statement]}))
    Browser(world.console.url, key, headers={"X-Forwarded-For": "192.0.2.1"})("GET /cluster", 403)
    with console(world.cluster, "--console-cert-file", f"{pem}.crt", "--console-key-file", f"{pem}.key",
                 "--trusted-proxies", "127.0.0.1") as process:
        def browser_at(address, key=None):
            return Browser(process.url, key, ssl.create_default_context(cafile=f"{pem}.crt"), {"X-Forwarded-For": address})
        guesser = browser_at("198.51.100.9")
        guesses = [(key[0], "x" * 40), ("A" * len(key[0]), key[1])] * 5
        replies = {str(guesser("POST /session", 401, access_key_id=a, secret_access_key=b)) for a, b in guesses}
        same(len(replies), 1, "different replies to wrong guesses")
        guesser("POST /session", 429, access_key_id=key[0], secret_access_key=key[1])
        for address, status in (("192.0.2.1", 200), ("192.0.2.1, 198.51.100.1", 403)):
            browser = browser_at(address, key)
            cookie = browser.response.getheader("Set-Cookie")
            expect(cookie.startswith("__Host-weir=") and "; Secure" in cookie, cookie)
            browser("GET /cluster", status)
            browser("GET /identities", status)


def sessions_expire(world):
    with console(world.cluster, "--session-idle", f"{patient(3):.0f}s", "--session-life", f"{patient(8):.0f}s") as process:
        hidden, busy = Browser(process.url, world.root), Browser(process.url, world.root)
        wait_for("the idle one ends", 6, lambda: busy("GET /session") and "code" in hidden("GET /health", (200, 401)))
        wait_for("the busy one ends", 8, lambda: "code" in busy("GET /session", (200, 401)))


def limits_on_greed(world):
    world.cluster.create("popular", 1)
    world.cluster.run("weir", "put", "popular", stdin='{"n": 1}\n')
    query = {"sql": 'SELECT STREAM * FROM "popular"'}
    with console(world.cluster) as process:
        browsers = [Browser(process.url, world.root) for _ in range(65)]
        browsers[0]("GET /session", 401)
        second, third = world.user("second"), world.user("third")
        for name in ("second", "third"):
            world.weirctl("iam", "attach", name, "WeirFullAccess")
        others = [Browser(process.url, key) for key in (second, second, third)]
        browsers[3]("GET /session", 401)
        lives = [Live(browser) for browser in (*browsers[4:6], *others, browsers[6])]
        tails = [lives[0].start("tails", stream="popular") for _ in range(4)]
        lives[0].start("searches", expects=429, stream="popular")
        lives[0].stop(tails[0])
        lives[0].start("searches", stream="popular")
        for live in lives[:4]:
            for status in (200, 200, 429):
                live.start("queries", expects=status, **query)
            if live is lives[1]:
                lives[5].start("queries", expects=429, **query)
        lives[4].start("queries", expects=429, **query)
        lives[1].__exit__()
        others[2].until(lambda r: "code" not in r, "POST /live/:live/queries", expects=(200, 429), live=lives[4].id, watch="w", **query)
        # The console is stopped with all of these running.


if __name__ == "__main__":
    MAIN = (generated_files_are_current, signing_in, headers_and_hosts, a_disabled_key_ends_its_tail)
    sys.exit(run_cases(__doc__, (*MAIN, every_route, behind_a_proxy_over_tls, sessions_expire, limits_on_greed), MAIN, controllers=1))
