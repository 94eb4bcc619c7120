"""A World as an operator runs it: brokers with several loops and disks, two workers of each kind, and machines that come and go."""
import ctypes
import os
import pathlib
import re
import shutil

from .base import FAKETIME, expect, not_installed, wait_for, wait_until
from .network import address, kind_of, number, run
from .world import CONTROLLER_SETTINGS, World, is_there

WORKER_KINDS = "delivery", "analyst", "archivist"
SETTINGS = "loops=2", "disk-reserve=48MiB", "journal-file-bytes=4MiB", "journal-files=4", "ring-bytes=4MiB", "block-bytes=512KiB"
CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000


def enter_namespaces():
    """Moves this thread, and all that it starts, into an empty network and its own mount table. False without the privilege."""
    if ctypes.CDLL(None).unshare(CLONE_NEWNS | CLONE_NEWNET) != 0:
        return False
    run("mount", "--make-rprivate", "/", check=False)  # the root of a chroot may be no mount
    return True


class Site(World):

    def __init__(self, bin_dir, directory, older=None, workers=2):
        super().__init__(bin_dir, directory, 7400, older=older, workers=[f"{kind}-{i}" for kind in WORKER_KINDS for i in range(1, workers + 1)],
                         deliveries=workers, analysts=workers, archivists=workers, settings=SETTINGS,
                         controller_settings=(*CONTROLLER_SETTINGS, "topic-shards=2"))
        self.certs, self.disks, self.may_exit, self.older = pathlib.Path(self.dir, "certs"), {}, set(), older
        for name in self.names_of("broker"):
            self.set_disks(name, [self.new_disk(name), self.new_disk(name)])
        for name in self.names_of("analyst"):
            self.place(name, "--snapshot-interval", "3s", "--scratch-directory", directory)

    def __exit__(self, *problem):
        self.kill(*(name for name in self.network.holders if number(name) > 3))  # weir-local does not know these
        super().__exit__(*problem)

    def ctl(self, *words, **options):
        return self.run("weirctl", *words, **options)

    def end(self, *names):
        pids = [pid for pid in map(self.pid, names) if pid]
        super().end(*names)
        wait_for(f"{names} release their files", 20, lambda: not any(map(is_there, pids)))

    def start(self, *names):
        super().start(*names)
        wait_for(f"{names} run", 20, lambda: all(map(self.pid, names)))

    def wait_safe(self):
        """Until a process may be stopped."""
        wait_until(lambda: self.ctl("upgrade", "check", check=False).returncode == 0, 90,
                   lambda: self.ctl("upgrade", "check", check=False).stdout, every=1)

    def restart(self, *names):
        """One after another, each when it is safe."""
        for name in names:
            self.wait_safe()
            self.term(name)
            self.start(name)
        self.wait_safe()

    # -- configuration ----------------------------------------------------------------------------------

    def configuration(self, name):
        return dict(re.findall(r"^([\w-]+) = (.*)$", pathlib.Path(self.dir, name, "config").read_text(), re.M))

    def edit(self, name, changes, like=None):
        """Changes keys of NAME's configuration; None removes one."""
        self.write(name, "config", *(f"{key} = {value}" for key, value in (self.configuration(like or name) | changes).items() if value is not None))

    def new_disk(self, name):
        path = pathlib.Path(self.data(name), f"disk{len(list(pathlib.Path(self.data(name)).glob('disk*'))) + 1}")
        path.mkdir(parents=True)
        return str(path)

    def set_disks(self, name, disks):
        self.disks[name] = disks
        self.place(name, "--data-dir", ",".join(disks))

    def wipe(self, name, disks=None):
        for path in disks or self.disks.get(name) or [self.data(name)]:
            shutil.rmtree(path)
            os.mkdir(path)

    # -- certificates, by "an existing CA" of docs/operating/security.md ----------------------------------

    @property
    def uuid(self):
        return re.search(r"uuid=(.*)", pathlib.Path(self.dir, "cluster").read_text())[1]

    def openssl(self, name, subject, *options, seconds=365 * 86400, into=None):
        env = dict(self.env, LD_PRELOAD=FAKETIME, FAKETIME=str(seconds - 730 * 86400))
        expect(os.path.exists(FAKETIME), not_installed("libfaketime", "--tests"))
        self.run("openssl", "req", "-x509", "-config", "/dev/null", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-noenc", "-days", "730",
                 "-keyout", f"{self.certs}/new.key", "-out", f"{self.certs}/new.crt", "-subj", f"/CN={subject}", *options, env=env)
        for suffix in ("key", "crt"):
            shutil.move(self.certs / f"new.{suffix}", f"{into or self.certs}/{name}.{suffix}")

    def issue(self, name, **options):
        """The first certificate of ca.crt signs. It expires after `seconds`."""
        role = "worker" if kind_of(name) in WORKER_KINDS else kind_of(name)
        self.openssl(name, name, "-CA", f"{self.certs}/ca.crt", "-CAkey", f"{self.certs}/ca.key", "-addext", "extendedKeyUsage=serverAuth,clientAuth",
                     "-addext", f"subjectAltName=URI:spiffe://{self.uuid}/{role}/{name},IP:127.0.0.1", **options)

    # -- membership -------------------------------------------------------------------------------------

    def member(self, controller):
        return f"{number(controller)}={address(controller)}:{self.base_port + number(controller)}"

    def add_server(self, like, certified=None):
        """Starts a broker or controller with the configuration of another, and returns its name. `certified`: an unused ID that has a certificate."""
        kind = kind_of(like)
        new = certified or 1 + max(number(name) for name in self.network.holders if kind_of(name) == kind)
        name, port = f"{kind}-{new}", self.base_port + new
        self.network.add(name)
        if not certified:
            self.issue(name)
        os.makedirs(self.data(name))
        self.write(name, "programs", self.real_bin)
        self.edit(name, {"id": new, "data-dir": self.data(name), "cert-file": f"{self.certs}/{name}.crt", "key-file": f"{self.certs}/{name}.key"}, like)
        if kind == "broker":
            self.edit(name, {"listen-port": port + 10, "kinesis-listen-port": port + 30})
            self.set_disks(name, [self.new_disk(name) for _ in self.disks[like]])
        else:
            self.edit(name, {"listen-port": port, "join": "true", "controllers": ",".join(map(self.member, [*self.names_of(kind), name]))})
            self.place(name)
        self.start(name)
        self.all_names.append(name)
        if kind == "broker":
            wait_for(f"{name} registers", 60, lambda: any(b["name"] == name and b["session"] for b in self.json("weirctl", "broker", "list")["brokers"]))
            self.update_addresses()
        return name

    def forget(self, name):
        """NAME has been removed from the cluster, which ends its process."""
        self.may_exit.add(name)
        wait_for(f"{name} exits", 60, lambda: not self.pid(name))
        self.all_names.remove(name)
        self.update_addresses()

    def update_addresses(self):
        self.env["WEIR_BOOTSTRAP"] = self.env_inside(True)["WEIR_BOOTSTRAP"]
        self.env["WEIR_KINESIS_ENDPOINTS"] = ",".join(f"https://127.0.0.1:{self.base_port + 30 + number(name)}" for name in self.names_of("broker"))
        for name in self.all_names:
            self.edit(name, {"controllers": ",".join(map(self.member, self.names_of("controller")))})
