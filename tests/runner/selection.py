"""Decides which steps of the table run."""
import re
import subprocess
from collections.abc import Sequence
from pathlib import Path

from inputs import Inputs
from table import KINDS, Step, UsageError, parse

FULL = {"default", "ci", "release", "full"}
MAIN = ", main"  # "NAME, main" runs a part of what the step "NAME" runs


def git(tree: Path, *arguments: str, check: bool = True) -> str:
    try:
        result = subprocess.run(["git", "-C", str(tree), *arguments], capture_output=True, text=True, check=False)
    except OSError as problem:
        raise UsageError(f"git: {problem}") from None
    if check and result.returncode != 0:
        raise UsageError(f"git: {result.stderr.strip()}")
    return result.stdout.rstrip("\n")


def changed_files(tree: Path, revision: str) -> tuple[list[str], list[Step]]:
    """Files that differ from `revision` or are untracked, and its steps. With "", from where HEAD left its upstream branch, or else main."""
    revision = revision or git(tree, "merge-base", "HEAD", "@{upstream}", check=False) or git(tree, "merge-base", "HEAD", "main")
    names = git(tree, "diff", "-z", "--name-only", "--no-renames", revision, "--") + git(tree, "ls-files", "-z", "--others", "--exclude-standard")
    return names.split("\0")[:-1], parse(git(tree, "show", f"{revision}:tests/steps", check=False)).steps


def affected(steps: list[Step], inputs: Inputs, files: list[str], before: list[Step]) -> list[Step]:
    """Tests outside --full repeat a part of it, and are added only for the files that they concern."""
    return [step for step in steps if not step.prepares and (set(with_needs(steps, [step])) - set(before) or any(map(step.concerns, files))
                                                            or (FULL & set(step.tiers) and inputs.affecting(step, files)))]


def select(steps: list[Step], tier: str | None, only: str | None = None, also: Sequence[Step] = ()) -> list[Step]:
    """The steps to run, in order, with the setup and builds that they need. No tier means the default one, or with `only` all."""
    chosen = [step for step in steps if step in also or (FULL if tier == "full" else {tier or "default"}) & set(step.tiers)]
    chosen = steps if tier is None and only is not None else with_needs(steps, chosen)
    if only is not None:
        try:
            chosen = [step for step in chosen if re.search(only, step.name)]
        except re.error as problem:
            raise UsageError(f"--only: {problem}") from None
    if not chosen:
        raise UsageError("no step matches (try --full --list)")
    covered = {step.name + MAIN for step in chosen}
    chosen = with_needs(steps, [step for step in chosen if step.name not in covered])
    return sorted(chosen, key=lambda step: KINDS.index(step.kind))


def with_needs(steps: list[Step], chosen: list[Step]) -> list[Step]:
    """One pass from the end is enough, because a step needs only earlier ones."""
    result: list[Step] = []
    needed: set[str] = set()
    for step in reversed(steps):
        if step in chosen or (step.prepares and step.key in needed):
            result.insert(0, step)
            needed.update(step.needs)
    return result
