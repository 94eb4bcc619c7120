"""Tests of the runner, for pytest: the table, selection, counting, and what a step can see and leave behind."""
import os
import re
import subprocess
from pathlib import Path

import pytest

import isolation
import table
from counting import count
from execution import Execution, Result
from inputs import Inputs
from report import Report
from selection import FULL, affected, changed_files, select

TABLE = """
# A comment.
store = broker/log broker/disk*
setup: tests   | -             | 1 | setup+net | -       | -      | true
setup: full    | -             | 1 | setup+net | tests   | -      | true
build: release | -             | 1 | build     | tests   | -      | true
build: asan    | -             | 1 | build     | tests   | -      | true
sql, main      | default       | 1 | process   | release | -      | tests/integration/sql.py --main
sql            | full          | 1 | process   | full    | apps   | tests/integration/sql.py
unit           | quick default | 1 | serial    | release | -      | true | true
unit: asan     | ci            | 1 | serial    | asan    | $store | true
unit: dev      | quick         | 1 | serial    | tests   | -      | true
"""
CTEST = """75% tests passed, 1 tests failed out of 4
The following tests did not run:
\t  2 - unit/model (Skipped)
\t  5 - unit/old (Disabled)
The following tests FAILED:
\t  3 - unit/gone (Not Run)
"""


def names(tier: str | None, only: str | None = None, changed: tuple[str, ...] = ()) -> list[str]:
    steps = table.parse(TABLE).steps
    return [step.name for step in select(steps, tier, only, [step for step in steps if any(map(step.concerns, changed))])]


def test_tiers_bring_their_setup_and_builds() -> None:
    assert names(None) == ["setup: tests", "build: release", "unit", "sql, main"]
    assert names("ci") == ["setup: tests", "build: asan", "unit: asan"]
    assert names("full") == ["setup: tests", "setup: full", "build: release", "build: asan", "unit", "unit: asan", "sql"]


def test_only_searches_all_tiers_unless_one_is_given() -> None:
    assert names(None, "unit: asan") == ["setup: tests", "build: asan", "unit: asan"]
    assert names(None, "sql, main") == ["setup: tests", "build: release", "sql, main"]
    assert names("quick", "unit:") == ["setup: tests", "unit: dev"]
    assert names("ci", "build") == ["setup: tests", "build: asan"]
    for pattern in ("nothing", "("):
        with pytest.raises(table.UsageError):
            names(None, pattern)


@pytest.mark.parametrize("file, added, dropped", [
    ("broker/log/log.c", {"build: asan", "unit: asan"}, set()),
    ("broker/disks/a/b.c", {"build: asan", "unit: asan"}, set()),
    ("broker/logic/log.c", set(), set()),
    ("tests/integration/sql.py", {"setup: full", "sql"}, {"sql, main"}),
])
def test_the_steps_that_a_file_concerns_add_to_the_default(file: str, added: set[str], dropped: set[str]) -> None:
    assert set(names("default", None, (file,))) == (set(names(None)) | added) - dropped


def test_a_change_selects_every_step_that_it_can_affect() -> None:
    tree = Path(__file__).resolve().parents[2]
    steps = table.load(tree) + table.parse("undeclared | full | 1 | compute | - | - | true").steps
    inputs = Inputs(tree, steps)

    def by(file, before=steps):
        return {step.name for step in affected(steps, inputs, [file], before)}

    for file in "broker/stream/api/read.c", "deploy/local/weir-local", "tests/runner/counting.py", "tests/deleted.py", "a new file":
        assert by(file) >= {step.name for step in steps if FULL & set(step.tiers)}, file
    for file, step in {"README.md": "docs: typed", "tests/unit/base/formats_test.c": "unit: tsan", "tests/compat/kinds.py": "compat: stored data"}.items():
        assert by(file) >= {step, "undeclared", "lint: clang-tidy"} and "processes: sqs" not in by(file), file
    assert "processes: functions of libweir" in by("tests/library/any_test.c")
    assert "unit: tsan" in by("tests/steps", [step for step in steps if step.name != "build: tsan"]) - by("tests/steps")


