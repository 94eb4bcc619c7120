"""The results of earlier runs, each under the hash of its step's inputs: build/test-logs/history.

It has one JSON object to a line, so the files of several machines can be concatenated. tests/results has the same form: it is the
part that --record has put into the tree, and so reaches every clone."""
import contextlib
import json
import shutil
import time
from pathlib import Path

from execution import Result
from inputs import Inputs
from table import Step

PASSED, FAILED, FLAKY, SKIPPED, NOT_RUN = "passed", "FAILED", "FLAKY", "skipped", "not run"


class History:
    def __init__(self, path: Path, inputs: Inputs) -> None:
        self.path, self.inputs = path, inputs
        self.recorded = inputs.tree / "tests/results"
        self.lines: dict[tuple[str, str], dict[str, str]] = {}  # by step and hash, then by verdict
        for file in filter(Path.exists, (self.recorded, path)):
            for line in file.read_text(errors="replace").splitlines():
                with contextlib.suppress(ValueError):  # cut off by a crash
                    self.remember(line)

    def remember(self, line: str) -> None:
        entry = json.loads(line)
        self.lines.setdefault((entry["step"], entry["inputs"]), {}).setdefault(entry["verdict"], line)

    def lines_of(self, step: Step) -> dict[str, str]:
        return self.lines.get((step.name, self.inputs.key(step)), {})

    def record(self, steps: list[Step]) -> None:
        """All results for the files as they are now, failures included."""
        self.recorded.write_text("".join(line + "\n" for step in steps for line in self.lines_of(step).values()))

    def add(self, result: Result) -> None:
        """Keeps the log of a failure, which the next try would overwrite."""
        step, count = result.step, result.count
        if step.prepares or result.log is None or result.interrupted:
            return
        if not self.inputs.unchanged(step):
            print("    note: files have changed since the run began, so this result is not stored", flush=True)
            return
        key, verdict = self.inputs.key(step), FAILED if count.failed else SKIPPED if count.skipped else PASSED
        line = json.dumps({"step": step.name, "inputs": key, "verdict": verdict, "at": time.strftime("%FT%TZ", time.gmtime())})
        self.remember(line)
        with self.path.open("a") as file:
            print(line, file=file)
        if count.failed:
            shutil.copyfile(result.log, result.log.with_suffix(".failed"))

    def verdict(self, step: Step) -> str:
        """A failure stays: a step that has both failed and passed with the same inputs is flaky."""
        seen = set(self.lines_of(step))
        return FLAKY if {PASSED, FAILED} <= seen else next((one for one in (FAILED, PASSED, SKIPPED) if one in seen), NOT_RUN)

    def has_passed(self, step: Step) -> bool:
        return self.verdict(step) in (PASSED, FLAKY)

    def print_status(self, tests: list[Step]) -> bool:
        """Returns whether all have passed, and none has ever failed."""
        verdicts = [self.verdict(step) for step in tests]
        for step, verdict in zip(tests, verdicts, strict=True):
            print(f"{step.name:46} {verdict}")
        print("\nsteps: " + ", ".join(f"{verdicts.count(one)} {one.lower()}" for one in (PASSED, FAILED, FLAKY, SKIPPED, NOT_RUN)))
        return set(verdicts) <= {PASSED}
