"""Tables and charts of measurements. A measurement has "workload", "value", "system", "guarantee", "tls", and its figures or "error"."""
import collections
import importlib
import statistics
import subprocess
import sys

import peers
from cluster import VENV

from . import pairs
from .workloads import RECORD_BYTES, SMALL_RECORD_BYTES, WORKLOADS

MATPLOTLIB_VERSION = "3.9.4"
MATPLOTLIB = peers.TOOLS / f"matplotlib-{MATPLOTLIB_VERSION}"
COLORS = {"Weir": "#096B7F", "Kafka": "#7A4CC2", "RabbitMQ": "#C2610C", "JetStream": "#3B66C4", "reference log": "#74858F"}
# Each column has one or two figures: the workload, the value of its parameter, and the figure's name.
HEADLINE = {
    "records/s of 1 KiB": [("sustained", RECORD_BYTES, "records_per_s")],
    "of 100 bytes": [("sustained", SMALL_RECORD_BYTES, "records_per_s")],
    "bytes to disk per byte: 1 KiB; 100": [("sustained", size, "written_per_byte") for size in (RECORD_BYTES, SMALL_RECORD_BYTES)],
    "CPU s per million of 1 KiB": [("sustained", RECORD_BYTES, "cpu_s_per_million")],
    "one producer, ms: p50; p99": [("single", None, "p50_ms"), ("single", None, "p99_ms")],
    "backlog, records/s": [("backlog", None, "records_per_s")],
}


def install():
    if not MATPLOTLIB.exists():
        subprocess.run([f"{VENV}/bin/python", "-m", "pip", "install", "--quiet", "--target", MATPLOTLIB, f"matplotlib=={MATPLOTLIB_VERSION}"], check=True)


def grouped(rows, key):
    groups = collections.defaultdict(list)
    for row in rows:
        if "error" not in row:
            groups[row[key]].append(row)
    return groups


def median(rows, figure):
    return statistics.median(row[figure] for row in rows)


def number(value):
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def summary(row):
    return ", ".join(f"{figure} {number(row[figure])}" for figure in WORKLOADS[row["workload"]][1])


def print_table(title, figures, systems, over):
    print(f"\n{title:26}{'limit':18}" + "".join(f"{figure:48}" for figure in figures).rstrip())
    first = systems.get(over) or next(iter(systems.values()))
    for system, rows in systems.items():
        line = f"  {system:24}{pairs.limits(rows):17} "
        for figure in figures:
            values = sorted(row[figure] for row in rows)
            ratio = pairs.ratio_text(rows, first, figure) if rows is not first else ""
            line += f"{number(median(rows, figure))} ({number(values[0])}-{number(values[-1])}) {ratio} ".ljust(48)
        print(line.rstrip())


def print_tables(rows, over):
    """Each cell has the median and the range, and then those of the ratios in the same turn: to the system `over`, or else to the first."""
    for workload, of_workload in grouped(rows, "workload").items():
        for value, of_value in grouped(of_workload, "value").items():
            print_table(f"{workload} {value or ''}", WORKLOADS[workload][1], grouped(of_value, "system"), over)
    print()
    pairs.print_machine(rows)


def headline_cell(rows, figures):
    texts = []
    for workload, value, figure in figures:
        turns = [row for row in rows if (row["workload"], row["value"]) == (workload, value)]
        texts.append(number(float(f"{median(turns, figure):.3g}")) if turns else "-")
    return "; ".join(texts)


def print_headline(rows):
    """The medians as a Markdown table."""
    titles = ["an acknowledged record is", "TLS", *HEADLINE]
    print(f"\n| | {' | '.join(titles)} |\n|---|{'---|' * len(titles)}")
    for system, own in grouped(rows, "system").items():
        cells = [system, own[0]["guarantee"], "yes" if own[0]["tls"] else "no", *(headline_cell(own, figures) for figures in HEADLINE.values())]
        print(f"| {' | '.join(cells)} |")


def draw_lines(axes, rows, x, y):
    for system, of_system in grouped(rows, "system").items():
        points = grouped(of_system, "value").values()
        axes.plot([median(point, x) for point in points], [median(point, y) for point in points], "o--" if "synced" in system else "o-",
                  color=COLORS.get(system.split(",")[0]), linewidth=2.5 if system == "Weir" else 1.3, markersize=4, label=system)
    axes.set_xscale("log")
    axes.xaxis.set_major_formatter("{x:,.0f}")
    axes.grid(color="#DCE3E7")
    axes.legend(frameon=False, loc="upper left", bbox_to_anchor=(1, 1))


def draw_latency(axes, rows):
    draw_lines(axes, rows, "records_per_s", "p99_ms")
    axes.set(yscale="log", xlabel="records delivered per second", ylabel="p99 from producer to consumer, ms")
    axes.yaxis.set_major_formatter("{x:,g}")


def draw_shards(axes, rows):
    draw_lines(axes, rows, "value", "idle_cores")
    axes.set(ylim=0, xlabel="shards", ylabel="CPU cores of an idle cluster")


def draw_cpu(axes, rows):
    costs = sorted(((median(of_system, "cpu_s_per_million"), system) for system, of_system in grouped(rows, "system").items()), reverse=True)
    for cost, system in costs:
        axes.bar_label(axes.barh(system, cost, color=COLORS.get(system.split(",")[0], "#74858F")), fmt="%.1f", padding=4)
    axes.set(xlabel="CPU seconds of all servers per million records written")


def draw_charts(rows, folder):
    sys.path.insert(0, str(MATPLOTLIB))
    pyplot = importlib.import_module("matplotlib.pyplot")
    pyplot.rcParams.update({"svg.fonttype": "none", "svg.hashsalt": "weir", "axes.spines.top": False, "axes.spines.right": False})
    workloads = grouped(rows, "workload")
    for workload, name, draw in (("ramp", "latency", draw_latency), ("saturation", "cpu", draw_cpu), ("shards", "shards", draw_shards)):
        if workload in workloads:
            figure, axes = pyplot.subplots(figsize=(8, 3.6), layout="constrained")
            draw(axes, workloads[workload])
            figure.savefig(folder / f"bench-{name}.svg", metadata={"Date": None, "Creator": None})
