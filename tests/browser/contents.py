#!/usr/bin/env python3
"""Whatever users store stays text in the console, also without the content security policy, and users see only what they may.

usage: contents.py --bin DIR [--only NAME]"""
import csv
import gzip
import http.server
import io
import json
import pathlib
import sys
import threading
import time
import urllib.parse

import shop
from browser import Browser
from cluster import Cluster, alone, arguments_of, expect, run_all

MARKUP = "</textarea><img src=x onerror=ran=1><script>ran=1</script>"
TEXT, SHOWN = MARKUP + "\u202e", MARKUP + "\\u202e"
# By partition key: the data, and a part of what the panel must show.
RECORDS = {
    TEXT: (TEXT.encode() + b"\0", SHOWN + "\\u0000"),
    "javascript:ran=1": (b"javascript:ran=1", "javascript:ran=1"),
    "__proto__": (b'{"__proto__":{"ran":1},"2":9223372036854775809,"1":1.10}', '"2": 9223372036854775809,\n  "1": 1.10'),
    "invalid": (b"\xff\xfe<b>", "ff fe 3c 62 3e"),
    "framing": (b"\n\nevent: bye\ndata: {}\n\n", "event: bye\ndata: {}"),
    "=cmd()": (b"=cmd()", "=cmd()"),
    "almost-json": (b'{"a": 1 2}', '{"a": 1 2}'),
    "brackets": (b"[" * 100_000, "[" * 1000),
    "bomb": (gzip.compress(b"0" * (64 << 20)), "Unpacking stopped after 10 MiB"),
    "line": (b"x" * ((10 << 20) - 16), "Part 1 of 160"),
}


def only_text(page, expected, *element):
    page.see(expected, *element)
    signs = page.js("probe.injected()")
    expect(not signs, f"{page.driver.current_url}: {signs}")


def with_and_without_policy(page):
    try:
        for bypass in (False, True):
            page.devtools("Page.setBypassCSP", enabled=bypass)
            page.sign_in()
            yield
    finally:
        page.devtools("Page.setBypassCSP", enabled=False)


def records_stay_text(page):
    page.cluster.create("odd", 1)
    page.cluster.run("weirctl", "stream", "record-size", "odd", "10MiB")
    page.go("/streams/odd")
    upload = pathlib.Path(page.cluster.dir, "upload")
    for key, (data, _) in RECORDS.items():
        upload.write_bytes(data)
        page.click("button", "Put record")
        page.fill({"Partition key": key})
        page.find("field", "Or a file*").send_keys(str(upload))
        page.see("byte for byte")
        page.submit("Put")
    page.wait(lambda: len(page.rows("Records")) == len(RECORDS), "the tail lacks records")
    for _ in with_and_without_policy(page):
        page.go("/streams/odd")
        for key, (data, shown) in RECORDS.items():
            page.open_row("Records", key[:16])
            only_text(page, shown, "region", "Record")
            expect(page.download() == data, f"the download of {key!r} differs")
    page.go("/streams/odd?match=cmd")
    page.click("button", "Export")
    page.fill({"Format": "CSV"})
    row = list(csv.reader(io.StringIO(page.download().decode())))[1]
    expect(row.count("'=cmd()") == 2, f"a spreadsheet would evaluate {row}")


class Rejecting(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response_only(400)
        self.end_headers()
        self.wfile.write(json.dumps({"errorMessage": TEXT}, ensure_ascii=False).encode())


def names_stay_text(page):
    """Tags, workers, hot keys, columns, queue messages, a target's errors, and the address."""
    cluster = page.cluster
    target = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Rejecting)
    threading.Thread(target=target.serve_forever, daemon=True).start()
    cluster.create("named", 1)
    cluster.run("weirctl", "stream", "tag", "named", "__proto__==cmd")  # tags cannot contain markup
    cluster.run("weirctl", "delivery", "target", "create", "rejecting", "--http", f"http://127.0.0.1:{target.server_port}/")
    cluster.run("weirctl", "delivery", "create", "rejected", "--stream", "named", "--target", "rejecting", "--interval", "1s")
    cluster.run("weir", "queue", "create", "named")
    cluster.run("weir", "queue", "send", "named", "--attribute", f"__proto__={TEXT}", stdin=TEXT)
    source = {"named": (10, lambda _: {"key": MARKUP, MARKUP: TEXT, "__proto__": 2**63 - 1})}
    with shop.traffic(cluster, source, [("reader", "named", "javascript:ran")]):  # a worker's name cannot contain markup
        for _ in with_and_without_policy(page):
            for path, shown in (("/streams/named/settings", "__proto__\t=cmd"), ("/streams/named/shards?shard=0", MARKUP),
                                ("/consumers/reader", "javascript:ran"), ("/rejected?delivery=rejected", MARKUP), ("/deliveries", "named"), ("/", "named"),
                                ("/events", "named"), (f"/streams/named/shards?key={TEXT}", SHOWN), ("/queues/named", SHOWN)):
                page.go(path)
                only_text(page, shown)
            page.open_row("Messages")
            only_text(page, f"__proto__\n{SHOWN}", "region", "Message")
            page.go(f'/sql?sql=SELECT STREAM *, 1 AS "column {MARKUP}" FROM named')
            page.click("button", "named")
            page.click("button", "Run")
            only_text(page, "__proto__", "region", "Streams")
            for shown in (f"column {MARKUP}", SHOWN, str(2**63 - 1)):
                only_text(page, shown, "table", "Rows")
    cluster.run("weirctl", "delivery", "delete", "rejected")
    target.shutdown()


