"""What tests of real processes share. See README.md."""
from .base import Failed, expect, patient, wait_for, wait_until
from .clients import ACCOUNT, Administrator, Caller, error_of, policy, unique
from .cluster import Cluster
from .retries import attempt
from .subscriber import Subscriber

__all__ = ["ACCOUNT", "Administrator", "Caller", "Cluster", "Failed", "Subscriber", "attempt", "error_of", "expect", "patient", "policy",
           "unique", "wait_for", "wait_until"]
