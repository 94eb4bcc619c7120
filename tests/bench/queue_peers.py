"""Three-node clusters of RabbitMQ and NATS on loopback, for tests/bench/queues."""
import asyncio
import contextlib
import os
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path

from cluster import TREE, VENV, Failed, need_program, wait_until
from queue_clients import Amqp, JetStream

RABBITMQ_VERSION, NATS_VERSION = "4.2.5", "2.15.3"
TOOLS = Path(TREE, "build", "tools").resolve()
RABBITMQ, NATS = TOOLS / f"rabbitmq-{RABBITMQ_VERSION}", TOOLS / f"nats-{NATS_VERSION}"


def install():
    """With the tools of scripts/setup --full. It needs the network."""
    if not (RABBITMQ / "bin" / "rabbitmq-server").exists():
        subprocess.run([f"{VENV}/bin/python", f"{TREE}/scripts/conda_install.py", RABBITMQ, TOOLS / "cache" / "conda",
                        f"rabbitmq-server=={RABBITMQ_VERSION}"], env=dict(os.environ, PYTHONPATH=str(TOOLS / "rattler")), check=True)
    if not (NATS / "nats-server").exists():
        env = {name: value for name, value in os.environ.items() if name != "GOROOT"}
        subprocess.run([need_program("go"), "install", f"github.com/nats-io/nats-server/v2@v{NATS_VERSION}"],
                       env=dict(env, GOBIN=str(NATS), CGO_ENABLED="0"), check=True)


class Peer:
    def __enter__(self):
        self.dir, self.processes = Path(tempfile.mkdtemp(prefix="weir-peer-")), []
        try:
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for process in self.processes:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()
        shutil.rmtree(self.dir, ignore_errors=True)

    def spawn(self, command, env=None):
        with open(self.dir / "log", "ab") as log:
            self.processes.append(subprocess.Popen(command, env=env, stdout=log, stderr=log, start_new_session=True))

    def wait(self, condition):
        wait_until(condition, 90, lambda: f"{self.name} is not ready: {(self.dir / 'log').read_text()[-2000:]}", every=0.5)


class RabbitMq(Peer):
    name, port = "RabbitMQ", 15100

    def start(self):
        self.spawn([RABBITMQ / "bin" / "epmd", "-address", "127.0.0.1"])
        members = "".join(f"cluster_formation.classic_config.nodes.{i + 1} = node{i}@localhost\n" for i in range(3))
        for i in range(3):
            (self.dir / f"{i}.conf").write_text(f"listeners.tcp.1 = 127.0.0.1:{self.port + i}\nlog.file.level = error\n{members}")
            env = {"HOME": str(self.dir), "PATH": f"{RABBITMQ}/bin:/usr/bin:/bin", "LANG": "C.UTF-8", "RABBITMQ_NODENAME": f"node{i}@localhost",
                   "RABBITMQ_CONFIG_FILE": f"{self.dir}/{i}.conf", "RABBITMQ_MNESIA_BASE": f"{self.dir}/{i}", "RABBITMQ_LOG_BASE": f"{self.dir}/{i}",
                   "RABBITMQ_PID_FILE": f"{self.dir}/{i}.pid", "RABBITMQ_DIST_PORT": str(self.port + 10 + i),
                   "RABBITMQ_ENABLED_PLUGINS_FILE": f"{self.dir}/plugins",
                   # Busy waiting would count as CPU time.
                   "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "+sbwt none +sbwtdcpu none +sbwtdio none -setcookie bench"}
            self.spawn([RABBITMQ / "bin" / "rabbitmq-server"], env)
        self.wait(lambda: (self.dir / "log").read_text().count("completed with") == 3)

    def pids(self):
        return [int((self.dir / f"{i}.pid").read_text()) for i in range(3)]

    def create(self, queue):
        async def declare():
            (await self.client(0, queue)).close()

        before = self.replicas()
        asyncio.run(declare())
        self.wait(lambda: self.replicas() == before + 3)

    def replicas(self):
        return len(list(self.dir.glob("*/*/quorum/*/*/config")))

    def client(self, node, queue):
        return Amqp().open(self.port + node, queue)


class Nats(Peer):
    def __init__(self, syncs):
        self.syncs, self.name, self.port = syncs, "JetStream, synced" if syncs else "JetStream", 15200 + 20 * syncs

    def start(self):
        routes = ", ".join(f'"nats://127.0.0.1:{self.port + 10 + i}"' for i in range(3))
        for i in range(3):
            (self.dir / f"{i}.conf").write_text(
                f'server_name: node{i}\nlisten: "127.0.0.1:{self.port + i}"\n'
                f'jetstream {{store_dir: "{self.dir}/{i}"{", sync_interval: always" if self.syncs else ""}}}\n'
                f'cluster {{name: bench, listen: "127.0.0.1:{self.port + 10 + i}", routes: [{routes}]}}\n')
            self.spawn([NATS / "nats-server", "-c", self.dir / f"{i}.conf"])

    def pids(self):
        return [process.pid for process in self.processes]

    def create(self, queue):
        async def attempt():
            with contextlib.suppress(Failed, OSError), contextlib.closing(await self.client(0, queue)) as client:
                await asyncio.wait_for(client.create(), 5)
                return True

        self.wait(lambda: asyncio.run(attempt()))

    def client(self, node, queue):
        return JetStream().open(self.port + node, queue)
