"""A World as an operator runs it: brokers with several loops and disks, two workers of each kind, and machines that come and go.

Machine N is the processes with the number N. The links between machines can be made slow, and so can their disks."""
import contextlib
import ctypes
import os
import pathlib
import re
import shutil
import tempfile

from .base import FAKETIME, expect, not_installed, wait_for, wait_until
from .links import CLIENT, Links
from .network import address, kind_of, number, run
from .world import CONTROLLER_SETTINGS, World, is_there

WORKER_KINDS = "delivery", "analyst", "archivist"
SETTINGS = "loops=2", "disk-reserve=48MiB", "journal-file-bytes=4MiB", "journal-files=4", "ring-bytes=4MiB", "block-bytes=512KiB"
KAFKA_HOST = "127.0.0.1"  # which the certificates name
FOREVER_MS = 10 ** 9
CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000


def enter_namespaces():
    """Moves this thread, and all that it starts, into an empty network and its own mount table. False without the privilege."""
    if ctypes.CDLL(None).unshare(CLONE_NEWNS | CLONE_NEWNET) != 0:
        return False
    run("mount", "--make-rprivate", "/", check=False)  # the root of a chroot may be no mount
    return True


def merged(*lines):
    """Of the lines KEY=VALUE with the same key, the last."""
    return list({line.split("=")[0].strip(): line for line in lines}.values())


@contextlib.contextmanager
def running_site(bin_dir, **options):
    """A Site in a directory of its own, after enter_namespaces(). Unless `options` differ, it has no workers, and brokers have one loop and disk."""
    directory = tempfile.mkdtemp(prefix="weir-site-")
    try:
        with Site(bin_dir, directory, **{"workers": 0, "disks": 1, "slow_disks": True, **options,
                                         "settings": ("loops=1", *options.get("settings", ()))}) as site:
            yield site
    finally:
        if not os.environ.get("WEIR_TEST_KEEP"):
            shutil.rmtree(directory, ignore_errors=True)


class Site(World):
    """`workers`: of each kind. `slow_disks`: sync() has an effect, and brokers do without io_uring."""

    small = SETTINGS, (*CONTROLLER_SETTINGS, "topic-shards=2")  # of brokers and controllers; a benchmark does without them

    def __init__(self, bin_dir, directory, older=None, workers=2, brokers=3, disks=2, slow_disks=False, settings=(), controller_settings=(),
                 kafka=False):
        super().__init__(bin_dir, directory, 7400, brokers, older, [f"{kind}-{i}" for kind in WORKER_KINDS for i in range(1, workers + 1)],
                         deliveries=workers, analysts=workers, archivists=workers, kafka=kafka,
                         settings=merged(*self.small[0], *[f"kafka-advertised={KAFKA_HOST}"] * kafka, *settings),
                         controller_settings=merged(*self.small[1], *controller_settings))
        self.certs, self.disks, self.may_exit, self.older = pathlib.Path(self.dir, "certs"), {}, set(), older
        self.links, self.slow_disks = Links(self.network), slow_disks
        for name in self.names_of("broker"):
            self.set_disks(name, [self.new_disk(name) for _ in range(disks)])
        for name in self.names_of("analyst"):
            self.place(name, "--snapshot-interval", "3s", "--scratch-directory", directory)
        for name in self.names_of(("controller", "broker")):
            self.environment(name)

    def __exit__(self, *problem):
        self.links.close()
        self.sync(0)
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

    def page(self, name, path="metrics"):
        """The text of a server's monitoring page, whatever its status."""
        return run(*self.network.inside(name), "curl", "-s", "--noproxy", "*", "--max-time", "20",
                   f"http://{self.configuration(name)['metrics-listen']}/{path}").stdout

    # -- distance and slow disks ------------------------------------------------------------------------

    def zones(self, rtt_ms, **options):
        """Shapes the links between all machines, also those that come later. `options` are those of Links.shape()."""
        self.links.shape(Links.MACHINES, Links.MACHINES, rtt_ms, **options)

    def far_clients(self, rtt_ms, **options):
        self.links.shape([CLIENT], Links.MACHINES, rtt_ms, **options)

    def shape(self, text):
        """Sets all zones and disks from a text such as rtt_ms=2,loss=0.001,mbit=200,sync_ms=1,mb_per_s=100. Each key is optional."""
        options = {key: float(value) for key, value in (word.split("=") for word in text.split(",") if word)}
        self.sync(options.pop("sync_ms", 0), mb_per_s=options.pop("mb_per_s", 0))
        if options:
            self.zones(**{"rtt_ms": 0, **options})

    def environment(self, name, **more):
        is_paced = self.slow_disks and kind_of(name) in ("controller", "broker")
        super().environment(name, **(more or (self.preloading(name) if is_paced else {})))

    def sync(self, ms, *where, mb_per_s=0):
        """Each sync takes so long, after the written bytes have passed at that rate. `where`: machines or processes; by default, all."""
        expect(self.slow_disks or not (ms or mb_per_s), "this site has no slow_disks")
        for name in self.names_of(("controller", "broker")):
            if not where or name in where or number(name) in where:
                self.write(name, "control/pace", f"{ms * 1000:.0f} {mb_per_s * 1e6:.0f}")

    def hang(self, *where):
        """No sync ends, until the next sync()."""
        self.sync(FOREVER_MS, *where)

    # -- configuration ----------------------------------------------------------------------------------

    def configuration(self, name):
        return dict(re.findall(r"^([\w-]+) = (.*)$", pathlib.Path(self.dir, name, "config").read_text(), re.M))

    def edit(self, name, changes, like=None):
        """Changes keys of NAME's configuration; None removes one."""
        self.write(name, "config", *(f"{key} = {value}" for key, value in (self.configuration(like or name) | changes).items() if value is not None))

    def listen_for_kafka(self, name):
        self.edit(name, {"kafka-listen-port": self.base_port + 20 + number(name), "kafka-advertised": KAFKA_HOST})

    @property
    def kafka_bootstrap(self):
        return ",".join(f"{KAFKA_HOST}:{self.base_port + 20 + number(name)}" for name in self.names_of("broker"))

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
        self.links.apply()
        if not certified:
            self.issue(name)
        os.makedirs(self.data(name))
        self.write(name, "programs", self.real_bin)
        self.environment(name)
        self.edit(name, {"id": new, "data-dir": self.data(name), "cert-file": f"{self.certs}/{name}.crt", "key-file": f"{self.certs}/{name}.key"}, like)
        if kind == "broker":
            self.edit(name, {"listen-port": port + 10, "kinesis-listen-port": port + 30})
            if "kafka-listen-port" in self.configuration(like):
                self.listen_for_kafka(name)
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