def shown_command_does_the_same(page):
    data = "it's $(echo) `echo` \\n \"!\" \u202e"
    page.cluster.create("pasted", 1)
    page.go("/streams/pasted")
    page.click("button", "Put record")
    page.fill({"Partition key": "a 'b'", "Data": data})
    page.cluster.run("env", "LC_ALL=C.UTF-8", "bash", "-c", page.js("document.querySelector('dialog code').textContent"))
    record = page.cluster.json("weir", "get", "pasted")
    expect((record["partition_key"], record["data"]) == ("a 'b'", data), f"the command put {record}")


def chart_of_numeric_groups(page):
    page.cluster.create("hits", 1)
    page.cluster.run("weir", "put", "hits", stdin="\n".join(json.dumps({"code": code}) for code in (200, 200, 200, 500)))
    sql = """SELECT STREAM code, COUNT(*) AS "n" FROM hits GROUP BY code, STEP(hits.ROWTIME BY INTERVAL '1' DAY)"""
    page.go("/sql?" + urllib.parse.urlencode({"sql": sql, "until": "now"}))
    page.click("button", "Run")
    page.see("Complete")
    page.click("button", "Chart")
    page.see("n (greatest)")
    page.see("n (least)")


def filters_and_columns(page):
    page.cluster.create("orders", 1)
    orders = [{"note": "x" * 300, "user": {"country": country}, "total": total} for country, total in (("DE", 5), ("FR", 20), ("DE", 30))]
    page.cluster.run("weir", "put", "orders", stdin="\n".join(map(json.dumps, orders)))
    page.go("/streams/orders?fields=user.country,total")
    page.see_row("Records", {"user.country": "FR", "total": "20"})
    page.cluster.run("weir", "put", "orders", stdin='{"total": 77}')
    page.see_row("Records", {"user.country": "none", "total": "77"})
    page.fill({"JSON": "user.country = 'DE' and total > 10", "From": "1h"})
    page.click("button", "Search")
    page.see("1 match in 4 records")
    page.see_row("Records", {"user.country": "DE", "total": "30"})
    page.click("button", "Export")
    printed = page.cluster.run("bash", "-c", page.js("document.querySelector('dialog code').textContent")).stdout
    expect(json.loads(printed) == json.loads(page.download()), f"Export's command printed {printed}")


def names_are_whole(page):
    name = "prod-eu-west-1-checkout-payment-events-v2"
    cluster = page.cluster
    cluster.create(name, 1)
    cluster.run("weir", "queue", "create", f"{name}-failed")
    cluster.run("weir", "queue", "create", name, "--dead-letter", f"{name}-failed", "--receives", "1")
    cluster.run("weir", "queue", "send", name, stdin="bounced")
    cluster.run("weir", "queue", "work", name, "--retry-delay", "0", "--until-empty", "--", "false", check=False)
    page.resize(1366, 768)
    cut = "[...document.querySelectorAll('td')].some(cell => cell.textContent.includes(arguments[0]) && cell.scrollWidth > cell.clientWidth)"
    for path, table, cells in (("/streams", "Streams", {"Name": name}), ("/queues", "Queues", {"Name": name, "Dead-letter queue": f"{name}-failed"}),
                               (f"/queues/{name}-failed", "Messages", {"Dead letter of": name})):
        page.go(path)
        page.see_row(table, cells)
        page.wait(lambda: not page.js(cut, name), "a name is cut")


def user_with_one_stream(page):
    cluster = page.cluster
    for stream in ("mine", "confidential"):
        cluster.create(stream, 1)
        cluster.run("weir", "put", stream, stdin=f"first of {stream}\nsecond\n")
    cluster.run("weir", "consume", "auditor", "confidential", "--count", "1")
    key = shop.create_user(cluster, "ann", "read", "mine")
    page.tolerate("status of 40[134]")
    page.sign_in_with(*key)
    for name in shop.tour(page, shop.EMPTY_PAGES):
        expect("confidential" not in page.driver.page_source, f"{name} names another's stream")
    stored = page.js("JSON.stringify([localStorage, sessionStorage, document.cookie, location.href])")
    expect(key[1] not in stored and not page.js("document.cookie"), "scripts can read a secret")

    page.go("/streams/confidential")
    page.see("Not allowed")
    page.see("weirctl iam allow ann read confidential")
    page.go("/streams/mine")
    page.see("first of mine")
    button = page.find("button", "Put record")
    page.wait(lambda: "kinesis:PutRecords" in button.get_attribute("title"), "the button does not name the missing action")
    expect(button.get_attribute("aria-disabled") == "true", "the button is enabled")

    cluster.run("weirctl", "key", "disable", key[0])
    begin = time.monotonic()
    page.find("dialog", "Your session has ended")
    seconds = time.monotonic() - begin
    cluster.run("weir", "put", "mine", stdin="too late")
    page.submit_key(*key)
    page.wait(lambda: page.js("document.querySelector('dialog [role=alert]')"), "a disabled key is not rejected")
    expect("first of mine" in page.text() and "too late" not in page.text(), "the page is not as it was when the session ended")
    return f"the tail ended {seconds:.1f} s after its key was disabled"


def main():
    arguments = arguments_of(__doc__, "--only")
    alone()
    with Cluster(arguments.bin, controllers=1, analysts=0, console=True) as cluster, Browser(cluster) as page:
        return run_all(page.cases(records_stay_text, names_stay_text, shown_command_does_the_same, filters_and_columns, names_are_whole,
                                  chart_of_numeric_groups, user_with_one_stream), arguments.only)


if __name__ == "__main__":
    sys.exit(main())
