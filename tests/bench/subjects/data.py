"""Untidy data: optional and nested fields, text outside ASCII, skewed keys and varying sizes. It is the same in every run."""
import csv
import datetime
import functools
import io
import json
import random

from harness.registry import avro

PHRASES = ("Paket beschädigt", "porte fermée", "não estava em casa", "zásilka čeká", "再配達を希望", "ключ у соседа", "left with \"Bob\"", "ring twice",
           "gate code 4711", "👍", "line one\nline two", "C:\\scans\\label", "no lift", "çok teşekkürler")
DEPOTS = "Köln", "Zürich", "Kraków", "Malmö", "Córdoba", "大阪", "Leeds", "Lyon", "Porto", "Gent", "Brno", "Oslo"
STEPS = "accepted", "sorted", "loaded", "delivered", "returned"
FIRST_TIME = datetime.datetime(2026, 5, 4)


def skewed(r, count):
    """A number below `count`. A tenth of them get half of the draws."""
    return int(count * r.random() ** 3.3)


def scan(r, number, count):
    customer = skewed(r, count // 2)
    row = {"id": number, "customer": f"c{customer}", "step": STEPS[skewed(r, len(STEPS))], "depot": DEPOTS[skewed(r, len(DEPOTS))],
           "seen": (FIRST_TIME + datetime.timedelta(seconds=number, milliseconds=r.randrange(9000))).isoformat(" ", "milliseconds"),
           "grams": r.randrange(20, 30000), "fee": r.choice((5, 7.5, r.randrange(100, 9000) / 100)), "label": f"{r.getrandbits(96):024x}",
           "sender": {"name": f"Händler {customer % 977}", "rating": r.randrange(50) / 10},
           "route": [{"hub": r.choice(DEPOTS), "minutes": r.randrange(900), "van": f"V-{r.randrange(4000)}"} for _ in range(1 + skewed(r, 12))]}
    if r.random() < 0.8:
        row["address"] = {"country": r.choice(("DE", "PL", "SE", "JP")), "street": f"Große Gasse {customer % 300}",
                          "place": {"lat": round(r.uniform(-80, 80), 5), "lon": round(r.uniform(-170, 170), 5)}}
    if r.random() < 0.6:
        row["remark"] = ", ".join(r.choices(PHRASES, k=1 + skewed(r, 30 if number % 200 else 900)))
    if r.random() < 0.3:
        row["insured"] = r.choice((True, False, None))
    return row | {f"option_{n}": r.randrange(100) for n in range(12) if r.random() < 0.2}


@functools.cache
def scans(count):
    """The scans of parcels, of 0.3 to 15 KB, and 0.65 KB on average."""
    r = random.Random(count)
    return [scan(r, number, count) for number in range(count)]


def readings(count, sensors, present):
    """Flat rows, in which `present` of so many sensors have a value."""
    r = random.Random(sensors)
    names = [f"{('oil', 'air', 'belt', 'motor', 'tank')[n % 5]}_{n // 5}_{('temp', 'state', 'rate')[n % 3]}" for n in range(sensors)]
    return [{"id": number} | {names[n]: r.choice(DEPOTS) if n % 3 == 1 else r.randrange(9000) for n in sorted(r.sample(range(sensors), present))}
            for number in range(count)]


def lines(rows):
    return [json.dumps(row, ensure_ascii=False, separators=(",", ":")).encode() for row in rows]


@functools.cache
def scan_lines(count):
    return lines(scans(count))


def keyed_scans(count):
    return [(row["customer"], line) for row, line in zip(scans(count), scan_lines(count), strict=True)]


def table(count):
    """The flat fields of the scans, as CSV that Windows-1250 can hold."""
    out = io.StringIO()
    writer = csv.DictWriter(out, ("id", "customer", "step", "depot", "seen", "grams", "fee", "label", "remark"), extrasaction="ignore")
    writer.writeheader()
    writer.writerows(scans(count))
    return out.getvalue().encode("cp1250", "replace").decode("cp1250")


# ---- versions of a schema ----

VERSIONS = 8


def avro_records(registry, count, versions):
    """The scans, by the last `versions` of a schema in turn. Each version adds a field, and the fifth renames one."""
    import fastavro

    def schema(version):
        leg = {"type": "record", "name": "Leg", "fields": [{"name": "hub", "type": "string"}, {"name": "minutes", "type": "int"}]}
        return {"type": "record", "name": "Scan", "fields": [
            {"name": "id", "type": "long"}, {"name": "customer", "type": "string"}, {"name": "depot", "type": "string"},
            {"name": "weight", "type": "long", "aliases": ["grams"]} if version >= 4 else {"name": "grams", "type": "int"},
            {"name": "remark", "type": ["null", "string"], "default": None}, {"name": "route", "type": {"type": "array", "items": leg}},
            *({"name": f"option_{n}", "type": "int", "default": 0} for n in range(version))]}

    known = [(registry.add(schema(version)), fastavro.parse_schema(schema(version))) for version in range(VERSIONS - versions, VERSIONS)]
    for row in scans(count):
        (header, parsed), out = known[-1 - row["id"] % versions], io.BytesIO()
        fastavro.schemaless_writer(out, parsed, row | {"weight": row["grams"]})
        yield header + out.getvalue()


def protobuf_records(registry, count, versions):
    """The same in Protobuf."""
    def schema(version):
        options = "".join(f"int32 option_{n} = {7 + n}; " for n in range(version))
        return (f'syntax = "proto3"; message Scan {{ int64 id = 1; string customer = 2; string depot = 3; int64 {"weight" if version >= 4 else "grams"} = 4; '
                f"optional string remark = 5; repeated Leg route = 6; {options}}} message Leg {{ string hub = 1; int32 minutes = 2; }}")

    def varint(number):
        return avro(number >> 1 ^ -(number & 1))

    def message(*fields):
        """Pairs of a field's number and its value."""
        def field(number, value):
            data = value.encode() if isinstance(value, str) else value
            return varint(number << 3) + varint(data) if isinstance(data, int) else varint(number << 3 | 2) + varint(len(data)) + data
        return b"".join(field(number, value) for number, value in fields if value is not None)

    known = [(registry.add(schema(version), "PROTOBUF"), version) for version in range(VERSIONS - versions, VERSIONS)]
    for row in scans(count):
        header, version = known[-1 - row["id"] % versions]
        yield header + b"\0" + message(*enumerate(map(row.get, ("id", "customer", "depot", "grams", "remark")), 1),
                                       *((6, message((1, leg["hub"]), (2, leg["minutes"]))) for leg in row["route"]),
                                       *((7 + n, row.get(f"option_{n}")) for n in range(version)))
