#!/usr/bin/env python3
"""The linters on a tiny tree: what their cache may spare, what it must not hide, and that a missing tool is no pass.

usage: tests/tools/linters.py [PART_OF_A_NAME]"""
import contextlib
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

TREE = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(TREE / "tests/integration"))
from cluster import Failed, run_all  # noqa: E402

CONFIGURATION = "Checks: '-*,clang-analyzer-core.*,bugprone-macro-parentheses'\nWarningsAsErrors: '*'\nHeaderFilterRegex: '.*'\n"
SAMPLE = {
    ".gitignore": "/build/\n__pycache__/\n",
    ".clang-tidy": CONFIGURATION,
    "CMakeLists.txt": "cmake_minimum_required(VERSION 4.4)\nproject(sample C)\nset(CMAKE_EXPORT_COMPILE_COMMANDS ON)\n"
                      "configure_file(lib/made.in made.h)\ninclude_directories(. ${CMAKE_BINARY_DIR})\nadd_library(sample lib/a.c lib/b.c)\n",
    "scripts/lint.txt": "",
    "scripts/cppcheck.txt": "// none\n",
    "lib/a.c": '#include "lib/outer.h"\nint share(int n) { return n / DIVISOR + n / PARTS; }\nint first(const int *p) { return *p; }\n',
    "lib/b.c": '#include "made.h"\n#include "first.h"\nint sign(int n) { if (n < 0) return -1; return 1; }\n',
    "lib/first.h": "int first(const int *p);\n",
    "lib/outer.h": '#include "first.h"\n#include "inner.h"\n#include "lib/values.def"\n',
    "lib/inner.h": "#define DIVISOR 2\n#define TWICE(x) x * 2 // NOLINT\n",
    "lib/values.def": "#define PARTS 3\n",
    "lib/made.in": "#define MADE 1\n",
}


