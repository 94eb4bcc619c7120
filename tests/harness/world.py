"""A cluster whose every process has a network namespace of its own, and what can be done to it.

Clients live in the namespace with the bridge ("hub"), or beside a broker (run_beside). Addresses of weir-local, which are
on loopback, are translated to those of the namespaces. Links are cut, thinned and delayed with iptables in the namespace
of a process. Everything here belongs to the caller's network and mount namespace and goes with it."""
import os
import shutil
import signal
import subprocess
import threading
import time

from . import power
from .base import FAKETIME, TREE, Failed, wait_until
from .cluster import Cluster
from .network import Network, address, kind_of, number, run
from .retries import attempt, is_tolerated

# Small files, so that a cell's few megabytes go through the journal's reuse, segments and snapshots.
SETTINGS = ("disk-reserve=48MiB", "journal-file-bytes=2MiB", "journal-files=4", "segment-bytes=512KiB", "ring-bytes=2MiB",
            "cache-bytes=3MiB", "block-bytes=512KiB", "shutdown-handover=2s", "scrub-period=5s")
CONTROLLER_SETTINGS = ("lease-term=3s", "snapshot-entries=400", "trailing-entries=100", "compare-entries=200")


def is_there(pid):
    """Whether it still has a thread that may write or hold a lock: the command line goes earlier."""
    try:
        with open(f"/proc/{pid}/stat", encoding="utf-8") as file:
            state = file.read().rsplit(")", 1)[1].split()[0]
        return state not in "ZX" or len(os.listdir(f"/proc/{pid}/task")) > 1
    except OSError:
        return False


def command_line(pid):
    """Empty of a process that ends (PF_EXITING) or is the kernel's (PF_KTHREAD). One that is between two programs is waited for."""
    for _ in range(1000):
        with open(f"/proc/{pid}/cmdline", "rb") as words, open(f"/proc/{pid}/stat", "rb") as stat:
            line = words.read()
            if line or int(stat.read().rpartition(b")")[2].split()[6]) & 0x200004:
                break
        time.sleep(0.01)
    return line


WRAPPER = """#!/usr/bin/env bash
set -eu
[ "${{1-}}" = --config ] || exec "{programs}/{program}" "$@"
home=${{2%/*}}
programs=$(cat "$home/programs" 2>/dev/null) || programs="{programs}"
controllers=$(sed -n '{addresses}; s/^controllers = //p' "$2")
more=()
[ ! -f "$home/environment" ] || mapfile -t more <"$home/environment"
mapfile -t options <"$home/options"
exec nsenter --net="$(<"$home/namespace")" env "${{more[@]}}" "$programs/{program}" "$@" "${{options[@]}}" --controllers "$controllers"
"""


def wrap_programs(directory, bin_dir, network, begin_with):
    """Programs under their own names that start the real ones in their namespaces, with the environment and the options that
    the test wrote beside the configuration. They are those in BEGIN_WITH until they are upgraded."""
    os.mkdir(directory)
    wrapped = {"weir-" + kind_of(name) for name in network.holders}
    addresses = "; ".join(f"s/127.0.0.1:{network.base_port + i}/{address(f'controller-{i}')}:{network.base_port + i}/" for i in range(1, 10))
    for program in os.listdir(bin_dir):
        path = os.path.join(directory, program)
        if program in wrapped:
            with open(path, "w", encoding="utf-8") as file:
                file.write(WRAPPER.format(programs=begin_with, program=program, addresses=addresses))
            os.chmod(path, 0o755)
        else:
            os.symlink(os.path.join(bin_dir, program), path)


