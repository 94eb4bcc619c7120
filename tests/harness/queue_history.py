"""What the clients of queues saw, and whether the promises of queues held in it.

A message is known by its key, which is unique and part of its body. Times are seconds of one monotonic clock; a call took effect
somewhere between its `begin` and its `end`, so a history is rejected only if no such order explains it."""
import collections
import dataclasses
import itertools
import math

CLOCKS_APART = 0.5  # the clocks of two brokers may differ by so much


@dataclasses.dataclass
class Send:
    """An acknowledged one."""
    queue: str
    key: str
    begin: float
    message_id: str = ""  # empty: not known, or it may have been stored twice
    delay: float = 0
    after: str = ""  # the key of the message before it in its FIFO group
    may_repeat: bool = False  # a client's retry in a standard queue whose layout changes


@dataclasses.dataclass
class Receipt:
    queue: str
    key: str
    begin: float
    end: float
    held_until: float  # at least: its visibility timeout, or the beginning of its release
    message_id: str = ""
    count: int = 1
    before: tuple = ()  # the keys before it in the same response
    delete_begin: float = math.inf
    delete_end: float = math.inf  # of a delete that succeeded


def of_one_message(send, receipts):
    if all(r.delete_begin == math.inf for r in receipts):
        yield "lost"
    if any(r.end < send.begin + send.delay - CLOCKS_APART for r in receipts):
        yield "early"
    if send.message_id and not send.may_repeat and any(r.queue == send.queue and r.message_id != send.message_id for r in receipts):
        yield "stored twice"
    for a, b in itertools.permutations(receipts, 2):
        if a.message_id != b.message_id and send.may_repeat:
            continue
        same_queue = a.queue == b.queue
        if same_queue and a.message_id != b.message_id:
            yield "stored twice"
        if a.end < b.held_until - CLOCKS_APART and b.end < a.held_until - CLOCKS_APART:
            yield "at two consumers"
        # A delete after the timeout may come when the message is a dead letter already.
        if a.delete_end < b.begin and (same_queue or a.delete_end < a.held_until - CLOCKS_APART):
            yield "back after its delete"
        if same_queue and (a.count == b.count or (a.end < b.begin and a.count > b.count)):
            yield "counted wrongly"


def overtakes(send, receipts, earlier):
    """Whether a FIFO message was received while the one before it, with the receipts `earlier`, was still in the queue."""
    may_be_dead = any(e.queue != send.queue for e in earlier)
    earlier = [e for e in earlier if e.queue == send.queue]
    for r in receipts:
        if r.queue == send.queue and send.after not in r.before:
            if any(r.end < e.begin for e in earlier) or not (may_be_dead or any(e.delete_begin < r.end for e in earlier)):
                return True
    return False


def violations(sends, receipts):
    """{what went wrong: [a description of each message]}, of a history at whose end all queues were empty."""
    by_key, found = collections.defaultdict(list), collections.defaultdict(list)
    for receipt in receipts:
        by_key[receipt.key].append(receipt)
    for key in by_key.keys() - {send.key for send in sends}:
        found["never sent"].append(key)
    for send in sends:
        for what in set(of_one_message(send, by_key[send.key])):
            found[what].append(f"{send} {by_key[send.key]}")
        if send.after and overtakes(send, by_key[send.key], by_key[send.after]):
            found["out of order"].append(f"{send} {by_key[send.key]} after {by_key[send.after]}")
    return dict(found)


def unnoticed():
    """The kinds of violation that the checker fails to find, alone, in a history made to have them."""
    def receipt(key, at, deleted=None, **more):
        done = {} if deleted is None else {"delete_begin": deleted, "delete_end": deleted + 1}
        return Receipt("q", key, at, at + 1, at + 10, **done, **more)

    a = Send("q", "a", 0)
    histories = {
        "lost": ([a], [receipt("a", 1)]),
        "never sent": ([], [receipt("a", 1, 2)]),
        "early": ([Send("q", "a", 0, delay=5)], [receipt("a", 1, 2)]),
        "stored twice": ([Send("q", "a", 0, "one")], [receipt("a", 1, 2, message_id="two")]),
        "at two consumers": ([a], [receipt("a", 1), receipt("a", 5, 6, count=2)]),
        "back after its delete": ([a], [receipt("a", 1, 2), receipt("a", 20, count=2)]),
        "counted wrongly": ([a], [receipt("a", 1), receipt("a", 20, 21)]),
        "out of order": ([a, Send("q", "b", 0, after="a")], [receipt("a", 1, 8), receipt("b", 3, 4)]),
    }
    return [what for what, history in histories.items() if list(violations(*history)) != [what]]
