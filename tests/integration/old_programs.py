#!/usr/bin/env python3
"""usage: old_programs.py [--last]: builds the programs of the releases in tests/compat/releases, which tests of upgrades begin with.
--last builds only the last one.

Each release is built once, without optimization, in build/releases/COMMIT; a test that needs one builds it if it is not there.
WEIR_OLD_REVISION names one commit to use in place of the list. Clones share the objects through ccache."""
import os
import shutil
import subprocess
import sys

from cluster import TREE, Skipped, expect, making, run_all

SERVERS = ("weir-broker", "weir-controller")
FIRST_IN_CI = "4366f038"  # a new machine builds the last release in each run of CI, and a unity build is the quickest
# The programs of workers and the console, by the source folder that shows that a release has them.
WORKERS = {"delivery": "weir-delivery", "analytics": "weir-analyst", "archivist": "weir-archivist", "console": "weir-console"}


def releases():
    """Oldest first."""
    if os.environ.get("WEIR_OLD_REVISION"):
        return [os.environ["WEIR_OLD_REVISION"]]
    with open(os.path.join(TREE, "tests", "compat", "releases"), encoding="utf-8") as file:
        return [line.strip() for line in file if line.strip() and not line.startswith("#")]


def commit_of(release=None):
    """(the commit, None), or (None, why it is not there). Without an argument: the last release."""
    release = release or releases()[-1]
    if not shutil.which("git"):
        return None, f"there is no git to read commit {release} with"
    found = subprocess.run(["git", "-C", TREE, "rev-parse", "--verify", "--quiet", release + "^{commit}"], capture_output=True,
                           text=True, check=False)
    if found.returncode != 0:
        return None, f"the history here does not have commit {release}: a shallow clone, or no repository"
    return found.stdout.strip(), None


def includes(release, earlier):
    """Whether `release` is `earlier`, or came after it."""
    return subprocess.run(["git", "-C", TREE, "merge-base", "--is-ancestor", earlier, release], capture_output=True,
                          check=False).returncode == 0


def compile_programs(source, build, programs, options=()):
    """Builds them in the quickest way, and returns their directory. Warnings are off: a release cannot follow newer compilers."""
    configure = ["cmake", "-S", source, "-B", build, "-G", "Ninja", "-DCMAKE_BUILD_TYPE=Debug", "-DCMAKE_C_FLAGS_DEBUG=-w -pipe",
                 "-DWEIR_TESTS=OFF", *options]
    if shutil.which("ccache"):
        configure.append(f"-DCMAKE_C_COMPILER_LAUNCHER=env;CCACHE_BASEDIR={os.path.commonpath([source, build])};CCACHE_DEPEND=1;ccache")
    jobs = len(os.sched_getaffinity(0))
    for words in (configure, ["ninja", "-C", build, f"-j{jobs}", *(f"bin/{name}" for name in programs)]):
        result = subprocess.run(words, capture_output=True, text=True, check=False)
        expect(result.returncode == 0, f"building {source}: {result.stdout[-2000:]}{result.stderr[-2000:]}")
    return os.path.join(build, "bin")


def extract(commit, source):
    os.makedirs(source)
    with subprocess.Popen(["git", "-C", TREE, "archive", commit], stdout=subprocess.PIPE) as archive:
        subprocess.run(["tar", "-x", "-C", source], stdin=archive.stdout, check=True)
    expect(archive.returncode == 0, f"git archive {commit} exited {archive.returncode}")


def programs_of(release):
    """The directory of a release's programs. Raises Skipped if the history does not have it."""
    commit, why = commit_of(release)
    if commit is None:
        raise Skipped(why)
    home = os.path.join(TREE, "build", "releases", commit[:12])
    programs, work = os.path.join(home, "bin"), os.path.join(home, "work")
    with making(home):
        if not os.path.isdir(programs):
            shutil.rmtree(work, ignore_errors=True)
            source = os.path.join(work, "source")
            extract(commit, source)
            workers = [program for folder, program in WORKERS.items()
                       if any(os.path.isdir(os.path.join(source, parent, folder)) for parent in ("", "apps"))]
            options = ["-DWEIR_UNITY=ON"] if includes(commit, FIRST_IN_CI) else []
            os.rename(compile_programs(source, os.path.join(work, "build"), ["weir", "weirctl", *SERVERS, *workers], options), programs)
            shutil.rmtree(work)
    return programs


def build_old():
    """(the directory of the last release's programs, its name), or (None, why there are none)."""
    try:
        return programs_of(releases()[-1]), releases()[-1]
    except Skipped as why:
        return None, str(why)


if __name__ == "__main__":
    wanted = releases()[-1:] if sys.argv[1:] == ["--last"] else releases()
    sys.exit(run_all([(f"release {release} is built", lambda release=release: programs_of(release)) for release in wanted]))
