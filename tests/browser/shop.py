"""A web shop's streams, consumers, deliveries, queues and users on a real cluster, with traffic: something for every page to show."""
import contextlib
import hashlib
import json
import math
import os
import random
import shlex
import subprocess
import threading
import time
import urllib.parse

QUERY = """SELECT STREAM country, COUNT(*) AS orders, MAX(total) AS largest
FROM orders
GROUP BY country, STEP(orders.ROWTIME BY INTERVAL '10' SECOND)"""

APPLICATION = """CREATE INPUT orders ("id" BIGINT, "total" DOUBLE) FROM STREAM 'orders' FORMAT JSON;
CREATE VIEW large_orders AS SELECT STREAM "id", "total" FROM orders WHERE "total" > 230;
CREATE OUTPUT FROM large_orders TO STREAM 'reviews' FORMAT JSON;
"""

SETUP = """weirctl stream create orders --shards 2 --retention 7d
weirctl stream create page-views --shards 4
weirctl stream create payments --shards 2
weirctl stream create inventory --shards 1
weirctl stream create reviews --shards 1
weirctl stream create returns --shards 1
weirctl stream limits orders --write-records 60
weirctl stream tag orders team=checkout
weirctl delivery target create lake --folder {lake}
weirctl delivery create orders-archive --stream orders --target lake --compression gzip --interval 10s --prefix orders/
weirctl delivery create payments-archive --stream payments --target lake --interval 10s
weir queue create emails-failed
weir queue create emails --dead-letter emails-failed --receives 5
weir queue create invoices
weirctl key create --name on-call --policy WeirOperator"""

LISTS = ("map", "streams", "queues", "topics", "consumers", "deliveries", "sql", "sql/apps", "cluster", "access", "access/keys",
         "access/denials", "events", "usage")
# Addresses by name.
EMPTY_PAGES = {"overview": "/"} | {path.replace("/", "-"): f"/{path}" for path in LISTS}
PAGES = EMPTY_PAGES | {f"stream-{tab}": f"/streams/orders/{tab}" for tab in ("traffic", "shards", "consumers", "access", "settings")} | {
    "records": "/streams/orders", "records-none": "/streams/returns", "records-no-match": "/streams/payments?match=refund&from=1h",
    "consumer": "/consumers/billing", "delivery": "/deliveries/orders-archive", "queue": "/queues/emails", "topic": "/topics/order-events",
    "broker": "/cluster?process=broker-1", "user": "/access?who=checkout", "sql-app": "/sql/apps?app=large-orders",
    "explain": "/access/explain?who=checkout&verb=read&resource=orders"}


def call_aws(cluster, service, *options, key=None):
    env = cluster.env
    user = ":".join(key or (env["AWS_ACCESS_KEY_ID"], env["AWS_SECRET_ACCESS_KEY"]))
    return cluster.run("curl", "-sS", "--max-time", "60", "--cacert", env["AWS_CA_BUNDLE"], "--aws-sigv4", f"aws:amz:{env['AWS_REGION']}:{service}",
                       "--user", user, *options, env["WEIR_KINESIS_ENDPOINT"] + "/").stdout


def create_user(cluster, name, verb, stream):
    """Returns the ID and the secret of its key."""
    key = cluster.json("weirctl", "key", "create", "--name", name, "--no-policy")
    cluster.run("weirctl", "iam", "allow", name, verb, stream)
    return key["access_key_id"], key["secret_access_key"]


def create_topic(cluster, name, filters_by_queue):
    def sns(**parameters):
        call_aws(cluster, "sns", "--fail-with-body", "-d", urllib.parse.urlencode(parameters))
    place = f"{cluster.env['AWS_REGION']}:000000000000"
    sns(Action="CreateTopic", Name=name)
    for queue, policy in filters_by_queue.items():
        attributes = {"Attributes.entry.1.key": "FilterPolicy", "Attributes.entry.1.value": json.dumps(policy)} if policy else {}
        sns(Action="Subscribe", TopicArn=f"arn:aws:sns:{place}:{name}", Protocol="sqs", Endpoint=f"arn:aws:sqs:{place}:{queue}", **attributes)


def build(cluster):
    lake = os.path.join(cluster.dir, "lake")
    os.makedirs(lake, exist_ok=True)
    for line in SETUP.format(lake=shlex.quote(lake)).splitlines():
        cluster.run(*shlex.split(line))
    cluster.run("weirctl", "sql", "create", "large-orders", "-", stdin=APPLICATION)
    mails = [json.dumps({"template": "receipt", "to": f"customer-{n * 37}@example.com", "order": 48200 + n}) for n in range(1, 13)]
    cluster.run("weir", "queue", "send", "emails", "--attribute", "source=checkout", stdin="\n".join(mails))
    create_topic(cluster, "order-events", {"emails": None, "invoices": {"status": ["paid"]}})
    denied = urllib.parse.urlencode({"Action": "CreateTopic", "Name": "offers"})
    call_aws(cluster, "sns", "-d", denied, key=create_user(cluster, "checkout", "put", "orders"))


