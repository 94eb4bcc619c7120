"""The files that can affect a step's result.

A step that names no script and no path depends on every file. So do the others, with three exceptions: the scripts of other steps,
unit tests, and the manual count only for the steps that name them, directly or through the scripts they use."""
import hashlib
import subprocess
from collections.abc import Iterable
from pathlib import Path

from table import Step
from uses import Scripts


class Inputs:
    def __init__(self, tree: Path, steps: list[Step]) -> None:
        self.hashes: dict[str, str] = {}
        texts: dict[str, str] = {}
        for name in subprocess.check_output([tree / "scripts/files"], text=True).splitlines():
            content = (tree / name).read_bytes()
            self.hashes[name] = hashlib.sha256(content).hexdigest()
            is_runner = name.startswith("tests/run") and not name.endswith("_test.py")  # it judges every step
            if name.startswith("tests/") and not is_runner and (name.endswith(".py") or content.startswith(b"#!")):
                texts[name] = content.decode(errors="replace")
        self.scripts = Scripts(texts)
        self.step_scripts = {name for step in steps for name in self.scripts.of(step)}

    def affecting(self, step: Step, names: Iterable[str]) -> list[str]:
        scripts = self.scripts.of(step)
        reads_manual = self.scripts.mention(scripts, r"\.md\b")
        runs_units = self.scripts.mention(scripts, r"_test\b|\bctest\b")

        def counts(name: str) -> bool:
            if name in self.step_scripts or name == "tests/steps":
                return name in scripts
            if name.startswith("tests/unit/") and name.endswith("_test.c"):
                return runs_units
            return reads_manual or not name.endswith(".md")

        names = [name for name in names if name != "tests/costs" or step.concerns(name)]  # or each --record would void the results
        return [name for name in names if not (scripts or step.paths) or counts(name) or step.concerns(name)]

    def key(self, step: Step) -> str:
        parts = [step.command, *(name + self.hashes[name] for name in self.affecting(step, self.hashes))]
        return hashlib.sha256("\0".join(parts).encode()).hexdigest()[:32]
