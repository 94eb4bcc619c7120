"""What process tests share: a local cluster (started by deploy/local/weir-local, on loopback, ended by process id), waiting for
conditions, and running and counting cases.

WEIR_TEST_PATIENCE=3 gives a slow machine three times as long for everything that a test waits for."""
import argparse
import contextlib
import fcntl
import glob
import importlib
import json
import os
import re
import shutil
import subprocess
import sys
import sysconfig
import tempfile
import time

TREE = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
FAKETIME = f"/usr/lib/{sysconfig.get_config_var('MULTIARCH')}/faketime/libfaketime.so.1"
LOCAL = os.path.join(TREE, "deploy", "local", "weir-local")
VENV = os.path.join(TREE, "build", "venv")
TOOLS = os.path.join(TREE, "build", "tools", "bin")
PATIENCE = float(os.environ.get("WEIR_TEST_PATIENCE") or 1)


class Failed(Exception):
    """What a test found wrong, as a sentence."""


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
    function that returns one, if a call that began after patient(seconds) still returns nothing."""
    end = time.monotonic() + patient(seconds)
    while True:
        last = time.monotonic() >= end
        if found := what():
            return found
        if last:
            raise Failed(sentence() if callable(sentence) else sentence)
        time.sleep(every)


def wait_for(what, seconds, condition):
    return wait_until(condition, seconds, f"not within {patient(seconds):g} s: {what}")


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


class Cluster:
    """with Cluster(bin_dir) as c: c.run("weirctl", "cluster", "status")"""

    up_now = []  # whose logs tell more when a test fails
    # Each new broker fills four journal files with zeros. These hold the largest batch; None: the size that users have.
    journal_file_bytes = "16MiB"

    def __init__(self, bin_dir, controllers=3, brokers=3, settings=(), controller_settings=(), directory=None, wait=True,
                 cleartext=False, deliveries=None, analysts=None, console=False, archivists=None):
        self.bin = os.path.abspath(bin_dir)
        self.own_directory = directory is None
        self.dir = directory or tempfile.mkdtemp(prefix="weir-test-")
        self.controllers, self.brokers = controllers, brokers
        self.settings, self.controller_settings = settings, controller_settings
        self.wait, self.cleartext, self.deliveries, self.analysts = wait, cleartext, deliveries, analysts
        self.console, self.archivists = console, archivists
        self.env = None

    def __enter__(self):
        try:
            self.up()
        except BaseException:
            self.__exit__(True)
            raise
        self.up_now.append(self)
        return self

    def __exit__(self, failed=None, *_):
        if failed:
            with contextlib.suppress(OSError):  # nobody may be reading: it ends all the same
                self.show_logs()
        if self in self.up_now:
            self.up_now.remove(self)
        subprocess.run([LOCAL, "down", "--dir", self.dir], check=False, capture_output=True)
        if self.own_directory and not os.environ.get("WEIR_TEST_KEEP"):
            shutil.rmtree(self.dir, ignore_errors=True)

    def show_logs(self):
        for name in sorted(os.listdir(self.dir)):
            log = os.path.join(self.dir, name, "log")
            if os.path.exists(log):
                with open(log, encoding="utf-8", errors="replace") as file:
                    lines = file.read().splitlines()
                print(f"--- {name}: the last of {len(lines)} lines")
                print("\n".join("    " + line for line in lines[-12:]))

    def up(self):
        command = [LOCAL, "up", "--dir", self.dir, "--bin", self.bin, "--controllers", str(self.controllers), "--brokers",
                   str(self.brokers)]
        if os.environ.get("WEIR_TEST_BASE_PORT"):
            command += ["--base-port", os.environ["WEIR_TEST_BASE_PORT"]]
        command += [] if self.console else ["--no-console"]
        command += ["--cleartext"] if self.cleartext else []
        command += [] if self.deliveries is None else ["--deliveries", str(self.deliveries)]
        command += [] if self.analysts is None else ["--analysts", str(self.analysts)]
        command += [] if self.archivists is None else ["--archivists", str(self.archivists)]
        if self.journal_file_bytes and not any(line.startswith("journal-file-bytes") for line in self.settings):
            command += ["--set", f"journal-file-bytes={self.journal_file_bytes}"]
        for line in self.settings:
            command += ["--set", line]
        for line in self.controller_settings:
            command += ["--set-controller", line]
        result = subprocess.run(command, capture_output=True, text=True, timeout=patient(120))
        expect(result.returncode == 0, f"weir-local up failed: {result.stdout}{result.stderr}")
        self.load_env()

    def load_env(self):
        text = subprocess.run([LOCAL, "env", "--dir", self.dir], check=True, capture_output=True, text=True).stdout
        self.env = dict(os.environ)
        for line in text.splitlines():
            name, value = line.removeprefix("export ").split("=", 1)
            if name != "PATH":
                self.env[name] = value.strip("'\"")
        self.env["PATH"] = self.bin + ":" + self.env["PATH"]

    def local(self, *arguments):
        result = subprocess.run([LOCAL, *arguments, "--dir", self.dir], capture_output=True, text=True, timeout=patient(120))
        expect(result.returncode == 0, f"weir-local {' '.join(arguments)}: {result.stderr}")
        return result.stdout

    def run(self, *command, check=True, timeout=120, stdin=None, env=None):
        result = subprocess.run(command, capture_output=True, text=True, timeout=timeout and patient(timeout), env=env or self.env,
                                input=stdin)
        if check:
            expect(result.returncode == 0, f"{' '.join(command)} exited {result.returncode}: {result.stdout}{result.stderr}")
        return result

    def json(self, *command):
        return json.loads(self.run(*command, "--json").stdout)

    def create(self, stream, shards=4):
        self.run("weirctl", "stream", "create", stream, "--shards", str(shards))

    def shards(self, stream):
        return self.json("weirctl", "shard", "list", stream)["shards"]

    def names(self):
        return [f"controller-{i + 1}" for i in range(self.controllers)] + [f"broker-{i + 1}" for i in range(self.brokers)]

    def workers(self, kind):
        """The names of the workers of a kind: delivery, analyst or archivist."""
        return sorted(name for name in os.listdir(self.dir) if re.fullmatch(rf"{kind}-\d+", name))

    def active_controller(self):
        status = self.json("weirctl", "cluster", "status")
        return f"controller-{status['active_controller']}" if isinstance(status["active_controller"], int) else \
            status["active_controller"]

    def pid(self, name):
        with open(os.path.join(self.dir, name, "pid"), encoding="utf-8") as file:
            return int(file.read())

    def configure(self, name, line):
        """Starts a process again with more lines of configuration, which replace those with the same keys."""
        self.local("term", name)
        path, keys = os.path.join(self.dir, name, "config"), {new.split("=")[0].strip() for new in line.splitlines()}
        with open(path, encoding="utf-8") as file:
            kept = [old for old in file if old.split("=")[0].strip() not in keys]
        with open(path, "w", encoding="utf-8") as file:
            file.writelines([*kept, line + "\n"])
        self.local("start", name)

    def log(self, name):
        with open(os.path.join(self.dir, name, "log"), encoding="utf-8", errors="replace") as file:
            return file.read()

    def no_reports(self):
        """No process said that a check of ours or a sanitizer's failed."""
        for name in self.names() + self.workers("archivist"):
            for line in self.log(name).splitlines():
                expect(not re.search(r"Sanitizer|runtime error:|CHECK failed", line), f"{name}: {line}")

    def wait_in_sync(self, stream, seconds=60):
        """Until all three replicas of every shard have all that is committed."""
        shards = []

        def in_sync():
            with contextlib.suppress(Failed):
                shards[:] = self.shards(stream)
                return all(s["leader"] and all(r["in_sync"] for r in s["replicas"]) for s in shards)

        wait_until(in_sync, seconds, lambda: f"{stream}: not all replicas are in sync after {seconds} s: {shards}", every=0.2)

    def groups(self, name):
        """The directories of a broker's groups; a controller has one."""
        data = os.path.join(self.dir, name, "data")
        return [data, *sorted(glob.glob(os.path.join(glob.escape(data), "group-*")))]

    def paths(self, name, pattern):
        """What matches a pattern in any of its groups."""
        return sorted({path for group in self.groups(name) for path in glob.glob(os.path.join(glob.escape(group), pattern), recursive=True)})

    def inspect(self, broker):
        """What the offline inspector says of a stopped broker's disk: {shard: facts}."""
        return {row["shard"]: row for group in self.groups(broker) for row in json.loads(self.run("weir-inspect", group).stdout)["shards"]}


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
