"""Runs SQL in Weir and in Flink. Flink's answers are kept beside its jars, so it starts only for what it has not seen."""
import hashlib
import json
import math
import pathlib
import subprocess
import tempfile

import maven

from . import values

FAILED = "<failed>"  # in place of the value of a row
JARS = "flink-sql"
JOB_EXPRESSIONS = 40


class Refused(Exception):
    """An engine does not accept the SQL."""


def is_same(a: object, b: object) -> bool:
    """Numbers with a fraction are compared to 12 digits."""
    if isinstance(a, dict) and isinstance(b, dict):
        return a.keys() == b.keys() and all(is_same(a[key], b[key]) for key in a)
    if isinstance(a, list) and isinstance(b, list):
        return len(a) == len(b) and all(map(is_same, a, b))
    if {type(a), type(b)} in ({float}, {int, float}):
        return math.isclose(a, b, rel_tol=1e-12, abs_tol=1e-12)
    return type(a) is type(b) and a == b


class Weir:
    def __init__(self, program: pathlib.Path):
        self.program = program

    def run(self, sql: str, records: list[tuple[str, dict]]) -> tuple[list[dict], list[str], str]:
        """Takes (table, record) in the order of arrival. Returns the rows, the names of the errors, and the warnings."""
        with tempfile.TemporaryDirectory() as folder:
            pathlib.Path(folder, "sql").write_text(sql)
            pathlib.Path(folder, "records").write_text("".join(
                json.dumps({"at": f"2026-03-01 12:00:{n / 1000:06.3f}", "input": table, "data": data}) + "\n"
                for n, (table, data) in enumerate(records)))
            done = subprocess.run([self.program, "sql", "replay", "--emit-changes", "sql", "records"], cwd=folder, capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise Refused(f"Weir exits with {done.returncode}: {done.stderr}")
        lines = [json.loads(line) for line in done.stdout.split("\n") if line]
        return ([line["row"] for line in lines if line["stream"] != "error_stream"],
                [line["row"]["ERROR_NAME"] for line in lines if line["stream"] == "error_stream"], done.stderr)

    def evaluate(self, expression: str) -> tuple[list, str]:
        """The value for each of values.records(), and the warnings."""
        records = values.records(expression)
        rows, errors, warnings = self.run(f"{values.table(values.columns_of(expression))};\nSELECT n, {expression} AS x FROM e",
                                          [("e", {"n": n, **record}) for n, record in enumerate(records)])
        assert len(rows) + len(errors) == len(records), expression
        found = {row["n"]: row["x"] for row in rows}
        return [found.get(n, FAILED) for n in range(len(records))], warnings


class Flink:
    def __init__(self, scratch: pathlib.Path):
        maven.prepare(JARS, "FlinkSql.java")
        self.scratch = scratch
        self.folder = pathlib.Path(maven.FOLDER, JARS)
        self.answers = self.folder / "answers" / hashlib.sha256(pathlib.Path(maven.SOURCE, "FlinkSql.java").read_bytes()).hexdigest()
        self.answers.mkdir(parents=True, exist_ok=True)
        self.process = None

    def close(self) -> None:
        if self.process:
            self.process.kill()
            self.process.communicate()

    def ask(self, **request: object) -> dict:
        self.process = self.process or subprocess.Popen(
            [maven.java(JARS), *maven.THRIFTY, *maven.OPENED, "-Xms512m", "-Duser.timezone=UTC", "-Duser.language=en", "-Dfile.encoding=UTF-8",
             f"-Djava.io.tmpdir={self.scratch}", "-cp", ".:lib/*", "FlinkSql"],
            cwd=self.folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8")
        print(json.dumps(request), file=self.process.stdin, flush=True)
        answer = json.loads(self.process.stdout.readline())
        if "refused" in answer:
            raise Refused(f"Flink: {answer['refused'][:300]}")
        return answer

    def file_of(self, *question: object) -> pathlib.Path:
        return self.answers / hashlib.sha256(json.dumps(question).encode()).hexdigest()

    def run(self, tables: list[str], query: str, records: list[tuple[str, dict]]) -> list[list]:
        """The changes of the result, each as [kind, row]."""
        file = self.file_of(tables, query, records)
        if not file.exists():
            texts = {name: [json.dumps(data) for table, data in records if table == name] for name in dict(records)}
            answer = self.ask(tables=tables, query=query, records=texts)
            assert not answer["failed"], query
            file.write_text(json.dumps(answer["rows"]))
        return json.loads(file.read_text())

    def file_of_expression(self, expression: str) -> pathlib.Path:
        return self.file_of(values.table(values.columns_of(expression)), expression, values.records(expression))

    def run_job(self, expressions: list[str]) -> None:
        """Each record asks for one expression, so that a failure of one hides no other."""
        items = ", ".join(f"CASE WHEN n / {values.ROWS} = {k} THEN {text} END AS x{k}" for k, text in enumerate(expressions))
        records = [[{"n": k * values.ROWS + n, **record} for n, record in enumerate(values.records(text))] for k, text in enumerate(expressions)]
        answer = self.ask(tables=[values.table(list(values.COLUMNS))], query=f"SELECT n, {items} FROM e",
                          records={"e": [json.dumps(record) for own in records for record in own]})
        found = {row["n"]: row[f"x{row['n'] // values.ROWS}"] for _, row in answer["rows"]}
        for text, own in zip(expressions, records, strict=True):
            self.file_of_expression(text).write_text(json.dumps([found.get(record["n"], FAILED) for record in own]))

    def prepare(self, expressions: list[str]) -> None:
        """Computes many in each job. What Flink refuses is left for evaluate() to report."""
        new = [text for text in dict.fromkeys(expressions) if not self.file_of_expression(text).exists()]
        jobs = [new[at:at + JOB_EXPRESSIONS] for at in range(0, len(new), JOB_EXPRESSIONS)]
        while jobs:
            job = jobs.pop()
            try:
                self.run_job(job)
            except Refused:
                jobs += [job[:len(job) // 2], job[len(job) // 2:]] if len(job) > 1 else []

    def evaluate(self, expression: str) -> list:
        """The value for each of values.records()."""
        file = self.file_of_expression(expression)
        if not file.exists():
            self.run_job([expression])
        return json.loads(file.read_text())
