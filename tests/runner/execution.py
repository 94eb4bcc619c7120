"""Runs steps in the given order, as many at a time as fit. Nothing is ever retried."""
import contextlib
import math
import os
import re
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from dataclasses import dataclass, field
from pathlib import Path

import isolation
from costs import Costs, Machine
from counting import Count, count
from supervisor import descendants
from table import Step

SUPERVISOR = Path(__file__).with_name("supervisor.py")
SAMPLE_SECONDS = 5  # a sample reads every process of the machine, which takes about 20 ms of CPU time


@dataclass
class Result:
    step: Step
    count: Count
    log: Path | None = None  # None: it did not run
    seconds: float = 0
    cpu_seconds: float = 0  # of all its processes
    mib: float = 0  # their largest resident memory together, sampled every SAMPLE_SECONDS
    interrupted: bool = False

    def output(self) -> str:
        return self.log.read_text(encoding="utf-8", errors="replace") if self.log else ""


def time_limit(step: Step) -> float:
    """Seconds after which a step counts as hung. This is far above its budget, which is only reported."""
    return max(1800, 5 * step.budget) * float(os.environ.get("WEIR_TEST_PATIENCE") or 1)


def log_of(tree: Path, step: Step, suffix: str = "") -> Path:
    return tree / f"build/test-logs/{re.sub('[/ ]', '-', step.name)}{suffix}.log"


def resident_mib(root: int) -> float:
    pages = 0
    for pid in descendants(root):
        with contextlib.suppress(OSError, IndexError):  # it has just ended
            pages += int(Path(f"/proc/{pid}/statm").read_bytes().split()[1])
    return pages * os.sysconf("SC_PAGE_SIZE") / 2**20


@dataclass
class Execution:
    tree: Path
    on_result: Callable[[Result], None]  # called from the steps' threads, one call at a time
    one_lane: bool = False
    default_may_skip: bool = False
    limit_of: Callable[[Step], float] = time_limit
    deadline: float = math.inf  # on time.monotonic(): no test starts that is expected to end later
    machine: Machine = field(default_factory=Machine.detect)

    def __post_init__(self) -> None:
        (self.tree / "build/test-logs").mkdir(parents=True, exist_ok=True)
        self.interrupted = False  # set by a signal handler: running steps are stopped, and no more begin
        self.failed_builds: set[str] = set()
        self.costs = Costs(self.tree)
        self.lock = threading.Lock()

    def run(self, steps: list[Step], log_suffix: str = "") -> None:
        waiting = list(steps)
        running: dict[Future[None], Step] = {}
        with ThreadPoolExecutor(max(1, len(steps))) as threads:
            while waiting or running:
                for step in list(waiting):
                    if not step.prepares and time.monotonic() + self.costs.of(step).seconds > self.deadline:
                        waiting.remove(step)
                    elif not (self.one_lane and running) and self.costs.fits(step, list(running.values()), self.machine):
                        waiting.remove(step)
                        running[threads.submit(self.run_step, step, log_suffix)] = step
                    elif step.runs_alone:  # later steps would never leave it the machine
                        break
                for ended in wait(running, return_when=FIRST_COMPLETED).done:
                    del running[ended]
                    ended.result()

    def run_step(self, step: Step, log_suffix: str) -> None:
        if self.interrupted:
            return
        if missing := self.failed_builds.intersection(step.needs):
            result = Result(step, Count(skipped=1, skips=[f"the build '{min(missing)}' failed"]))
        else:
            result = self.execute(step, log_of(self.tree, step, log_suffix))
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
            cpu_seconds, mib, stopped = self.wait(process, self.limit_of(step))
        result = Result(step, Count(), log, time.monotonic() - begin, cpu_seconds, mib, stopped == "interrupted")
        result.count = count(result.output(), process.returncode == 0, may_skip=self.default_may_skip or "default" not in step.tiers,
                             needs_summary=step.kind == "process")
        if stopped:
            result.count.fail(stopped)
        return result

    def wait(self, process: "subprocess.Popen[bytes]", limit: float) -> tuple[float, float, str]:
        """Returns the CPU seconds, the peak MiB, and why the step had to be stopped or ""."""
        deadline, stopped = time.monotonic() + limit, ""
        mib, next_sample = 0.0, 0.0
        while not (ended := os.wait4(process.pid, os.WNOHANG))[0]:
            if not stopped and (self.interrupted or time.monotonic() > deadline):
                stopped = "interrupted" if self.interrupted else f"timed out after {limit:.0f} s"
                os.kill(process.pid, signal.SIGTERM)
            if time.monotonic() >= next_sample:
                mib, next_sample = max(mib, resident_mib(process.pid)), time.monotonic() + SAMPLE_SECONDS
            time.sleep(0.1)
        process.returncode = os.waitstatus_to_exitcode(ended[1])
        return ended[2].ru_utime + ended[2].ru_stime, mib, stopped
