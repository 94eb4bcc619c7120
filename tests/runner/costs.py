"""What steps cost, as measured in tests/costs, and what follows from it: which run together, and in which shard."""
import contextlib
import os
from dataclasses import dataclass
from pathlib import Path

from table import Step, UsageError

HEADER = "# Written by tests/run --record. For each step: wall seconds, CPU seconds, peak MiB of all its processes, name.\n"
UNMEASURED_MIB = 1024


@dataclass(frozen=True)
class Cost:
    seconds: float
    cpu_seconds: float
    mib: float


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
        self.path = tree / "tests/costs"
        self.measured: dict[str, Cost] = {}
        for number, line in enumerate(self.path.read_text().splitlines() if self.path.exists() else [], 1):
            if line and not line.startswith("#"):
                try:
                    seconds, cpu_seconds, mib, name = line.split(None, 3)
                    self.measured[name] = Cost(max(1, int(seconds)), int(cpu_seconds), int(mib))
                except ValueError:
                    raise UsageError(f"tests/costs:{number}: expected three numbers and a name") from None

    def record(self, new: dict[str, Cost], steps: list[Step]) -> None:
        """Keeps the other measurements of these steps, and drops those of steps that are gone."""
        self.measured |= new
        self.path.write_text(HEADER + "".join(f"{cost.seconds:5.0f} {cost.cpu_seconds:5.0f} {cost.mib:6.0f}  {step.name}\n"
                                              for step in steps if (cost := self.measured.get(step.name))))

    def of(self, step: Step) -> Cost:
        """Until it is measured, a cluster without sanitizers is expected to wait half of its time."""
        waits = step.kind == "process" and not {"asan", "tsan"} & set(step.needs)
        return self.measured.get(step.name) or Cost(max(1, step.budget), step.budget / (2 if waits else 1), UNMEASURED_MIB)

    def cores(self, step: Step, of: int) -> float:
        """A parallel step reserves a part of the machine's cores, and takes whatever the others leave."""
        return of if step.runs_alone else of / 4 if step.kind == "parallel" else max(0.15, self.of(step).cpu_seconds / self.of(step).seconds)

    def fits(self, step: Step, running: list[Step], machine: Machine) -> bool:
        """While any CPU is free, a busy step fits as well as a waiting one: else the waiting ones would keep it back until the end."""
        together = [step, *running]
        return not running or (not step.runs_alone and sum(self.cores(one, machine.cores) for one in running) < machine.cores
                               and sum(self.of(one).mib for one in together) <= machine.mib and sum(one.kind == "parallel" for one in together) < 2)

    def in_order(self, tests: list[Step]) -> list[Step]:
        """The order that ends soonest: first those that cannot overlap, then the longest."""
        return sorted(tests, key=lambda step: (not step.runs_alone, step.kind != "parallel", -self.of(step).seconds))

    def shard(self, tests: list[Step], number: int, count: int) -> list[Step]:
        """Part `number`, from 1, of `count` parts that take about equally long. It depends only on the tree, so machines agree."""
        def load(step: Step) -> float:
            return self.of(step).seconds * (2 if step.kind == "parallel" else self.cores(step, of=2))

        parts: list[list[Step]] = [[] for _ in range(count)]
        for step in sorted(tests, key=load, reverse=True):
            min(parts, key=lambda part: sum(map(load, part))).append(step)
        return [step for step in tests if step in parts[number - 1]]
