"""Untidy records, and random questions about them that Weir and DuckDB both understand.

A question has one text for each, where their dialects differ. Its answer is determined: every LIMIT, rank and frame of rows has an
order without ties, or its ties look the same."""
import datetime
import json
import random
from typing import NamedTuple

BEGIN = datetime.datetime(2026, 3, 1, 10)
CITIES = ["Bonn", "Köln", "bonn", "", "São Paulo", "東京"]
STATES = ["new", "paid", "sent", "PAID", " paid"]
TAGS = ["gift", "rush", "bulk", "a,b"]
TABLES = {
    "orders": "id BIGINT, customer STRING, status STRING, qty BIGINT, total DECIMAL(10,2), ts TIMESTAMP, paid BOOLEAN, tags {STRINGS}, "
              "ship {ROW}city STRING, zone BIGINT{END}",
    "customers": "name STRING, tier BIGINT, city STRING",
}
# What stands for {NAME} in Weir's text, and in DuckDB's.
WORDS = {"STRINGS": ("ARRAY<STRING>", "STRING[]"), "ROW": ("ROW<", "STRUCT("), "END": (">", ")"), "DIV": ("/", "//"),
         "TAGS": ("CARDINALITY(o.tags)", "len(o.tags)")}
# Weir's NULL is the lowest value.
DUCKDB_SETTINGS = "SET default_null_order = 'nulls_first_on_asc_last_on_desc'; SET threads = 1"


def spelled(text, for_duckdb):
    return text.format(**{name: forms[for_duckdb] for name, forms in WORDS.items()})


def records(seed, count):
    """By table. Fields are missing or null, times are hours out of order, and keys repeat or have no partner."""
    rng = random.Random(seed)

    def untidy(record, always=()):
        fields = [(name, None if name not in always and rng.random() < 0.06 else value) for name, value in record.items()
                  if name in always or rng.random() > 0.06]
        rng.shuffle(fields)
        return dict(fields)

    orders = [untidy({"id": n, "customer": f"c{int(rng.paretovariate(0.6)) % 40}", "status": rng.choice(STATES), "qty": rng.randint(-2, 9),
                      "total": rng.choice([rng.randint(0, 90), rng.randint(1, 20000) / 100]), "paid": rng.random() < 0.7,
                      "ts": (BEGIN + datetime.timedelta(minutes=rng.randint(0, 3000))).isoformat(),
                      "tags": rng.choices(TAGS, k=rng.randint(0, 3)), "note": {"x": [n, "unused"]},
                      "ship": untidy({"city": rng.choice(CITIES), "zone": rng.randint(1, 5)})}, ["id"]) for n in range(count)]
    rng.shuffle(orders)
    customers = [untidy({"name": f"c{rng.randint(0, 50)}", "tier": rng.randint(1, 4), "city": rng.choice(CITIES)}) for _ in range(35)]
    return {"orders": orders, "customers": customers}


def lines(rows):
    return "".join(json.dumps(row, ensure_ascii=False) + "\n" for row in rows)


class Question(NamedTuple):
    text: str
    is_sorted: bool


class Rows(NamedTuple):
    """What stands behind FROM, and the expressions that it allows."""
    source: str
    texts: list
    numbers: list
    others: list
    unique: str = ""  # an expression that no two rows share


ORDERS = Rows("orders o", ["o.customer", "o.status", "o.ship.city", "LOWER(TRIM(o.status))", "o.tags[1]", "COALESCE(o.ship.city, 'none')"],
              ["o.qty", "o.total", "o.ship.zone", "o.qty * o.total", "o.id % 7", "o.qty {DIV} 3", "{TAGS}"],
              ["o.paid", "DATE_TRUNC('hour', o.ts)", "CAST(o.ts AS DATE)", "o.ts", "o.total > 50"], "o.id")


