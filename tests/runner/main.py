"""The command line of tests/run, which has the help text and makes sure that Python is installed.

Exits with 0 if the run passed, 1 if it failed, 2 if the command line or tests/steps is wrong, and 130 if it was interrupted."""
import argparse
import signal
import sys
import time
from pathlib import Path

import selection
import table
from execution import Execution
from report import Report, print_list

TREE = Path(__file__).resolve().parents[2]


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/run", usage="tests/run [OPTION...] (try --help)", add_help=False, allow_abbrev=False)
    tiers = parser.add_mutually_exclusive_group()
    for tier in ("quick", "ci", "full"):
        tiers.add_argument(f"--{tier}", dest="tier", action="store_const", const=tier)
    tiers.add_argument("--changed", nargs="?", const="")
    parser.add_argument("--only")
    parser.add_argument("--repeat", type=int, default=1)
    parser.add_argument("--one-lane", action="store_true")
    parser.add_argument("--list", action="store_true")
    parser.add_argument("--seconds-before", type=int, default=0)  # spent on installing Python
    options = parser.parse_args()
    if options.only == "":
        parser.error("--only needs a pattern")
    if options.repeat < 1:
        parser.error("--repeat needs a number from 1")
    return options


def selected_steps(options: argparse.Namespace) -> list[table.Step]:
    steps = table.load(TREE)
    if options.changed is None:
        return selection.select(steps, options.tier, options.only)
    return selection.select(steps, "default", options.only, selection.changed_files(TREE, options.changed))


def run(steps: list[table.Step], options: argparse.Namespace) -> int:
    begin = time.monotonic() - options.seconds_before
    report = Report(TREE / "build/test-logs/results")
    execution = Execution(TREE, report.add, options.one_lane, default_may_skip=options.tier == "full")

    def on_signal(*_: object) -> None:
        execution.interrupted = True

    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) != signal.SIG_IGN:  # as under nohup
            signal.signal(number, on_signal)
    execution.run([step for step in steps if step.prepares])
    for repetition in range(1, options.repeat + 1):
        execution.run([step for step in steps if not step.prepares], f".{repetition}" if options.repeat > 1 else "")
    passed = report.finish(time.monotonic() - begin, execution.interrupted)
    return 130 if execution.interrupted else 0 if passed else 1


def main() -> int:
    options = parse_arguments()
    try:
        steps = selected_steps(options)
    except table.UsageError as problem:
        print(problem, file=sys.stderr)
        return 2
    if options.list:
        signal.signal(signal.SIGPIPE, signal.SIG_DFL)
        print_list(steps)
        return 0
    return run(steps, options)


if __name__ == "__main__":
    sys.exit(main())
