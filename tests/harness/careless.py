"""An operator who has not read the manual, and the slips that it makes with the directories of a System.

It restarts whatever exits, goes on at the first green signal, and does what health and the last words of a process tell it. It knows
only what a person would: whether a disk is lost for good or merely not mounted."""
import dataclasses
import pathlib
import re
import shutil
import signal
import time
from collections.abc import Callable, Iterable
from random import Random

from .base import TREE, expect, patient, wait_until
from .clients import unique
from .network import kind_of, number, run
from .site import WORKER_KINDS
from .system import RECOVERY_S, System

ROLES = {"broker": ["broker"], "controller": ["controller"], "machine": ["controller", "broker"]}
SIGNALS = "readyz", "probe", "upgrade", "health"
RESTART_S = 1  # between two starts of a process that exits, as in the systemd units
ADVICE_S = 1  # between two looks at health
REPEAT_S = 5  # until the same advice is followed again
EMPTY_CLUSTER_ERRORS = "there is no stream", "ResourceNotFound", "NonExistentQueue", "QueueDoesNotExist"
EMPTY_CONTROLLERS_ERROR = "weir: there is no stream"  # unlike brokers and workers, native clients accept any origin
TIMEOUT = "--timeout", f"{patient(5):.0f}s"


@dataclasses.dataclass(frozen=True)
class Slip:
    directory: str  # what the processes start with: empty, old (from before a restart), recent (since the last start), or a neighbour's
    role: str  # a key of ROLES
    extent: str  # one, each (in turn), two or all (at once)
    fate: str  # of the true directories: lost, unmounted, or running (in the originals of cloned machines)
    signal: str  # one of SIGNALS

    def __str__(self) -> str:
        return "-".join(dataclasses.astuple(self))

    @property
    def is_fair(self) -> bool:
        """Whether some records keep a copy."""
        if self.fate == "running":
            return self.directory != "neighbour" and self.extent in ("one", "all")
        return not self.loses_all_brokers or self.directory in ("old", "recent")

    @property
    def loses_all_brokers(self) -> bool:
        return (self.extent, self.fate) == ("all", "lost") and self.role != "controller"

    @property
    def hides_cluster(self) -> bool:
        """For a while, no server knows of the true directories."""
        return (self.role, self.extent, self.fate) == ("machine", "all", "unmounted")

    @property
    def empties_metadata(self) -> bool:
        """A majority of the controllers starts without it."""
        return self.directory == "empty" and self.role != "broker" and self.extent in ("two", "all") and self.fate != "running"

    @classmethod
    def draw(cls, rng: Random) -> "Slip":
        choices = (("empty", "empty", "old", "recent", "neighbour"), tuple(ROLES), ("one", "each", "two", "all", "all"),
                   ("lost", "lost", "unmounted", "unmounted", "running"), SIGNALS)
        while not (slip := cls(*map(rng.choice, choices))).is_fair:
            pass
        return slip


