"""The results of earlier runs in all of the user's clones: one JSON object to a line, so several machines' files can be concatenated."""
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
from selection import git
from table import Step

PASSED, FAILED, FLAKY, SKIPPED, NOT_RUN = VERDICTS = "passed", "FAILED", "FLAKY", "skipped", "not run"
PASSES_AFTER_FLAKY = 3
SETTINGS = ("WEIR_OLD_REVISION", "WEIR_TEST_CONSOLE", "WEIR_TEST_ENTRIES", "WEIR_TEST_STORE")  # they make a step test something else

Entry = namedtuple("Entry", "at step verdict commit platform inputs seed cost")


class History:
    def __init__(self, tree: Path, inputs: Inputs, coverage: bool) -> None:
        state = os.environ.get("XDG_STATE_HOME") or (Path.home() / ".local/state" if os.access(Path.home(), os.W_OK) else tree / "build")
        self.path, self.inputs = Path(state, "weir/test-history"), inputs
        self.path.parent.mkdir(parents=True, exist_ok=True)
        has_git = (tree / ".git").exists() and shutil.which("git")
        stamp = git(tree, "describe", "--always", "--dirty=+", "--abbrev=40", "--exclude=*", check=False) if has_git else ""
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

    def add(self, result: Result) -> None:
        step, count = result.step, result.count
        if step.prepares or result.log is None or result.interrupted or "+settings" in self.platform:
            return
        entry = Entry(time.time(), step.name, FAILED if count.failed else SKIPPED if count.skipped else PASSED, self.commit, self.platform,
                      self.inputs.key(step), step.seed, (max(1, round(result.seconds)), round(result.cpu_seconds), round(result.mib)))
        with self.path.open("a") as file:
            print(json.dumps(entry._asdict()), file=file)
        if count.failed:  # the next run overwrites the log
            shutil.copyfile(result.log, result.log.with_suffix(".failed"))

    def status(self, step: Step) -> Entry:
        """The last result, or a failure that is not mended: that takes changed inputs, and a pass on its platform with its seed."""
        entries = self.entries[step.name]
        for failure in (one for one in reversed(entries) if one.verdict == FAILED):
            passes = [one for one in entries if (one.verdict, one.platform, one.seed) == (PASSED, failure.platform, failure.seed)]
            flaky = any(one.inputs == failure.inputs for one in passes)
            if sum(one.at > failure.at and one.inputs != failure.inputs for one in passes) < (PASSES_AFTER_FLAKY if flaky else 1):
                return failure._replace(verdict=FLAKY if flaky else FAILED)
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
        return sorted(tests[start:] + tests[:start], key=lambda step: max((one.at for one in self.entries[step.name]), default=0))

    def print_status(self, tests: list[Step]) -> bool:
        """Returns whether all have passed."""
        shown = [self.status(step) for step in tests]
        for one in shown:
            day = time.strftime("%F", time.gmtime(one.at)) if one.at else ""
            print(f"{one.step:46} {one.verdict:8} {one.commit:9} {one.platform}  {day}  {one.seed and 'seed ' + one.seed}".rstrip())
        print("\nsteps: " + ", ".join(f"{sum(one.verdict == verdict for one in shown)} {verdict.lower()}" for verdict in VERDICTS))
        return all(one.verdict == PASSED for one in shown)
