"""A PostgreSQL server, and what other servers need too that refuse to run as root."""
import glob
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import tempfile

from .base import expect, not_installed, wait_until


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as server:
        return server.getsockname()[1]


def is_only_user():
    """In the namespace of an ordinary user who plays root."""
    return pathlib.Path("/proc/self/uid_map").read_text().split()[2:] == ["1"]


def as_somebody():
    """Servers that refuse to run as root run as nobody. The tree and TMPDIR may be in directories that only root can enter."""
    if os.geteuid() == 0 and is_only_user():
        return ["unshare", "--map-user=nobody", "--map-group=nogroup"]
    access = ["--securebits=+no_setuid_fixup", "--inh-caps=+dac_override", "--ambient-caps=+dac_override"]
    return ["setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups", *access] if os.geteuid() == 0 else []


class Home:
    """A folder that such a server may write to."""

    def __init__(self, name):
        self.home, self.process = tempfile.mkdtemp(prefix=f"weir-{name}-"), None
        if os.geteuid() == 0 and not is_only_user():
            shutil.chown(self.home, "nobody", "nogroup")

    def start(self, command, env):
        with open(os.path.join(self.home, "log"), "wb") as log:
            self.process = subprocess.Popen([*as_somebody(), *command], cwd=self.home, stdout=log, stderr=log,
                                            env={**os.environ, "HOME": self.home, **env})

    def close(self):
        if self.process:
            self.process.send_signal(signal.SIGINT)  # PostgreSQL would wait for its clients after a SIGTERM
            try:
                self.process.wait(20)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait()
        shutil.rmtree(self.home, ignore_errors=True)


class Postgres(Home):
    def __init__(self, host="127.0.0.1", settings=()):
        versions = glob.glob("/usr/lib/postgresql/*/bin/initdb")
        expect(versions, not_installed("postgresql"))
        programs = os.path.dirname(max(versions))
        super().__init__("postgres")
        self.programs, self.port = programs, free_port()
        self.host, self.url = host, f"postgresql://weir@{host}:{self.port}/postgres"
        data = os.path.join(self.home, "data")
        subprocess.run([*as_somebody(), os.path.join(programs, "initdb"), "-D", data, "-U", "weir", "-A", "trust", "-N"], check=True,
                       capture_output=True, cwd=self.home)
        pathlib.Path(data, "pg_hba.conf").write_text("host all all samenet trust\n")
        self.start([os.path.join(programs, "postgres"), "-D", data, "-p", str(self.port), "-c", f"listen_addresses={host}", "-k",
                    self.home, "-c", "fsync=off", *(f"--{setting}" for setting in settings)], {})
        wait_until(lambda: self.run("SELECT 1", check=False).returncode == 0, 30, "PostgreSQL does not come up")

    def run(self, statement, check=True):
        return subprocess.run(["psql", "-X", "-At", "-h", self.host, "-p", str(self.port), "-U", "weir", "-d", "postgres", "-c",
                               statement], check=check, capture_output=True, text=True)

    def ask(self, statement):
        return self.run(statement).stdout.strip()

    def rows(self, query):
        """As a list of dictionaries."""
        return json.loads(self.ask(f"SELECT json_agg(result) FROM ({query}) result") or "[]")
