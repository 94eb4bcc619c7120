"""Reads the tables of settings, lib/setting/stream.def and lib/delivery/spec/options.def, for console_api.py."""
import re
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
TEXT = r'"(?:[^"\\]|\\.)*"'
ROW = re.compile(rf"\bX\(({TEXT}), ({TEXT}), (\w+), ({TEXT}), ({TEXT}), ((?:{TEXT} ?)+),(.*?)(?=\bX\(|$)", re.M)
DESTINATION_WORDS = {"function": "function, from a stream", "function_from_queue": "function, from a queue"}

PAGE = """# Settings of streams and deliveries

<!-- Generated from lib/setting/stream.def and lib/delivery/spec/options.def by scripts/console_api.py. -->

Each name is an option of `create` and `update`, as in `weirctl stream update orders --retention 7d`.
`describe` shows the values by the same names.

## Streams

`cluster` stands for the brokers' [configuration](configuration.md). By default, a shard takes 1 MiB and
1,000 records a second through the Kinesis API, and a put waits 3 ms for its third copy.

Of two permissions, the second lowers the value or switches it off. A limit that an operator has set
needs `weir:OperateCluster`, and so do the limits of a team with a quota.

| setting | value | default | meaning | permission |
|---|---|---|---|---|
{streams}

## Deliveries

Creating a delivery needs `firehose:CreateDeliveryStream`, and changing one `firehose:UpdateDestination`.
An option is refused for a target whose type is not listed. `delivery update --unset NAME,NAME` gives
options their defaults.

| option | value | default | meaning | targets | permission on what it names |
|---|---|---|---|---|---|
{deliveries}
"""


@dataclass
class Row:
    name: str
    value: str
    type: str
    fallback: str
    label: str
    help: str
    bounds: str
    needs: list[str]
    to: list[str]
    deletes: bool


def text_of(literals: str) -> str:
    return re.sub(r"\\(.)", r"\1", "".join(literal[1:-1] for literal in re.findall(TEXT, literals)))


def read_rows(path: str, table: str) -> list[Row]:
    source = re.sub(r"\s*\\\n\s*", " ", (ROOT / path).read_text())
    macros = dict(re.findall(r"^#define (\w+)(?:\(\w+\))? +(.*)$", source, re.M))

    def expand(text: str) -> str:
        return re.sub(rf"{TEXT}|\b([A-Z_]+)\b(?:\(\w+\))?", lambda use: expand(macros[use[1]]) if use[1] in macros else use[0], text)

    rows = []
    for name, value, kind, fallback, label, help_text, rest in ROW.findall(expand(macros[table])):
        bounds = dict(re.findall(r'\.row\.(low|high) = "(.*?)"', rest))
        needs = re.findall(r'ACCESS_(\w+?)_(\w+)', rest) + re.findall(r'\.needs = "(\w+):(\w+)"', rest)
        rows.append(Row(text_of(name), text_of(value), kind, text_of(fallback), text_of(label), text_of(help_text),
                        f"{bounds.get('low', '0')} to {bounds['high']}" if bounds else "", [":".join(need) for need in needs],
                        [word.lower() for word in re.findall(r"\bTO_(\w+)", rest)], ".deletes = true" in rest))
    return rows


STREAMS = read_rows("lib/setting/stream.def", "STREAM_SETTINGS")
DELIVERIES = read_rows("lib/delivery/spec/options.def", "SPEC_OPTIONS")


def code(words: list[str]) -> str:
    return ", ".join(f"`{word}`" for word in words if word)


def line(row: Row, *more: str) -> str:
    value = code(row.value.split("|")) + (f"; {row.bounds}" if row.bounds else "")
    fallback = "" if row.type == "FLAG" else code([row.fallback])
    return "| " + " | ".join([code([row.name]), value, fallback, row.help[0].upper() + row.help[1:], *more, code(row.needs)]) + " |"


def reference() -> str:
    def targets(row: Row) -> str:
        return "; ".join(DESTINATION_WORDS.get(word, word) for word in row.to)

    return PAGE.format(streams="\n".join(line(row) for row in STREAMS), deliveries="\n".join(line(row, targets(row)) for row in DELIVERIES))
