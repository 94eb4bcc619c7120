"""Finds crashes and sanitizer reports, of a cluster's processes and of every child of the test.

Importing this module replaces subprocess.Popen, so that no test has to remember to check an exit status."""
import contextlib
import os
import pathlib
import re
import signal
import subprocess

from .base import expect

SIGNALS = {signal.SIGABRT, signal.SIGBUS, signal.SIGFPE, signal.SIGILL, signal.SIGSEGV, signal.SIGSYS, signal.SIGTRAP}
REPORT = re.compile(r"Sanitizer|runtime error:|CHECK failed")
children = []  # those that run or have crashed
reported = set()  # a case has failed for these


class WatchedPopen(subprocess.Popen):
    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        children.append(self)

    def wait(self, timeout=None):
        status = super().wait(timeout)
        if -status not in SIGNALS:
            with contextlib.suppress(ValueError):
                children.remove(self)
        return status


subprocess.Popen = WatchedPopen
# By default a sanitizer exits with a status that a test may take for the error that it expects.
for variable in ("ASAN_OPTIONS", "UBSAN_OPTIONS", "TSAN_OPTIONS"):
    os.environ[variable] = "halt_on_error=1:abort_on_error=1:" + os.environ.get(variable, "")
# Otherwise AddressSanitizer's malloc reads the clock while libfaketime starts, and waits for itself.
os.environ["ASAN_OPTIONS"] += ":allocator_release_to_os_interval_ms=-1"


def of_children():
    for child in list(children):
        if child.poll() is not None and -child.wait() in SIGNALS:
            yield f"{child.args} (process {child.pid}) crashed with {signal.Signals(-child.returncode).name}"


def lines_of(path):
    try:
        return path.read_text(encoding="utf-8", errors="replace").splitlines() if path.is_file() else []
    except FileNotFoundError:
        return []


def of_cluster(cluster):
    for home in sorted(pathlib.Path(cluster.dir).glob("*-*/")):
        for number, line in enumerate(lines_of(home / "log"), 1):
            if REPORT.search(line):
                yield f"{home}/log:{number}: {line}"
        for line in lines_of(home / "exits"):
            pid, status = map(int, line.split())
            if status - 128 in SIGNALS | {signal.SIGPIPE}:
                yield f"{home.name} (process {pid}) crashed with {signal.Signals(status - 128).name}"
            elif 0 < status < 128 and cluster.may_exit is not None and home.name not in cluster.may_exit:
                yield f"{home.name} (process {pid}) exited with status {status}"


def unreported(clusters):
    found = [*of_children(), *(crash for cluster in clusters for crash in of_cluster(cluster))]
    return [crash for crash in found if crash not in reported]


@contextlib.contextmanager
def failing(clusters):
    """Around one case: fails it for the crashes that no earlier case has failed for."""
    try:
        yield
    finally:
        found = unreported(clusters)
        reported.update(found)
        expect(not found, "\n".join(found))
