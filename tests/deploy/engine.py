"""A Docker Engine with Weir's image, for the tests of deploy/."""
import glob
import hashlib
import io
import os
import shutil
import subprocess
import tarfile
import tempfile

from debian import CACHE, TREE, debian_root, lock, packages, run
from network import shield
from cluster import Skipped, need_program, wait_until

IMAGE, DEV_IMAGE, BASE = "weir:test", "weir-dev", "weir-base:test"
SAVED, SAVED_DEV = os.path.join(CACHE, "image.tar"), os.path.join(CACHE, "dev-image.tar")


class Engine:
    """with Engine() as e: e.docker("ps"). A daemon of our own, in a directory of our own, ended by its process id.
    It has its own /etc, /opt and /run, so it neither sees nor changes an engine of the machine.
    `place`: a command that runs the rest of its arguments where the daemon is to be.
    `has_bridge`: with Docker's default network; only in a network namespace of the test."""

    def __init__(self, place=(), has_bridge=False):
        self.bridge = "--bip=172.30.74.1/24" if has_bridge else "--bridge=none"
        self.process, self.dir, self.env, self.place = None, None, dict(os.environ, DOCKER_BUILDKIT="0"), place

    def __enter__(self):
        self.env["PATH"] += ":/usr/sbin:/sbin"
        need_program("dockerd")
        plugin = run(need_program("docker"), "compose", "version", check=False).returncode == 0 and not shutil.which("docker-compose")
        self.compose_command = ["docker", "compose"] if plugin else [need_program("docker-compose")]
        self.dir = tempfile.mkdtemp(prefix="weir-engine-")
        try:
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def start(self):
        socket = os.path.join(self.dir, "sock")
        self.env["DOCKER_HOST"] = "unix://" + socket
        self.log = os.path.join(self.dir, "log")
        # /etc/resolv.conf may be a link into /run.
        private = shield(os.path.join(self.dir, "shield"), "/etc", "/opt") + (
            " && rm -rf /etc/docker && cp -L /etc/resolv.conf /etc/resolv.new && mv /etc/resolv.new /etc/resolv.conf"
            ' && mount -t tmpfs -o mode=755 run /run && exec "$@"')
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(
                [*self.place, "unshare", "--mount", "--propagation", "private", "sh", "-c", private, "sh",
                 "dockerd", "--iptables=false", "--ip6tables=false", "--ip-forward=false", self.bridge, "--host", self.env["DOCKER_HOST"],
                 "--data-root", os.path.join(self.dir, "data"), "--exec-root", os.path.join(self.dir, "exec"),
                 "--pidfile", os.path.join(self.dir, "pid"), "--containerd-namespace", "weir-test",
                 "--containerd-plugins-namespace", "weir-test-plugins"],
                stdout=log, stderr=log, stdin=subprocess.DEVNULL, env=self.env, start_new_session=True)

        def serves():
            if self.process.poll() is not None:
                raise Skipped(f"no Docker Engine can be started here: {self.last_line()}")
            return self.docker("info", check=False).returncode == 0

        wait_until(serves, 60, lambda: f"the Docker Engine does not answer: {self.last_line()}")

    def last_line(self):
        return run("tail", "-n", "1", self.log).stdout.strip()

    def __exit__(self, *_):
        if self.process:
            self.process.terminate()
            try:
                self.process.wait(30)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait()
        if self.dir:
            shutil.rmtree(self.dir, ignore_errors=True)

    def docker(self, *arguments, check=True, timeout=300, stdin=None):
        return run("docker", *arguments, check=check, timeout=timeout, env=self.env, stdin=stdin)

    def load(self, saved=SAVED):
        """Takes an image from where build_image() has saved it."""
        self.docker("load", "--input", saved)


def checksum(context):
    """Of a build context. Packages count by their contents, because each run of cpack gives them new times."""
    digest = hashlib.sha256()
    for path in sorted(glob.glob(os.path.join(context, "deploy", "docker", "*"))):
        with open(path, "rb") as file:
            digest.update(os.path.basename(path).encode() + file.read())
    for path in sorted(glob.glob(os.path.join(context, "packages", "*.deb"))):
        for part in ("--ctrl-tarfile", "--fsys-tarfile"):
            with tarfile.open(fileobj=io.BytesIO(subprocess.check_output(["dpkg-deb", part, path]))) as archive:
                for member in archive:
                    digest.update(f"{member.name} {member.mode} {member.linkname}".encode())
                    digest.update(archive.extractfile(member).read() if member.isfile() else b"")
    return digest.hexdigest()


def build_image():
    """Saves IMAGE and DEV_IMAGE, made of this tree's packages and a Debian root, unless they are there already. Needs the network."""
    with lock("image"), Engine() as engine:
        context, stamp = os.path.join(engine.dir, "context"), SAVED + ".checksum"
        packages(os.path.join(context, "packages"))
        shutil.copytree(os.path.join(TREE, "deploy", "docker"), os.path.join(context, "deploy", "docker"))
        wanted = checksum(context)
        if os.path.exists(SAVED) and os.path.exists(SAVED_DEV) and run("cat", stamp, check=False).stdout == wanted:
            return
        engine.docker("import", debian_root(), BASE)
        for name, saved, target in ((IMAGE, SAVED, ()), (DEV_IMAGE, SAVED_DEV, ("--target", "dev"))):
            engine.docker("build", "--network", "host", "--build-arg", f"BASE={BASE}", "--build-arg", "PACKAGES=packages", "-t", name, *target,
                          "-f", os.path.join(context, "deploy/docker/Dockerfile"), context, timeout=900)
            engine.docker("save", "--output", saved, name)
        with open(stamp, "w", encoding="ascii") as file:
            file.write(wanted)
