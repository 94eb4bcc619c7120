"""tests/costs, the committed file that has each step's cost, its last pass, and a failure that is not mended.

A line looks like this. A step that has never passed has dashes for its numbers, and "failed" can end with a seed.

       48    24    387  processes: sqs | passed 2027-01-04T21:15:03Z 4366f038 | failed 2027-01-05T09:00:41Z 28e07813+

Git merges the file by keeping the lines of both sides (.gitattributes), so a step can have several lines. The newest line counts."""
import calendar
import fcntl
import os
import time
from dataclasses import dataclass
from pathlib import Path

from table import Step, UsageError

HEADER = """# Written by tests/run --record. For each step: wall seconds, CPU seconds, peak MiB of all its processes, name, and the time and
# commit of its last pass, and of a failure that is not mended. A + marks uncommitted changes. Of a step's lines, the newest counts.
"""
TIME = "%Y-%m-%dT%H:%M:%SZ"


@dataclass(frozen=True)
class Cost:
    seconds: float
    cpu_seconds: float
    mib: float


@dataclass(frozen=True)
class Run:
    at: float  # seconds since 1970
    commit: str
    seed: str = ""


@dataclass(frozen=True)
class Row:
    cost: Cost | None = None
    passed: Run | None = None
    failed: Run | None = None

    @property
    def at(self) -> float:
        """When the step last ran, or 0."""
        return max((run.at for run in (self.passed, self.failed) if run), default=0)


def parse_row(line: str) -> tuple[str, Row]:
    first, *results = line.split("|")
    seconds, cpu_seconds, mib, name = first.split(None, 3)
    runs = {}
    for word, at, commit, *seed in map(str.split, results):
        if word not in ("passed", "failed") or len(seed) > 1:
            raise ValueError(word)
        runs[word] = Run(calendar.timegm(time.strptime(at, TIME)), commit, *seed)
    return name.strip(), Row(None if seconds == "-" else Cost(max(1, int(seconds)), int(cpu_seconds), int(mib)), **runs)


def format_row(name: str, row: Row) -> str:
    numbers = f"{row.cost.seconds:5.0f} {row.cost.cpu_seconds:5.0f} {row.cost.mib:6.0f}" if row.cost else f"{'-':>5} {'-':>5} {'-':>6}"
    runs = [f"{word} {time.strftime(TIME, time.gmtime(run.at))} {run.commit} {run.seed}".rstrip()
            for word, run in (("passed", row.passed), ("failed", row.failed)) if run]
    return " | ".join([f"{numbers}  {name:46}", *runs]).rstrip() + "\n"


class Recorded:
    def __init__(self, tree: Path) -> None:
        self.path = tree / "tests/costs"
        self.rows = self.read()

    def read(self) -> dict[str, Row]:
        rows: dict[str, Row] = {}
        for number, line in enumerate(self.path.read_text().splitlines() if self.path.exists() else [], 1):
            if line and not line.startswith("#"):
                try:
                    name, row = parse_row(line)
                except ValueError:
                    raise UsageError(f"tests/costs:{number}: expected three numbers and a name, then '| passed TIME COMMIT'") from None
                rows[name] = max(row, rows.get(name, row), key=lambda one: one.at)
        return rows

    def of(self, step: Step) -> Row:
        return self.rows.get(step.name, Row())

    def write(self, step: Step, row: Row, steps: list[Step]) -> None:
        """Replaces the file at once, so an interruption leaves it whole. It keeps what another run has written meanwhile, and drops
        the lines of steps that are not among `steps`."""
        folder = os.open(self.path.parent, os.O_RDONLY)
        try:
            fcntl.flock(folder, fcntl.LOCK_EX)
            self.rows = self.read() | {step.name: row}
            new = self.path.with_suffix(".new")
            new.write_text(HEADER + "".join(format_row(one.name, self.rows[one.name]) for one in steps if one.name in self.rows))
            new.replace(self.path)
        finally:
            os.close(folder)
