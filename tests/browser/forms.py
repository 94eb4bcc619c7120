#!/usr/bin/env python3
"""The console's forms change the cluster as they say, and keep their input when the cluster rejects it.

usage: forms.py --bin DIR [--only NAME]"""
import datetime
import json
import os
import re
import sys
import time
import urllib.parse

import shop
from browser import Browser, Keys
from cluster import Cluster, alone, arguments_of, expect, run_all
from health import make_kcl_application


def streams(page):
    page.tolerate("status of 409")
    page.go("/streams")
    page.click("button", "Create stream")
    page.fill({"Name": "orders", "Shards": "2"})
    page.click("button", "Create")
    page.see("already", "dialog", "*")
    page.fill({"Name": "scratch"})
    page.submit("Create")
    page.see("2 shards")
    page.change("Put record", {"Partition key": "k", "Data": '{"tier": "gold"}'})
    page.click("link", "Show it")
    page.change("Put again")
    page.click("button", "Dismiss")
    page.go("/streams/scratch?where=tier = gold")
    page.see("2 matches")
    page.go("/streams/scratch?where=tier != gold")
    page.see("No match in 2 records")
    page.go("/streams/scratch/shards?shard=0")
    page.change("Move leader")
    page.change("Merge")
    page.see("1 shard ·")
    page.go("/streams/scratch/settings")
    page.change("Change", {"Retention": "3d"})
    page.see("3d", "region", "Retention")
    page.change("Add tag", {"Key": "team", "Value": "a b"})
    page.see("a b", "table", "Tags")
    page.change("Remove")
    page.see("No tags.")
    page.tolerate("status of 409|/streams/scratch .* 404")
    page.change("Delete stream", {"Type scratch to confirm": "scratch"})
    expect("scratch" not in page.cluster.run("weirctl", "stream", "list").stdout, "the stream is still there")


def archive(page):
    cluster = page.cluster
    page.go("/cluster")
    page.see("weirctl archive set", "region", "Archive")
    page.go("/streams/orders/settings")
    page.see("Off", "region", "Archive")
    store = os.path.join(cluster.dir, "cold")
    os.mkdir(store)
    cluster.run("weirctl", "delivery", "target", "create", "cold", "--folder", store)
    cluster.run("weirctl", "archive", "set", "--target", "cold", "--lag", "1s")
    cluster.run("weirctl", "stream", "archive", "orders", "--local", "6h", "--allow-clear")
    page.see("brokers keep 6 h · a restore would lose at most", "region", "Archive")
    page.change("Change", {"Retention": "forever"})
    page.see("forever", "region", "Retention")
    page.go("/cluster")
    page.see("at most the last", "region", "Archive")
    cluster.local("term", "archivist-1")
    with shop.traffic(cluster, {"orders": (100, lambda n: {"key": str(n)})}, []):
        page.see("No worker", "region", "Archive", seconds=60)
        page.see("is full in", "region", "Archive", seconds=60)
    cluster.local("start", "archivist-1")
    page.see("1 worker", "region", "Archive")


def times_are_the_users(page):
    page.devtools("Emulation.setTimezoneOverride", timezoneId="Asia/Kolkata")
    page.go("/streams/orders")
    page.fill({"From": "2026-02-30 14:00"})
    page.press(Keys.ENTER)
    expect("from=" not in page.driver.current_url, "February 30 is accepted")
    page.fill({"From": "2026-02-03 14:00"})
    page.press(Keys.ENTER)
    page.wait(lambda: "from=2026-02-03T08%3A30" in page.driver.current_url, "the time is not that of the browser's zone")
    page.see("since 02-03 14:00")
    page.see("UTC+5:30")