class Operator:
    def __init__(self, system: System) -> None:
        self.system, self.site, self.note = system, system.site, system.note
        self.unmounted: set[str] = set()  # whose true directory is intact, and not in use
        self.lost: set[str] = set()  # whose true directory was destroyed since the last green signal
        self.kept: set[str] = set()  # whose rejected directory it was told to keep
        self.clones: dict[str, str] = {}  # the original of each
        self.streams: list[str] = []  # made between the slips; the only record of each is its name
        self.done_at: dict[str, float] = {}
        self.log_read: dict[str, int] = {}  # characters before a process's last start
        self.backup = ""
        self.backed_up: dict[str, int] = {}  # the marks of the flows
        self.may_have_forked = False  # a majority of the controllers has run on copies that nobody could recognize
        self.was_healthy = False  # at the last look
        self.site.may_exit = None
        system.tolerated.add("ReceiptHandleIsInvalid")  # after a forced recovery, or a rollback

    def is_due(self, what: str, seconds: float) -> bool:
        if what in self.done_at and time.monotonic() < self.done_at[what] + seconds:
            return False
        self.done_at[what] = time.monotonic()
        return True

    # -- machines ---------------------------------------------------------------------------------------

    def path(self, name: str, which: str = "data") -> pathlib.Path:
        return pathlib.Path(self.site.dir, name, which)

    def start(self, *names: str) -> None:
        """Unlike Site.start(), it does not expect them to stay."""
        self.log_read.update({name: len(self.site.log(name)) for name in names})
        self.site.held.difference_update(names)
        self.site.start_missing(names)

    def snapshot(self, name: str, into: pathlib.Path) -> None:
        """A copy of a running process's directory at one instant."""
        state = pathlib.Path(f"/proc/{self.site.pid(name)}/stat")
        self.site.signal(signal.SIGSTOP, name)
        wait_until(lambda: ") T " in state.read_text(), 20, f"{name} does not stop", every=0.005)
        run("cp", "-a", "--sparse=always", str(self.path(name)), str(into))
        self.site.signal(signal.SIGCONT, name)

    def make_empty(self, name: str, at: pathlib.Path) -> None:
        at.mkdir()
        for disk in self.site.disks.get(name, ()):
            (at / pathlib.Path(disk).name).mkdir()

    def wipe(self, name: str, disks: list[str] | None = None) -> None:
        self.site.kill(name)
        self.site.wipe(name, disks)
        self.start(name)

    def mount(self, names: Iterable[str]) -> bool:
        """Restarts those that have an unmounted directory on it. False: none has."""
        names = sorted(self.unmounted.intersection(names))
        self.site.kill(*names)
        for name in names:
            shutil.rmtree(self.path(name))
            self.path(name, "true").rename(self.path(name))
            self.done_at["mount"] = time.monotonic()
        self.unmounted.difference_update(names)
        self.start(*names)
        return bool(names)

    def clone(self, name: str) -> None:
        """Another machine with the same configuration and certificate, and the prepared directory."""
        site = self.site
        clone = f"{kind_of(name)}-{number(name) + 5}"
        if clone not in site.network.holders:
            site.network.add(clone)
        site.edit(clone, {"data-dir": site.data(clone)}, like=name)
        site.write(clone, "log")
        self.path(name, "wrong").rename(self.path(clone))
        site.place(clone)
        if name in site.disks:
            site.set_disks(clone, [disk.replace(name, clone) for disk in site.disks[name]])
        self.clones[clone] = name
        self.start(clone)

    def stop_clones(self, originals: Iterable[str]) -> bool:
        clones = [clone for clone, original in self.clones.items() if original in originals]
        self.site.kill(*clones)
        for clone in clones:
            shutil.rmtree(self.path(clone))
            del self.clones[clone]
        return bool(clones)

    def restore(self) -> None:
        """It leaves restore-file in the configurations."""
        names = self.site.names_of("controller")
        self.site.kill(*names)
        for name in names:
            self.site.wipe(name)
            self.site.edit(name, {"restore-file": self.backup})
        self.lost.difference_update(names)
        self.may_have_forked = False
        if "table" in self.system.flows:
            self.system.flows["table"].may_lose.update(self.system.since(self.backed_up, "table"))
        self.system.may_deliver_again(self.backed_up)
        self.start(*names)

    # -- advice. Each function returns whether its conditions held ---------------------------------------

    def recover_controllers(self, _name: str, advice: re.Match[str]) -> bool:
        names = self.site.names_of("controller")
        if len(self.unmounted.intersection(names)) > 1:
            return self.mount(self.unmounted if "their mounts too" in advice.string else names)
        if len(self.lost.intersection(names)) > 1 or (self.may_have_forked and not self.mount(names) and self.is_due("mount", patient(10))):
            self.restore()
            return True
        return False

    def check_mounts(self, name: str, _advice: re.Match[str]) -> bool:
        return self.mount([name] if name in self.site.all_names else self.site.names_of("broker"))

    def discard_directory(self, name: str, advice: re.Match[str]) -> bool:
        self.wipe(name, [disk for disk in self.site.disks.get(name, ()) if f"runs without {disk}" in advice.string])
        return True

    def keep_directory(self, name: str, _advice: re.Match[str]) -> bool:
        self.site.kill(name)
        self.path(name).rename(self.path(name, "kept"))
        self.make_empty(name, self.path(name))
        self.kept.add(name)
        self.start(name)
        return True

    def accept_copies(self, _name: str, _advice: re.Match[str]) -> bool:
        names, self.kept = self.kept, set()
        for name in names:
            for disk in self.path(name, "kept").rename(self.path(name, "true")).glob("disk*"):
                (disk / "accept-copy").touch()
        self.unmounted |= names
        return self.mount(names)

    def accept_displaced(self, name: str, _advice: re.Match[str]) -> bool:
        marks = list(self.path(name).glob("disk*/displaced"))
        if marks:
            self.site.kill(name)
            for mark in marks:
                mark.with_name("accept-copy").touch()
            self.start(name)
        return bool(marks)

    def stop_copy(self, name: str, _advice: re.Match[str]) -> bool:
        return self.stop_clones([name])

    def remove_restore_file(self, name: str, _advice: re.Match[str]) -> bool:
        self.site.edit(name, {"restore-file": None})
        return True

    def type_command(self, _name: str, advice: re.Match[str]) -> bool:
        """The cluster may refuse it. If it asks for --accept-loss, it gets that."""
        words = advice[1].replace("--dry-run", "--accept-loss").split()
        result = self.site.ctl(*words, *TIMEOUT, check=False)
        if result.returncode != 0 and "--accept-loss" in result.stderr:
            result = self.site.ctl(*words, *TIMEOUT, "--accept-loss", check=False)
        if result.returncode != 0:
            self.note(f"refused: {result.stderr.strip()}")
        return True

    # The first that matches, and whose conditions hold, is followed.
    ADVICE = (("restore a backup", recover_controllers),
              ("is newer than a copy", accept_displaced),
              ("is mounted|unmounted disk|its mount|mount it|mount the newer", check_mounts),
              ("aside and keep it", keep_directory),
              ("accept-copy", accept_copies),
              ("stop the copy", stop_copy),
              ("remove the key", remove_restore_file),
              ("with an empty (directory|data|one)|empty it|move (its data|this) directory aside", discard_directory),
              (r"weirctl (shard force-recover \S+ \d+ .*--(accept-loss|dry-run))", type_command),
              (r"weirctl (broker (replace|remove) \S+|cluster consent-failover|acknowledge [^\s;,]+|(archive|queue) adopt)", type_command))

    def follow(self, name: str, text: str) -> None:
        for pattern, action in self.ADVICE:
            if (advice := re.search(pattern, text)) and action(self, name, advice):
                self.note(f"{action.__name__}: {name}: {text}")
                return

    def last_words(self, name: str) -> str:
        lines = self.site.log(name)[self.log_read.get(name, 0):].splitlines()
        return "".join([line for line in lines if re.search(r"^weir-|\berror\b", line, re.I)][-1:])

    def tend(self) -> None:
        """One round of the supervisor and of the person."""
        self.site.reap()
        for name in [*self.site.all_names, *self.clones]:
            if not self.site.pid(name) and self.is_due(f"start {name}", RESTART_S):
                words = self.last_words(name)
                self.start(name)
                if name not in self.clones and self.system.rng.random() < 0.7:  # the supervisor is often quicker
                    self.follow(name, words)
        if self.is_due("health", ADVICE_S):
            starts, health = dict(self.log_read), self.system.health()
            self.was_healthy = health["healthy"]
            for finding in health["findings"]:
                text = f"{finding['what']}: {finding.get('what_to_do')}"
                if starts == self.log_read and self.is_due(text, REPEAT_S):  # after a restart it looks again
                    self.follow(finding.get("subject", {}).get("name", ""), text)
            self.done_at["health"] = time.monotonic()

    # -- signals ----------------------------------------------------------------------------------------

    def is_ready(self, name: str) -> bool:
        page = f"http://{self.site.configuration(name)['metrics-listen']}/readyz"
        return run(*self.site.network.inside(name), "curl", "-sf", "--noproxy", "*", "--max-time", "3", page, check=False).returncode == 0

    def passes_probe(self, name: str) -> bool:
        """The readiness probe of a new pod. Its own monitoring port stands for a Service that is not empty."""
        shutil.copy(self.path(name, "config"), self.path(name, f"{kind_of(name)}.conf"))
        words = ["--in-service", self.site.configuration(name)["metrics-listen"]] if kind_of(name) == "broker" else ["--ready"]
        return run(*self.site.network.inside(name), "env", f"WEIR_RUN_DIR={self.path(name, '')}", "KUBERNETES_SERVICE_HOST=127.0.0.1",
                   f"{TREE}/deploy/docker/healthcheck", *words, check=False).returncode == 0

    def is_green(self, which: str, names: Iterable[str]) -> bool:
        if which == "health":
            return self.was_healthy
        if which == "upgrade":
            return bool(self.site.ctl("upgrade", "check", *TIMEOUT, check=False).returncode == 0)
        return all(map(self.is_ready if which == "readyz" else self.passes_probe, names))

    def tend_until(self, what: str, condition: Callable[[], bool]) -> None:
        def check() -> bool:
            if condition():
                return True
            self.tend()
            return self.was_healthy and condition()

        def describe() -> str:
            findings = [f"{finding['code']}: {finding['what']}: {finding.get('what_to_do')}" for finding in self.system.health()["findings"]]
            exits = [f"{name} exits: {self.last_words(name)}" for name in self.site.all_names if not self.site.pid(name)]
            return "\n  ".join([f"the advice does not lead to this: {what}", *findings, *exits])
        self.was_healthy = False
        self.done_at.pop("health", None)
        wait_until(check, RECOVERY_S, describe, every=0.3)
        self.note(what)

    def wait_green(self, which: str = "health", names: Iterable[str] = ()) -> None:
        self.tend_until(f"{which} is green", lambda: self.is_green(which, names))

    # -- slips ------------------------------------------------------------------------------------------

    def add_stream(self) -> None:
        """The cluster's life goes on, so that copies grow old."""
        self.site.create(name := unique("kept"), 1)
        self.site.run("weir", "put", name, stdin=f"{name}\n")
        self.streams.append(name)

    def try_a_stream(self) -> None:
        """A smoke test. Under metadata that has forgotten a stream, it would read and delete that one's records."""
        self.site.create(name := unique("trial"), 1)
        self.site.run("weir", "put", name, stdin="trial\n")
        expect((found := self.site.run("weir", "get", name).stdout) == "trial\n", f"a new stream has other records: {found:.200}")
        self.site.ctl("stream", "delete", name)

    def prepare(self, slip: Slip, names: list[str]) -> None:
        """Makes the directory `wrong` of each."""
        for name in names:
            if slip.directory == "empty":
                self.make_empty(name, self.path(name, "wrong"))
            else:
                self.snapshot(f"{kind_of(name)}-{number(name) % 3 + 1}" if slip.directory == "neighbour" else name, self.path(name, "wrong"))
        if slip.directory == "old":
            self.site.kill(*names)
            self.start(*names)
        self.wait_green()
        self.add_stream()
        for name in names if slip.directory == "recent" else ():  # a copy of the last seconds cannot be told from the disk
            for copy in self.path(name, "wrong").glob("disk*/origin"):
                current = self.path(name) / copy.parent.name / "origin"
                wait_until(lambda a=copy, b=current: a.read_bytes() != b.read_bytes(), 40, f"{current} is not written")
        if slip.directory == "recent":
            self.system.catch_up()  # a round of the loads, in which the controllers pass the stamps on
        self.wait_green()

    def boot_wrong(self, slip: Slip, names: list[str]) -> None:
        workers = [worker for worker in self.site.names_of(WORKER_KINDS) if slip.role == "machine" and f"broker-{number(worker)}" in names]
        self.note(f"{', '.join(names)}: {slip.directory} directory")
        self.site.kill(*names, *workers)
        for name in names:
            self.path(name).rename(self.path(name, "true"))
            self.path(name, "wrong").rename(self.path(name))
            if slip.fate == "lost":
                shutil.rmtree(self.path(name, "true"))
        self.lost = set(names) if slip.fate == "lost" else set()
        self.unmounted = set(names) - self.lost
        self.start(*self.system.rng.sample(names + workers, len(names + workers)))

    def wait_replicated(self) -> dict[str, int]:
        """Returns the marks below which every disk has the items, and the progress of their readers."""
        marks = self.system.catch_up()
        self.system.catch_up()  # a delivery checkpoints a window before it stores the next
        self.site.wait_safe()
        return marks

    def lose_majority(self, slip: Slip, names: list[str], safe: dict[str, int]) -> None:
        """What was only on the lost disks may be lost, as docs/operating/failures.md states."""
        s = self.system
        self.backup, self.backed_up = f"{self.site.work}/{unique('backup')}", safe
        s.ctl("controller", "backup", "--out", self.backup)
        self.boot_wrong(slip, names)
        for name, flow in s.flows.items():
            if slip.fate == "lost" and ("controller" if name == "table" else "broker") in ROLES[slip.role]:
                flow.may_lose.update(s.since(safe, name))
            if slip.fate == "lost" and (name in s.deliveries() or "broker" in ROLES[slip.role]):
                flow.may_repeat.update(s.since(safe, name))

    def make(self, slip: Slip) -> None:
        """Makes the slip, and leaves a System that will settle."""
        s = self.system
        ids = s.rng.sample((1, 2, 3), {"one": 1, "two": 2}.get(slip.extent, 3))
        machines = [[f"{kind}-{i}" for kind in ROLES[slip.role]] for i in ids]
        everyone = [name for machine in machines for name in machine]
        self.may_have_forked = (slip.directory, slip.extent, slip.fate) == ("recent", "two", "unmounted") and slip.role != "broker"
        if (slip.directory, slip.role, slip.extent, slip.fate) == ("empty", "controller", "all", "unmounted"):
            # Within an hour of a restore, newly made directories count as a retry. The mounts then hide the newest directories.
            self.may_have_forked = "restore-file" in self.site.configuration(everyone[0])
        copied = self.wait_replicated() if slip.loses_all_brokers else None
        delivered = self.wait_replicated() if slip.hides_cluster and slip.directory != "empty" and "delivery" in s.flows else None
        self.prepare(slip, everyone)
        if copied:
            self.streams.pop()
        if slip.empties_metadata:
            s.tolerated.add(EMPTY_CONTROLLERS_ERROR)
        else:
            s.tolerated.discard(EMPTY_CONTROLLERS_ERROR)
        if slip.hides_cluster:
            s.tolerated.update(EMPTY_CLUSTER_ERRORS if slip.directory == "empty" else ())
            s.pause_all()  # nothing tells this from the true cluster, and the mounts will hide what it acknowledges
        for names in machines if slip.extent == "each" else [everyone]:
            if slip.fate == "running":
                self.run_clones(names)
            elif self.may_have_forked or (slip.fate == "lost" and slip.extent in ("two", "all")):
                self.lose_majority(slip, names, copied or self.wait_replicated())
            else:
                self.boot_wrong(slip, names)
            self.wait_green(slip.signal, names)
            if self.unmounted and slip.extent != "each":
                self.wait_green()
                if self.unmounted:
                    self.try_a_stream()
            if self.mount(names):  # at the next boot the mount works again
                self.wait_green(slip.signal, names)
        self.tend_until("all run, and health is green", lambda: self.was_healthy and all(map(self.site.pid, self.site.all_names)))
        if delivered:  # both histories have delivered what was pending in the copies
            s.may_deliver_again(delivered)
            s.may_report_gap |= s.flows.keys() & {"postgres"}  # the copies have set the database's marks back
        s.paused.clear()
        self.lost.clear()
        while self.kept:
            shutil.rmtree(self.path(self.kept.pop(), "kept"))
        self.stop_clones(everyone)
        self.try_a_stream()
        for stream in self.streams:
            expect(self.site.run("weir", "get", stream).stdout == f"{stream}\n", f"{stream} has lost its record")

    def run_clones(self, names: list[str]) -> None:
        """Once the cluster has turned the clones away, the originals restart. The clones must not take their place."""
        for name in names:
            self.clone(name)
        self.tend_until("the clones are turned away", lambda: not any(map(self.site.pid, self.clones)))
        self.site.kill(*names)
        self.start(*self.clones, *names)
