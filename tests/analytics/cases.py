"""SQL applications and the rows that must come out; run with `weir sql replay` when this file is a program.

cases/ has a folder for each: app.sql, input.jsonl (records, see docs/reference/sql.md) and expected.jsonl. A line
there fits a row when all members that it names are equal, numbers to nine digits. Rows of different times come in the order
of their times; of the same time in any order, unless app.sql has ORDER BY.

shapes/ has what applications of Amazon Kinesis Data Analytics do, all over the same records: shapes.sql, input.jsonl and
expected.txt, which has for each shape and stream the columns, and for each row its time and values.

usage: tests/analytics/cases.py --bin DIR [CASES...]        ends with "N passed, N failed"
"""
import argparse
import json
import math
import pathlib
import re
import subprocess
import sys
import tempfile
from typing import NamedTuple

HERE = pathlib.Path(__file__).parent
DAY = "2026-03-01 "  # of all shapes


class Case(NamedTuple):
    name: str
    sql: str
    records: str  # lines
    expected: list[dict]


def fits(want: object, got: object) -> bool:
    if isinstance(want, dict):
        return isinstance(got, dict) and all(name in got and fits(value, got[name]) for name, value in want.items())
    if isinstance(want, (int, float)) and not isinstance(want, bool):
        return isinstance(got, (int, float)) and not isinstance(got, bool) and math.isclose(want, got, rel_tol=1e-9, abs_tol=1e-9)
    return want == got


def difference(want: list[dict], got: list[dict], is_ordered: bool) -> str:
    """What is wrong with the rows of one stream; '' when nothing is."""
    times = [row["rowtime"] for row in got]
    if times != sorted(times):
        return "the times of its rows go back"
    rest = list(got)
    for row in want:
        found = next((i for i, other in enumerate(rest) if fits(row, other)), None)
        if found is None or (is_ordered and found > 0):
            return f"expected {json.dumps(row)}\n      the next is {json.dumps(rest[0]) if rest else 'none'}"
        del rest[found]
    return f"too many rows, as {json.dumps(rest[0])}" if rest else ""


def cases_of(folder: pathlib.Path) -> list[Case]:
    return [Case(case.name, (case / "app.sql").read_text(), (case / "input.jsonl").read_text(),
                 [json.loads(line) for line in (case / "expected.jsonl").read_text().splitlines()])
            for case in sorted(folder.iterdir()) if (case / "app.sql").exists()]


def shape_rows(text: str) -> list[dict]:
    """The rows of a shape in expected.txt."""
    rows, stream, columns = [], "", []
    for line in text.splitlines():
        first, *rest = line.split(" ", 1)
        if first[:1].isdigit():
            rows.append({"stream": stream, "rowtime": DAY + first, "row": dict(zip(columns, json.loads(rest[0])))})
        elif first:
            stream, columns = first, rest[0].split()
    return rows


def shapes() -> list[Case]:
    """A text of its own for each, with the input in front."""
    folder = HERE / "shapes"
    head, *parts = re.split(r"^-- shape: (.*)\n", (folder / "shapes.sql").read_text(), flags=re.MULTILINE)
    expected = re.split(r"^-- shape: (.*)\n", (folder / "expected.txt").read_text(), flags=re.MULTILINE)[1:]
    rows = {name: shape_rows(text) for name, text in zip(expected[::2], expected[1::2])}
    records = (folder / "input.jsonl").read_text()
    return [Case(name, head + text, records, rows[name]) for name, text in zip(parts[::2], parts[1::2])]


def replay(weir: pathlib.Path, sql: str, records: str) -> list[dict]:
    """The rows; ValueError says what went wrong."""
    with tempfile.TemporaryDirectory(prefix="weir-cases-") as folder:
        (application := pathlib.Path(folder) / "app.sql").write_text(sql)
        (lines := pathlib.Path(folder) / "input.jsonl").write_text(records)
        done = subprocess.run([weir, "sql", "replay", "--emit-changes", application, lines], capture_output=True, text=True, timeout=60, check=False)
    if done.returncode != 0:
        raise ValueError(f"exit code {done.returncode}: {done.stderr.strip()}")
    return [json.loads(line) for line in done.stdout.splitlines()]


def run_case(weir: pathlib.Path, case: Case) -> str:
    try:
        got = replay(weir, case.sql, case.records)
    except ValueError as error:
        return str(error)
    for stream in sorted({row["stream"] for row in case.expected + got}):
        wrong = difference([r for r in case.expected if r["stream"] == stream], [r for r in got if r["stream"] == stream],
                           "ORDER BY" in case.sql)
        if wrong:
            return f"{stream}: {wrong}"
    return ""


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=pathlib.Path, required=True, help="folder with the program weir")
    parser.add_argument("cases", nargs="*", type=pathlib.Path, help="folders of cases")
    arguments = parser.parse_args()
    cases = [case for folder in arguments.cases or [HERE / "cases"] for case in cases_of(folder)]
    passed = failed = 0
    for case in cases + ([] if arguments.cases else shapes()):
        wrong = run_case(arguments.bin / "weir", case)
        print(f"FAILED  {case.name}\n      {wrong}" if wrong else f"ok      {case.name}")
        passed, failed = passed + (not wrong), failed + bool(wrong)
    print(f"{passed} passed, {failed} failed")
    return int(failed > 0 or passed == 0)


if __name__ == "__main__":
    sys.exit(main())