def queues_and_topics(page):
    page.go("/queues")
    page.change("Create queue", {"Name": "jobs.fifo"})
    page.change("Send message", {"Message": "resize 7", "Group": "images", "Attributes": "by = form"})
    message = page.cluster.json("weir", "queue", "receive", "jobs.fifo", "--count", "1")
    expect((message["body"], message["receive_count"], message["attributes"]["by"]["value"]) == ("resize 7", 1, "form"), f"received {message}")
    page.click("button", "Replay")
    page.see("1 message would be sent again")
    page.submit("Replay")
    page.see("resize 7", "table", "Messages")
    page.change("Purge", {"Type jobs.fifo to confirm": "jobs.fifo"})
    page.see("The queue is empty.")
    page.go("/queues/emails-failed")
    page.change("Send message", {"Message": "bounced"})
    page.change("Redrive", {"To queue": "invoices"})
    page.see("Moved\n1", "region", "Last redrive")
    page.go("/topics/order-events")
    page.change("Publish", {"Message": "order 9", "Attributes": "status = paid\nid = 73314510714175489"})
    page.go("/queues/invoices")
    page.see("order 9", "table", "Messages")
    body = json.loads(page.cluster.json("weir", "queue", "peek", "invoices", "--match", "order 9")["body"])
    expect(body["MessageAttributes"]["id"] == {"Type": "Number", "Value": "73314510714175489"}, f"published {body}")
    page.go("/topics/order-events")
    page.open_row("Subscriptions", "invoices")
    page.change("Replay", {"Published since": "trim-horizon"})
    page.see("completed", "region", "Subscription")
    page.go("/queues/invoices")
    page.wait(lambda: page.text("table", "Messages").count("order 9") == 2, "the message is not delivered again")


def life_of_a_topic(page):
    cluster = page.cluster
    cluster.run("weir", "queue", "create", "unread")
    cluster.run("weir", "queue", "create", "readers", "--dead-letter", "unread", "--receives", "1")
    page.go("/topics")
    page.change("Create topic", {"Name": "news"})
    page.change("Subscribe", {"Subscriber": "readers"})
    page.change("Publish", {"Message": "extra"})
    page.see("Delivered", "region", "Traffic")
    page.open_row("Subscriptions", "readers")
    page.change("Unsubscribe")
    page.see("No subscriptions yet.")
    page.change("Delete", {"Type news to confirm": "news"})
    expect("news" not in cluster.run("weir", "topic", "list").stdout, "the topic was not deleted")
    page.go("/queues/readers")
    page.see("extra", "table", "Messages")
    cluster.run("weir", "queue", "work", "readers", "--retry-delay", "0", "--until-empty", "--", "false", check=False)
    page.see("1", "region", "Dead")
    page.click("link", "in unread")
    page.see("readers", "table", "Source queues")


def kcl_and_fan_out(page):
    cluster = page.cluster
    cluster.create("jobs", 1)
    cluster.run("weir", "put", "jobs", stdin="done\nwaiting\nlast\n")
    make_kcl_application(cluster, "nightly", cluster.json("weir", "get", "jobs", "--count", "1")["sequence_number"])
    cluster.run("weirctl", "consumer", "register", "jobs", "pushed")
    page.go("/consumers")
    page.see_row("Consumers", {"Name": "pushed", "Outlook": "Not reading", "Lag": "–"})
    page.open_row("Consumers", "pushed")
    page.change("Deregister", {"Type pushed to confirm": "pushed"})
    page.wait(lambda: "pushed" not in page.text("table", "Consumers"), "it is still registered")
    page.see_row("Consumers", {"Name": "nightly", "Kind": "KCL", "Streams": "jobs", "Records behind": "2"})
    page.open_row("Consumers", "nightly")
    page.see_row("Shards", {"Shard": "jobs / 0", "Records behind": "2"})
    expect("Reset" not in page.text(), "only the KCL may change its checkpoints")
    page.click("link", "First unread")
    page.see("waiting", "region", "Record")


def brokers(page):
    """broker-4 shares the zone of broker-1, so replicas move between these two."""
    def wait_replicas(broker, wanted):
        page.wait(lambda: bool(re.search(r"\b[1-9]\d* shard", page.text("region", broker))) == wanted
                  and "No replica is being moved" in page.text() and "Stop rebalance" not in page.text(), f"the moves of {broker} do not end", 90)
    page.cluster.run("weir", "put", "inventory", stdin="kept\n")
    page.cluster.local("add")
    page.go("/cluster?process=broker-1")
    page.change("Drain")
    wait_replicas("broker-1", False)
    page.change("Undrain")
    page.go("/cluster")
    page.change("Rebalance")
    wait_replicas("broker-1", True)
    page.tolerate("status of 503")
    page.cluster.local("kill", "broker-4")
    page.go("/cluster?process=broker-4")
    page.see("Down", "region", "broker-4")
    page.change("Replace", {"Type broker-4 to confirm": "broker-4"})
    page.see("\n0\n", "region", "Under-replicated", seconds=90)
    page.go("/streams/inventory")
    page.see("kept", "table", "Records")


