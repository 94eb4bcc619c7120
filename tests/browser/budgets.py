#!/usr/bin/env python3
"""What the console costs a browser. Sizes and counts are checked. Times are only printed. tests/bench/console
uses these measures on a large cluster, and runs hour_of_tailing().

usage: budgets.py --bin DIR [--only NAME] [--seconds N (of tailing, 20)] [--rate N (records per second, 50000)]"""
import contextlib
import pathlib
import re
import statistics
import sys

from browser import Browser, script
from cluster import Cluster, alone, arguments_of, expect, run_all, wait_until

ELEMENTS_MAX = 3000


def kilobytes(page, pattern):
    return page.js("""performance.getEntriesByType('resource').filter(({name}) => name.match(arguments[0]))
                      .reduce((sum, entry) => sum + entry.encodedBodySize, 0)""", pattern) / 1000


def elements(page):
    count = page.js("document.querySelectorAll('*').length")
    expect(count <= ELEMENTS_MAX, f"{count} elements")
    return f"{count} elements"


def cpu_ms(page, action):
    """The CPU time of the page's thread during action()."""
    def seconds():
        return next(metric["value"] for metric in page.devtools("Performance.getMetrics")["metrics"] if metric["name"] == "ThreadTime")
    page.devtools("Performance.enable")
    before = seconds()
    action()
    used = seconds() - before
    expect(used > 0, "the browser reports no CPU time")
    return used * 1000


def long_tasks(page, action):
    """The page's tasks during action() that took more than 50 ms by the clock. The browser reports no shorter ones."""
    page.driver.execute_script("""const tasks = window.longTasks = [];
        new PerformanceObserver(list => tasks.push(...list.getEntries())).observe({type: 'longtask'})""")
    action()
    durations = page.js("longTasks.map(task => task.duration)")
    return f"{len(durations)} tasks over 50 ms" + (f", the longest {max(durations):.0f} ms" if durations else "")


@contextlib.contextmanager
def preloaded(page, source):
    added = page.devtools("Page.addScriptToEvaluateOnNewDocument", source=source)
    try:
        yield
    finally:
        page.devtools("Page.removeScriptToEvaluateOnNewDocument", **added)


def first_picture_ms(page):
    """From an empty cache until the overview is painted with its verdict, brokers and streams: the median of three."""
    def load():
        page.devtools("Network.clearBrowserCache")
        page.load(page.url)
        return page.js("painted")
    with preloaded(page, """window.painted = new Promise(resolve => requestAnimationFrame(function check() {
            if (['h1', '.zones', 'td'].every(part => document.querySelector(part))) setTimeout(() => resolve(performance.now()));
            else requestAnimationFrame(check); }))"""):
        return statistics.median(load() for _ in range(3))


def tab_megabytes(page):
    """The private memory of the largest of this browser's renderers."""
    def walk(pid):
        process = pathlib.Path("/proc", pid)
        if b"--type=renderer" in (process / "cmdline").read_bytes():
            yield int(re.search(r"RssAnon:\s*(\d+)", (process / "status").read_text())[1]) * 1024 / 1e6
        for child in page.cluster.run("pgrep", "-P", pid, check=False).stdout.split():
            with contextlib.suppress(FileNotFoundError):
                yield from walk(child)
    return max(walk(str(page.driver.service.process.pid)))


def hour_of_tailing(page):
    """Garbage is collected before each sample: unlike in a real hour, the browser has no idle time for it."""
    def after(minutes):
        for _ in range(minutes // 10):
            page.see(f"record {page.js('tailForMinutes(10)')} ")
        page.devtools("HeapProfiler.collectGarbage")
        return page.devtools("Runtime.getHeapUsage")["usedSize"] / 1e6
    page.cluster.create("hour", 1)
    with preloaded(page, script("hour.js")):
        page.load(f"{page.url}/streams/hour")
    page.see("Waiting for the first record")
    page.cluster.run("weir", "put", "hour", stdin="model\n")
    page.see("model")
    early, late = after(10), after(50)
    expect(late < early + 3, f"the heap grew from {early:.1f} to {late:.1f} MB")
    wait_until(lambda: tab_megabytes(page) <= 150, 10, lambda: f"the tab has {tab_megabytes(page):.0f} MB", every=1)
    return f"{elements(page)}, the tab {tab_megabytes(page):.0f} MB; heap {early:.1f} MB after 10 minutes, {late:.1f} MB after 60"


def downloads(page):
    painted = first_picture_ms(page)
    page.js("document.fonts.ready.then(() => null)")
    first, font = kilobytes(page, r"\.(js|css)$"), kilobytes(page, r"\.ttf$")
    page.go("/sql")
    editor = kilobytes(page, "CodeMirror")
    expect(0 < first <= 200 and 0 < editor <= 80 and 0 < font <= 300, f"the first page has {first} kB, the editor {editor} kB, the font {font} kB")
    return f"first page {first:.0f} kB, editor {editor:.0f} kB, font {font:.0f} kB; painted after {painted:.0f} ms"


def large_cluster(page):
    page.driver.execute_script(script("large.js"))
    page.js("fetch('/api/v1/streams/load/shards').then(() => null)")  # makes the reply, outside the measurement
    page.go("/streams")
    page.see("50 of 1,000 streams")
    listed = elements(page)
    drawn = cpu_ms(page, lambda: page.go("/streams/load/shards?sort=-load"))
    expect(page.rows("Shards")[0]["Shard"] == "12000", "the hot shard is not first")
    page.drag(page.find("image", "Lineage*"), 0.69, 0.71)
    page.find("button", "Zoom out")
    page.js("scrollTo(0, 1e9)")
    page.wait(lambda: page.rows("Shards")[-1]["Shard"] == "4999", "scrolling does not reach the last shard")
    return f"list: {listed}; 15,000 shards: {elements(page)}, {drawn:.0f} ms of CPU"


def tail_for(seconds, rate):
    def put(cluster):
        for _ in range(0, seconds, 20):
            cluster.run("weir", "bench", "load", "--consumers", "0", "--record-bytes", "24", "--rate", rate, "--duration", f"{min(seconds, 20)}s")

    def tail(page):
        page.go("/streams/load")
        tasks = long_tasks(page, lambda: put(page.cluster))
        page.see("not shown")
        heap = page.devtools("Runtime.getHeapUsage")
        megabytes = (heap["totalSize"] + heap["embedderHeapUsedSize"]) / 1e6
        expect(megabytes <= 150, f"the heaps have {megabytes} MB")
        return f"{elements(page)}, {tasks}, heaps {megabytes:.0f} MB after {seconds} s"
    return tail


def main():
    arguments = arguments_of(__doc__, "--only", "--seconds", "--rate")
    alone()
    with Cluster(arguments.bin, controllers=1, deliveries=0, analysts=0, console=True) as cluster, Browser(cluster) as page:
        cluster.create("load", 1)
        return run_all(page.cases(downloads, tail_for(int(arguments.seconds or 20), arguments.rate or "50000"), large_cluster), arguments.only)


if __name__ == "__main__":
    sys.exit(main())
