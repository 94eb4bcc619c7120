"""The network, the page cache, and the kernel's counters for processes and for the disk that holds the temporary directory."""
import contextlib
import hashlib
import os
import subprocess
import tempfile
import threading
import time
from pathlib import Path

from cluster import alone
from meter import cpu_seconds


def enter_own_network():
    """In it, all systems get the congestion control that Weir asks for: bbr, a common default, paces even loopback."""
    network = os.readlink("/proc/self/ns/net")
    outer = os.environ.setdefault("WEIR_BENCH_OUTER_NETWORK", network)
    alone()
    route = "PATH=$PATH:/usr/sbin:/sbin ip route replace local 127.0.0.1 dev lo table local congctl cubic"
    if network == outer or subprocess.run(["sh", "-c", route], check=False).returncode != 0:
        print("note: the other systems use this machine's default congestion control", flush=True)


def disk_counters():
    """Zeros where the directory is on no block device."""
    device = os.stat(tempfile.gettempdir()).st_dev
    path = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    fields = [int(field) for field in path.read_text().split()] if path.exists() else [0] * 17
    return {"read_bytes": fields[2] * 512, "writes": fields[4], "written_bytes": fields[6] * 512, "disk_busy": fields[9] / 1000, "flushes": fields[15]}


def run_queue_seconds(pid):
    """How long the main thread has been ready to run while all cores were taken."""
    return int(Path(f"/proc/{pid}/schedstat").read_text().split()[1]) / 1e9


def exact_cpu_seconds(pid: int) -> float:
    """By the clock of clock_getcpuclockid(3). /proc counts in ticks of 10 ms, and a read of a backlog takes only a few dozen."""
    return time.clock_gettime(~pid << 3 | 2)


def sum_over(items, measure):
    total = 0
    for item in items:
        with contextlib.suppress(OSError):  # it was killed, or deleted
            total += measure(item)
    return total


def jit_seconds(pids):
    """CPU time of the compilers of JVMs. While it grows, they are not warm."""
    threads = (f"{pid}/task/{thread.name}" for pid in pids for thread in Path(f"/proc/{pid}/task").glob("*"))
    return sum_over(threads, lambda thread: cpu_seconds(thread) if "Compiler" in Path(f"/proc/{thread}/comm").read_text() else 0)


def counters(servers=(), clients=()):
    user, nice, system, _, _, irq, softirq, steal = map(int, Path("/proc/stat").read_text().split()[1:9])
    return {"seconds": time.monotonic(), "all_cpu": (user + nice + system + irq + softirq) / os.sysconf("SC_CLK_TCK"),
            "stolen_cpu": steal / os.sysconf("SC_CLK_TCK"), "server_cpu": sum_over(servers, exact_cpu_seconds),
            "client_cpu": sum_over(clients, cpu_seconds), "run_queue": sum_over(servers, run_queue_seconds), **disk_counters()}


def calibration_ms():
    """The CPU time of a fixed calculation, which follows the speed that the host gives this machine."""
    data, began = bytes(2**22), time.thread_time()
    hashlib.sha512(data).digest()
    return 1000 * (time.thread_time() - began)


def since(before, servers=(), clients=()):
    return {name: value - before[name] for name, value in counters(servers, clients).items()}


def resident_mb(pids):
    return sum_over(pids, lambda pid: int(Path(f"/proc/{pid}/statm").read_text().split()[1])) * os.sysconf("SC_PAGE_SIZE") / 1e6


def settle(seconds):
    """Waits at most so long until what earlier measurements have left is done: writeback, deletions."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        os.sync()
        before = counters()
        time.sleep(0.3)
        used = since(before)
        if used["all_cpu"] < 0.35 * used["seconds"] and used["disk_busy"] < 0.2 * used["seconds"]:
            return


@contextlib.contextmanager
def writing_back():
    """Writes the page cache to disk in the background. By itself, the kernel begins only when a tenth of the memory is dirty."""
    def write():
        due = 0
        while not done.wait(due - time.monotonic()):
            due = time.monotonic() + 0.5
            os.sync()

    done, writer = threading.Event(), threading.Thread(target=write)
    os.sync()
    writer.start()
    try:
        yield
    finally:
        done.set()
        writer.join()


def stored_bytes(folder):
    paths = (Path(parent, name) for parent, _, names in os.walk(folder) for name in names)
    return sum_over(paths, lambda path: path.stat().st_blocks * 512)


def evict(folder):
    """Drops a folder's files from the page cache. Those of a deleted stream may vanish meanwhile."""
    for path in (Path(parent, name) for parent, _, names in os.walk(folder) for name in names):
        with contextlib.suppress(OSError), open(path, "rb") as file:
            os.fdatasync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
