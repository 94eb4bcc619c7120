"""The expressions that are compared: those of expressions.txt, and random ones."""
import itertools
import pathlib
import random
import re
from typing import NamedTuple

from .values import SEED


class Case(NamedTuple):
    weir: str
    flink: str
    differences: list[str]


def expand(line: str) -> list[str]:
    parts = [part.split("|") if i % 2 else [part] for i, part in enumerate(re.split(r"[{}]", line.replace(" || ", "\0")))]
    return ["".join(choice).replace("\0", " || ") for choice in itertools.product(*parts)]


def case_of(line: str) -> Case:
    line, _, differences = line.partition(" !! ")
    weir, _, flink = line.partition(" ==> ")
    return Case(weir, flink or weir, differences.split())


def listed(name: str) -> list[Case]:
    lines = pathlib.Path(__file__).with_name(name).read_text().splitlines()
    return [case_of(text) for line in lines if line and line[0] != "#" for text in expand(line)]


# For each type: its columns, and its forms. @I stands for an expression of type I.
GRAMMAR = {
    "I": (["i", "j", "k", "r.age", "arr[2]", "mp['a']"],
          ["(@I + @I)", "(@I - @I)", "(@I / 3)", "MOD(@I, 5)", "ABS(@I)", "CHAR_LENGTH(@S)", "LOCATE(@S, @S)", "GREATEST(@I, @I)",
           "CAST(EXTRACT(DOW FROM @T) AS INT)", "TIMESTAMPDIFF(DAY, @T, @T)", "NULLIF(@I, @I)", "ROUND(@I, -1)"]),
    "M": (["m"], ["(@M + @I)", "(@M - @M)", "(@M * 3)", "ROUND(@M, 1)", "TRUNCATE(@M, 1)", "FLOOR(@M)", "ABS(@M)"]),
    "S": (["p", "num", "url", "r.name", "words[1]"],
          ["(@S || @S)", "SUBSTR(@S, @I)", "SUBSTRING(@S, @I, @I)", "LEFT(@S, @I)", "RIGHT(@S, @I)", "TRIM(@S)", "REVERSE(@S)", "LPAD(@S, j, @S)",
           "REPLACE(@S, 'a', @S)", "CONCAT_WS('/', @S, @S)", "SPLIT_INDEX(@S, '/', @I)", "CAST(@I AS STRING)", "DATE_FORMAT(@T, 'd MMM H:mm')"]),
    "T": (["ts", "t2"], ["(@T + INTERVAL '1' MONTH)", "(@T - INTERVAL '36' HOUR)", "FLOOR(@T TO HOUR)", "TIMESTAMPADD(MINUTE, @I, @T)"]),
    "B": (["ok"], ["(@B AND @B)", "(@B OR @B)", "(NOT @B)", "(@I < @M)", "(@S >= @S)", "(@T <= @T)", "(@S IS NULL)", "(@S LIKE '%a%')",
                   "(@I IN (0, 1, @I))", "(@I BETWEEN @I AND @I)"]),
}


def grow(choose: random.Random, kind: str, depth: int) -> str:
    columns, forms = GRAMMAR[kind]
    if depth <= 0:
        return choose.choice(columns)
    form = choose.choice([*forms, f"COALESCE(@{kind}, @{kind})", f"CASE WHEN @B THEN @{kind} ELSE @{kind} END"])
    return re.sub(r"@(.)", lambda found: grow(choose, found[1], depth - choose.randint(1, 2)), form)


def generated(count: int) -> list[Case]:
    choose = random.Random(SEED)
    return [case_of(grow(choose, choose.choice(list(GRAMMAR)), 3)) for _ in range(count)]