class Asker:
    def __init__(self, seed):
        self.rng = random.Random(seed)

    def one(self, *choices):
        return self.rng.choice(choices)

    def maybe(self, chance):
        return self.rng.random() < chance

    def value(self, rows):
        return self.one(*rows.texts, *rows.numbers, *rows.others)

    def rows(self, depth):
        kind = self.rng.randrange(10 if depth > 0 else 7)
        join = self.one("JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN")
        if kind < 3:
            return ORDERS
        if kind < 5:
            more = self.one("", "", " AND c.tier > 1", " AND o.qty > c.tier", " AND o.ship.city = c.city")
            return Rows(f"orders o {join} customers c ON o.customer = c.name{more}", [*ORDERS.texts, "c.name", "c.city"],
                        [*ORDERS.numbers, "c.tier"], ORDERS.others)
        if kind == 5:
            return Rows("orders o CROSS JOIN UNNEST(o.tags) AS t(tag)", [*ORDERS.texts, "t.tag", "t.tag"], ORDERS.numbers, ORDERS.others)
        if kind == 6:
            on = self.one("p.id = o.id + 1", "p.customer = o.customer AND p.ts > o.ts AND p.ts <= o.ts + INTERVAL '20' MINUTE")
            return Rows(f"orders o {join} orders p ON {on}", [*ORDERS.texts, "p.status"], [*ORDERS.numbers, "p.qty"], ORDERS.others)
        inner = self.pair(depth - 1)
        if kind == 7:
            return Rows(f"orders o {join} ({inner}) q ON o.customer = q.c0", [*ORDERS.texts, "q.c0"], [*ORDERS.numbers, "q.c1"], ORDERS.others)
        return Rows(f"({inner}) q", ["q.c0"], ["q.c1"], ["q.c1 > 3"])

    def condition(self, rows, depth):
        text, number, negation = self.one(*rows.texts), self.one(*rows.numbers), self.one("", "NOT ")
        kind = self.rng.randrange(10 if depth > 0 else 6)
        if kind == 0:
            return f"({self.condition(rows, depth)} {self.one('AND', 'OR')} {negation}({self.condition(rows, 0)}))"
        if kind < 6:
            return self.one(f"{number} {self.one('<', '>=', '<>')} {self.rng.randint(0, 6)}", f"{text} IS {negation}NULL", f"{number} > 1000000",
                            f"{text} {negation}LIKE '%{self.one('n', '1', 'a')}%'", f"{number} {negation}BETWEEN 1 AND 4",
                            f"{text} {negation}IN ('paid', 'Bonn', 'c1', 'gift')")
        inner = self.pair(depth - 1)
        return self.one(f"{text} {negation}IN (SELECT c0 FROM ({inner}) s{self.one('', ' WHERE c0 IS NOT NULL')})",
                        f"{number} {negation}IN (SELECT c1 FROM ({inner}) s)", f"{negation}EXISTS ({inner})",
                        f"{negation}EXISTS (SELECT 1 FROM ({inner}) s WHERE s.c0 = {rows.texts[0]} AND s.c1 > 2)",
                        f"{number} >= (SELECT {self.one('MIN', 'MAX', 'COUNT')}(c1) FROM ({inner}) s)")

    def source(self, rows, depth):
        return f" FROM {rows.source}" + (f" WHERE {self.condition(rows, depth)}" if self.maybe(0.55) else "")

    def exact(self, rows):
        number = self.one(*rows.numbers)
        return self.one("COUNT(*)", "COUNT(*)", f"COUNT({self.value(rows)})", f"COUNT(DISTINCT {self.value(rows)})", f"SUM({number})",
                        f"MIN({number})", f"MAX({number})", f"SUM({number}) FILTER (WHERE {self.condition(rows, 0)})")

    def ending(self, count, always=False):
        """ORDER BY all columns, and perhaps a part of the rows."""
        if not always and self.maybe(0.5):
            return ""
        terms = [self.one(f"c{n}", str(n + 1)) + self.one("", " DESC") + self.one("", "", " NULLS FIRST", " NULLS LAST")
                 for n in self.rng.sample(range(count), count)]
        limit = f" LIMIT {self.one(0, 1, 3, 10, 10, 1000)}" if self.maybe(0.6) else ""
        return f" ORDER BY {', '.join(terms)}{limit}" + (f" OFFSET {self.one(1, 5, 40)}" if self.maybe(0.25) else "")

    def having(self, rows, depth):
        bound = self.one("1", "3", "20", "(SELECT COUNT(*) {DIV} 10 FROM customers)" if depth > 0 else "2")
        return f" HAVING {self.exact(rows)} {self.one('=', '>', '<')} {bound}" if self.maybe(0.35) else ""

    def pair(self, depth):
        """A query with the text c0 and the exact number c1."""
        rows = self.rows(depth)
        text, number, source = self.one(*rows.texts), self.one(*rows.numbers), self.source(rows, depth)
        if self.maybe(0.6):
            return f"SELECT {text} AS c0, {self.exact(rows)} AS c1{source} GROUP BY {text}{self.having(rows, depth)}{self.ending(2)}"
        return f"SELECT {self.one('', 'DISTINCT ')}{text} AS c0, {number} AS c1{source}{self.ending(2)}"

    def over(self, rows):
        number, order = self.one(*rows.numbers), self.value(rows) + self.one("", " DESC")
        partition = self.one("", f"PARTITION BY {self.one(*rows.texts)} ")
        call = f"{self.one('SUM', 'COUNT', 'MIN', 'MAX')}({number})"
        forms = [f"{call} OVER ({partition})", f"{call} OVER ({partition}ORDER BY {order})",
                 f"{self.one('RANK', 'DENSE_RANK')}() OVER ({partition}ORDER BY {order})",
                 f"{call} OVER ({partition}ORDER BY {order} ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING)"]
        if rows.unique:
            window = f"{partition}ORDER BY {order}, {rows.unique}"
            forms += [f"ROW_NUMBER() OVER ({window})", f"{self.one('LAG', 'LEAD')}({self.value(rows)}{self.one('', ', 2')}) OVER ({window})",
                      f"{call} OVER ({window} ROWS BETWEEN {self.one('UNBOUNDED', 1, 20)} PRECEDING AND CURRENT ROW)",
                      f"{call} OVER ({partition}ORDER BY o.ts RANGE BETWEEN INTERVAL '30' MINUTE PRECEDING AND CURRENT ROW)"]
        return self.one(*forms, *(f"{number} - 1.5 * {form}" for form in forms[:3]))

    def question(self):
        depth, kind = self.one(0, 1, 1, 2), self.rng.randrange(10)
        rows = self.rows(depth)
        prefix, distinct, rest = "", "", self.source(rows, depth)
        keys = list(dict.fromkeys(self.value(rows) for _ in range(self.one(1, 1, 2))))
        if kind == 0:
            number = self.one(*rows.numbers)
            items = [self.exact(rows), f"{self.one('AVG', 'STDDEV_POP')}({number})", f"MAX({self.one(*rows.texts)})"]
            return Question(f"SELECT {', '.join(f'{item} AS c{n}' for n, item in enumerate(items))}{rest}{self.having(rows, 0)} LIMIT 10", True)
        if kind < 4:
            items, rest = [*keys, self.exact(rows)], f"{rest} GROUP BY {', '.join(keys)}{self.having(rows, depth)}"
            if self.maybe(0.3):
                items.append(self.one(f"RANK() OVER (ORDER BY {items[-1]} DESC)", f"SUM({items[-1]}) OVER ()"))
        elif kind < 6:
            items, distinct = keys, self.one("", "DISTINCT ")
            if depth > 0 and self.maybe(0.3):
                items.append(f"(SELECT c1 FROM ({self.pair(0)}) s ORDER BY c1 DESC LIMIT 1)")
        elif kind < 8:
            items = [*keys, *(self.over(rows) for _ in range(self.one(1, 2)))]
            if self.maybe(0.3):
                rest += f" QUALIFY RANK() OVER (PARTITION BY {keys[0]} ORDER BY {self.value(rows)} DESC) <= 2"
        else:
            operator = self.one("UNION ALL", "UNION", "INTERSECT", "EXCEPT")
            prefix, ending = f"WITH a AS ({self.pair(depth)}), b AS ({self.pair(0)}) ", self.ending(1)
            return Question(f"{prefix}SELECT c0 FROM a {operator} SELECT c0 FROM b WHERE c1 > 2{ending}", bool(ending))
        ending = self.ending(len(items))
        return Question(f"SELECT {distinct}{', '.join(f'{item} AS c{n}' for n, item in enumerate(items))}{rest}{ending}", bool(ending))