def reshard(cluster, pause=0):
    """Three generations of shards around the hot key, and a split elsewhere."""
    hot = int(hashlib.md5(b"tenant-17").hexdigest(), 16)
    half, quarter = hot >> 127, hot >> 126 & 1
    for shard in (half, 1 - half, 2 + quarter):
        time.sleep(pause)
        cluster.run("weirctl", "shard", "split", "orders", str(shard))


def order(rng):
    tenant = 17 if rng.random() < 0.42 else rng.randrange(400)
    return {"tenant": f"tenant-{tenant}", "id": rng.randrange(10**17, 10**18), "country": rng.choice(["DE", "US", "US", "US", "JP", "DE"]),
            "total": round(rng.uniform(4, 240), 2), "paid": rng.random() < 0.9, "item": {"sku": f"A-{rng.randrange(900)}", "count": rng.randint(1, 4)}}


def page_view(rng):
    return {"visitor": f"v{rng.randrange(9000)}", "page": rng.choice(["/", "/cart", "/search"]), "ms": rng.randrange(8, 200)}


def payment(rng):
    return {"account": f"acct-{rng.randrange(500)}", "cents": rng.randrange(400, 24000), "method": rng.choice(["card", "transfer"])}


def stock(rng):
    return {"sku": f"A-{rng.randrange(900)}", "left": rng.randrange(80)}


# Records per second, and what makes one. Its first member is the partition key.
SOURCES = {"orders": (100, order), "page-views": (160, page_view), "payments": (30, payment), "inventory": (8, stock)}
CONSUMERS = (("billing", "orders", "billing-1"), ("billing", "orders", "billing-2"), ("fraud-check", "payments", "fraud-1"))


def produce(process, per_second, make, stop):
    rng = random.Random(per_second)
    period = rng.uniform(15, 40)
    due = time.monotonic()
    with contextlib.suppress(BrokenPipeError):
        while not stop.wait((due := due + 0.5) - time.monotonic()):
            swell = 1 + (0.1 if make is order else 0.4) * math.sin(due / period) + rng.uniform(-0.05, 0.05)
            process.stdin.write("".join(json.dumps(make(rng)) + "\n" for _ in range(round(per_second * swell / 2))).encode())


@contextlib.contextmanager
def traffic(cluster, sources=SOURCES, consumers=CONSUMERS):
    processes, stop = [], threading.Event()

    def start(*arguments):
        processes.append(subprocess.Popen(["weir", *arguments], env=cluster.env, bufsize=0, stdin=subprocess.PIPE,
                                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        return processes[-1]
    try:
        for stream, source in sources.items():
            threading.Thread(target=produce, args=(start("put", stream, "--delimiter", '"', "--key-field", "4"), *source, stop), daemon=True).start()
        for application, stream, worker in consumers:
            start("consume", application, stream, "--worker", worker)
        yield
    finally:
        stop.set()
        for process in processes:
            process.kill()
            process.wait()


def tour(page, pages=PAGES):
    """Visits each page, and yields its name."""
    for name, path in pages.items():
        page.go(path)
        yield name


def tour_of_details(page):
    """As tour(), for views that take some clicks."""
    for name, path, table, text in (("record", "/streams/orders", "Records", ""), ("message", "/queues/emails", "Messages", ""),
                                    ("subscription", "/topics/order-events", "Subscriptions", "paid"), ("denial", "/access/denials", "Denials", ""),
                                    ("shard", "/streams/orders/shards?sort=-load", "Shards", "")):
        page.go(path)
        if name == "record":
            page.click("button", "Pause")
        page.open_row(table, text)
        page.settle()
        if name == "shard":
            page.find("list", "Hottest keys")
        yield name
    page.go("/sql?" + urllib.parse.urlencode({"sql": QUERY, "from": "5m"}))
    page.click("button", "orders")
    page.click("button", "Run")
    page.find("table", "Rows")
    yield "sql-rows"
    page.click("button", "Chart")
    yield "sql-chart"
    for name, path, button, fields, text in (
            ("put", "/streams/orders", "Put record", {"Partition key": "tenant-4", "Data": '{"total": 12.5}'}, ""),
            ("delete", "/streams/orders/settings", "Delete stream", {}, ""),
            ("reset", "/consumers/billing", "Reset", {}, "read again"),
            ("new-delivery", "/deliveries", "Create delivery", {"Name": "views", "Stream": "page-views", "Target": "lake"}, "would go to"),
            ("publish", "/topics/order-events", "Publish", {"Message": "Order 48213", "Attributes": "status = new"}, "1 of 2"),
            ("search", "/", "Search*", {"Name": "order"}, "orders-archive"),
            ("account", "/", "admin", {}, "")):
        page.go(path)
        page.click("button", button)
        page.fill(fields)
        page.see(text, "dialog", "*")
        yield name
