"""What the benchmarks of workers share. Importing it makes the modules of tests/integration known."""
import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "integration"))
from cluster import Cluster, arguments_of, run_all  # noqa: E402
from kinesis_api import with_boto3  # noqa: E402
from maven import OPENED, Program, install  # noqa: E402

Cluster.journal_file_bytes = None
NO_LIMITS = [f"limit-{name}=0" for name in ("write-bytes", "write-records", "read-bytes", "read-calls")]


def cpu_seconds(pid):
    with open(f"/proc/{pid}/stat", encoding="utf-8") as stat:
        fields = stat.read().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def peak_mib(pid):
    with open(f"/proc/{pid}/status", encoding="utf-8") as status:
        return next(int(line.split()[1]) for line in status if line.startswith("VmHWM")) // 1024


def percentiles(seconds):
    seconds = sorted(seconds)
    return f"p50 {1000 * seconds[len(seconds) // 2]:.1f} ms, p99 {1000 * seconds[len(seconds) * 99 // 100]:.1f} ms"


def flink(cluster, *words):
    """With Java's optimising compiler, which tests do without."""
    return Program(cluster, "peer", "Peer", *words, settings=[*OPENED, "-XX:TieredStopAtLevel=4"])


def flink_jobs(cluster, count, *words):
    """CPU seconds of each job, and the most memory."""
    peer = flink(cluster, *words)
    try:
        peer.wait("Flink's jobs have ended", lambda: sum(line[:1] == ["job"] for line in peer.said) == count, seconds=900)
        return [float(line[1]) for line in peer.said if line[:1] == ["job"]], peak_mib(peer.process.pid)
    finally:
        peer.kill()


def main(text, workloads, prepare=lambda: None):
    """Runs those that --only names, or all, in a network that has only loopback. prepare() downloads, and returns what is missing."""
    options = arguments_of(text, "--only", "--rounds")
    options.rounds = int(options.rounds or 3)
    missing = None if os.environ.get("WEIR_TEST_ALONE") else prepare() or install(
        "peer", os.path.join(HERE, "java", "Peer.java"), os.path.join(HERE, "java", "flink.xml"))
    sys.exit(missing or with_boto3() or run_all([(one.__name__, lambda one=one: one(options)) for one in workloads
                                                 if not options.only or one.__name__ in options.only.split(",")]))
