"""Tests of running a suite in parts: --resume, --status, --for, --shard and --record on a small tree, and what runs together."""
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import table
from costs import Costs, Machine
from execution import Execution
from recorded import Cost, Recorded

FILES = {
    "tests/steps": """a | full | 1   | compute | - | - | python3 -BS tests/a.py
b | full | 1   | compute | - | - | python3 -BS tests/b.py
c | full | 900 | compute | - | - | python3 -BS tests/c.py && sh build/outside $$NEW_SEED
""",
    "tests/a.py": "tool = 'tests/tool'\n", "tests/b.py": "import a, helper\n", "tests/helper.py": "# c.py, page.md\n",
    "tests/tool": "#!/bin/sh\n", "tests/c.py": "open('docs/page.md')\n", "tests/shared.py": "",
    "docs/page.md": "", "broker/log.c": "", "apps/iam_test.c": "", ".gitignore": "build\n", "build/outside": "true",
    "scripts/cmake/commit.cmake": "1" * 40,
}


@pytest.fixture
def run(tmp_path):
    shutil.copytree(Path(__file__).parent, tmp_path / "tests/runner")
    for name, text in FILES.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    shutil.copy(Path(__file__).parents[2] / "scripts/files", tmp_path / "scripts")
    env = {"PATH": os.environ["PATH"], "XDG_STATE_HOME": str(tmp_path / "build/state")}

    def run(*options, status=0, **settings):
        result = subprocess.run([sys.executable, "-BS", tmp_path / "tests/runner/main.py", "--full", *options], capture_output=True, text=True,
                                env=env | settings)
        assert result.returncode == status, result.stdout + result.stderr
        run.output = result.stdout
        return {line[0]: line.split()[1] for line in result.stdout.splitlines() if line[:2] in ("a ", "b ", "c ")}

    return run


def test_a_suite_is_finished_in_parts(run):
    assert run("--resume", "--for", "10m") == {"a": "ok", "b": "ok"}
    assert "1 steps are left for another run; the longest takes 900 s" in run.output
    assert run("--status", status=1) == {"a": "passed", "b": "passed", "c": "not"}
    assert run("--resume") == {"c": "ok"}
    assert run("--resume") == {}
    assert set(run("--status").values()) == {"passed"}


def test_a_change_voids_the_steps_that_use_the_file(run, tmp_path):
    run()
    for name, voided in {"broker/log.c": "abc", "tests/shared.py": "abc", "tests/a.py": "ab", "tests/b.py": "b", "tests/helper.py": "b",
                         "apps/iam_test.c": "abc", "tests/tool": "ab", "docs/page.md": "c"}.items():
        (tmp_path / name).write_text(FILES[name] + "\n")
        assert "".join(sorted(run("--resume", "--list"))) == voided, name
        (tmp_path / name).write_text(FILES[name])


@pytest.mark.parametrize("first_try, status, verdict, after_a_pass", [
    ("false", 1, "FAILED", "FLAKY"), ("echo 1 passed, 0 failed, 1 skipped", 0, "skipped", "passed"),
])
def test_only_a_clean_pass_counts(run, tmp_path, first_try, status, verdict, after_a_pass):
    (tmp_path / "build/outside").write_text(first_try)
    run("--only", "c", status=status)
    assert run("--only", "c", "--status", status=1) == {"c": verdict}
    (tmp_path / "build/outside").write_text("true")
    assert run("--only", "c", "--resume") == {"c": "ok"}
    assert run("--only", "c", "--status", status=status) == {"c": after_a_pass}


def test_shards_divide_the_steps_by_their_times(run):
    assert ["".join(run("--shard", part, "--list")) for part in ("1/2", "2/2")] == ["c", "ab"]
    run("--shard", "3/2", status=2)


def test_a_measurement_replaces_the_budget(run, tmp_path):
    run()
    assert run("--for", "10m", "--record")["c"] == "ok"
    shutil.rmtree(tmp_path / "build/state")
    assert run("--for", "10m")["c"] == "ok"


def move_to_a_new_machine(tree):
    shutil.rmtree(tree / "build/state")


