"""The parts of tests/bench/run: a module for each system, the workloads, and their report."""
