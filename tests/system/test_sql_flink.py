"""Expressions and queries give Flink's results, except where lib/sql/plan/differences.def says otherwise.

WEIR_TEST_SEED (1) chooses the rows and the random SQL. The cases marked `main` need no Flink."""
import contextlib
import pathlib
import re

import pytest
from analytics.flink import expressions, product, queries, values
from analytics.flink.engines import FAILED, Flink, Refused, Weir, is_same

DIFFERENCES = product.differences()
EXPRESSIONS = expressions.listed("expressions.txt") + expressions.generated(120)
QUERIES = [queries.filled(form) for form in expressions.listed("queries.txt")]


@pytest.fixture(scope="module")
def weir(bin_dir):
    return Weir(pathlib.Path(bin_dir, "weir"))


@pytest.fixture(scope="module")
def flink(tmp_path_factory):
    with contextlib.closing(Flink(tmp_path_factory.mktemp("flink"))) as running:
        running.prepare([case.flink for case in EXPRESSIONS])
        yield running


def compare_expression(weir, flink, case):
    """Returns the wrong values, the rows that fail only in Weir, and the warnings. A row that ends Flink's job has no right value."""
    (ours, warnings), theirs = weir.evaluate(case.weir), flink.evaluate(case.flink)
    assert any(value != FAILED for value in theirs)
    other = [row for row in zip(values.records(case.weir), ours, theirs, strict=True) if row[2] != FAILED and not is_same(row[1], row[2])]
    return [row for row in other if row[1] != FAILED], [row for row in other if row[1] == FAILED], warnings


def compare_query(weir, flink, case):
    """The same for rows that only one engine has. Where Weir reports errors, they count as failed."""
    tables, records = list(map(queries.declaration, queries.tables_of(case.weir))), queries.records(case.weir)
    theirs = queries.applied(flink.run(tables, case.flink, records))
    ours, errors, warnings = weir.run(";\n".join([*tables, case.weir]), records)
    assert ours or theirs
    is_sorted = re.search(r"ORDER BY [^)]*$", case.weir)
    wrong = []
    for row in queries.current(ours):
        found = next((i for i, other in enumerate(theirs) if is_same(row, other)), None)
        if found is None or (is_sorted and found > 0):
            wrong.append(("Weir", row))
        if found is not None:
            del theirs[found]
    wrong += [("Flink", row) for row in theirs]
    return ([], wrong, warnings) if errors else (wrong, [], warnings)


def is_widened(expression, record, ours, theirs):
    """Whether Weir has the exact value where Flink's wraps around or is NULL."""
    if expression == "i * i":
        return is_same(ours, record["i"] ** 2) and theirs == (ours + 2**31) % 2**32 - 2**31
    return abs(record["d"]) >= 10**10 and is_same(ours, record["d"]) and theirs is None


CASES = [(compare_expression, case) for case in EXPRESSIONS] + [(compare_query, case) for case in QUERIES]


@pytest.mark.parametrize(("compare", "case"), CASES, ids=[case.weir for _, case in CASES])
def test_a_result_is_flinks_or_its_difference_is_told(weir, flink, compare, case):
    known = [DIFFERENCES[name] for name in case.differences]
    if any(one.is_refused() for one in known):
        with pytest.raises(Refused, match=re.escape(known[0].what)):
            compare(weir, flink, case)
        return
    wrong, failed, warnings = compare(weir, flink, case)
    if case.differences == ["WIDENING"]:  # it has no warning, because every sum would get it
        wrong = [row for row in wrong if not is_widened(case.weir, *row)]
    if case.differences == ["NO_RESULT"]:  # nor has this
        wrong = [row for row in wrong if row[1] is not None]
    assert not wrong or any(one.warning() in warnings for one in known), wrong[:5]
    assert not failed or any(one.files == ["none"] or one.warning() in warnings for one in known), failed[:5]


@pytest.mark.parametrize("name", [name for name, one in DIFFERENCES.items() if one.engine == "Flink" and not one.is_refused()])
def test_a_listed_difference_exists(weir, flink, name):
    assert any(any(compare(weir, flink, case)[:2]) for compare, case in CASES if case.differences == [name])


@pytest.mark.main
def test_every_function_is_compared():
    names = product.functions()
    assert {"LPAD", "IFNULL", "CONCAT", "JSON_VALUE", "STDDEV", "NULLIF"} <= names, "a table of functions was not found"
    assert names - set(re.findall(r"\w+", " ".join(case.weir for _, case in CASES))) == set()


@pytest.mark.main
def test_the_manual_lists_the_differences():
    text = product.MANUAL.read_text()
    assert text == product.manual(), "run tests/analytics/flink/product.py"
    assert all(one.what in text for one in DIFFERENCES.values())
