"""Compares systems turn by turn, and says what limits each.

The order of the systems is reversed after each turn: A B, B A, A B. A drift of the machine's speed thus favours none, and
the ratio within a turn is steadier than either rate. The same build on a second cluster shows what is only noise."""
import os
import statistics

BUSY = 0.9


def limit_of(figures):
    """The generator has one thread. Where nothing is used up, the load waits for responses, or has a fixed rate."""
    shares = {"generator": figures["client_cores"], "disk": figures["disk_busy"],
              "cores": (figures["cores"] + figures["client_cores"] + figures["other_cores"] + figures["stolen_cores"]) / len(os.sched_getaffinity(0))}
    busiest = max(shares, key=shares.get)
    return busiest if shares[busiest] >= BUSY else "none"


def limits(rows):
    """All that were met, the commonest first."""
    met = [row["limit"] for row in rows if "limit" in row]
    return ", ".join(sorted(dict.fromkeys(met), key=met.count, reverse=True))


def ratios(rows, first, figure):
    """Of the turns in which both have the figure."""
    base = {row.get("turn"): row.get(figure) for row in first}
    return sorted(row[figure] / base[row["turn"]] for row in rows if figure in row and "turn" in row and base.get(row["turn"]))


def ratio_text(rows, first, figure):
    found = ratios(rows, first, figure)
    if len(found) < 2:
        return f"x{found[0]:.2f}" if found else ""
    return f"x{statistics.median(found):.2f} ({found[0]:.2f}-{found[-1]:.2f})"


def print_machine(rows):
    """How steady it was."""
    loaded = [row for row in rows if "calibration_ms" in row and "stolen_cores" in row]
    for figure, title in ("calibration_ms", "ms for a fixed calculation"), ("stolen_cores", "cores stolen"), ("other_cores", "cores for other work"):
        if values := sorted(row[figure] for row in loaded):
            print(f"{title}: {statistics.median(values):.2f} ({values[0]:.2f}-{values[-1]:.2f})")
