#!/usr/bin/env python3
"""Reads lib/aws/api.def. Run as a program, it prints the table of operations of docs/reference/kinesis.md.

usage: scripts/kinesis_api.py"""
import os
import re
import sys
from collections.abc import Iterator
from typing import Any

Named = dict[str, dict[str, Any]]
AWS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib/aws")


def statements(text: str) -> Iterator[tuple[str, list[str]]]:
    """(macro, arguments) of each statement; arguments split at commas outside parentheses and quotes."""
    text = re.sub(r"/\*.*?\*/", "", text, flags=re.S)
    text = re.sub(r"^#.*$", "", text, flags=re.M)
    at = 0
    while match := re.compile(r"([A-Z_]+)\(").search(text, at):
        depth, parts, part, quoted, at = 1, [], "", False, match.end()
        while depth:
            c = text[at]
            at += 1
            quoted ^= c == '"'
            depth += (c == "(") - (c == ")") if not quoted else 0
            if c == "," and depth == 1 and not quoted:
                parts.append(part.strip())
                part = ""
            elif depth:
                part += c
        yield match.group(1), parts + [part.strip()]


def limit(text: str) -> int | None:
    return None if text == "ANY" else int(text)


def read_api() -> tuple[Named, Named]:
    """Shapes and operations of api.def, each by its name."""
    patterns: dict[str, str | None] = {"NONE": None}
    with open(os.path.join(AWS, "validate_pattern.c")) as f:
        for name, body in re.findall(r"case PATTERN_(\w+):\s*return ((?:\"(?:\\.|[^\"\\])*\"\s*)+);", f.read()):
            patterns[name] = "".join(re.findall(r'"((?:\\.|[^"\\])*)"', body)).replace("\\\\", "\\")
    shapes: Named = {}
    operations: Named = {}
    with open(os.path.join(AWS, "api.def")) as f, open(os.path.join(AWS, "api_queues.def")) as queues:
        for macro, a in statements(f.read() + queues.read()):
            if macro == "STRING":
                shapes[a[0]] = dict(type="string", min=limit(a[1]), max=limit(a[2]), pattern=patterns[a[3]])
            elif macro == "ENUM":
                shapes[a[0]] = dict(type="string", enum=[w.strip('"') for w in a[1:]])
            elif macro in ("BLOB", "INTEGER", "LONG"):
                shapes[a[0]] = dict(type=macro.lower(), min=limit(a[1]), max=limit(a[2]))
            elif macro in ("BOOLEAN", "TIMESTAMP"):
                shapes[a[0]] = dict(type=macro.lower())
            elif macro == "LIST":
                shapes[a[0]] = dict(type="list", member=a[1], min=limit(a[2]), max=limit(a[3]))
            elif macro == "MAP":
                shapes[a[0]] = dict(type="map", key=a[1], value=a[2], min=limit(a[3]), max=limit(a[4]))
            elif macro in ("STRUCTURE", "NO_MEMBERS"):
                members = [next(statements(m)) for m in a[1:]]
                shapes[a[0]] = dict(type="structure", members={m[0]: (m[1], kind == "REQUIRED") for kind, m in members})
            elif macro == "OPERATION":
                operations[a[0]] = dict(handler=a[1], input=a[2], output=a[3], answer=a[4], resource=a[5], rate=int(a[6]), per=a[7])
    return shapes, operations


def table() -> Iterator[str]:
    by_quota: dict[tuple[int, bool], list[str]] = {}
    for name, op in sorted(read_api()[1].items()):
        by_quota.setdefault((op["rate"], op["rate"] > 0 and op["per"] == "STREAM"), []).append(name)
    yield "| calls a second, by default | operations |"
    yield "|---|---|"
    for (rate, is_per_stream), names in sorted(by_quota.items()):
        yield f"| {rate or 'only the limits of shards, if any'}{' per stream' * is_per_stream} | {', '.join(names)} |"


if __name__ == "__main__":
    print(__doc__ if sys.argv[1:] else "\n".join(table()))
