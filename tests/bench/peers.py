"""Three-node clusters of other systems on loopback, which benchmarks run beside Weir."""
import contextlib
import os
import shutil
import signal
import socket
import subprocess
import tempfile
from pathlib import Path

from cluster import TREE, need_program, wait_until

RABBITMQ_VERSION, NATS_VERSION = "4.2.5", "2.15.3"  # the newest that builds with the Go of scripts/setup --full
TOOLS = Path(TREE, "build", "tools").resolve()
RABBITMQ, NATS = TOOLS / f"rabbitmq-{RABBITMQ_VERSION}", TOOLS / f"nats-{NATS_VERSION}"


def conda_install(prefix, package):
    subprocess.run([f"{TREE}/scripts/conda-install", prefix, package], check=True)


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class Peer:
    """A subclass has `name`, `port` (that of node 0; the others follow) and start_node()."""

    nodes = range(3)

    @staticmethod
    def install():
        """Downloads the system with the tools of scripts/setup --full, unless it is there."""

    def __enter__(self):
        self.dir, self.processes = Path(tempfile.mkdtemp(prefix="weir-peer-")), {}
        try:
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for node in list(self.processes):
            self.kill(node)
        shutil.rmtree(self.dir, ignore_errors=True)

    def start(self):
        for node in self.nodes:
            self.start_node(node)
        self.wait(self.is_up)

    def kill(self, node):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.processes[node].pid, signal.SIGKILL)
        self.processes.pop(node).wait()

    def restart(self, node):
        self.start_node(node)
        self.wait(self.is_up)

    def ports(self):
        return [self.port + node for node in self.nodes]

    def pids(self):
        return [process.pid for process in self.processes.values()]

    def is_up(self):
        return all(map(is_listening, self.ports()))

    def spawn(self, node, command, env=None):
        with open(self.dir / "log", "ab") as log:
            self.processes[node] = subprocess.Popen(command, env=env, stdout=log, stderr=log, start_new_session=True)

    def wait(self, condition):
        return wait_until(condition, 120, lambda: f"{self.name} is not ready: {(self.dir / 'log').read_text()[-2000:]}", every=0.2)


class RabbitMq(Peer):
    name, port = "RabbitMQ", 15100
    plugins, listeners = "", "listeners.tcp.1 = 127.0.0.1:{port}"

    @staticmethod
    def install():
        if not (RABBITMQ / "bin" / "rabbitmq-server").exists():
            conda_install(RABBITMQ, f"rabbitmq-server=={RABBITMQ_VERSION}")

    def start(self):
        self.spawn("epmd", [RABBITMQ / "bin" / "epmd", "-address", "127.0.0.1"])
        (self.dir / "plugins").write_text(f"[{self.plugins}].\n")
        super().start()
        self.wait(lambda: (self.dir / "log").read_text().count("completed with") == 3)

    def start_node(self, node):
        members = "".join(f"cluster_formation.classic_config.nodes.{i + 1} = node{i}@localhost\n" for i in self.nodes)
        own = self.dir / str(node)
        own.with_suffix(".conf").write_text(f"{self.listeners.format(port=self.port + node)}\nlog.file.level = error\n{members}")
        env = {"HOME": self.dir, "PATH": f"{RABBITMQ}/bin:/usr/bin:/bin", "LANG": "C.UTF-8", "RABBITMQ_NODENAME": f"node{node}@localhost",
               "RABBITMQ_CONFIG_FILE": f"{own}.conf", "RABBITMQ_MNESIA_BASE": own, "RABBITMQ_LOG_BASE": own, "RABBITMQ_PID_FILE": f"{own}.pid",
               "RABBITMQ_DIST_PORT": str(self.port + 10 + node), "RABBITMQ_ENABLED_PLUGINS_FILE": self.dir / "plugins",
               # Busy waiting would count as CPU time.
               "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "+sbwt none +sbwtdcpu none +sbwtdio none -setcookie bench"}
        self.spawn(node, [RABBITMQ / "bin" / "rabbitmq-server"], env)

    def pids(self):
        return [int((self.dir / f"{node}.pid").read_text()) for node in self.nodes]


class Nats(Peer):
    def __init__(self, syncs):
        self.syncs, self.name, self.port = syncs, "JetStream, synced" if syncs else "JetStream", 15200 + 20 * syncs

    @staticmethod
    def install():
        if not (NATS / "nats-server").exists():
            env = {name: value for name, value in os.environ.items() if name != "GOROOT"}
            subprocess.run([need_program("go"), "install", f"github.com/nats-io/nats-server/v2@v{NATS_VERSION}"],
                           env=dict(env, GOBIN=str(NATS), CGO_ENABLED="0"), check=True)

    def start_node(self, node):
        routes = ", ".join(f'"nats://127.0.0.1:{self.port + 10 + i}"' for i in self.nodes)
        (self.dir / f"{node}.conf").write_text(
            f'server_name: node{node}\nlisten: "127.0.0.1:{self.port + node}"\n'
            f'jetstream {{store_dir: "{self.dir}/{node}"{", sync_interval: always" if self.syncs else ""}}}\n'
            f'cluster {{name: bench, listen: "127.0.0.1:{self.port + 10 + node}", routes: [{routes}]}}\n')
        self.spawn(node, [NATS / "nats-server", "-c", self.dir / f"{node}.conf"])
