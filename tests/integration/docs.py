#!/usr/bin/env python3
"""The documents are true: every configuration key is documented, every link, anchor and path they name exists, and
the index lists every page.

usage: docs.py --bin DIR"""
import glob
import os
import re
import subprocess
import sys

from cluster import TREE, arguments_of, expect, run_all

DOCUMENTS = ["README.md", "CHANGELOG.md"] + sorted(page for page in glob.glob("docs/**/*.md", root_dir=TREE, recursive=True)
                                   if "/decisions/" not in page)
TYPES = {"a time such as 500ms, 10s, 5m, 24h or 7d": "duration", "a size such as 4096 or 64MiB": "size", "a number below 2^32": "number",
         "a port from 0 to 65535": "port", "true or false": "boolean"}


def read(path):
    with open(os.path.join(TREE, path), encoding="utf-8") as file:
        return file.read()


def keys_of(program):
    """The keys that a program's --help lists, each with default, type and text as the document has them."""
    text = subprocess.run([program, "--help"], check=True, capture_output=True, text=True).stdout
    found = re.findall(r"^  --([a-z][a-z0-9-]+) +(.*)\n +(.*); (?:default: )?(.*)$", text, re.M)
    marks = {"required": "**required**", "none": "none"}
    return {key: (marks.get(default, f"`{default}`"), TYPES.get(kind, kind), what[0].upper() + what[1:]) for key, what, kind, default in found}


def configuration(bin_dir):
    text = read("docs/reference/configuration.md")
    count = 0
    for program in ("weir-broker", "weir-controller", "weir-delivery", "weir-analyst", "weir-archivist", "weir-console"):
        part = "".join(text.split(f"\n## {heading}\n")[1].split("\n## ")[0] for heading in ("All programs", program))
        documented = {key: tuple(cells) for key, *cells in re.findall(r"^\| `([a-z][a-z0-9-]+)` \| (.*?) \| (.*?) \| (.*) \|$", part, re.M)}
        known = keys_of(os.path.join(bin_dir, program))
        expect(known, f"{program} lists no keys")
        for key in sorted(known.keys() | documented.keys()):
            expect(known.get(key) == documented.get(key),
                   f"{key} of {program}: docs/reference/configuration.md has {documented.get(key)}, --help {known.get(key)}")
        count += len(known)
    return f"{count} keys"


def formats():
    """The manual has each format with its version, and the versions of its releases add up to them."""
    known = {name: int(version) for name, version in re.findall(r'X\(\w+, "([a-z-]+)", (\d+),', read("base/formats.h"))}
    explained = {name: int(version) for name, version in re.findall(r"^\| `([a-z-]+)` \| (\d+) \|", read("docs/internals/formats.md"), re.M)}
    expect(explained == known, f"docs/internals/formats.md and base/formats.h differ in {set(explained.items()) ^ set(known.items())}")
    table = read("docs/reference/upgrade-notes.md").split("\n## Formats\n")[1]
    released = dict.fromkeys(known, 1) | {name: int(version) for name, version in re.findall(r"`([a-z-]+)` (\d+)[,;]", table)}
    expect(released == known, f"the upgrade notes and base/formats.h differ in {set(released.items()) ^ set(known.items())}")
    for commit in re.findall(r"^[0-9a-f]+$", read("tests/compat/releases"), re.M):
        expect(f"| `{commit}` |" in table, f"the upgrade notes list release {commit}")
    return f"{len(known)} formats"


def prose(document):
    return re.sub(r"^ *```.*?^ *```$", "", read(document), flags=re.M | re.S)


def anchors(document):
    """The anchors that GitHub generates for a page's headings."""
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in re.findall(r"^#+ (.*)", prose(document), re.M)}


def targets(document):
    """A page's links within the tree, as (path, anchor)."""
    return [(os.path.normpath(os.path.join(os.path.dirname(document), path)) if path else document, anchor)
            for path, anchor in re.findall(r"\]\((?!https?:)([^)#]*)#?([^)]*)\)", prose(document))]


