"""A Kubernetes of a test's own, from conda-forge's build: the API server and its controllers."""
import json
import os
import shutil
import subprocess
import tempfile

from debian import run
from network import Network, shield
from cluster import Failed, wait_until
from tools import tool

PROGRAMS = "etcd", "kube-apiserver", "kube-controller-manager", "kubectl"
ADDRESS, PORT, TOKEN = "10.0.0.254", 6443, "a-test-token"


class Kubernetes:
    def __init__(self):
        self.dir = tempfile.mkdtemp(prefix="weir-kubernetes-")
        self.processes = []
        Network("10.0.0")
        run("sh", "-c", shield(self.path("shield"), "/opt", "/usr/libexec", "/var/lib", "/var/log"))
        self.config = self.write("config", json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": f"https://{ADDRESS}:{PORT}", "insecure-skip-tls-verify": True}}],
            "users": [{"name": "test", "user": {"token": TOKEN}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))
        run("openssl", "genrsa", "-out", self.path("accounts.key"), "2048")

    def path(self, name):
        return os.path.join(self.dir, name)

    def write(self, name, text):
        with open(self.path(name), "w", encoding="utf-8") as file:
            file.write(text)
        return self.path(name)

    def start(self, program, *options):
        with open(self.path(program + ".log"), "wb") as log:
            self.processes.append(subprocess.Popen([tool(program), *options], stdout=log, stderr=log, cwd=self.dir))

    def up(self):
        tokens = self.write("tokens", f"{TOKEN},admin,1,system:masters\n")
        self.start("etcd", "--data-dir", self.path("etcd"))
        self.start("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", f"--advertise-address={ADDRESS}", f"--secure-port={PORT}",
                   f"--cert-dir={self.path('certificates')}", f"--token-auth-file={tokens}", "--authorization-mode=RBAC",
                   "--kubelet-preferred-address-types=InternalIP",
                   "--service-cluster-ip-range=10.1.0.0/24", "--service-account-issuer=https://kubernetes.default.svc",
                   f"--service-account-key-file={self.path('accounts.key')}", f"--service-account-signing-key-file={self.path('accounts.key')}")
        self.wait("the API server is ready", lambda: self.kubectl("get", "--raw", "/readyz", check=False).returncode == 0)
        self.start("kube-controller-manager", f"--kubeconfig={self.config}", "--leader-elect=false", "--use-service-account-credentials=false",
                   f"--service-account-private-key-file={self.path('accounts.key')}",
                   f"--root-ca-file={self.path('certificates/apiserver.crt')}")
        return json.loads(self.kubectl("version", "-o", "json").stdout)["serverVersion"]["gitVersion"]

    def wait(self, what, condition, seconds=120):
        def holds():
            if any(process.poll() is not None for process in self.processes):
                raise Failed(f"{what}: a process has ended. {self.logs()}")
            return condition()

        wait_until(holds, seconds, lambda: f"{what}: no. {self.logs()}", every=0.5)

    def logs(self):
        return "".join(f"\n{name}: {run('tail', '-n', '5', self.path(name)).stdout}" for name in os.listdir(self.dir) if name.endswith(".log"))

    def kubectl(self, *arguments, check=True, stdin=None):
        return run(tool("kubectl"), f"--kubeconfig={self.config}", f"--cache-dir={self.path('cache')}", *arguments, check=check, stdin=stdin)

    def stop(self):
        for process in reversed(self.processes):
            process.kill()
            process.wait()

    def close(self):
        self.stop()
        run("umount", "--lazy", self.path("shield"), check=False)
        shutil.rmtree(self.dir, ignore_errors=True)


def need_kubernetes(*more):
    """Raises Skipped or Failed unless its programs, and `more`, are here."""
    for program in (*PROGRAMS, *more):
        tool(program)