def test_another_machine_reads_the_recorded_results(run, tmp_path):
    (tmp_path / "build/outside").write_text("echo $1 >>build/seeds; test -s broker/log.c")
    run("--only", "a|c", "--record", status=1)
    move_to_a_new_machine(tmp_path)
    assert run("--status", status=1) == {"a": "passed", "b": "not", "c": "FAILED"}
    assert re.search(r"^a +passed +11111111 +\d{4}-\d\d-\d\d$", run.output, re.M) and "failing:\n    c\n" in run.output
    assert list(run("--for", "1h", "--list"))[0] == "b"

    (tmp_path / "broker/log.c").write_text("mended")
    run("--only", "c", "--record")
    failed, again = (tmp_path / "build/seeds").read_text().split()
    move_to_a_new_machine(tmp_path)
    assert failed == again and run("--only", "c", "--status") == {"c": "passed"}


def test_the_rotation_follows_the_recorded_times(run, tmp_path):
    (tmp_path / "tests/costs").write_text("".join(f"1 1 1 {name} | passed 2026-01-0{day}T00:00:00Z 11111111\n" for day, name in enumerate("cab", 1)))
    assert "".join(run("--for", "1h", "--list")) == "cab"
    run("--only", "c")
    assert "".join(run("--for", "1h", "--list")) == "abc"


@pytest.mark.parametrize("ending, status", [("false", 1), ("echo 1 passed, 0 failed, 1 skipped", 0)])
def test_a_failure_or_a_skip_keeps_the_last_pass(run, tmp_path, ending, status):
    run("--only", "c", "--record")
    passed = Recorded(tmp_path).rows["c"].passed
    (tmp_path / "build/outside").write_text(ending)
    run("--only", "c", "--record", status=status)
    row = Recorded(tmp_path).rows["c"]
    assert row.passed == passed and bool(row.failed) == bool(status)


def test_a_recorded_failure_stays_while_the_step_is_flaky(run, tmp_path):
    (tmp_path / "build/outside").write_text("! mkdir build/once")
    run("--only", "c", "--repeat", "2", "--record", status=1)
    move_to_a_new_machine(tmp_path)
    assert run("--only", "c", "--status", status=1) == {"c": "FLAKY"}


@pytest.mark.parametrize("signal, status", [("TERM", 130), ("KILL", -9)])
def test_an_interrupted_run_has_recorded_what_passed(run, tmp_path, signal, status):
    (tmp_path / "tests/costs").write_text("3 1 1 a\n2 1 1 b\n1 1 1 c\n")
    (tmp_path / "build/outside").write_text(f"""pid=$$
        until grep -qaF {tmp_path}/tests/runner/main.py /proc/$pid/cmdline; do pid=$(awk '/^PPid/ {{print $2}}' /proc/$pid/status) || exit; done
        kill -{signal} $pid; sleep 3""")
    run("--one-lane", "--record", status=status)
    move_to_a_new_machine(tmp_path)
    assert run("--status", status=1) == {"a": "passed", "b": "passed", "c": "not"}


def test_recording_voids_no_result(run, tmp_path):
    (tmp_path / "tests/steps").write_text("a | full | 1 | compute | - | - | true\n")
    run("--record")
    assert run("--resume") == {}


def test_a_damaged_line_of_the_recorded_file_is_named(run, tmp_path):
    (tmp_path / "tests/costs").write_text("1 1 1 a\n1 1 1 b | passed yesterday 11111111\n")
    with pytest.raises(table.UsageError, match="tests/costs:2: "):
        Recorded(tmp_path)


def git(tree, *words):
    env = dict(os.environ, GIT_CONFIG_GLOBAL=os.devnull)
    return subprocess.check_output(["git", "-c", "user.name=t", "-c", "user.email=t@example.org", *words], cwd=tree, env=env, text=True).strip()


def commit(tree):
    git(tree, "add", ".")
    git(tree, "commit", "-qm", "change", "--allow-empty")
    return git(tree, "rev-parse", "--short=8", "HEAD")


