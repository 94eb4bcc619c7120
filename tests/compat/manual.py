#!/usr/bin/env python3
"""Types the examples of the last release's README and guides at today's programs, and expects the output that those pages show.

That release's tests/integration/snippets.py says how each block is typed. Each page gets a new cluster. A block that fails is a
difference, which must be in the file `differences`, and so among the changelog's breaks.

usage: manual.py --bin DIR [--only PAGE]"""
import concurrent.futures
import os
import runpy
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "integration"))
from allowed import Allowed  # noqa: E402
from cluster import TREE, Failed, alone, arguments_of, expect, run_all, skip_all, with_modules  # noqa: E402
from markdown import blocks  # noqa: E402
from old_programs import commit_of, releases  # noqa: E402
from snippets import UPLOADED, Readers, cases_of  # noqa: E402

SNIPPETS = "tests/integration/snippets.py"
PAGES_AT_ONCE = 4  # they mostly wait
NEEDS_FULL_SETUP = ("import { KinesisClient", "tofu ", "aws_encryption_sdk")  # the step "docs: typed" has today's form of these blocks


def pages_of(commit):
    """By page, the arguments of Reader.type() for each of its blocks."""
    with tempfile.TemporaryDirectory() as old:
        archive = subprocess.run(["git", "-C", TREE, "archive", commit, "README.md", "docs", SNIPPETS], capture_output=True, check=True)
        subprocess.run(["tar", "-x", "-C", old], input=archive.stdout, check=True)
        tables = runpy.run_path(os.path.join(old, SNIPPETS))
        names = sorted(os.path.relpath(os.path.join(folder, name), old) for folder, _, files in os.walk(old) for name in files)
        found = [block._replace(file=name) for name in names if name.endswith(".md") and not name.startswith(("docs/internals/", "docs/decisions/"))
                 for block in blocks(os.path.join(old, name))]
    pages = {}
    for typed, block, output in cases_of(found, tables["TYPED"], tables["TYPED_ELSEWHERE"]).values():
        if typed.ready == tables["UPLOADED"]:  # it looks into objects, which are now encrypted
            typed = typed._replace(ready=UPLOADED)
        if not any(text in block.text for text in NEEDS_FULL_SETUP):
            pages.setdefault(block.file, []).append((typed, block, output))
    return pages


def type_page(bin_dir, page, cases, allowed):
    differences = []
    with Readers(bin_dir) as readers:
        for typed, block, output in cases:
            try:
                readers.of(page).type(typed, block, output)
            except Failed as failure:
                differences.append(f"{page}:{block.line}: {failure}")
    wrong = allowed.forbidden(differences)
    expect(not wrong, "\n".join(wrong))
    return f"{len(cases)} blocks, {len(differences)} with a listed break"


def main():
    arguments = arguments_of(__doc__, "--only")
    with_modules(["boto3", "awscli"], ["boto3", "awscli"])
    alone()
    commit, why = commit_of(releases()[-1])
    if commit is None:
        return skip_all("the last release's manual", why)
    allowed, pages = Allowed("manual"), pages_of(commit)

    def was_whole():
        count = sum(map(len, pages.values()))
        expect(count > 150, f"only {count} blocks were found")
        expect(not allowed.unused(), f"these allowed differences do not occur: {allowed.unused()}")
        return f"{count} blocks of {len(pages)} pages"

    with concurrent.futures.ThreadPoolExecutor(PAGES_AT_ONCE) as pool:
        started = [(page, pool.submit(type_page, arguments.bin, page, cases, allowed).result)
                   for page, cases in pages.items() if arguments.only in page]
        return run_all([*started, ("the comparison was whole", was_whole)], arguments.only)


if __name__ == "__main__":
    sys.exit(main())