def missing_evidence(page: str, steps: list[table.Step]) -> set[str]:
    """A cited program must be in the command of a step of the tier release. For a folder, one of its programs or a step about it will do."""
    cited = {path.removesuffix("README.md").rstrip("/.") for path in re.findall(r"\btests/[\w/.]+", page)} - {"tests/run"}
    tier = [step for step in steps if "release" in step.tiers]
    return {path for path in cited if not any(path in step.paths or any(f"{word}/".startswith(f"{path}/") for word in step.command.split()) for step in tier)}


def test_the_release_tier_has_the_evidence_of_the_guarantees() -> None:
    tree = Path(__file__).resolve().parents[2]
    page, steps = (tree / "docs/guarantees.md").read_text(), table.load(tree)
    assert missing_evidence(page, steps) == set(), "give their steps the tier release in tests/steps"
    assert missing_evidence(page, []) >= {"tests/model", "tests/compat", "tests/system/test_everything.py"}
    assert missing_evidence("`tests/system/test_soak.py` and [fuzzing](../tests/fuzz/README.md).", steps) == {"tests/system/test_soak.py", "tests/fuzz"}


def test_the_release_tier_is_a_part_of_the_full_suite() -> None:
    steps = table.parse(TABLE + "upgrade | release | 1 | process | release | - | true").steps
    assert [step.name for step in select(steps, "release")] == ["setup: tests", "build: release", "upgrade"]
    assert steps[-1] in select(steps, "full") and steps[-1] not in select(steps, None)


def test_changed_files_are_committed_moved_and_untracked_ones(tmp_path: Path) -> None:
    script = """git init -q -b main && git config user.name t && git config user.email t@example.org
        echo a >old && echo b >same && git add . && git commit -qm one
        git checkout -qb work && git mv old moved && git commit -qm two && touch 'new file'"""
    subprocess.run(["sh", "-ec", script], cwd=tmp_path, check=True, env=dict(os.environ, GIT_CONFIG_GLOBAL=os.devnull))
    assert sorted(changed_files(tmp_path, "")[0]) == ["moved", "new file", "old"]
    assert changed_files(tmp_path, "HEAD")[0] == ["new file"]
    with pytest.raises(table.UsageError):
        changed_files(tmp_path, "no-such-revision")


@pytest.mark.parametrize("line", [
    "x | full | 1 | process | - | true", "x | often | 1 | process | - | - | true", "x | - | 1 | process | - | - | true",
    "x | full | soon | process | - | - | true", "x | full | 1 | slow | - | - | true", "x | full | 1 | process | tsan | - | true",
    "x | full | 1 | process | - | $nothing | true", "sql | full | 1 | process | - | - | true",
])
def test_a_wrong_line_is_rejected(line: str) -> None:
    with pytest.raises(table.UsageError, match="tests/steps:13: "):
        table.parse(TABLE + line)


def test_the_table_is_checked_against_the_tree(tmp_path: Path) -> None:
    files = {"broker/log/log.c": "", "apps/a.c": "", "tests/integration/module.py": "import os\n", "tests/deploy/new": "#!/bin/sh\n",
             "tests/integration/new.py": "\nif __name__ == '__main__':\n", "tests/integration/tool": "#!/bin/sh\n",
             "tests/integration/short.py": "from cluster import *\nrun_all([])\n"}
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    assert table.problems(table.parse(TABLE + "not_tests = tests/integration/tool"), tmp_path) == [
        "broker/disk* matches nothing", "tests/integration/sql.py matches nothing",
        "no step runs tests/integration/new.py", "no step runs tests/integration/short.py", "no step runs tests/deploy/new"]