def test_the_records_of_two_branches_merge(run, tmp_path):
    shutil.copy(Path(__file__).parents[2] / ".gitattributes", tmp_path)
    (tmp_path / "tests/costs").write_text("1 1 1 a | failed 2026-01-01T00:00:00Z 11111111\n1 1 1 b | failed 2026-01-01T00:00:00Z 11111111\n")
    git(tmp_path, "init", "-qb", "main")
    base = commit(tmp_path)
    for name in "ab":
        git(tmp_path, "checkout", "-qb", name, base)
        run("--only", name, "--record")
        commit(tmp_path)
    git(tmp_path, "merge", "-q", "--no-edit", "a")
    move_to_a_new_machine(tmp_path)
    assert run("--only", "a|b", "--status") == {"a": "passed", "b": "passed"}
    run("--only", "c", "--record")
    assert [line.split()[3] for line in (tmp_path / "tests/costs").read_text().splitlines() if line[0] != "#"] == ["a", "b", "c"]


def test_the_status_counts_the_passes_since_a_release(run, tmp_path):
    git(tmp_path, "init", "-qb", "main")
    (tmp_path / "tests/costs").touch()
    earlier = commit(tmp_path)
    run("--only", "a", "--record")
    run("--only", "b", "--record")
    assert Recorded(tmp_path).rows["b"].passed.commit == earlier  # without a +, although tests/costs had changed
    release = commit(tmp_path)
    (tmp_path / "tests/compat").mkdir()
    (tmp_path / "tests/compat/releases").write_text(f"# a comment\n{earlier}\n{release}\n")
    run("--only", "c", "--record")
    move_to_a_new_machine(tmp_path)
    run("--status")
    assert run.output.endswith(f"1 of 3 steps have passed since the last release, {release}\n")
    run("--status", "--since", release, status=1)
    run("--status", "--since", earlier)
    run("--status", "--since", "no-such-commit", status=2)


PREPARED = """setup: small | - | 10 | setup | - | - | touch build/small
build: large | - | 900 | build | small | - | touch build/large
a | full | 1 | compute | small | - | true
b | full | 1 | compute | large | - | true
"""


def test_a_limited_run_prepares_only_what_its_steps_need(run, tmp_path):
    (tmp_path / "tests/steps").write_text(PREPARED)
    assert run("--for", "5s", status=1) == {} and not (tmp_path / "build/small").exists()
    assert run("--for", "10m") == {"a": "ok"}
    assert (tmp_path / "build/small").exists() and not (tmp_path / "build/large").exists()
    assert run("--for", "20m") == {"a": "ok", "b": "ok"}
    assert run("--for", "10m") == {"a": "ok", "b": "ok"}  # the build is there now


def test_a_build_is_left_out_if_older_steps_fill_the_time(tmp_path):
    steps = table.parse(PREPARED + "old | full | 500 | serial | small | - | true").steps
    a, b, old = steps[2:]
    assert Costs(tmp_path).within(1000, [old, b, a], steps, 2, lambda _: False) == [old, a]
    assert Costs(tmp_path).within(1000, [b, old, a], steps, 2, lambda _: False) == [b, a]


def test_a_result_outlives_changes_and_the_logs(run, tmp_path):
    (tmp_path / "build/outside").write_text("false")
    run("--only", "a|c", status=1)
    shutil.rmtree(tmp_path / "build/test-logs")
    (tmp_path / "scripts/cmake/commit.cmake").write_text("2" * 40)
    assert run("--status", status=1) == {"a": "passed", "b": "not", "c": "FAILED"}
    assert re.search(rf"^a +passed +11111111 +\S+ +\S+-{os.uname().machine}$", run.output, re.M)


def test_the_steps_that_have_waited_longest_run_first(run):
    for name in "cab":
        run("--only", name)
    assert "".join(run("--for", "1h", "--one-lane")) == "cab"
    run("--only", "c")
    assert "".join(run("--for", "1h", "--list")) == "abc"


def test_the_commit_chooses_where_a_new_machine_begins(run, tmp_path):
    orders = set()
    for digit in "0123456789":
        (tmp_path / "scripts/cmake/commit.cmake").write_text(digit * 40)
        orders.add("".join(run("--for", "1h", "--list")))
    assert orders == {"abc", "bca", "cab"}


