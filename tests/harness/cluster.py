"""A local cluster: started by deploy/local/weir-local, on loopback, and ended by process id."""
import contextlib
import glob
import json
import os
import re
import shutil
import subprocess
import tempfile

from . import crashes
from .base import LOCAL, PATIENCE, CommandFailed, expect, patient, wait_until
from .retries import attempt


class Cluster:
    """with Cluster(bin_dir) as c: c.run("weirctl", "cluster", "status")

    Leaving the block fails if any process has crashed."""

    up_now = []  # whose logs tell more when a test fails
    # Each new broker fills four journal files with zeros. These hold the largest batch; None: the size that users have.
    journal_file_bytes = "16MiB"

    def __init__(self, bin_dir, controllers=3, brokers=3, settings=(), controller_settings=(), directory=None, wait=True,
                 cleartext=False, deliveries=None, analysts=None, console=False, archivists=None, kafka=False):
        self.bin = os.path.abspath(bin_dir)
        self.own_directory = directory is None
        self.dir = directory or tempfile.mkdtemp(prefix="weir-test-")
        self.controllers, self.brokers = controllers, brokers
        self.settings, self.controller_settings = settings, controller_settings
        self.wait, self.cleartext, self.deliveries, self.analysts = wait, cleartext, deliveries, analysts
        self.console, self.archivists, self.kafka = console, archivists, kafka
        self.env = None
        self.may_exit = None  # the names of the processes that may exit with an error; None: all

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
        try:
            self.no_reports()
        finally:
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
        command += ["--kafka"] if self.kafka else []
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

    def upgrade(self, bin_dir, finishes=True):
        """Stops all processes, and starts them with other programs: the way from releases before 1.3."""
        self.local("down")
        self.bin = os.path.abspath(bin_dir)
        self.up()
        if finishes:
            self.finish_upgrade()

    def finish_upgrade(self):
        wait_until(lambda: self.run("weirctl", "upgrade", "finish", check=False).returncode == 0, 60, "the upgrade cannot be finished")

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
        if PATIENCE > 1 and command[:2] == ("weirctl", "health") and "--timeout" not in command:
            command += "--timeout", f"{patient(2700):.0f}ms"  # scales its short default
        result = subprocess.run(command, capture_output=True, text=True, timeout=timeout and patient(timeout), env=env or self.env,
                                input=stdin)
        if check and result.returncode != 0:
            raise CommandFailed(result)
        return result

    def json(self, *command):
        return json.loads(self.run(*command, "--json").stdout)

    def create(self, stream, shards=4):
        self.run("weirctl", "stream", "create", stream, "--shards", str(shards))

    def shards(self, stream):
        return self.json("weirctl", "shard", "list", stream)["shards"]

    def hash_ranges(self, stream):
        """By shard ID, for the lines of `weir sql replay`."""
        return {s["id"]: {name: s[name] for name in ("hash_first", "hash_last")} for s in self.shards(stream)}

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
        """Fails if a process has crashed, unless an earlier case has failed for that."""
        found = crashes.unreported([self])
        expect(not found, "\n".join(found))

    def wait_in_sync(self, stream, seconds=60):
        """Until all three replicas of every shard have all that is committed."""
        shards = []

        def in_sync():
            shards[:] = self.shards(stream)
            return all(s["leader"] and all(r["in_sync"] for r in s["replicas"]) for s in shards)

        wait_until(lambda: attempt(in_sync), seconds, lambda: f"{stream}: not all replicas are in sync after {seconds} s: {shards}", every=0.2)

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