def sql_application(page):
    page.cluster.run("weir", "put", "payments", stdin='{"cents": 7}\n')
    page.go("/sql")
    page.fill({"SQL": "SELECT STREAM cents FROM payments WHERE WHERE"})
    page.see("Line 1:")
    page.wait(lambda: page.js("document.querySelector('.underlined')?.textContent") == "WHERE", "the error is not underlined")
    page.fill({"SQL": """SELECT STREAM cents, cents * 2 AS "twice" FROM payments WHERE ';' <> '--'; -- a comment"""})
    page.click("button", "Keep running")
    page.fill({"Name": "doubled", "Existing stream for the rows": "returns", "Start at": "trim-horizon"})
    page.submit("Create")
    page.see("Running", "region", "doubled")
    row = page.cluster.run("weir", "get", "returns", "--follow", "--count", "1").stdout
    expect(json.loads(row) == {"CENTS": 7, "twice": 14}, f"the application wrote {row}")
    page.change("Stop")
    page.see("Stopped", "region", "doubled")


def sql_run_writes_nothing(page):
    cluster = page.cluster
    cluster.create("sales", 1)
    cluster.create("audits", 1)
    cluster.run("weir", "put", "sales", stdin='{"id": 7, "total": 300}\n')
    sql = shop.APPLICATION.replace("'orders'", "'sales'").replace("'reviews'", "'audits'")
    cluster.run("weirctl", "sql", "create", "audit", "-", "--from", "trim-horizon", stdin=sql)
    written = cluster.run("weir", "get", "audits", "--follow", "--count", "1").stdout
    page.go("/sql/apps?app=audit")
    page.click("link", "Edit")
    page.fill({"Until": "now"})
    page.click("button", "Run")
    page.see_row("Rows", {"id": "7"})
    page.see("Complete")
    now = cluster.run("weir", "get", "audits").stdout
    expect(now == written, f"the application's output has {now!r}")


def sql_totals(page):
    page.cluster.create("visits", 1)
    page.cluster.run("weir", "put", "visits", stdin='{"land": "DE"}\n' * 2000 + '{"land": "FR"}\n')
    page.go("/sql")
    page.fill({"SQL": "SELECT land, COUNT(*) AS n FROM visits GROUP BY land"})
    page.click("button", "Run")
    page.see_row("Rows", {"land": "DE", "n": "2000"})
    page.cluster.run("weir", "put", "visits", stdin='{"land": "DE"}\n')
    page.see_row("Rows", {"land": "DE", "n": "2001"})
    expect([row["land"] for row in page.rows("Rows")] == ["DE", "FR"], f"the rows are {page.rows('Rows')}")
    page.click("button", "Stop")


