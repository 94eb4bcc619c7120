"""`python -m weir`, for when pip's scripts are not in PATH."""
from . import run_weir

run_weir()
