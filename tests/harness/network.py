"""A network namespace for each process, behind a bridge in the test's own namespace ("hub"), and faults of the links between them."""
import ctypes
import os
import signal
import subprocess

from .base import expect, wait_until

HUB = "10.77.0.1"
FIRST_ADDRESS = {"broker": 10, "controller": 50, "delivery": 70, "analyst": 80, "archivist": 90}
NOBODY = "02:00:00:00:00:01"  # a frame for this address is dropped by everyone


def die_with_parent():
    ctypes.CDLL(None, use_errno=True).prctl(1, signal.SIGKILL)  # PR_SET_PDEATHSIG


def ip(*arguments, inside=None):
    prefix = ["nsenter", f"--net=/proc/{inside}/ns/net"] if inside else []
    result = subprocess.run([*prefix, "ip", *arguments], capture_output=True, text=True)
    expect(result.returncode == 0, f"ip {' '.join(arguments)}: {result.stderr}")


def number(name):
    return int(name.rsplit("-", 1)[1])


def kind_of(name):
    return name.rsplit("-", 1)[0]


def name_of(who):
    return f"broker-{who}" if isinstance(who, int) else who


def address(who):
    """Of a process, a broker's number, or HUB."""
    return HUB if who == HUB else f"10.77.0.{FIRST_ADDRESS[kind_of(name_of(who))] + number(name_of(who))}"


def run(*command, check=True):
    result = subprocess.run(command, capture_output=True, text=True)
    expect(not check or result.returncode == 0, f"{' '.join(command)}: {result.stderr}")
    return result


class Network:
    """A namespace for each name, held by a sleeping process. With `base_port`, weir-local's ports on the hub's loopback lead there."""

    def __init__(self, names, base_port=None):
        self.holders, self.cuts, self.base_port = {}, set(), base_port
        try:
            self.make(map(name_of, names))
        except BaseException:
            self.close()
            raise

    def make(self, names):
        ip("link", "set", "lo", "up")
        ip("link", "add", "hub", "type", "bridge", "forward_delay", "0")
        ip("addr", "add", HUB + "/24", "dev", "hub")
        ip("link", "set", "hub", "up")
        with open("/proc/sys/net/ipv4/conf/all/route_localnet", "w", encoding="ascii") as file:
            file.write("1")
        run("iptables", "-w", "-t", "nat", "-A", "POSTROUTING", "-s", "127.0.0.1", "-o", "hub", "-j", "SNAT", "--to", HUB)
        for name in names:
            self.add(name)

    def add(self, name):
        own = os.readlink("/proc/self/ns/net")
        holder = subprocess.Popen(["unshare", "--net", "sleep", "infinity"], preexec_fn=die_with_parent)
        self.holders[name] = holder
        wait_until(lambda: os.readlink(f"/proc/{holder.pid}/ns/net") != own, 20, "no network namespace can be made", every=0.01)
        device = self.device(name)
        ip("link", "add", device, "type", "veth", "peer", "name", "eth0", "netns", str(holder.pid))
        ip("link", "set", device, "master", "hub", "up")
        ip("link", "set", "lo", "up", inside=holder.pid)
        ip("addr", "add", address(name) + "/24", "dev", "eth0", inside=holder.pid)
        ip("link", "set", "eth0", "up", inside=holder.pid)
        for offset in {"controller": (0,), "broker": (10, 20, 30, 60)}.get(kind_of(name), ()) if self.base_port else ():
            port = self.base_port + offset + number(name)
            run("iptables", "-w", "-t", "nat", "-A", "OUTPUT", "-p", "tcp", "-d", "127.0.0.1", "--dport", str(port),
                "-j", "DNAT", "--to", f"{address(name)}:{port}")

    @staticmethod
    def device(name):
        return name[:2] + str(number(name))

    def inside(self, name):
        return ["nsenter", f"--net=/proc/{self.holders[name].pid}/ns/net"]

    def rules(self, name, *rule):
        run(*self.inside(name), "iptables", "-w", *rule)

    def drop(self, sender, receiver):
        """What SENDER (a name) says to RECEIVER (a name, or an address) is lost without a word."""
        self.rules(sender, "-A", "OUTPUT", "-d", receiver if receiver[0].isdigit() else address(receiver), "-j", "DROP")

    def deafen(self, receiver, sender):
        self.rules(receiver, "-A", "INPUT", "-s", sender if sender[0].isdigit() else address(sender), "-j", "DROP")

    def split(self, some, others):
        for one in some:
            for other in others:
                self.drop(one, other)
                self.deafen(one, other)

    def isolate(self, name):
        for chain in ("INPUT", "OUTPUT"):
            self.rules(name, "-A", chain, "!", "-i" if chain == "INPUT" else "-o", "lo", "-j", "DROP")

    def lose(self, name, share):
        for chain in ("INPUT", "OUTPUT"):
            self.rules(name, "-A", chain, "!", "-i" if chain == "INPUT" else "-o", "lo", "-m", "statistic", "--mode",
                       "random", "--probability", str(share), "-j", "DROP")

    def queue(self, name):
        self.rules(name, "-A", "INPUT", "!", "-i", "lo", "-j", "NFQUEUE", "--queue-num", "7", "--queue-bypass")

    def neighbour(self, verb, sender, receiver, *more):
        device, inside = ("hub", None) if sender == HUB else ("eth0", self.holders[name_of(sender)].pid)
        ip("neigh", verb, address(receiver), "dev", device, *more, inside=inside)

    def cut(self, sender, receiver):
        """As drop(), but the frames leave the sender, which may be HUB."""
        self.neighbour("replace", sender, receiver, "lladdr", NOBODY, "nud", "permanent")
        self.cuts.add((sender, receiver))

    def heal(self, check=True):
        while self.cuts:
            self.neighbour("del", *self.cuts.pop())
        for name in self.holders:
            run(*self.inside(name), "iptables", "-w", "-F", check=check)

    def close(self):
        for name, holder in self.holders.items():
            run("ip", "link", "del", self.device(name), check=False)  # the kernel would take its time, and the next one has the name
            holder.kill()
            holder.wait()
        run("ip", "link", "del", "hub", check=False)
        run("iptables", "-w", "-t", "nat", "-F", check=False)
