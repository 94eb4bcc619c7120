"""The programs in the wheel: the commands weir and weirctl, and temporary clusters."""
import contextlib
import functools
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

BIN = Path(__file__).parent / "bin"
# With one of these, a client could prefer the developer's own account or cluster.
_OVERRIDING = ("AWS_ENDPOINT_URL", "AWS_PROFILE", "AWS_DEFAULT_PROFILE", "AWS_SESSION_TOKEN", "AWS_SECURITY_TOKEN",
               "AWS_CREDENTIAL_EXPIRATION", "WEIR_")
_environments: list[dict[str, str]] = []  # of the running clusters, oldest first
_undo = contextlib.ExitStack()  # restores the developer's own variables


class Cluster(NamedTuple):
    endpoint: str  # http://127.0.0.1:PORT
    env: dict[str, str]  # the variables of `weir dev env`

    def reset(self) -> None:
        """Empties the cluster, as `weir dev reset` does. Open clients stay connected. Raises RuntimeError if that fails."""
        result = subprocess.run([_weir(), "dev", "reset", "--port", self.endpoint.rpartition(":")[2]], capture_output=True, text=True)
        if result.returncode != 0:
            raise RuntimeError(result.stderr.strip())


def _weir() -> str:
    """The client's own wheel has no programs, and uses those of the system."""
    found = str(BIN / "weir") if BIN.is_dir() else shutil.which("weir")
    if not found:
        raise RuntimeError("weir-client has no servers, and there is no `weir` in PATH: install Weir's whole wheel in its place")
    return found


@contextlib.contextmanager
def dev(*options: str) -> Iterator[Cluster]:
    """Runs `weir dev` with these options on a free port, and points os.environ at it meanwhile.

    Raises RuntimeError, with the program's message, if it does not start or ends with an error."""
    with _running(options) as endpoint:
        env = json.loads(subprocess.check_output([_weir(), "dev", "env", "--json", "--port", endpoint.rpartition(":")[2]]))
        with _environment(env):
            yield Cluster(endpoint, env)


@contextlib.contextmanager
def _running(options: tuple[str, ...]) -> Iterator[str]:
    port = () if any(option.partition("=")[0] == "--port" for option in options) else ("--port", "0")
    with tempfile.TemporaryFile("w+", errors="replace") as log:
        with subprocess.Popen([_weir(), "dev", *port, *options], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log,
                              text=True) as process:
            # The shell stops the cluster when its input closes: at the end of this block, or if Python is killed.
            with subprocess.Popen(["/bin/sh", "-c", f"read _; kill {process.pid}"], stdin=subprocess.PIPE, stderr=log) as guard:
                assert process.stdout and guard.stdin
                endpoint = next((line.split()[-1] for line in process.stdout if line.startswith("Weir is ready at ")), None)
                try:
                    if endpoint:
                        yield endpoint
                finally:
                    guard.communicate(b"\n")  # a forked child may keep the pipe open
                    process.stdout.read()
        if process.returncode != 0 or not endpoint:
            log.seek(0)
            raise RuntimeError(f"weir dev exited with {process.returncode}: {log.read().strip()}")


@contextlib.contextmanager
def _environment(variables: dict[str, str]) -> Iterator[None]:
    """Clusters may end in any order. The newest one that still runs has the environment."""
    _environments.append(variables)
    _apply_newest()
    try:
        yield
    finally:
        _environments.remove(variables)
        _apply_newest()


def _apply_newest() -> None:
    _undo.close()
    if _environments:
        variables = _environments[-1]
        saved = {name: os.environ.pop(name) for name in list(os.environ) if name in variables or name.startswith(_OVERRIDING)}
        _undo.callback(os.environ.update, saved)
        for name in filter(variables.get, variables):
            os.environ[name] = variables[name]
            _undo.callback(functools.partial(os.environ.pop, name, None))


def _become(program: str) -> None:
    if not BIN.is_dir():
        sys.exit(f"weir-client has no program {program}: install Weir's whole wheel in its place")
    for number in signal.SIGPIPE, signal.SIGXFSZ:  # Python ignores them, which a program would inherit
        signal.signal(number, signal.SIG_DFL)
    os.execv(BIN / program, [program, *sys.argv[1:]])


def run_weir() -> None:
    _become("weir")


def run_weirctl() -> None:
    _become("weirctl")
