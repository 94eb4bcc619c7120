"""The rows of tests/bench/breadth. A subject has world(bin_dir, rounds), and FUNCTIONS, which yield rows for (world, records)."""
from . import archive, commands, deliveries, rejected, sql, storage, suites

SUBJECTS = {module.__name__.rpartition(".")[2]: module for module in (suites, sql, deliveries, rejected, storage, archive, commands)}
