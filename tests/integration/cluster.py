"""For the process tests that are programs, not pytest files: the command line, running and counting cases, and tests/harness."""
import argparse
import importlib
import os
import shutil
import socket
import subprocess
import sys
import time

sys.path.append(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from harness import bridged, crashes  # noqa: E402
from harness.base import (FAKETIME, LOCAL, PATIENCE, TOOLS, TREE, VENV, Failed, Skipped, expect, making, need_program,  # noqa: E402, F401
                          not_installed, patient, wait_for, wait_until)
from harness.cluster import Cluster  # noqa: E402


def with_modules(modules, packages):
    """Runs this program again in build/venv, which has the pinned packages, if that exists and is not in use yet. Installs nothing:
    if one of `modules` is missing, the program fails with the names of pip's `packages` and the command that installs them."""
    python = os.path.join(VENV, "bin", "python")
    if os.path.exists(python) and os.path.realpath(sys.prefix) != os.path.realpath(VENV) and not os.environ.get("WEIR_TEST_VENV"):
        path = os.pathsep.join([os.path.dirname(python), TOOLS, os.environ["PATH"]])
        sys.stdout.flush()
        os.execve(python, [python, *sys.argv], dict(os.environ, WEIR_TEST_VENV="1", PATH=path))
    for module in modules:
        try:
            importlib.import_module(module)
        except ImportError as problem:
            with open(os.path.join(TREE, "tests", "requirements.txt"), encoding="utf-8") as file:
                default = {line.split("==")[0].lower() for line in file}
            tier = "--tests" if default.issuperset(packages) else "--full"
            sys.exit(fail_all("setup", f"{not_installed(' or '.join(packages), tier)} ({problem})"))


SELECTED = set()  # with --main, the names of the cases to run; empty: all


def arguments_of(text, *more, main=()):
    """Parses a test's command line: --bin DIR, and the options `more`, "" for what is not given. `text` is its --help.
    A program that lists its `main` cases (functions, or names as run_all() gets them) also takes --main, to run only those."""
    parser = argparse.ArgumentParser(description=text, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", required=True)
    for option in more:
        parser.add_argument(option, default="")
    if main:
        parser.add_argument("--main", action="store_true", help="only the main cases")
    arguments = parser.parse_args()
    if main and arguments.main:
        SELECTED.update(getattr(case, "__name__", case) for case in main)
    return arguments


def propagation():
    """For unshare --mount: mounts stay in the namespace. In a chroot whose root is no mount they cannot be told to, and are only
    taken away at its end."""
    private = subprocess.run(["unshare", "--mount", "--propagation", "private", "true"], capture_output=True, check=False)
    return "private" if private.returncode == 0 else "unchanged"


def alone():
    """Runs this program again in a network that has only loopback: the AWS SDKs look for metadata addresses and for AWS by
    themselves. An ordinary user gets one through a user namespace, and stays that user. Where the kernel allows neither, the
    program says so and goes on. Does nothing if WEIR_TEST_ALONE says that it is in such a network already."""
    if os.environ.get("WEIR_TEST_ALONE"):
        return
    os.environ.update(WEIR_TEST_ALONE="1", AWS_EC2_METADATA_DISABLED="true")
    loopback = ["sh", "-c", 'PATH=$PATH:/usr/sbin:/sbin ip link set lo up && exec "$@"', "sh"]
    as_root = ["unshare", "--net", *loopback]
    as_user = ["unshare", "--net", "--map-current-user", "--keep-caps", *loopback, "setpriv", "--inh-caps=-all", "--ambient-caps=-all"]
    for command in (as_root, as_user) if shutil.which("unshare") else ():
        if subprocess.run([*command, "true"], capture_output=True, check=False).returncode == 0:
            sys.stdout.flush()
            os.execvp("unshare", [*command, sys.executable, *sys.argv])
    print("note: no network namespace can be made here, so this test runs in the machine's network", flush=True)


def outer_address():
    """After alone(): an address of this network that is no loopback address, and so stands for another machine."""
    address = "10.77.255.1"
    if [name for _, name in socket.if_nameindex()] != ["lo"] or subprocess.run(
            ["ip", "address", "replace", f"{address}/32", "dev", "lo"], capture_output=True, check=False).returncode != 0:
        raise Skipped("it needs root, in a network of its own")
    return address


def own_hub(name):
    """Runs this program again in a new network namespace, for a bridged cluster. Where it cannot, `name` is skipped and the program ends."""
    if os.environ.get("WEIR_TEST_HUB") != str(os.getpid()):
        if reason := bridged.skip_reason():
            sys.exit(skip_all(name, reason))
        os.execvpe("unshare", ["unshare", "--net", sys.executable, *sys.argv], dict(os.environ, WEIR_TEST_HUB=str(os.getpid())))


TOTAL = {"passed": 0, "failed": 0, "skipped": 0}  # of all calls of run_all()


def print_totals():
    skipped = f", {TOTAL['skipped']} skipped" if TOTAL["skipped"] else ""
    print(f"{TOTAL['passed']} passed, {TOTAL['failed']} failed{skipped}", flush=True)


def skip_all(name, reason):
    """Reports a whole program as skipped, and returns its exit code."""
    TOTAL["skipped"] += 1
    print(f"skipped {name}: {reason}")
    print_totals()
    return 0


def fail_all(name, reason):
    """Reports that a program cannot begin, and returns its exit code."""
    TOTAL["failed"] += 1
    print(f"FAILED  {name}: {reason}")
    print_totals()
    return 1


def run_all(tests, only=""):
    """Runs (name, function) pairs and prints the closing line that tests/run counts: the last one has all.
    Cases without `only` in their names, and those that --main leaves out, are not counted at all. A program with main cases
    passes all of its cases in one call, so that a main case that was renamed is noticed."""
    tests = list(tests)
    if unknown := SELECTED - {name for name, _ in tests}:
        return fail_all("--main", f"there are no such cases: {sorted(unknown)}")
    passed = failed = skipped = 0
    for name, function in tests:
        if only not in name or (SELECTED and name not in SELECTED):
            continue
        begin = time.monotonic()
        try:
            with crashes.failing(Cluster.up_now):
                said = function()
            passed += 1
            print(f"ok      {name}{': ' + said if said else ''} ({time.monotonic() - begin:.1f} s)", flush=True)
        except Skipped as reason:
            skipped += 1
            print(f"skipped {name}: {reason}", flush=True)
        except (Failed, subprocess.SubprocessError, OSError, ValueError, KeyError) as problem:
            failed += 1
            for cluster in Cluster.up_now:
                cluster.show_logs()
            print(f"FAILED  {name}: {problem} ({time.monotonic() - begin:.1f} s)", flush=True)
    TOTAL["passed"] += passed
    TOTAL["failed"] += failed
    TOTAL["skipped"] += skipped
    print_totals()
    return 1 if failed or not passed + skipped else 0
