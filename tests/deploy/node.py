"""A Kubernetes of one real node, with a kubelet, containerd and Weir's image."""
import json
import os
import signal
import socketserver
import ssl
import threading
import time
import urllib.request
from typing import ClassVar

from control_plane import ADDRESS, PORT, TOKEN, Kubernetes, need_kubernetes
from debian import CACHE, VERSION, run
from engine import IMAGE, Engine, build_image
from network import control_groups, remove_groups
from cluster import TOOLS, expect, not_installed

IMAGES = os.path.join(CACHE, "kubernetes-images.tar")
PLUGINS = "/usr/lib/cni"
NODE, SOCKET = "node-1", "/run/containerd/containerd.sock"
VOLUMES = 12  # three sites of standby_chart; one that is released is not used again
# What a kubelet sets for the whole machine. It gets files of its own instead.
TUNABLES = ("vm/overcommit_memory", "vm/panic_on_oom", "kernel/panic", "kernel/panic_on_oops", "kernel/keys/root_maxkeys",
            "kernel/keys/root_maxbytes")


class Names(socketserver.BaseRequestHandler):
    """The cluster's DNS: services and the pods behind them, as the API server last showed them."""
    known: ClassVar = {}

    def handle(self):
        query, socket = self.request
        labels, at = [], 12
        while query[at]:
            labels.append(query[at + 1:at + 1 + query[at]].decode().lower())
            at += 1 + query[at]
        kind = int.from_bytes(query[at + 1:at + 3], "big")
        found = self.known.get(".".join(labels))
        answers = [b"\xc0\x0c\0\1\0\1\0\0\0\5\0\4" + bytes(map(int, address.split("."))) for address in found or () if kind == 1]
        socket.sendto(query[:2] + (b"\x85\x80" if found else b"\x85\x83") + b"\0\1" + len(answers).to_bytes(2, "big") + bytes(4)
                      + query[12:at + 5] + b"".join(answers), self.client_address)

    @classmethod
    def follow(cls):
        while True:
            try:
                cls.known = cls.look()
            except OSError:
                pass  # what is known goes on while the API server is slow
            time.sleep(0.5)

    @classmethod
    def look(cls):
        names = {}
        for service in cls.ask("/api/v1/services"):
            if service["spec"]["clusterIP"] != "None":
                names[f"{service['metadata']['name']}.{service['metadata']['namespace']}.svc.cluster.local"] = [service["spec"]["clusterIP"]]
        virtual = set(names)
        for part in cls.ask("/apis/discovery.k8s.io/v1/endpointslices"):
            name = f"{part['metadata']['labels']['kubernetes.io/service-name']}.{part['metadata']['namespace']}.svc.cluster.local"
            for end in part["endpoints"] or () if name not in virtual else ():
                if end["conditions"]["ready"]:
                    names.setdefault(name, []).extend(end["addresses"])
                    names[f"{end.get('hostname')}.{name}"] = end["addresses"]
        return names

    @staticmethod
    def ask(path):
        request = urllib.request.Request(f"https://{ADDRESS}:{PORT}{path}", headers={"Authorization": f"Bearer {TOKEN}"})
        with urllib.request.urlopen(request, timeout=30, context=ssl._create_unverified_context()) as answer:
            return json.load(answer)["items"]


