#!/usr/bin/env python3
"""What the sources of SQL list: functions, and differences from other engines. As a program, writes the latter into the manual."""
import pathlib
import re
from typing import NamedTuple

TREE = pathlib.Path(__file__).resolve().parents[3]
SQL = TREE / "lib" / "sql"
MANUAL = TREE / "docs" / "reference" / "sql-porting.md"
FILES = {"NO_FILE": "none", "ANY_FILE": "all", "FLINK_FILE": "Flink", "KSQLDB_FILE": "ksqlDB", "PLAIN_FILE": "plain",
         "REFUSED": "as an error"}


class Difference(NamedTuple):
    files: list[str]
    engine: str
    what: str
    here: str
    there: str
    remedy: str

    def is_refused(self) -> bool:
        return FILES["REFUSED"] in self.files

    def warning(self) -> str:
        return f"warning: {self.what} {self.here}; in {self.engine} it {self.there}"


def differences() -> dict[str, Difference]:
    rows = re.findall(r'^DIFFERENCE\((\w+), ([\w |]+),(.*?")\)$', (SQL / "plan" / "differences.def").read_text(), re.M | re.S)
    return {name: Difference([FILES[one] for one in files.split(" | ")], *re.findall(r'"(.*?)"', texts)) for name, files, texts in rows}


def manual() -> str:
    """The manual with its tables of differences up to date."""
    def table(head: re.Match) -> str:
        return head[1] + "".join(f"| {one.what} | {one.here} | {one.there} | {one.remedy} | {', '.join(one.files)} |\n"
                                 for one in differences().values() if one.engine == head[2])

    return re.sub(r"(\| what \| in Weir \| in (\w+) \| remedy \| warning in \|\n.*\n)(?:\|.*\n)*", table, MANUAL.read_text())


def functions() -> set[str]:
    """The names in the rows of all tables of functions, but for those that only the planner calls, and the Kinesis dialect's log parsers."""
    text = "".join(path.read_text() for folder in ("text", "plan", "operator") for path in (SQL / folder).glob("*.c") if path.name != "records.c")
    single = re.findall(r'''\{"([A-Z]\w+)",\s+(?:"[\w?]*",\s+'.'|\d|AGGREGATE_)''', text)
    several = re.findall(r'\{" ([^"]+) ",\s+\d,', text)
    return {*single, *re.findall(r"[A-Z]\w+", " ".join(several))} - {"FIELD", "CHARACTERS", "SPAN"}


if __name__ == "__main__":
    MANUAL.write_text(manual())
