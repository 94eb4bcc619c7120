"""The programs of an older Weir, for tests of upgrades: built, once, in build/old from the commit that
tests/compat/old-revision names."""
import fcntl
import os
import shutil
import subprocess

from cluster import TREE, expect

BUILD = os.path.join(TREE, "build", "old")
PROGRAMS = ("weir", "weirctl", "weir-broker", "weir-controller")


def revision():
    with open(os.path.join(TREE, "tests", "compat", "old-revision"), encoding="utf-8") as file:
        return [line.strip() for line in file if line.strip() and not line.startswith("#")][0]


def git(*words):
    return subprocess.run(["git", "-C", TREE, *words], capture_output=True, text=True, check=False)


def commit_of():
    """(the commit, None), or why it is not there."""
    wanted = os.environ.get("WEIR_OLD_REVISION") or revision()
    found = git("rev-parse", "--verify", "--quiet", wanted + "^{commit}")
    if found.returncode != 0:
        return None, f"the history here does not have commit {wanted}: a shallow clone, or no repository"
    return found.stdout.strip(), None


def build_old():
    """Returns the directory of the programs and their commit, or None and why there are none."""
    commit, why = commit_of()
    if commit is None:
        return None, why
    os.makedirs(os.path.dirname(BUILD), exist_ok=True)
    with open(BUILD + ".lock", "w", encoding="utf-8") as lock:  # two tests may want them
        fcntl.flock(lock, fcntl.LOCK_EX)
        return build(commit)


def build(commit):
    source, made, mark = os.path.join(BUILD, "source"), os.path.join(BUILD, "build"), os.path.join(BUILD, "commit")
    programs = os.path.join(made, "bin")
    if os.path.exists(mark):
        with open(mark, encoding="utf-8") as file:
            if file.read().strip() == commit:
                return programs, commit[:7]
    shutil.rmtree(BUILD, ignore_errors=True)
    os.makedirs(source)
    archive = subprocess.Popen(["git", "-C", TREE, "archive", commit], stdout=subprocess.PIPE)
    subprocess.run(["tar", "-x", "-C", source], stdin=archive.stdout, check=True)
    expect(archive.wait() == 0, "git archive")
    command = ["cmake", "-S", source, "-B", made, "-G", "Ninja", "-DCMAKE_BUILD_TYPE=Debug", "-DCMAKE_C_FLAGS_DEBUG=-g1", "-DWEIR_TESTS=OFF"]
    if shutil.which("ccache"):
        command.append("-DCMAKE_C_COMPILER_LAUNCHER=ccache")
    environment = dict(os.environ, CCACHE_BASEDIR=source, CCACHE_NOHASHDIR="1")
    for words in (command, ["ninja", "-C", made, "-j3", *(f"bin/{name}" for name in PROGRAMS)]):
        result = subprocess.run(words, capture_output=True, text=True, env=environment, check=False)
        expect(result.returncode == 0, f"building {commit[:7]}: {result.stdout[-800:]}{result.stderr[-800:]}")
    with open(mark, "w", encoding="utf-8") as file:
        file.write(commit)
    return programs, commit[:7]
