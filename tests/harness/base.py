"""The tree's paths, failures, and waiting for conditions.

WEIR_TEST_PATIENCE=3 gives a slow machine three times as long for everything that a test waits for."""
import contextlib
import fcntl
import os
import shutil
import sysconfig
import time

TREE = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
# For LD_PRELOAD. The program `faketime` fails if a killed process with the same ID has left its semaphore in /dev/shm.
# The build without MT has a race in programs with threads.
FAKETIME = f"/usr/lib/{sysconfig.get_config_var('MULTIARCH')}/faketime/libfaketimeMT.so.1"
LOCAL = os.path.join(TREE, "deploy", "local", "weir-local")
VENV = os.path.join(TREE, "build", "venv")
TOOLS = os.path.join(TREE, "build", "tools", "bin")
PATIENCE = float(os.environ.get("WEIR_TEST_PATIENCE") or 1)


class Failed(Exception):
    """What a test found wrong, as a sentence."""


class CommandFailed(Failed):
    """A command has exited with an error."""

    def __init__(self, result, tail=0):
        """With `tail`, the message has only so many characters of each output."""
        super().__init__(f"{' '.join(map(str, result.args))} exited {result.returncode}: {result.stdout[-tail:]}{result.stderr[-tail:]}")
        self.result = result


class Skipped(Exception):
    """What this machine lacks for a test. It is counted and listed as skipped, never as passed."""


def expect(condition, sentence):
    if not condition:
        raise Failed(sentence)


def patient(seconds):
    """A time limit that only keeps a test from hanging, scaled for this machine."""
    return seconds * PATIENCE


def wait_until(what, seconds, sentence, every=0.1):
    """Calls what() every so many seconds until it returns something true, and returns that. Fails with `sentence`, a string or a
    function that returns one, if a call that began after patient(seconds) still returns nothing. A long wait calls up to ten times less
    often, since most calls start a program."""
    start = time.monotonic()
    end = start + patient(seconds)
    while True:
        last = time.monotonic() >= end
        if found := what():
            return found
        if last:
            raise Failed(sentence() if callable(sentence) else sentence)
        now = time.monotonic()
        time.sleep(max(every, min((now - start) / 8, 10 * every, 1, end - now)))


def wait_for(what, seconds, condition):
    return wait_until(condition, seconds, f"not within {patient(seconds):g} s: {what}")


def expect_throughout(seconds, condition, sentence):
    """For what must not happen, and has no event to wait for: condition() holds now, after so many seconds, and in between."""
    end = time.monotonic() + seconds
    while True:
        last = time.monotonic() >= end
        if not condition():
            raise Failed(sentence() if callable(sentence) else sentence)
        if last:
            return
        time.sleep(seconds / 10)


@contextlib.contextmanager
def making(folder):
    """Tests run side by side: one at a time looks into this folder of build/, or makes it."""
    os.makedirs(os.path.dirname(folder), exist_ok=True)
    with open(folder + ".lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def not_installed(what, tier="--full"):
    """The sentence for something that scripts/setup installs and that is missing. That is a failure, not a skip."""
    return f"{what} is not installed: run scripts/setup {tier}"


def need_program(name, tier="--full"):
    """The path of a program that scripts/setup installs. Fails without it."""
    path = shutil.which(name, path=os.pathsep.join([os.path.join(VENV, "bin"), TOOLS, os.environ["PATH"], "/usr/sbin", "/sbin"]))
    expect(path, not_installed(name, tier))
    return path
