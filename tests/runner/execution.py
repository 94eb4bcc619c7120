"""Runs steps: one kind after another, and the steps of a kind in lanes. Nothing is ever retried."""
import os
import re
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import isolation
from counting import Count, count
from table import KINDS, Step

SUPERVISOR = Path(__file__).with_name("supervisor.py")


@dataclass
class Result:
    step: Step
    count: Count
    log: Path | None = None  # None: it did not run
    seconds: float = 0
    cpu_seconds: float = 0  # of all its processes

    def output(self) -> str:
        return self.log.read_text(encoding="utf-8", errors="replace") if self.log else ""


def time_limit(step: Step) -> float:
    """Seconds after which a step counts as hung. This is far above its budget, which is only reported."""
    return max(1800, 5 * step.budget) * float(os.environ.get("WEIR_TEST_PATIENCE") or 1)


@dataclass
class Execution:
    tree: Path
    on_result: Callable[[Result], None]  # called from the lanes' threads, one call at a time
    one_lane: bool = False
    default_may_skip: bool = False
    limit_of: Callable[[Step], float] = time_limit

    def __post_init__(self) -> None:
        self.logs = self.tree / "build/test-logs"
        self.logs.mkdir(parents=True, exist_ok=True)
        self.interrupted = False  # set by a signal handler: running steps are stopped, and no more begin
        self.failed_builds: set[str] = set()
        self.lock = threading.Lock()

    def lanes(self, kind: str) -> int:
        cores = 1 if self.one_lane else len(os.sched_getaffinity(0))
        return {"compute": cores, "process": min(cores, 2)}.get(kind, 1)

    def run(self, steps: list[Step], log_suffix: str = "") -> None:
        for kind in KINDS:
            batch = [step for step in steps if step.kind == kind]
            if self.lanes(kind) > 1:
                batch.sort(key=lambda step: -step.budget)  # so that the lanes end together
            with ThreadPoolExecutor(self.lanes(kind)) as lanes:
                list(lanes.map(lambda step: self.run_step(step, log_suffix), batch))

    def run_step(self, step: Step, log_suffix: str) -> None:
        if self.interrupted:
            return
        if missing := self.failed_builds.intersection(step.needs):
            result = Result(step, Count(skipped=1, skips=[f"the build '{min(missing)}' failed"]))
        else:
            result = self.execute(step, self.logs / f"{re.sub('[/ ]', '-', step.name)}{log_suffix}.log")
        # Steps still run after a failed setup: most need only a part of it, and they name what is missing.
        if step.kind == "build" and not result.count.passed:
            self.failed_builds.add(step.key)
        with self.lock:
            self.on_result(result)

    def execute(self, step: Step, log: Path) -> Result:
        with self.lock:
            prefix = isolation.prefix_of(step)
        command = [sys.executable, "-IS", str(SUPERVISOR), *prefix, "bash", "-o", "pipefail", "-c", step.command]
        begin = time.monotonic()
        with isolation.temporary_directory() as directory, log.open("wb") as output:
            # The setup keeps the terminal, where sudo may ask for a password.
            process = subprocess.Popen(command, cwd=self.tree, env=isolation.environment(step, self.tree, directory),
                                       stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=step.kind != "setup")
            cpu_seconds, stopped = self.wait(process, self.limit_of(step))
        result = Result(step, Count(), log, time.monotonic() - begin, cpu_seconds)
        result.count = count(result.output(), process.returncode == 0, may_skip=self.default_may_skip or "default" not in step.tiers,
                             needs_summary=step.kind == "process")
        if stopped:
            result.count.fail(stopped)
        return result

    def wait(self, process: "subprocess.Popen[bytes]", limit: float) -> tuple[float, str]:
        """Returns the CPU seconds, and why the step had to be stopped or ""."""
        deadline, stopped = time.monotonic() + limit, ""
        while not (ended := os.wait4(process.pid, os.WNOHANG))[0]:
            if not stopped and (self.interrupted or time.monotonic() > deadline):
                stopped = "interrupted" if self.interrupted else f"timed out after {limit:.0f} s"
                os.kill(process.pid, signal.SIGTERM)
            time.sleep(0.1)
        process.returncode = os.waitstatus_to_exitcode(ended[1])
        return ended[2].ru_utime + ended[2].ru_stime, stopped
