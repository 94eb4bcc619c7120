"""What steps cost, as measured in tests/costs, and what follows from it: which run together, in which shard, and which fit into a time."""
import contextlib
import os
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from recorded import Cost, Recorded
from selection import with_needs
from table import Step

UNMEASURED_MIB = 1024
REPEATED_PREPARATION = 0.1  # the share of its budget that a setup or build is expected to take in a tree that has had it before


@dataclass(frozen=True)
class Machine:
    cores: int
    mib: float

    @staticmethod
    def detect() -> "Machine":
        """Within the limits of a container."""
        cores, memory = len(os.sched_getaffinity(0)), os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
        with contextlib.suppress(OSError, ValueError):
            memory = min(memory, int(Path("/sys/fs/cgroup/memory.max").read_text()))
        with contextlib.suppress(OSError, ValueError):
            quota, period = map(int, Path("/sys/fs/cgroup/cpu.max").read_text().split())
            cores = min(cores, max(1, quota // period))
        return Machine(cores, 0.8 * memory / 2**20)


class Costs:
    def __init__(self, tree: Path) -> None:
        self.measured = {name: row.cost for name, row in Recorded(tree).rows.items() if row.cost}

    def of(self, step: Step) -> Cost:
        """Until it is measured, a cluster without sanitizers is expected to wait half of its time."""
        waits = step.kind == "process" and not {"asan", "tsan"} & set(step.needs)
        return self.measured.get(step.name) or Cost(max(1, step.budget), step.budget / (2 if waits else 1), UNMEASURED_MIB)

    def cores(self, step: Step, of: int) -> float:
        """A parallel step reserves a part of the machine's cores, and takes whatever the others leave.

        A step that took 1,000 s on a busy machine, for 400 s of CPU and with a budget of 400 s, needs a whole core. If it counted as 0.4,
        more steps would start beside it next time, and each recorded run would overload the machine further."""
        if step.runs_alone or step.kind == "parallel":
            return of if step.runs_alone else of / 4
        cost = self.of(step)
        return max(0.15, cost.cpu_seconds / min(cost.seconds, max(1, step.budget)))

    def fits(self, step: Step, running: list[Step], machine: Machine) -> bool:
        """While any CPU is free, a busy step fits as well as a waiting one: else the waiting ones would keep it back until the end."""
        together = [step, *running]
        return not running or (not step.runs_alone and sum(self.cores(one, machine.cores) for one in running) < machine.cores
                               and sum(self.of(one).mib for one in together) <= machine.mib and sum(one.kind == "parallel" for one in together) < 2)

    def in_order(self, tests: list[Step]) -> list[Step]:
        """The order that ends soonest: first those that cannot overlap, then the longest."""
        return sorted(tests, key=lambda step: (not step.runs_alone, step.kind != "parallel", -self.of(step).seconds))

    def load(self, step: Step, cores: int) -> float:
        """The seconds for which the step occupies cores, added up over the cores."""
        cost = self.of(step)
        return cost.seconds * cores if step.runs_alone or step.kind == "parallel" else max(0.15 * cost.seconds, cost.cpu_seconds)

    def within(self, seconds: float, tests: list[Step], known: list[Step], cores: int, was_prepared: Callable[[Step], bool]) -> list[Step]:
        """The tests, in their order, that are expected to end within `seconds`, together with the setup and builds that they need.

        Suppose that 5 minutes are left, and that the next test takes 10 seconds but is the first to need a build of 7 minutes.
        Then that test is left out, and later tests that need no further build still get the time."""
        chosen: list[Step] = []
        prepared: set[Step] = set()
        longest = load = 0.0
        for step in tests:
            missing = set(with_needs(known, [step])) - prepared - {step}
            left = seconds - sum(one.budget * (REPEATED_PREPARATION if was_prepared(one) else 1) for one in prepared | missing)
            if max(longest, self.of(step).seconds, (load + self.load(step, cores)) / cores) <= left:
                chosen.append(step)
                prepared |= missing
                longest, load = max(longest, self.of(step).seconds), load + self.load(step, cores)
        return chosen

    def shard(self, tests: list[Step], number: int, count: int) -> list[Step]:
        """Part `number`, from 1, of `count` parts that take about equally long. It depends only on the tree, so machines agree."""
        def load(step: Step) -> float:
            return self.load(step, cores=2)

        parts: list[list[Step]] = [[] for _ in range(count)]
        for step in sorted(tests, key=load, reverse=True):
            min(parts, key=lambda part: sum(map(load, part))).append(step)
        return [step for step in tests if step in parts[number - 1]]