class Sample:
    """A git tree with the real scripts in it."""

    def __init__(self, root, cache):
        self.root, self.environment = root, {**os.environ, "XDG_CACHE_HOME": str(cache)}
        for name, text in SAMPLE.items():
            self.write(name, text)
        for name in ("files", "lint", "cppcheck", "lint_cache.py", "format", "lint-scripts"):
            shutil.copy(TREE / "scripts" / name, root / "scripts")
        subprocess.run(["git", "init", "-q", root], check=True)

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    @contextlib.contextmanager
    def changed(self, name, text):
        self.write(name, text)
        try:
            yield
        finally:
            if name in SAMPLE:
                self.write(name, SAMPLE[name])
            else:
                (self.root / name).unlink()

    def expect(self, command, status, *texts, **environment):
        result = subprocess.run(command.split(), cwd=self.root, env={**self.environment, **environment}, text=True,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        if result.returncode != status or not all(text in result.stdout for text in texts):
            raise Failed(f"{command}: expected status {status} and {texts}, got {result.returncode}:\n{result.stdout}")


def clean_results_are_shared(sample, script):
    sample.expect(script, 0, "2 files (0 cached), no findings")
    other = Sample(Path(tempfile.mkdtemp(dir=sample.root.parent, prefix="another clone")), sample.environment["XDG_CACHE_HOME"])
    other.expect(script, 0, "2 files (2 cached), no findings")


def included_files_count(sample, script):
    for name, good, bad in (("lib/inner.h", "DIVISOR 2", "DIVISOR 0"), ("lib/values.def", "PARTS 3", "PARTS 0")):
        sample.expect(script, 0)
        with sample.changed(name, SAMPLE[name].replace(good, bad)):
            for _ in range(2):  # a finding is not cached
                sample.expect(script, 1, "(1 cached)", "lib/a.c:2:", "ivision by zero")


def unwritable_cache_is_no_error(sample, script):
    sample.expect(script, 0, "(0 cached), no findings", XDG_CACHE_HOME=str(sample.root / "lib/a.c"))


def old_entries_are_pruned(sample, script):
    sample.expect(script, 0)
    old = Path(sample.environment["XDG_CACHE_HOME"], "weir", "clang-tidy" if script == "scripts/lint" else "cppcheck", "old")
    old.touch()
    os.utime(old, (0, 0))
    with sample.changed("lib/values.def", "#define PARTS 4\n"):
        sample.expect(script, 0, "(1 cached)")
    if old.exists():
        raise Failed("an entry of 1970 is still there")


def comments_and_generated_headers_count(sample, script):
    with sample.changed("lib/inner.h", SAMPLE["lib/inner.h"].replace("NOLINT", "double")):
        sample.expect(script, 1, "lib/inner.h:2:", "bugprone-macro-parentheses")
    with sample.changed("lib/made.in", "#define MADE 1 + 1\n"):
        sample.expect(script, 1, "made.h:1:", "bugprone-macro-parentheses")


def configuration_and_flags_count(sample, script):
    sample.expect(script, 0)
    for name in (".clang-tidy", "lib/.clang-tidy"):
        with sample.changed(name, CONFIGURATION.replace("-*,", "-*,readability-braces-around-statements,")):
            sample.expect(script, 1, "(0 cached)", "readability-braces-around-statements")
    with sample.changed("lib/.clang-tidy", "Cheks: '*'\n"):
        sample.expect(script, 1, "clang-tidy failed")
    with sample.changed("CMakeLists.txt", SAMPLE["CMakeLists.txt"] + "add_compile_definitions(sign=1)\n"):
        sample.expect(script, 1, "(0 cached)", "lib/b.c:3:")
    sample.expect(f"{script} --deep lib/a.c", 0, "1 files (0 cached)")
    sample.expect(f"{script} lib/values.def", 0, "1 files (1 cached)")


def no_file_is_left_out(sample, script):
    with sample.changed("lib/outer.h", '#include "gone.h"\n'):
        sample.expect(script, 1, "'gone.h' file not found")
    with sample.changed("scripts/lint.txt", "lib/c.c needs a library\n"):
        sample.expect(script, 1, "scripts/lint.txt:1:")
        with sample.changed("lib/c.c", "int c;\n"):
            sample.expect(script, 0)
    with sample.changed("lib/c.c", "int c;\n"):
        sample.expect(script, 1, "lib/c.c:1:1: error: no compile command")


def calls_into_cached_files_are_followed(sample, script):
    sample.expect(script, 0)
    with sample.changed("lib/b.c", SAMPLE["lib/b.c"] + "int none(void) { return first(0); }\n"):
        sample.expect(script, 1, "(1 cached)", "lib/a.c:3: ctunullpointer")
        sample.expect(script, 1, "lib/a.c:3: ctunullpointer")


def suppressions_count(sample, script):
    with sample.changed("lib/values.def", "#define PARTS 0\n"):
        with sample.changed("scripts/cppcheck.txt", "zerodiv:lib/a.c\n"):
            sample.expect(script, 0)
        sample.expect(script, 1, "zerodiv")
    with sample.changed("scripts/cppcheck.txt", "zerodiv:moved/a.c\n"):
        sample.expect(script, 1, "moved/a.c matches no file")


def a_missing_tool_fails(sample, script):
    with tempfile.TemporaryDirectory() as path:
        os.symlink(os.path.realpath(sys.executable), f"{path}/python3")
        for name in ("bash", "git", "dirname", "readlink", "awk", "sort", "grep", "xargs"):
            os.symlink(shutil.which(name), f"{path}/{name}")
        sample.expect(script, 1, "is missing: run scripts/setup --lint", PATH=path)


def ci_adds_both_halves(sample, script):
    (sample.root / script).parent.mkdir()
    shutil.copy(TREE / script, sample.root / script)
    for first, second, status, last in (("echo 2 passed, 0 failed", "echo 3 passed, 0 failed", 0, "5 passed, 0 failed"),
                                        ("echo 2 passed, 2 failed; exit 1", "echo 3 passed, 0 failed, 1 skipped", 1, "5 passed, 2 failed, 1 skipped"),
                                        ("echo 2 passed, 0 failed", "echo 3 passed, 0 failed; exit 1", 1, "5 passed, 1 failed"),
                                        ("echo 2 passed, 0 failed", "true", 1, "2 passed, 1 failed")):
        sample.write("tests/run", f'#!/bin/sh\nif [ "$1" != --ci ]; then {first}; else {second}; fi\n')
        (sample.root / "tests/run").chmod(0o755)
        sample.expect(script, status, f" s:\n{last}\n")
    sample.write("tests/run", '#!/bin/sh\n[ "$1" = --ci ] || printf "failed: a step\\n    its cause\\n\\nin 1 s\\n"\n')
    sample.expect(script, 1, "failed: a step\n    its cause\n\ntests/run and")


# The first case needs an empty cache.
BOTH = [clean_results_are_shared, included_files_count, unwritable_cache_is_no_error, old_entries_are_pruned, a_missing_tool_fails]
CASES = {
    "scripts/lint": [*BOTH, comments_and_generated_headers_count, configuration_and_flags_count, no_file_is_left_out],
    "scripts/cppcheck": [*BOTH, calls_into_cached_files_are_followed, suppressions_count],
    "scripts/format": [a_missing_tool_fails],
    "scripts/lint-scripts": [a_missing_tool_fails],
    ".ci/run": [ci_adds_both_halves],
}


def main():
    with tempfile.TemporaryDirectory() as scratch:
        sample = Sample(Path(scratch, "tree"), Path(scratch, "cache"))
        return run_all([(f"{script}: {case.__name__.replace('_', ' ')}", lambda case=case, script=script: case(sample, script))
                        for script, cases in CASES.items() for case in cases], *sys.argv[1:2])


if __name__ == "__main__":
    sys.exit(main())