class World(Cluster):
    """with World(bin_dir, directory, base_port) as w: w.kill("broker-1"); w.start("broker-1")

    `older`: where the programs are with which brokers and controllers begin, if not those in bin_dir.
    `workers`: the names of the workers, if they are to have namespaces too. `options` are those of Cluster."""

    def __init__(self, bin_dir, directory, base_port, brokers=3, older=None, workers=(), **options):
        os.environ["WEIR_TEST_BASE_PORT"] = str(base_port)
        self.real_bin, self.base_port = os.path.abspath(bin_dir), base_port
        names = [f"controller-{i + 1}" for i in range(3)] + [f"broker-{i + 1}" for i in range(brokers)] + list(workers)
        self.network = Network(names, base_port)
        self.work = directory
        self.all_names = names
        programs = os.path.join(directory, "bin")
        wrap_programs(programs, self.real_bin, self.network, older or self.real_bin)
        options = {"settings": SETTINGS, "controller_settings": CONTROLLER_SETTINGS, **options}
        super().__init__(programs, brokers=brokers, directory=os.path.join(directory, "cluster"), **options)
        for name in names:
            self.place(name)
        self.library = None
        self.mounted = []
        self.held = set()  # a fault has ended them, and will start them again
        self.starting = threading.RLock()

    def __exit__(self, failed=None, *rest):
        self.network.heal(check=False)  # namespaces may be gone, when somebody ended all of us
        for name in self.all_names:
            if self.pid(name):
                os.kill(self.pid(name), signal.SIGCONT)
        try:
            super().__exit__(failed, *rest)
        finally:
            for place in self.mounted:
                run("umount", "-l", place, check=False)
            self.network.close()
            os.environ.pop("WEIR_TEST_BASE_PORT", None)

    def write(self, name, file_name, *lines):
        """Replaces a file beside NAME's configuration."""
        path = os.path.join(self.dir, name, file_name)
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path + ".new", "w", encoding="utf-8") as file:
            file.writelines(line + "\n" for line in lines)
        os.rename(path + ".new", path)

    def place(self, name, *options):
        """NAME's next start is in its namespace, with these options."""
        hosts = {"controller": ["--listen-host"], "broker": ["--listen-host", "--advertised-host"]}.get(kind_of(name), [])
        self.write(name, "namespace", f"/proc/{self.network.holders[name].pid}/ns/net")
        self.write(name, "options", *options, *(word for option in hosts for word in (option, address(name))))

    # -- processes --------------------------------------------------------------------------------------

    def pid(self, name):
        try:
            with open(os.path.join(self.dir, name, "pid"), encoding="ascii") as file:
                pid = int(file.read())
            return pid if os.path.join(self.dir, name, "config").encode() in command_line(pid) else None
        except (OSError, ValueError):
            return None

    def kill(self, *names):
        """kill -9, all as one; returns when they are gone."""
        with self.starting:
            self.held.update(names)
            pids = [pid for pid in map(self.pid, names) if pid]
        for pid in pids:
            os.kill(pid, signal.SIGKILL)
        wait_until(lambda: not any(map(is_there, pids)), 20, f"one of the processes {pids} does not end", every=0.005)
        self.reap()

    def signal(self, number_, *names):
        for name in names:
            if self.pid(name):
                os.kill(self.pid(name), number_)

    def start(self, *names):
        with self.starting:
            self.held.difference_update(names)
            self.start_missing(names)

    def start_missing(self, names):
        for name in names:
            if not self.pid(name):
                home = os.path.join(self.dir, name)
                with open(os.path.join(home, "log"), "ab") as log:
                    child = subprocess.Popen([os.path.join(self.bin, "weir-" + name.split("-")[0]), "--config",
                                              os.path.join(home, "config")], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                             start_new_session=True)
                with open(os.path.join(home, "pid"), "w", encoding="ascii") as file:
                    file.write(str(child.pid))
                self.children = [c for c in getattr(self, "children", []) if c.poll() is None] + [child]

    def term(self, *names):
        self.held.update(names)
        self.end(*names)

    def end(self, *names):
        self.signal(signal.SIGTERM, *names)

        def running():
            self.reap()
            return [name for name in names if self.pid(name)]
        wait_until(lambda: not running(), 40, lambda: f"{running()} do not end after SIGTERM", every=0.02)

    def upgrade(self, name):
        """NAME goes on with the programs under test; one that a fault has ended finds them when it is started again."""
        self.write(name, "programs", self.real_bin)
        self.end(name)
        with self.starting:
            if name not in self.held:
                self.start_missing([name])

    def is_upgraded(self, name):
        pid = self.pid(name)
        return pid is not None and os.path.dirname(os.readlink(f"/proc/{pid}/exe")) == os.path.realpath(self.real_bin)

    def reap(self):
        for child in getattr(self, "children", []):
            child.poll()

    def environment(self, name, **more):
        """What NAME finds in its environment when it is started next; nothing: as usual."""
        self.write(name, "environment", *(f"{key}={value}" for key, value in more.items()))

    def own_clock(self, name):
        """From NAME's next start, set_clock() has an effect."""
        self.set_clock(name, "+0")
        self.environment(name, LD_PRELOAD=FAKETIME, FAKETIME_TIMESTAMP_FILE=os.path.join(self.dir, name, "clock"),
                         FAKETIME_DONT_FAKE_MONOTONIC="1", DONT_FAKE_MONOTONIC="1", FAKETIME_CACHE_DURATION="1")

    def set_clock(self, name, text):
        self.write(name, "clock", text)

    def data(self, name):
        return os.path.join(self.dir, name, "data")

    def env_inside(self, inside):
        """The environment of a client; in another namespace than ours controllers have their own addresses only."""
        if not inside:
            return self.env
        return dict(self.env, WEIR_BOOTSTRAP=",".join(f"{address(name)}:{self.base_port + number(name)}"
                                                      for name in self.names_of("controller")))

    def names_of(self, kind):
        return [name for name in self.all_names if name.startswith(kind)]

    def wait_serving(self, seconds=60):
        """Until every broker has a session and there is an active controller."""
        brokers = None

        def serves():
            nonlocal brokers
            self.reap()
            try:
                brokers = self.json("weirctl", "broker", "list")["brokers"]
            except Failed as problem:
                if not is_tolerated(problem):
                    raise
                brokers = problem
                return False
            return all(b["session"] for b in brokers)
        wait_until(serves, seconds, lambda: (
            f"the cluster does not serve (not running: {[name for name in self.all_names if not self.pid(name)]}): {brokers}"), every=0.2)

    def wait_leaders(self, stream, seconds=60):
        def are_led():
            return attempt(lambda: all(s["leader"] for s in self.shards(stream)))
        wait_until(are_led, seconds, f"{stream}: shards without a leader", every=0.05)

    # -- disks ------------------------------------------------------------------------------------------

    def bad_disk(self, name):
        """NAME's next start is on the disk of tests/support/bad_disk.c, ready for a power cut."""
        home = os.path.join(self.dir, name)
        for directory in ("keep", "control"):
            shutil.rmtree(os.path.join(home, directory), ignore_errors=True)
            os.mkdir(os.path.join(home, directory))
        if os.path.exists(os.path.join(self.work, name + ".changes")):
            os.unlink(os.path.join(self.work, name + ".changes"))
        self.environment(name, BAD_DISK_KEEP=os.path.join(home, "keep"), BAD_DISK_LOG=os.path.join(self.work, name + ".changes"), **self.preloading(name))

    def preloading(self, name):
        """The environment in which NAME's disk follows order()."""
        if self.library is None:
            self.library = os.path.join(self.work, "bad_disk.so")
            source = os.path.join(TREE, "tests", "support", "bad_disk.c")
            run("cc", "-O1", "-D_GNU_SOURCE", "-shared", "-fPIC", "-o", self.library, source, "-ldl")
        more = {"WEIR_IO_BACKEND": "threads"} if name.startswith("broker") else {}
        return {"LD_PRELOAD": self.library, "BAD_DISK_ROOT": self.data(name), "BAD_DISK_CONTROL": os.path.join(self.dir, name, "control"), **more}

    def order(self, name, what, on=True):
        path = os.path.join(self.dir, name, "control", what)
        if on:
            open(path, "w", encoding="ascii").close()
        elif os.path.exists(path):
            os.unlink(path)

    def power_cut(self, seed, torn, *names):
        """All of NAMES at once lose their power; they are not started again."""
        self.kill(*names)
        return "; ".join(f"{name}: " + power.cut(self.data(name), os.path.join(self.work, name + ".changes"),
                                                 os.path.join(self.dir, name, "keep"), f"{seed}-{name}", torn) for name in names)

    def small_disk(self, name, size):
        """NAME, which has ended, goes on with its data on a disk of its own of this size."""
        aside = self.data(name) + ".aside"
        os.rename(self.data(name), aside)
        os.mkdir(self.data(name))
        run("mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", self.data(name))
        self.mounted.append(self.data(name))
        run("cp", "-a", aside + "/.", self.data(name))
        shutil.rmtree(aside)

    def large_disk(self, name):
        aside = self.data(name) + ".aside"
        run("cp", "-a", self.data(name), aside)
        run("umount", self.data(name))
        self.mounted.remove(self.data(name))
        os.rmdir(self.data(name))
        os.rename(aside, self.data(name))

    def files(self, name, pattern):
        """Files of NAME's data with something in them, by size."""
        found = [path for path in self.paths(name, pattern) if os.path.isfile(path)]
        return sorted((path for path in found if os.path.getsize(path)), key=os.path.getsize, reverse=True)

    def flip(self, rng, paths, count):
        """Single bits of files, where there are bytes other than zero."""
        done = 0
        for path in paths:
            with open(path, "r+b") as file:
                used = len(file.read().rstrip(b"\0"))
                for _ in range(count):
                    if used < 64:
                        break
                    at = rng.randrange(used)
                    file.seek(at)
                    old = file.read(1)[0]
                    file.seek(at)
                    file.write(bytes([old ^ 1 << rng.randrange(8)]))
                    done += 1
        return done

    # -- what the replicas hold -------------------------------------------------------------------------

    def replicas(self, stream_ids=None):
        """{shard: {broker: facts}} of all brokers, which have ended."""
        held = {}
        for name in self.names_of("broker"):
            for shard, facts in self.inspect(name).items():
                if stream_ids is None or int(shard.split("-")[0]) in stream_ids:
                    held.setdefault(shard, {})[name] = facts
        return held
