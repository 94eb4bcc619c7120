"""Reads from a step's output how many tests passed, failed and were skipped."""
import re
from dataclasses import dataclass, field

CLOSING = re.compile(r"^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?$", re.M)
CTEST = re.compile(r"^\d+% tests passed(?:, (\d+) tests failed)? out of (\d+)$", re.M)
CTEST_NOT_RUN = re.compile(r"^\s+\d+ - (\S+) \((Skipped|Disabled|Not Run)\)", re.M)
PYTEST = re.compile(r"^=* ?((?:\d+ \w+,? )+)in [\d.]+s", re.M)
SKIP = re.compile(r"^(?:skipped:?|SKIPPED) +(.*)$", re.M)
# A case that returns "skipped" instead of raising Skipped. Its program has counted it as passed.
SKIP_AS_PASS = re.compile(r"^ok +(.*: skipped\b.*)$", re.M)


@dataclass
class Count:
    passed: int = 0
    failed: int = 0
    skipped: int = 0
    skips: list[str] = field(default_factory=list)  # "NAME: reason", as far as the output tells
    problem: str = ""  # why the step failed, if its output does not say so

    def fail(self, problem: str) -> None:
        self.failed = max(self.failed, 1)
        self.problem = self.problem or problem

    def closing_line(self) -> str:
        return f"{self.passed} passed, {self.failed} failed" + (f", {self.skipped} skipped" if self.skipped else "")


def count_ctest(output: str, failed: int, total: int) -> Count:
    """CTest's total includes skipped tests as passed and missing programs ("Not Run") as failed, and leaves out disabled tests."""
    not_run = CTEST_NOT_RUN.findall(output)
    passed = total - failed - sum(state == "Skipped" for _, state in not_run)
    return Count(passed, failed, skips=[f"{name}: {state.lower()}" for name, state in not_run if state != "Not Run"])


def count_pytest(summary: str) -> Count:
    numbers = {word.removesuffix("s"): int(number) for number, word in re.findall(r"(\d+) (\w+)", summary)}
    return Count(numbers.get("passed", 0), numbers.get("failed", 0) + numbers.get("error", 0), numbers.get("skipped", 0))


def count(output: str, succeeded: bool, may_skip: bool = True, needs_summary: bool = False) -> Count:
    """The last summary in the output counts. A step that needs none and has none is a single test, which passed only if it skipped nothing."""
    skips, counted_as_passed = SKIP.findall(output), SKIP_AS_PASS.findall(output)
    if found := CTEST.findall(output):
        result = count_ctest(output, int(found[-1][0] or 0), int(found[-1][1]))
    elif found := CLOSING.findall(output):
        passed, failed, skipped = (int(number or 0) for number in found[-1])
        result = Count(passed, failed, skipped)
    elif found := PYTEST.findall(output):
        result = count_pytest(found[-1])
    elif needs_summary and succeeded:
        result = Count()
        result.fail("it printed no closing line")
    else:
        result = Count(passed=int(succeeded and not skips))
    result.skips += skips
    result.skipped = max(result.skipped, len(result.skips)) + len(counted_as_passed)
    result.skips += counted_as_passed
    result.passed = max(0, result.passed - len(counted_as_passed))
    if not succeeded:
        result.fail("")
    elif result.passed + result.failed + result.skipped == 0:
        result.fail("it ran no test")
    if result.skipped and not may_skip:
        result.fail("the default tier allows no skip")
    return result