class Node(Kubernetes):
    """A cluster of one node, which is these namespaces."""

    def __init__(self):
        super().__init__()
        self.group = os.path.basename(self.dir)
        self.groups = control_groups(self.group)
        for group in self.groups:
            os.mkdir(group)
        os.environ.update(KUBECONFIG=self.config, KUBECACHEDIR=self.path("cache"), PATH=f"{TOOLS}:{os.environ['PATH']}")
        run("mount", "--bind", self.write("resolv.conf", f"nameserver {ADDRESS}\n"), "/etc/resolv.conf")

    def node_up(self):
        self.up()
        for name in TUNABLES:
            with open(f"/proc/sys/{name}", encoding="utf-8") as file:
                own = self.write(name.replace("/", "."), file.read())
            run("mount", "--bind", own, f"/proc/sys/{name}")
        names = socketserver.ThreadingUDPServer((ADDRESS, 53), Names)
        for forever in (names.serve_forever, Names.follow):
            threading.Thread(target=forever, daemon=True).start()
        self.containerd()
        self.start("kube-scheduler", f"--kubeconfig={self.config}", "--leader-elect=false")
        self.start("kube-proxy", f"--kubeconfig={self.config}", f"--hostname-override={NODE}", "--cluster-cidr=10.2.0.0/24",
                   "--conntrack-max-per-core=0", "--conntrack-tcp-timeout-established=0", "--conntrack-tcp-timeout-close-wait=0")
        run("ip", "route", "add", "10.1.0.0/24", "dev", "br0")  # so that the node reaches Services too
        self.start("kubelet", f"--kubeconfig={self.config}", f"--hostname-override={NODE}", f"--node-ip={ADDRESS}", f"--root-dir={self.path('kubelet')}",
                   "--config=" + self.write("kubelet.json", json.dumps({
                       "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
                       "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
                       "authorization": {"mode": "AlwaysAllow"}, "containerRuntimeEndpoint": f"unix://{SOCKET}",
                       "cgroupDriver": "cgroupfs", "cgroupRoot": f"/{self.group}", "failCgroupV1": False, "failSwapOn": False,
                       "clusterDNS": [ADDRESS], "clusterDomain": "cluster.local", "resolvConf": self.write("no-more-names", ""),
                       "evictionHard": {"memory.available": "50Mi"}, "imageGCHighThresholdPercent": 100})))
        for number in range(VOLUMES):
            self.volume(number)
        self.wait("the node is ready", lambda: self.kubectl("wait", "--for=condition=Ready", f"node/{NODE}", "--timeout=1s", check=False).returncode == 0)

    def containerd(self):
        os.mkdir(self.path("cni"))
        self.write("cni/pods.conflist", json.dumps({"cniVersion": "0.4.0", "name": "pods", "plugins": [
            {"type": "bridge", "bridge": "pods", "isGateway": True, "hairpinMode": True, "ipam": {
                "type": "host-local", "dataDir": self.path("addresses"), "ranges": [[{"subnet": "10.2.0.0/24"}]], "routes": [{"dst": "0.0.0.0/0"}]}}]}))
        with open("/proc/sys/net/bridge/bridge-nf-call-iptables", "w", encoding="utf-8") as file:
            file.write("1")  # services are found on the way from pod to pod, too
        config = self.write("containerd.toml", f"""version = 2
root = "{self.path('containerd')}"
state = "/run/containerd"
[grpc]
address = "{SOCKET}"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "docker.io/library/pause:test"
restrict_oom_score_adj = true
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "{PLUGINS}"
conf_dir = "{self.path('cni')}"
""")
        self.start("containerd", "--config", config)
        self.wait("containerd answers", lambda: run("ctr", "--address", SOCKET, "version", check=False).returncode == 0)
        run("ctr", "--address", SOCKET, "--namespace", "k8s.io", "images", "import", IMAGES)

    def volume(self, number):
        path = self.path(f"volume-{number}")
        os.mkdir(path)
        self.kubectl("apply", "-f", "-", stdin=json.dumps({
            "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": f"volume-{number}"}, "spec": {
                "capacity": {"storage": "5Gi"}, "accessModes": ["ReadWriteOnce"], "local": {"path": path}, "nodeAffinity": {"required": {
                    "nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [NODE]}]}]}}}}))

    def close(self):
        self.stop()
        for group in self.groups:
            for folder, _, _ in os.walk(group):
                with open(os.path.join(folder, "cgroup.procs"), encoding="utf-8") as file:
                    for process in file.read().split():
                        try:
                            os.kill(int(process), signal.SIGKILL)
                        except ProcessLookupError:
                            pass
        with open("/proc/mounts", encoding="utf-8") as file:
            mounts = [line.split()[1] for line in file if self.dir in line.split()[1]]
        for mount in reversed(mounts):
            run("umount", "--lazy", mount, check=False)
        super().close()
        remove_groups(self.groups)


def prepare_node():
    """Saves Weir's image, and the one of the process that holds each pod's network. Needs the network."""
    need_kubernetes("kube-scheduler", "kube-proxy", "kubelet", "helm", "containerd", "ctr", "iptables", "jq")
    expect(os.path.exists(os.path.join(PLUGINS, "bridge")), not_installed("containernetworking-plugins"))
    build_image()
    with Engine() as engine:
        engine.load()
        engine.docker("tag", IMAGE, f"weir:{VERSION}")
        pause = os.path.join(engine.dir, "pause")
        run("cc", "-static", "-x", "c", "-o", pause, "-", stdin="#include <unistd.h>\nint main(void) { for (;;) pause(); }\n")
        run("tar", "-C", engine.dir, "-cf", pause + ".tar", "pause")
        engine.docker("import", "--change", 'ENTRYPOINT ["/pause"]', pause + ".tar", "pause:test")
        engine.docker("save", "--output", IMAGES, f"weir:{VERSION}", "pause:test")