def sql_over_a_period(page):
    page.cluster.create("sold", 2)
    moments = []
    for land, count in ("DE", 5), ("FR", 1200), ("PL", 7):
        page.cluster.run("weir", "put", "sold", stdin="".join(f'{{"land": "{land}", "n": {n}}}\n' for n in range(count)))
        time.sleep(0.1)
        moments.append(datetime.datetime.now(datetime.UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z"))
        time.sleep(0.1)
    page.go("/sql")
    page.fill({"SQL": "SELECT land, COUNT(*) AS n FROM sold GROUP BY land ORDER BY n DESC", "From": "a", "Until": "a"})
    page.fill({"From time": moments[0], "Until time": moments[1]})
    page.click("button", "Run")
    page.see("Complete")
    page.see("from 1,200 records")
    expect([(row["land"], row["n"]) for row in page.rows("Rows")] == [("FR", "1200")], f"the rows are {page.rows('Rows')}")


def deliveries(page):
    page.go("/deliveries/orders-archive")
    page.click("button", "Test")
    page.click("button", "Test")
    page.submit("Done")
    page.change("Pause")
    page.see("Paused")
    page.change("Change settings", {"Buffer for at most": "2m"})
    page.see("2m", "region", "Settings")
    page.change("Rewind", {"Continue from": "yesterday", "Type orders-archive to confirm": "orders-archive"})
    page.cluster.run("weirctl", "delivery", "target", "create", "gone", "--folder", f"{page.cluster.dir}/missing")
    page.cluster.run("weirctl", "delivery", "create", "stuck", "--stream", "page-views", "--target", "gone", "--interval", "1s")
    page.cluster.run("weir", "put", "page-views", stdin="x\n")
    page.go("/deliveries")
    page.see_row("Deliveries", {"Name": "stuck", "State": "Waiting", "Read lag": "–", "Records behind": "1"})


def dialog_keeps_its_change(page):
    page.go("/deliveries/payments-archive")
    page.click("button", "Pause")
    page.cluster.run("weirctl", "delivery", "pause", "payments-archive")
    page.see("Paused")
    expect("Resume" not in page.text("dialog", "*"), "the dialog has turned into its opposite")
    page.submit("Pause")
    expect(page.cluster.json("weirctl", "delivery", "describe", "payments-archive")["state"] == "paused", "it runs again")


def submit_outdated(page, verb):
    page.click("button", verb)
    page.wait(lambda: "Nothing was saved" in page.text() or "accepted" in page.text(), "there is no outcome")


def stale_policy(page):
    cluster = page.cluster
    cluster.run("weirctl", "key", "create", "--name", "intern", "--no-policy")

    def allow(action):
        document = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": action, "Resource": "*"}]}
        form = {"Action": "PutUserPolicy", "UserName": "intern", "PolicyName": "own", "PolicyDocument": json.dumps(document)}
        shop.call_aws(cluster, "iam", "--fail-with-body", "-d", urllib.parse.urlencode(form))
    allow("kinesis:DeleteStream")
    page.go("/access?who=intern")
    page.see("DeleteStream", "region", "own")
    allow("kinesis:ListShards")
    page.click("button", "Edit")
    submit_outdated(page, "Save")
    expect("DeleteStream" not in cluster.run("weirctl", "iam", "show", "intern").stdout, "the revoked action is allowed again")
    page.submit("Cancel")
    page.see("ListShards", "region", "own")
    page.click("button", "Edit")
    page.submit("Save")


def taken_policy_name(page):
    page.cluster.run("weirctl", "key", "create", "--name", "guest", "--no-policy")
    page.go("/access?who=guest")
    page.click("button", "Write policy")
    document = {"Version": "2012-10-17", "Statement": [{"Effect": "Deny", "Action": "kinesis:DeleteStream", "Resource": "*"}]}
    page.fill({"Name": "own", "Document": json.dumps(document)})
    page.submit("Save")
    page.click("button", "Write policy")
    page.fill({"Name": "own"})
    page.click("button", "Save")
    page.see("has this name already")
    expect("DeleteStream" in page.cluster.run("weirctl", "iam", "show", "guest").stdout, "the Deny is gone")
    page.submit("Cancel")
    key = page.cluster.json("weirctl", "key", "create", "--name", "writer", "--policy", "AdministratorAccess")
    page.go("/access?who=writer")
    page.click("button", "Write policy")
    page.fill({"Name": "blind", "Document": json.dumps(document).replace("kinesis:DeleteStream", "iam:ListUserPolicies")})
    page.submit("Save")
    page.tolerate("status of 40[13]")
    page.sign_in_with(key["access_key_id"], key["secret_access_key"])
    page.go("/access?who=guest")
    page.click("button", "Write policy")
    page.fill({"Name": "own"})
    page.click("button", "Save")
    page.see("may not list")
    expect("DeleteStream" in page.cluster.run("weirctl", "iam", "show", "guest").stdout, "the Deny is gone")


def stale_application(page):
    page.cluster.create("flagged", 1)
    sql = shop.APPLICATION.replace("'reviews'", "'flagged'")
    page.cluster.run("weirctl", "sql", "create", "flag", "-", stdin=sql)
    page.go("/sql/apps?app=flag")
    page.click("link", "Edit")
    page.click("button", "Update flag")
    page.cluster.run("weirctl", "sql", "update", "flag", "-", stdin=sql.replace("230", "98765"))
    page.click("button", "Update")
    page.see("Nothing was saved")
    page.submit("Cancel")
    page.go("/sql/apps?app=flag")
    page.see("98765", "region", "flag")
    page.click("link", "Edit")
    page.change("Update flag")


def stale_target(page):
    def define(verb, *options):  # by its name, it is the first of the list
        page.cluster.run("weirctl", "delivery", "target", verb, "a-hook", "--function", "https://127.0.0.1:9/", *options)

    def patterns():
        return page.cluster.json("weirctl", "delivery", "target", "list")["targets"][0]["target"]["functions"]
    define("create", "--functions", "*")
    page.go("/deliveries")
    page.see("a-hook", "table", "Targets")
    define("update", "--functions", "resize")
    page.click("button", "Replace")
    submit_outdated(page, "Replace")
    expect(patterns() == "resize", "the earlier patterns are back")
    page.submit("Cancel")
    page.go("/")
    page.go("/deliveries")
    page.change("Replace", {"User": "weir", "Password or token": "new"})
    expect(patterns() == "resize", "the patterns are not kept")
    define("update", "--authority", page.cluster.env["WEIR_CA"])
    page.go("/")
    page.go("/deliveries")
    page.change("Replace", {"Password or token": "newer"})
    expect(page.cluster.json("weirctl", "delivery", "target", "list")["targets"][0]["target"].get("authority"), "the CA is not kept")


def slips(page):
    page.cluster.create("blanks", 1)
    page.go("/streams/blanks/settings")
    page.click("button", "Change")
    page.fill({"Retention": "30"})
    page.see("Add a unit")
    page.submit("Cancel")
    page.change("Put record", {"Partition key": "k"})
    page.go("/streams/blanks")
    page.see("empty", "table", "Records")
    page.go("/access/denials")
    page.change("Grant access", {"Who": "checkout", "Resource name": "odrers"})
    page.see("there is no stream odrers yet")
    page.open_row("Denials", "sns:CreateTopic")
    page.see("aws iam put-user-policy", "region", "Denial")


def access(page):
    page.go("/access/keys")
    page.click("button", "Create key")
    page.fill({"User": "loader", "Permission": "Send to a queue"})
    page.fill({"Resource name": "parcels"})
    page.click("button", "Create")
    page.see("cannot be shown again")
    key = page.js("[...document.querySelectorAll('dialog code')].map(code => code.textContent)")
    page.submit("Done")
    expect("parcels" in page.cluster.run("weirctl", "iam", "show", "loader").stdout, "the key's user lacks its grant")
    page.change("Grant access", {"Who": "loader", "Resource name": "orders"})
    page.go("/access?who=loader")
    page.click("button", "Write policy")
    page.fill({"Name": "by-hand"})
    page.submit("Save")
    page.see("kinesis:PutRecords", "region", "by-hand")
    page.go("/access/explain?who=loader&verb=read&resource=orders")
    page.see("Allowed")
    page.tolerate("status of 40[13]")
    page.sign_in_with(*key)
    page.click("button", "loader")
    page.click("button", "Sign out")
    page.find("heading", "Sign in")


def main():
    arguments = arguments_of(__doc__, "--only")
    alone()
    with Cluster(arguments.bin, controllers=1, console=True) as cluster, Browser(cluster) as page:
        shop.build(cluster)
        return run_all(page.cases(streams, times_are_the_users, queues_and_topics, life_of_a_topic, kcl_and_fan_out, sql_application, sql_totals,
                                  sql_over_a_period, sql_run_writes_nothing, deliveries, dialog_keeps_its_change, stale_policy, stale_target, slips,
                                  taken_policy_name, stale_application, access, archive, brokers), arguments.only)


if __name__ == "__main__":
    sys.exit(main())
