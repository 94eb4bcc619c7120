"""The events and queries of the Nexmark benchmark: people register at an auction site, open auctions and bid.

Of 50 events, 1 is a person, 3 are auctions and 46 are bids. Half of the bids go to one popular auction and three quarters
come from one busy bidder; both change every hundred. Some refer to an auction or a person that is yet to come.

usage: tests/analytics/nexmark_events.py COUNT      prints records for `weir sql replay`"""
import datetime
import json
import pathlib
import random
import re
import sys
from typing import NamedTuple

FOLDER = pathlib.Path(__file__).parent / "nexmark"
INPUTS = (FOLDER / "inputs.sql").read_text(encoding="utf-8")
LABELS = "".join(f"{key},label {key}\n" for key in range(10000))
BEGIN = datetime.datetime(2026, 3, 1, 23, 59)  # so that there are two days
FIRST_ID = 1000


class Query(NamedTuple):
    name: str
    declarations: str
    select: str
    key: list[str]  # of updates; empty: rows are only added


def queries() -> list[Query]:
    found = []
    for name, title, text in re.findall(r"^-- (q\d+):([^\n]*)\n(.*?);$(?!\n\w)", (FOLDER / "queries.sql").read_text(encoding="utf-8"), re.M | re.S):
        declarations, mark, select = text.rpartition(";")
        found.append(Query(name, declarations + mark, select, title.partition("key:")[2].split()))
    return found


def stamp(ms: int) -> str:
    return (BEGIN + datetime.timedelta(milliseconds=ms)).isoformat(" ", "milliseconds")


class Site:
    def __init__(self, seed: int):
        self.rng, self.people, self.auctions = random.Random(seed), 0, 0

    def text(self, length: int) -> str:
        return self.rng.randbytes(length // 2).hex()

    def price(self) -> int:
        return round(100 * 10 ** (6 * self.rng.random()))

    def recent(self, count: int, among: int, popular: float) -> int:
        if self.rng.random() < popular:
            return FIRST_ID + (count - 1) // 100 * 100
        return FIRST_ID + self.rng.randrange(max(0, count - among), count + 10)

    def person(self) -> dict:
        self.people += 1
        return {"id": FIRST_ID + self.people - 1, "name": self.text(12), "emailAddress": self.text(8) + "@example.com", "creditCard": self.text(16),
                "city": self.text(8), "state": self.rng.choice(["AZ", "CA", "ID", "OR", "WA", "WY"]), "extra": self.text(130)}

    def auction(self, expires_ms: int) -> dict:
        self.auctions += 1
        initial = self.price()
        return {"id": FIRST_ID + self.auctions - 1, "itemName": self.text(20), "description": self.text(100), "initialBid": initial,
                "reserve": initial + self.price(), "expires": stamp(expires_ms), "seller": self.recent(self.people, 1000, 0.75),
                "category": self.rng.randrange(10, 15), "extra": self.text(330)}

    def bid(self) -> dict:
        number = self.rng.randrange(10000)
        channel = self.rng.choice(["Web", "App", "Mail", "Phone"]) if self.rng.random() < 0.5 else f"partner-{number}"
        url = f"https://shop.example/{self.text(4)}/{self.text(4)}/{self.text(4)}/item?query=1" + f"&channel_id={number}" * (number % 10 > 0)
        return {"auction": self.recent(self.auctions, 100, 0.5), "bidder": self.recent(self.people, 1000, 0.75), "price": self.price(),
                "channel": channel, "url": url, "extra": self.text(68)}


def events(count: int, per_second: int = 10000, disorder_ms: int = 0, seed: int = 1):
    """Pairs of a time of arrival and an event, whose own time is up to `disorder_ms` earlier."""
    site = Site(seed)
    for number in range(count):
        arrival = number * 1000 // per_second
        ms = arrival - site.rng.randint(0, disorder_ms)
        if number % 50 == 0:
            event = {"kind": 0, "dateTime": stamp(ms), "person": site.person()}
        elif number % 50 <= 3:  # about a hundred are open at a time
            event = {"kind": 1, "dateTime": stamp(ms), "auction": site.auction(ms + site.rng.randrange(3333000 // per_second))}
        else:
            event = {"kind": 2, "dateTime": stamp(ms), "bid": site.bid()}
        yield stamp(arrival), event


def compact(value: dict) -> str:
    return json.dumps(value, separators=(",", ":")) + "\n"


if __name__ == "__main__":
    sys.stdout.writelines(compact({"at": at, "data": event}) for at, event in events(int(sys.argv[1])))
