"""What tests/run prints, and build/test-logs/results: for each step its name, passed, failed, seconds, CPU seconds and skipped."""
import os
import re
import sys
from pathlib import Path

from counting import Count
from execution import Result
from table import Step

COLORS = {"ok": 32, "skipped": 33, "FAILED": 31}
EXPLAINS = re.compile(r"FAILED|ERROR|Failure|CHECK failed|Sanitizer|runtime error|[Ee]rror:|mismatch|Timeout|not found|\*\*\*")
ROUTINE = re.compile(r"FAILED TEST|tests FAILED|^ok |^\[ +(OK|RUN) | Passed +[\d.]+ sec|^ +Start +\d+:")


def print_list(steps: list[Step]) -> None:
    for step in steps:
        print(f"{step.name:46} {','.join(step.tiers) or '-':14} {step.budget:5} s  {step.command}")


def print_section(title: str, lines: list[str]) -> None:
    if lines:
        print(title, *(f"    {line}" for line in lines), sep="\n", flush=True)


def unusual_lines(result: Result) -> list[str]:
    return [line[:300] for line in result.output().splitlines() if not ROUTINE.search(line)]


def why_failed(result: Result) -> list[str]:
    lines = unusual_lines(result)
    explaining = list(dict.fromkeys(filter(EXPLAINS.search, lines)))[:10]
    return ([result.count.problem] if result.count.problem else []) + (explaining or lines[-5:])


def skip_lines(result: Result) -> list[str]:
    unnamed = result.count.skipped - len(result.count.skips)
    return [f"{result.step.name}: {line}" for line in result.count.skips + ([f"{unnamed} more, see its log"] if unnamed else [])]


class Report:
    def __init__(self, table: Path) -> None:
        self.results: list[Result] = []
        self.table = table
        table.parent.mkdir(parents=True, exist_ok=True)
        table.write_text("")

    def add(self, result: Result) -> None:
        self.results.append(result)
        name, count = result.step.name, result.count
        with self.table.open("a") as file:
            print(name, count.passed, count.failed, round(result.seconds), round(result.cpu_seconds), count.skipped, sep="\t", file=file)
        verdict = "FAILED" if count.failed else "ok" if count.passed else "skipped"
        shown = f"\033[{COLORS[verdict]}m{verdict:7}\033[0m" if sys.stdout.isatty() else f"{verdict:7}"
        log = f"  ({os.path.relpath(result.log)})" if count.failed and result.log else ""
        print(f"{name:46} {shown} {result.seconds:4.0f} s  {count.closing_line()}{result.step.seed and ', seed ' + result.step.seed}{log}", flush=True)
        if count.failed:
            print("\n".join(f"    {line}" for line in unusual_lines(result)[-40:]), flush=True)

    def finish(self, seconds: float, interrupted: bool) -> bool:
        """Prints the summary. Returns whether the run passed: something ran, and nothing failed."""
        results = self.results
        total = Count(sum(r.count.passed for r in results), sum(r.count.failed for r in results), sum(r.count.skipped for r in results))
        slowest = sorted((r for r in results if r.log), key=lambda r: -r.seconds)
        times = [(r, f"{r.step.name:46} {r.seconds:5.0f} s  (budget {r.step.budget} s, CPU {r.cpu_seconds:.0f} s)") for r in slowest]
        print_section("\nslowest steps:", [line for _, line in times[:10]])
        print_section("\nover budget (not a failure):", [line for r, line in times if r.seconds > r.step.budget])
        print_section("\nskipped:", [line for r in results for line in skip_lines(r)])
        for result in results:
            if result.count.failed:
                print_section(f"\nfailed: {result.step.name}", why_failed(result) or ["it printed nothing"])
        if interrupted:
            total.fail("interrupted")
        print(f"\n{'interrupted after' if interrupted else 'in'} {int(seconds) // 60} min {int(seconds) % 60} s")
        print(total.closing_line(), flush=True)
        return total.passed > 0 and total.failed == 0
