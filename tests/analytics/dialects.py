#!/usr/bin/env python3
"""Statements as users of Flink, ksqlDB and PostgreSQL type them: each gives the right rows, or is rejected with the form to use.

The files in dialects/ have statements between empty lines. Each runs after tables.sql, over those records of records.jsonl
whose input it reads. Its result follows it, in lines that begin with `-->`: the names of the columns and the rows, or the
error and its hint. Times of the first day are shown without their date. Statements after `-- alone` run without tables.sql.

usage: tests/analytics/dialects.py --bin DIR [--update]     --update rewrites the results, to be reviewed as a diff"""
import argparse
import itertools
import json
import pathlib
import re
import subprocess
import sys
import tempfile

from cases import DAY, replay

FOLDER = pathlib.Path(__file__).parent / "dialects"
MARK = "--> "


def shown(value: object) -> str:
    text = value if isinstance(value, str) and value[:1] not in "[{" else json.dumps(value, separators=(",", ":"), ensure_ascii=False)
    return re.sub(r"(?<=:\d\d)\.000", "", text.replace(DAY, ""))


def result_of(weir: pathlib.Path, statement: str) -> list[str]:
    sql = statement if statement.startswith("-- alone") else (FOLDER / "tables.sql").read_text() + statement
    with tempfile.NamedTemporaryFile("w") as file:
        file.write(sql)
        file.flush()
        plan = subprocess.run([weir, "sql", "explain", file.name], capture_output=True, text=True, check=False)
    messages = re.findall(r"^\S+:\d+:\d+: (.*)\n.*\n.*\n(?:\s+hint: (.*))?", plan.stderr, re.M)
    if plan.returncode != 0:
        if plan.returncode != 1 or not messages or not messages[0][1]:
            raise ValueError(f"rejected without a hint: {plan.stderr}")
        return [f"error: {messages[0][0]}", f"hint: {messages[0][1]}"]
    read = re.findall(r'^(?:input|table) +"(\w+)"', plan.stdout.lower(), re.M)
    records = [line for line in (FOLDER / "records.jsonl").read_text().splitlines(keepends=True) if line.split('"')[3] in read]
    lines = [text for text, _ in messages] + re.findall(r"^output .*", plan.stdout, re.M)
    rows = [{"error": row["row"]["ERROR_NAME"]} if row["stream"] == "error_stream" else row["row"] for row in replay(weir, sql, "".join(records))]
    for names, same in itertools.groupby(rows, list):
        lines.append(", ".join(names) + ": " + " | ".join(", ".join(map(shown, row.values())) for row in same))
    return lines or ["no rows"]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=pathlib.Path, required=True, help="folder with the program weir")
    parser.add_argument("--update", action="store_true")
    arguments = parser.parse_args()
    passed = failed = 0
    for path in sorted(set(FOLDER.glob("*.sql")) - {FOLDER / "tables.sql"}):
        blocks = []
        for block in path.read_text().strip().split("\n\n"):
            statement = block.partition("\n" + MARK)[0]
            try:
                got = f"\n{MARK}".join([statement, *result_of(arguments.bin / "weir", statement)])
                wrong = "" if got == block or arguments.update else got.removeprefix(statement)
            except ValueError as error:
                got, wrong = block, str(error)
            if wrong:
                print(f"FAILED  {path.name}\n{block}\nbut: {wrong}")
            passed, failed = passed + (not wrong), failed + bool(wrong)
            blocks.append(got)
        print(f"{path.name}: {len(blocks)} statements, {sum(MARK + 'hint:' in block for block in blocks)} of them rejected")
        if arguments.update:
            path.write_text("\n\n".join(blocks) + "\n")
    print(f"{passed} passed, {failed} failed")
    return int(failed > 0 or passed == 0)


if __name__ == "__main__":
    sys.exit(main())
