"""Keeps a step away from the machine: its own temporary and home directories, none of the user's AWS or Weir settings, and a
network with only loopback."""
import contextlib
import functools
import os
import re
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

from table import Step

# They would point a test at the user's own account or cluster.
USER_SETTINGS = re.compile(r"AWS_|BOTO_|PYTHON(PATH|HOME)$|WEIR_(?!TEST_|OLD_REVISION$|SIM_BUILD$|LINT_)")
HOME_AND_PROXIES = re.compile(r"XDG_|(https?|all)_proxy$", re.I)


@functools.cache
def loopback_only(root: bool) -> list[str]:
    """A prefix that runs a command in a new network namespace, as the same user or as `root`. Empty if the kernel allows none."""
    loopback = ["sh", "-c", 'PATH=$PATH:/usr/sbin:/sbin ip link set lo up && exec "$@"', "sh"]
    privileged = ["unshare", "--net", *loopback]
    as_root = ["unshare", "--net", "--map-root-user", *loopback]
    as_user = ["unshare", "--net", "--map-current-user", "--keep-caps", *loopback, "setpriv", "--inh-caps=-all", "--ambient-caps=-all"]
    for prefix in (privileged, as_root if root else as_user):
        with contextlib.suppress(OSError):
            if subprocess.run([*prefix, "true"], capture_output=True, check=False).returncode == 0:
                return prefix
    if not root:
        print("note: no network namespace can be made here, so the steps share the machine's network", flush=True)
    return []


def prefix_of(step: Step) -> list[str]:
    return [] if step.network else loopback_only(step.root)


@contextlib.contextmanager
def temporary_directory() -> Iterator[Path]:
    """Other users may enter it, because some tests run servers as one. WEIR_TEST_KEEP keeps it."""
    path = Path(tempfile.mkdtemp(prefix="weir-")).resolve()
    try:
        path.chmod(0o711)
        (path / "home").mkdir(0o700)
        (path / "tmp").mkdir()
        (path / "tmp").chmod(0o1777)
        yield path
    finally:
        # A step that was killed may have left the tree or /dev mounted in there.
        if os.environ.get("WEIR_TEST_KEEP") or f" {path}/" in Path("/proc/self/mountinfo").read_text(errors="replace"):
            print(f"note: {path} is kept", flush=True)
        else:
            subprocess.run(["rm", "-rf", "--one-file-system", str(path)], check=False, start_new_session=True)


def environment(step: Step, tree: Path, directory: Path) -> dict[str, str]:
    """Builds and steps with a network keep HOME, where the user's compiler cache and package mirrors are configured."""
    env = {name: value for name, value in os.environ.items() if not USER_SETTINGS.match(name)}
    if not step.network and not step.prepares:
        env = {name: value for name, value in env.items() if not HOME_AND_PROXIES.match(name)}
        env.setdefault("GIT_CONFIG_GLOBAL", os.path.expanduser("~/.gitconfig"))  # for safe.directory
        env.setdefault("CCACHE_DIR", os.path.expanduser(os.environ.get("XDG_CACHE_HOME", "~/.cache") + "/ccache"))
        env["HOME"] = str(directory / "home")
    if not step.prepares:
        env["WEIR_TEST_KEEP_STAMP"] = str((tree / "build/release/commit.c").resolve())
    if prefix_of(step):
        env["WEIR_TEST_ALONE"] = "1"
    path = [str(tree / "build/venv/bin"), str(tree / "build/tools/bin"), env.get("PATH", os.defpath), "/usr/sbin", "/sbin"]
    return env | {
        "PATH": os.pathsep.join(path),
        "TMPDIR": str(directory / "tmp"),
        # Steps that share the machine's network must also share the locks of their ports.
        "WEIR_LOCAL_LOCKS": str(directory / "tmp" if prefix_of(step) else tree / "build"),
        "AWS_EC2_METADATA_DISABLED": "true",
        "PIP_NO_CACHE_DIR": "1",
        "NEW_SEED": step.seed,
        "PYTHONDONTWRITEBYTECODE": "",  # compiling boto3 and pytest takes a second in each process
        "PYTHONUNBUFFERED": "1",
        "TSAN_OPTIONS": f"suppressions={tree}/tests/tsan.supp",
    }