def links():
    pages = DOCUMENTS + glob.glob("docs/decisions/*.md", root_dir=TREE) + glob.glob("tests/*/README.md", root_dir=TREE)
    found = [(page, *target) for page in pages for target in targets(page)]
    broken = [f"{page}: {path}#{anchor}".rstrip("#") for page, path, anchor in found
              if not os.path.exists(os.path.join(TREE, path)) or (anchor and anchor not in anchors(path))]
    expect(not broken, f"broken links: {', '.join(broken)}")
    return f"{len(found)} links"


def index():
    pages = {page for page in DOCUMENTS if page.startswith("docs/")} - {"docs/README.md"}
    missing = pages - {path for path, _ in targets("docs/README.md")}
    expect(not missing, f"docs/README.md does not list {sorted(missing)}")
    records = set(glob.glob("docs/decisions/[0-9]*.md", root_dir=TREE))
    missing = records - {path for path, _ in targets("docs/decisions/README.md")}
    expect(not missing, f"docs/decisions/README.md does not list {sorted(missing)}")
    senders = [page for page in pages if re.match("docs/(using|operating|reference)/", page) and any(path in records for path, _ in targets(page))]
    expect(not senders, f"these pages send users to decision records: {senders}")
    return f"{len(pages)} pages, {len(records)} decisions"


def figures():
    """The chart and the README's table repeat figures of the performance page."""
    chart = subprocess.run([os.path.join(TREE, "scripts/performance-chart")], check=True, capture_output=True, text=True).stdout
    expect(chart == read("docs/images/throughput.svg"), "run scripts/performance-chart >docs/images/throughput.svg")
    cells = re.findall(r"\| [\d,.]+ \|", read("README.md"))
    stale = [cell for cell in cells if cell not in read("docs/reference/performance.md")]
    expect(cells and not stale, f"of the README's figures {cells}, docs/reference/performance.md lacks {stale}")


def health_codes():
    made = subprocess.run([os.path.join(TREE, "docs/man/make-health")], check=True, capture_output=True, text=True).stdout
    expect(made == read("docs/reference/health-codes.md"), "run docs/man/make-health >docs/reference/health-codes.md")
    sources = "".join(map(read, glob.glob("apps/status/*.c", root_dir=TREE) + glob.glob("apps/console/core/*.c", root_dir=TREE)))
    listed = set(re.findall(r"^HEALTH_CODE\((\w+),", read("apps/status/codes.def"), re.M))
    expect(listed == set(re.findall(r"\bCODE\((\w+)\)", sources)), "apps/status/codes.def has a code that no finding uses")
    expect(not re.findall(r'ABOUT\(\s*"', sources), "a finding names its code without CODE()")
    return f"{len(listed)} codes"


def folders(path):
    return {entry.name for entry in os.scandir(os.path.join(TREE, path)) if entry.is_dir() and entry.name != ".git"}


def paths():
    """Paths that begin with a folder at the top of the tree exist. One that begins with a folder of lib/ or apps/ lacks its start."""
    top = folders("") - {"build"}
    starts = "|".join(map(re.escape, sorted(top | folders("lib") | folders("apps"))))
    named = [(document, path) for document in DOCUMENTS for path in re.findall(rf"`((?:{starts})/[A-Za-z0-9_./-]*)`", read(document))]
    expect(named, f"no path begins with one of {sorted(top)}")
    stale = [f"{document}: {path}" for document, path in named if not os.path.exists(os.path.join(TREE, path))]
    expect(not stale, f"these do not exist: {', '.join(stale)}")
    return f"{len(named)} paths"


def help_texts(bin_dir):
    for program in ("weir", "weirctl", "weir-broker", "weir-controller"):
        result = subprocess.run([os.path.join(bin_dir, program), "--help"], capture_output=True, text=True, check=False)
        expect(result.returncode == 0 and len(result.stdout) > 300, f"{program} --help: {result.returncode}, {result.stdout!r}")


def main():
    bin_dir = os.path.abspath(arguments_of(__doc__).bin)
    return run_all([("every configuration key is documented", lambda: configuration(bin_dir)), ("links lead somewhere", links),
                    ("every format is documented", formats), ("every finding and alert is documented", health_codes),
                    ("the index lists every page", index), ("named paths exist", paths), ("repeated figures agree", figures),
                    ("every program explains itself", lambda: help_texts(bin_dir))])


if __name__ == "__main__":
    sys.exit(main())
