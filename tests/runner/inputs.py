"""The files that a step's result depends on, as one hash.

Every file of the tree counts, with three exceptions, so that mending a test or a page does not void all results: the scripts of
other steps, unit tests, and the manual. Each counts only for the steps that name it, directly or through the files they use."""
import hashlib
import os
from pathlib import Path

from selection import git
from table import Step
from uses import Scripts

NOT_INPUTS = ("tests/steps", "tests/costs", "tests/results")
SETTINGS = ("WEIR_OLD_REVISION", "WEIR_TEST_CONSOLE")  # they make a step test other programs


class Inputs:
    def __init__(self, tree: Path, steps: list[Step]) -> None:
        self.tree = tree
        names = git(tree, "ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0")
        self.changed_ns = {name: self.ctime(name) for name in sorted(names) if name not in NOT_INPUTS and (tree / name).is_file()}
        self.hashes: dict[str, str] = {}
        texts: dict[str, str] = {}
        for name in self.changed_ns:
            content = (tree / name).read_bytes()
            self.hashes[name] = hashlib.sha256(content).hexdigest()
            if name.startswith("tests/") and name != "tests/run" and (name.endswith(".py") or content.startswith(b"#!")):
                texts[name] = content.decode(errors="replace")
        self.scripts = Scripts(texts)
        self.step_scripts = {name for step in steps for name in self.scripts.of(step)} - {"tests/runner/counting.py"}  # it judges all

    def ctime(self, name: str) -> int:
        try:
            return (self.tree / name).stat().st_ctime_ns
        except OSError:
            return 0

    def files_of(self, step: Step) -> list[str]:
        if step.name.startswith(("lint:", "style:")):
            return list(self.hashes)
        scripts = self.scripts.of(step)
        reads_manual = self.scripts.read_manual(scripts)

        def counts(name: str) -> bool:
            if name in self.step_scripts:
                return name in scripts
            if name.startswith("tests/") and name.endswith("_test.c"):
                return "tests/unit/" in step.command or "tests/mutants/" in step.command
            return reads_manual or not name.endswith(".md")

        return list(filter(counts, self.hashes))

    def key(self, step: Step) -> str:
        parts = [step.command, *(os.environ.get(name, "") for name in SETTINGS), *(name + self.hashes[name] for name in self.files_of(step))]
        return hashlib.sha256("\0".join(parts).encode()).hexdigest()[:32]

    def unchanged(self, step: Step) -> bool:
        """False if the step may have read something else than what was hashed."""
        return all(self.ctime(name) == self.changed_ns[name] for name in self.files_of(step))