def test_a_seed_is_new_unless_it_has_failed(run, tmp_path):
    (tmp_path / "build/outside").write_text("echo $1 >>build/seeds; test -s broker/log.c")
    run("--only", "c", status=1)
    (tmp_path / "broker/log.c").write_text("mended")
    run("--only", "c")
    run("--only", "c")
    failed, again, new = (tmp_path / "build/seeds").read_text().split()
    assert failed == again != new and f"seed {new}" in run.output
    assert run("--only", "c", "--status") == {"c": "passed"}


def test_one_pass_does_not_mend_a_flaky_step(run, tmp_path):
    (tmp_path / "build/outside").write_text("! mkdir build/once")
    run("--only", "c", "--repeat", "2", status=1)
    (tmp_path / "broker/log.c").write_text("mended")
    run("--only", "c")
    assert run("--only", "c", "--status", status=1) == {"c": "FLAKY"}
    run("--only", "c", "--repeat", "2")
    assert run("--only", "c", "--status") == {"c": "passed"}


def test_a_pass_does_not_mend_a_failure_on_another_platform(run, tmp_path):
    (tmp_path / "build/outside").write_text("test -s broker/log.c")
    run("--only", "c", status=1)
    history = tmp_path / "build/state/weir/test-history"
    history.write_text(history.read_text().replace(os.uname().machine, "other"))
    (tmp_path / "broker/log.c").write_text("mended")
    run("--only", "c")
    assert run("--only", "c", "--status", status=1) == {"c": "FAILED"}


def test_a_pass_does_not_stand_for_a_run_with_other_settings(run):
    run("--only", "a")
    assert run("--only", "a", "--resume", WEIR_TEST_STORE="minio") == {"a": "ok"}


def test_a_pass_under_coverage_mends_nothing(run, tmp_path):
    (tmp_path / "tests/steps").write_text("a | full | 1 | compute | - | - | echo build/release/ | grep coverage\n")
    run(status=1)
    assert run("--coverage") == {"a": "ok"}
    assert run("--status", status=1) == {"a": "FAILED"}


def test_a_repository_that_git_cannot_read_is_like_a_source_archive(run, tmp_path):
    run("--only", "a")
    (tmp_path / ".git").write_text("gitdir: elsewhere\n")
    assert run("--only", "a", "--resume") == {}


def test_steps_run_together_as_far_as_they_fit(tmp_path):
    idle, busy, large, serial, parallel = table.parse("\n".join(f"{name} | full | 100 | {kind} | - | - | true" for name, kind in (
        ("idle", "process"), ("busy", "process"), ("large", "process"), ("serial", "serial"), ("parallel", "parallel")))).steps
    costs, small = Costs(tmp_path), Machine(cores=2, mib=1000)
    costs.measured = {"idle": Cost(100, 25, 10), "parallel": Cost(100, 200, 10), "busy": Cost(100, 300, 10), "large": Cost(100, 10, 600)}
    assert costs.fits(idle, [idle] * 7, small) and not costs.fits(idle, [idle] * 8, small)
    assert costs.fits(idle, [parallel, idle], small) and not costs.fits(parallel, [parallel], Machine(64, 10**6))
    assert costs.fits(busy, [], small) and not costs.fits(idle, [busy], small)
    assert costs.fits(busy, [busy] * 20, Machine(64, 1000))
    assert costs.fits(busy, [idle], small) and not costs.fits(serial, [idle], small)
    assert not costs.fits(large, [large], small)
    assert not costs.fits(idle, [serial], Machine(64, 10**6))
    costs.measured["idle"] = Cost(400, 100, 10)  # measured on a busy machine
    assert costs.fits(idle, [idle], small) and not costs.fits(idle, [idle] * 2, small)


def test_a_larger_machine_runs_more_steps_at_a_time(tmp_path):
    meet = "until [ -e 1 -a -e 2 -a -e 3 ]; do sleep 0.1; done; echo 1 passed, 0 failed"
    steps = table.parse("\n".join(f"{n} | full | 1 | process | - | - | touch {n}; {meet}" for n in "123")).steps
    results = []
    Execution(tmp_path, results.append, limit_of=lambda _: 60, machine=Machine(3, 10**6)).run(steps)
    assert [result.count.passed for result in results] == [1, 1, 1]
