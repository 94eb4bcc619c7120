"""The results of earlier runs: those that are committed in tests/costs, and those of all the user's clones on this machine.

The user's file has one JSON object to a line, with the platform and a hash of the step's files, which --resume needs."""
import contextlib
import json
import os
import platform
import random
import re
import shutil
import time
import zlib
from collections import defaultdict, namedtuple
from pathlib import Path

from execution import Result
from inputs import Inputs
from recorded import Cost, Recorded, Row, Run
from report import print_section
from selection import git
from table import Step, UsageError

PASSED, FAILED, FLAKY, SKIPPED, NOT_RUN = VERDICTS = "passed", "FAILED", "FLAKY", "skipped", "not run"
PASSES_AFTER_FLAKY = 3
SETTINGS = ("WEIR_OLD_REVISION", "WEIR_TEST_CONSOLE", "WEIR_TEST_ENTRIES", "WEIR_TEST_STORE")  # they make a step test something else

Entry = namedtuple("Entry", "at step verdict commit platform inputs seed cost")


class History:
    def __init__(self, tree: Path, inputs: Inputs, coverage: bool) -> None:
        state = os.environ.get("XDG_STATE_HOME") or (Path.home() / ".local/state" if os.access(Path.home(), os.W_OK) else tree / "build")
        self.path, self.inputs = Path(state, "weir/test-history"), inputs
        self.path.parent.mkdir(parents=True, exist_ok=True)
        self.tree, self.recorded = tree, Recorded(tree)
        stamp = self.git("rev-parse", "--verify", "--quiet", "HEAD")
        if stamp and self.git("diff", "--name-only", "HEAD", "--", ":!tests/costs"):
            stamp += "+"
        found = re.search(r"([0-9a-f]{8})[0-9a-f]{32}(\+?)", stamp or (tree / "scripts/cmake/commit.cmake").read_text())
        self.commit = "".join(found.groups()) if found else "unknown"
        system = platform.freedesktop_os_release()
        self.platform = f"{system['ID']}{system.get('VERSION_ID', '')}-{platform.machine()}"
        self.platform += "+coverage" * coverage + "+settings" * any(map(os.environ.get, SETTINGS))  # such a pass stands for no other
        self.entries: defaultdict[str, list[Entry]] = defaultdict(list)  # by step, oldest first
        for line in sorted(set(self.path.read_text(errors="replace").splitlines())) if self.path.exists() else []:
            with contextlib.suppress(ValueError, TypeError):  # cut off by a crash
                entry = Entry(**json.loads(line))
                self.entries[entry.step].append(entry)

    def git(self, *arguments: str) -> str:
        """Returns "" if that fails, as in a source archive."""
        return git(self.tree, *arguments, check=False) if (self.tree / ".git").exists() and shutil.which("git") else ""

    def add(self, result: Result, record_among: list[Step] | None = None) -> None:
        """With `record_among`, which is all steps of the table, the result also goes into tests/costs."""
        step, count = result.step, result.count
        if step.prepares or result.log is None or result.interrupted or "+settings" in self.platform:
            return
        entry = Entry(time.time(), step.name, FAILED if count.failed else SKIPPED if count.skipped else PASSED, self.commit, self.platform,
                      self.inputs.key(step), step.seed, (max(1, round(result.seconds)), round(result.cpu_seconds), round(result.mib)))
        with self.path.open("a") as file:
            print(json.dumps(entry._asdict()), file=file)
        self.entries[step.name].append(entry)
        if count.failed:  # the next run overwrites the log
            shutil.copyfile(result.log, result.log.with_suffix(".failed"))
        if record_among and entry.verdict != SKIPPED:
            row, status = self.recorded.of(step), self.status(step)
            if entry.verdict == PASSED:
                row = Row(Cost(*entry.cost), Run(entry.at, entry.commit))
            failure = None if status.verdict == PASSED else Run(status.at, status.commit, status.seed)
            self.recorded.write(step, Row(row.cost, row.passed, failure), record_among)

    def status(self, step: Step) -> Entry:
        """The last result, or a failure that is not mended.

        A failure on this machine takes changed inputs, and a pass on its platform with its seed. Of a failure that only tests/costs
        has, neither the inputs nor the platform are known, so a later pass with its seed mends it."""
        entries, row = self.entries[step.name], self.recorded.of(step)
        for failure in (one for one in reversed(entries) if one.verdict == FAILED):
            passes = [one for one in entries if (one.verdict, one.platform, one.seed) == (PASSED, failure.platform, failure.seed)]
            flaky = any(one.inputs == failure.inputs for one in passes)
            if sum(one.at > failure.at and one.inputs != failure.inputs for one in passes) < (PASSES_AFTER_FLAKY if flaky else 1):
                return failure._replace(verdict=FLAKY if flaky else FAILED)
        if row.failed:
            later = (one for one in entries if one.verdict == PASSED and one.at > row.at and "+" not in one.platform)
            if not any(one.seed == row.failed.seed for one in later):
                flaky = row.passed is not None and row.passed.at >= row.failed.at
                return Entry(row.failed.at, step.name, FLAKY if flaky else FAILED, row.failed.commit, "", "", row.failed.seed, None)
        if row.passed and not (entries and entries[-1].at >= row.passed.at):
            return Entry(row.passed.at, step.name, PASSED, row.passed.commit, "", "", "", None)
        return entries[-1] if entries else Entry(0, step.name, NOT_RUN, "", "", "", "", None)

    def has_passed(self, step: Step) -> bool:
        """With the files as they are now."""
        return (PASSED, self.platform, self.inputs.key(step)) in ((one.verdict, one.platform, one.inputs) for one in self.entries[step.name])

    def seed(self, step: Step) -> str:
        last = self.status(step)
        return os.environ.get("WEIR_TEST_SEED") or (last.verdict in (FAILED, FLAKY) and last.seed) or str(random.randrange(10**6, 10**9))

    def rotation(self, tests: list[Step]) -> list[Step]:
        """Those that have waited longest come first. Among those that never ran, the commit chooses the beginning."""
        start = zlib.crc32(self.commit[:8].encode()) % max(1, len(tests))
        return sorted(tests[start:] + tests[:start], key=lambda step: max([self.recorded.of(step).at, *(one.at for one in self.entries[step.name])]))

    def last_release(self) -> str:
        path = self.tree / "tests/compat/releases"
        return "".join(re.findall(r"^[0-9a-f]+", path.read_text(), re.M)[-1:]) if path.exists() else ""

    def passed_since(self, revision: str, results: list[Entry]) -> list[Entry] | None:
        """The passes at `revision` or a later commit, or None if git does not know it.

        A rebase changes the commits of a branch, so a pass at a commit that is unknown here counts by its time."""
        if not (made := self.git("log", "-1", "--format=%ct", revision, "--")):
            return None
        earlier = {commit[:8] for commit in self.git("rev-list", revision, "--").split()[1:]}
        return [one for one in results if one.verdict == PASSED and one.at >= int(made) and one.commit[:8] not in earlier]

    def print_status(self, tests: list[Step], since: str | None) -> bool:
        """Returns whether all have passed: at whatever commit, or since the commit `since`."""
        shown, revision = [self.status(step) for step in tests], since or self.last_release()
        recent = self.passed_since(revision, shown) if revision else None
        if since and recent is None:
            raise UsageError(f"--since: git does not know the commit '{since}' here")
        for one in shown:
            day = time.strftime("%F", time.gmtime(one.at)) if one.at else ""
            print(f"{one.step:46} {one.verdict:8} {one.commit:9} {day}  {one.platform}  {one.seed and 'seed ' + one.seed}".rstrip())
        print_section("\nfailing:", [one.step for one in shown if one.verdict in (FAILED, FLAKY)])
        print("\nsteps: " + ", ".join(f"{sum(one.verdict == verdict for one in shown)} {verdict.lower()}" for verdict in VERDICTS))
        if recent is not None:
            print(f"{len(recent)} of {len(shown)} steps have passed since {since or 'the last release, ' + revision}")
        return recent == shown if since else all(one.verdict == PASSED for one in shown)
