#!/usr/bin/env python3
"""The console by keyboard and screen reader, in both themes, and at 200% zoom.

usage: accessibility.py --bin DIR [--only NAME]"""
import itertools
import sys

import shop
from browser import Browser, Keys
from cluster import Cluster, alone, arguments_of, expect, run_all
from first_hour import first_hour


def first_hour_by_keys(page):
    page.keys_only = True
    first_hour(page)


def focus_and_shortcuts(page):
    def wait_focus(name):
        page.wait(lambda: page.js("document.activeElement.computedName") == name, f"the focus is not on '{name}'")
    page.keys_only = True
    page.press("k", holding=Keys.CONTROL)
    page.press("queues", Keys.ENTER)
    page.find("heading", "Queues")
    page.press("/")
    wait_focus("Filter queues")
    page.click("button", "Create queue")
    wait_focus("Name")
    for _ in range(14):
        page.press(Keys.TAB)
        expect(not page.js("document.activeElement.closest('#root')"), "Tab reaches the page behind a dialog")
    page.tab_to(page.find("field", "Name"))
    page.press(Keys.ESCAPE)
    wait_focus("Create queue")
    page.press("?")
    page.find("dialog", "Keyboard shortcuts")
    page.go("/cluster")
    page.click("link", "broker-2")
    page.find("button", "Drain")
    page.press(Keys.ESCAPE)
    page.wait(lambda: page.js("document.activeElement.matches('a[href$=broker-2]')"), "a panel does not give the focus back")


def names_contrast_and_zoom(page):
    shop.build(page.cluster)
    faults, views = [], 0
    with shop.traffic(page.cluster):
        shop.reshard(page.cluster)
        for name in itertools.chain(shop.tour(page), shop.tour_of_details(page)):
            views += 1
            faults += [f"{name}: no name: {element}" for element in page.js("probe.unnamed()")]
            for theme in ("dark", "light"):
                page.theme(theme)
                faults += [f"{name}, {theme}: low contrast: {element}" for element in page.js("probe.faint()")]
            for width in (640, 375):  # 200% of 1,280 pixels, and a phone
                page.resize(width, 450)
                page.settle()
                if page.js("document.documentElement.scrollWidth") > width:
                    faults.append(f"{name}: wider than {width} pixels")
            page.resize(1440, 900)
            if page.js("document.querySelector(':is([aria-live], [role=alert], output) table')"):
                faults.append(f"{name}: rows are announced")
    expect(not faults, "\n".join(faults[:20]))
    return f"{views} views"


def verdict_is_announced(page):
    page.go("/streams")
    for broker in ("broker-1", "broker-2"):
        page.cluster.local("kill", broker)
    page.wait(lambda: "problem" in page.js("document.querySelector('[aria-live]').innerText"), "the verdict is not announced")
    page.go("/")
    for theme in ("dark", "light"):
        page.theme(theme)
        faint = page.js("probe.faint()")
        expect(not faint, f"{theme}: low contrast: {faint}")


def main():
    arguments = arguments_of(__doc__, "--only")
    alone()
    with Cluster(arguments.bin, controllers=1, console=True) as cluster, Browser(cluster) as page:
        return run_all(page.cases(first_hour_by_keys, focus_and_shortcuts, names_contrast_and_zoom, verdict_is_announced), arguments.only)


if __name__ == "__main__":
    sys.exit(main())
