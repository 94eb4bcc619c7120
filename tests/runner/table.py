"""Reads tests/steps, whose header describes the format, and checks it against the tree."""
import re
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase
from pathlib import Path
from string import Template

TIERS = ("quick", "default", "ci", "release", "full")
KINDS = ("setup", "build", "serial", "parallel", "compute", "process")
PREPARATIONS = ("setup", "build")
PROGRAM_FOLDERS = ("tests/integration", "tests/deploy", "tests/compat", "tests/browser")


class UsageError(Exception):
    """The table or the command line is wrong. Nothing has run."""


@dataclass(frozen=True)
class Step:
    name: str
    tiers: tuple[str, ...]
    budget: int  # wall seconds on two quiet cores
    kind: str
    network: bool
    root: bool
    needs: tuple[str, ...]  # keys of setup and build steps
    paths: tuple[str, ...]  # patterns of the files that it is about
    command: str
    seed: str = ""  # for this run, if the command takes one

    def concerns(self, file: str) -> bool:
        """Whether the file is the step's own program, or matches one of its patterns, or is in a folder that does."""
        parts, patterns = file.split("/"), (path.split("/") for path in self.paths)
        return file in self.command.split() or any(len(one) <= len(parts) and all(map(fnmatchcase, parts, one)) for one in patterns)

    @property
    def prepares(self) -> bool:
        return self.kind in PREPARATIONS

    @property
    def runs_alone(self) -> bool:
        return self.prepares or self.kind == "serial"

    @property
    def key(self) -> str:
        """What other steps call a setup or build step: "release" for "build: release"."""
        return self.name.split()[-1]


@dataclass(frozen=True)
class Table:
    steps: list[Step]
    not_tests: tuple[str, ...]  # programs in PROGRAM_FOLDERS that need no step


def words(column: str) -> tuple[str, ...]:
    return () if column == "-" else tuple(column.split())


def parse_step(line: str, earlier: list[Step]) -> Step:
    columns = [column.strip() for column in line.split("|", 6)]
    if len(columns) != 7 or not all(columns):
        raise ValueError("a step has seven columns, and none is empty")
    name, tiers, budget, kind, needs, paths, command = columns
    if not budget.isdigit():
        raise ValueError(f"the budget '{budget}' is not a whole number of seconds")
    kind, *flags = kind.split("+")
    step = Step(name, words(tiers), int(budget), kind, "net" in flags, "root" in flags, words(needs), words(paths), command)
    if kind not in KINDS or set(flags) - {"net", "root"}:
        raise ValueError(f"unknown kind '{columns[3]}'")
    if unknown := set(step.tiers) - set(TIERS):
        raise ValueError(f"unknown tier '{min(unknown)}'")
    if not step.tiers and not step.paths and not step.prepares:
        raise ValueError("a test needs a tier, or paths that select it")
    if unknown := set(step.needs) - {other.key for other in earlier if other.prepares}:
        raise ValueError(f"no earlier setup or build step is called '{min(unknown)}'")
    if any(other.name == name for other in earlier):
        raise ValueError(f"there is already a step '{name}'")
    return step


def sanitized(steps: list[Step], programs: str, instrumented: str) -> list[Step]:
    """The default tier's clusters once more, for --full, with the programs of the build "asan"."""
    return [replace(step, name="asan: " + step.name.removeprefix("processes: "), tiers=("full",), budget=3 * step.budget,
                    needs=(*step.needs, "asan"), paths=(), command="WEIR_TEST_PATIENCE=3 " + step.command.replace(programs, instrumented))
            for step in steps if "default" in step.tiers and step.name.startswith("processes: ") and programs in step.command]


def parse(text: str) -> Table:
    steps: list[Step] = []
    variables: dict[str, str] = {}
    for number, line in enumerate(text.splitlines(), 1):
        if not line.strip() or line.startswith("#"):
            continue
        try:
            line = Template(line).substitute(variables)
            if definition := re.fullmatch(r"(\w+) *= *(.*)", line):
                variables[definition[1]] = definition[2]
            else:
                steps.append(parse_step(line, steps))
        except KeyError as problem:
            raise UsageError(f"tests/steps:{number}: ${problem.args[0]} is not defined") from None
        except ValueError as problem:
            raise UsageError(f"tests/steps:{number}: {problem}") from None
    if "asan_programs" in variables:
        steps += sanitized(steps, variables["programs"], variables["asan_programs"])
    return Table(steps, tuple(variables.get("not_tests", "").split()))


def is_program(path: Path) -> bool:
    if not path.is_file():
        return False
    text = path.read_bytes()
    return text.startswith(b"#!") or bool(re.search(rb"^(if __name__ ==|sys\.exit\(|run_all\()", text, re.M))


def problems(table: Table, tree: Path) -> list[str]:
    """Patterns that match nothing, commands whose program is gone, and test programs that no step runs."""
    commands = {word for step in table.steps for word in step.command.split()}
    patterns = {pattern for step in table.steps for pattern in step.paths} | set(table.not_tests)
    patterns |= {word for word in commands if word.startswith(("tests/", "scripts/"))}
    found = [f"{pattern} matches nothing" for pattern in sorted(patterns) if not any(tree.glob(pattern))]
    for folder in PROGRAM_FOLDERS:
        programs = (str(path.relative_to(tree)) for path in sorted((tree / folder).glob("*")) if is_program(path))
        found += [f"no step runs {program}" for program in programs if program not in commands and program not in table.not_tests]
    return found


def load(tree: Path) -> list[Step]:
    table = parse((tree / "tests/steps").read_text(encoding="utf-8"))
    if found := problems(table, tree):
        raise UsageError("\n".join(f"tests/steps: {problem}" for problem in found))
    return table.steps
