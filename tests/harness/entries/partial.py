"""Stores, subscribers and functions that fail: for all requests, for some, or for one worker."""
import contextlib
import random

from ..base import wait_for
from ..network import address

ENDPOINTS = "subscriber", "stream-function", "queue-function", "topic-function"


@contextlib.contextmanager
def _failing(s, servers, applies=lambda request: True, status=503):
    """Yields the list of the requests that have failed."""
    def on_request(request):
        if applies(request):
            failed.append(request)
            return status
        return None
    failed = []
    s.failures.update(dict.fromkeys(servers, on_request))
    yield failed
    s.failures.clear()


def _sometimes(s, servers, on_failure=lambda request: None):
    def applies(request):
        if fails := rng.random() < 0.2:
            on_failure(request)
        return fails
    rng = random.Random(s.rng.random())
    with _failing(s, servers, applies) as failed:
        wait_for("ten requests fail", 120, lambda: len(failed) >= 10)
        s.goes_on()


def _for_each_worker(s, servers, kind):
    """The other worker could do the work."""
    for worker in s.site.names_of(kind):
        with _failing(s, servers, lambda request, worker=worker: request.sender == address(worker)):
            s.goes_on()
        s.settle()


def destinations_down(s):
    with _failing(s, ["store", *ENDPOINTS]):
        s.stands_still("archive", "archived", "delivery", *ENDPOINTS)


def store_denies_one_bucket(s):
    with _failing(s, ["store"], lambda request: request.method == "PUT" and request.path.startswith("/lake/"), 403):
        s.stands_still("delivery")


def store_fails_after_writing(s):
    _sometimes(s, ["store"], s.store.respond)


def store_fails_for_one_archivist(s):
    _for_each_worker(s, ["store"], "archivist")


def store_fails_for_one_delivery_worker(s):
    _for_each_worker(s, ["store"], "delivery")


def endpoints_fail_some_requests(s):
    _sometimes(s, ENDPOINTS)


def endpoints_fail_for_one_worker(s):
    """Nothing promises that the work moves, but health must name what stands still."""
    for worker in s.site.names_of("delivery"):
        with _failing(s, ENDPOINTS, lambda request, worker=worker: request.sender == address(worker)):
            s.is_reported(*ENDPOINTS, unless_moving=True)
        s.settle()


def subscriber_rejects_messages(s):
    """docs/using/topics.md: a message is kept after a 404."""
    with _failing(s, ["subscriber"], status=404):
        s.stands_still("subscriber")
    s.goes_on()


def consumer_down(s):
    s.paused.add("consumer")
    s.restart_clients()
    s.stands_still("consumer")
    s.paused.clear()