@pytest.mark.parametrize("output, succeeded, line", [
    ("built\n", True, "1 passed, 0 failed"),
    ("", False, "0 passed, 1 failed"),
    ("1 passed, 0 failed\n3 passed, 2 failed\n", False, "3 passed, 2 failed"),
    ("3 passed, 0 failed\nTraceback\n", False, "3 passed, 1 failed"),
    ("0 passed, 0 failed\n", True, "0 passed, 1 failed"),
    ("skipped: no Java\n", True, "0 passed, 0 failed, 1 skipped"),
    ("skipped a: no root\n2 passed, 0 failed, 1 skipped\n", True, "2 passed, 0 failed, 1 skipped"),
    ("skipped a: no root\n2 passed, 0 failed\n", True, "2 passed, 0 failed, 1 skipped"),
    ("ok      a: skipped: no root (0.0 s)\n2 passed, 0 failed\n", True, "1 passed, 0 failed, 1 skipped"),
    (CTEST, False, "2 passed, 1 failed, 2 skipped"),
    ("100% tests passed, 0 tests failed out of 4\nskipped unit/a b: why\n", True, "4 passed, 0 failed, 1 skipped"),
    ("=== 1 failed, 5 passed, 3 skipped, 2 errors in 1.20s ===\n", False, "5 passed, 3 failed, 3 skipped"),
])
def test_counting(output: str, succeeded: bool, line: str) -> None:
    assert count(output, succeeded).closing_line() == line


def test_a_process_test_that_ends_early_has_not_passed() -> None:
    assert count("starting\n", True, needs_summary=True).closing_line() == "0 passed, 1 failed"


def execute(tree: Path, text: str, full: bool = False) -> list[Result]:
    results: list[Result] = []
    Execution(tree, results.append, one_lane=True, default_may_skip=full).run(table.parse(text).steps)
    return results


def test_a_skip_is_listed_and_fails_only_the_default_tier(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    text = "a | default | 0 | process | - | - | echo 'skipped b: no root'; echo '1 passed, 0 failed, 1 skipped'"
    for full in (False, True):
        report = Report(tmp_path / "results")
        report.add(*execute(tmp_path, text, full=full))
        assert report.finish(1, interrupted=False) == full
        printed = capsys.readouterr().out
        assert "skipped:\n    a: b: no root\n" in printed and "over budget" in printed
        assert printed.endswith(f"\n1 passed, {int(not full)} failed, 1 skipped\n")


def test_what_needs_a_failed_build_does_not_run(tmp_path: Path) -> None:
    results = execute(tmp_path, "build: x | - | 1 | build | - | - | false\na | full | 1 | process | x | - | touch ran")
    assert [result.count.closing_line() for result in results] == ["0 passed, 1 failed", "0 passed, 0 failed, 1 skipped"]
    assert not (tmp_path / "ran").exists()


def test_a_step_has_its_own_directories_and_network(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("AWS_PROFILE", "production")
    monkeypatch.delenv("WEIR_TEST_KEEP", raising=False)
    result, = execute(tmp_path, "a | full | 1 | process | - | - | env; echo NET=`readlink /proc/self/ns/net`")
    env = dict(line.split("=", 1) for line in result.output().splitlines() if "=" in line)
    assert "AWS_PROFILE" not in env and env["AWS_EC2_METADATA_DISABLED"] == "true"
    assert not os.path.exists(env["HOME"]) and not os.path.exists(env["TMPDIR"])
    assert (env["NET"] != os.readlink("/proc/self/ns/net")) == bool(isolation.loopback_only(False))


@pytest.mark.parametrize("ending, problem", [("true", ""), ("touch stop; sleep 600", "interrupted")])
def test_a_daemon_ends_with_its_step(tmp_path: Path, ending: str, problem: str) -> None:
    steps = table.parse(f"a | full | 1 | compute | - | - | (setsid sleep 600 & echo $$! >pid); {ending}").steps
    results: list[Result] = []

    class Interruptible(Execution):
        interrupted = property(lambda _: (tmp_path / "stop").exists(), lambda *_: None)  # type: ignore[assignment]

    Interruptible(tmp_path, results.append).run(steps)
    assert results[0].count.problem == problem
    assert not Path("/proc", (tmp_path / "pid").read_text().strip()).exists()


def test_a_step_that_hangs_fails(tmp_path: Path) -> None:
    results: list[Result] = []
    Execution(tmp_path, results.append, limit_of=lambda _: 1).run(table.parse("a | full | 1 | process | - | - | sleep 600").steps)
    assert (results[0].count.failed, results[0].count.problem) == (1, "timed out after 1 s")
