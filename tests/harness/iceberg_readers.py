"""ClickHouse, DuckDB and pyiceberg for iceberg.py, which runs this file with the Python of build/tools/iceberg. One JSON request a line."""
import datetime
import decimal
import functools
import json
import os
import pathlib
import re
import sys
import time
import traceback
import uuid
import zlib

PATH_ID = 2147483546  # of the column file_path in position deletes


def plain(value):
    if isinstance(value, datetime.datetime | datetime.time):
        return value.replace(tzinfo=None).isoformat(timespec="microseconds")
    if isinstance(value, decimal.Decimal):
        return f"{value:f}"
    return value.hex() if isinstance(value, bytes) else str(value)


def clickhouse(request):
    import chdb
    location, _, file = request["metadata"].rpartition("/metadata/")
    s3, version = request["s3"], f"SETTINGS iceberg_metadata_file_path = 'metadata/{file}'"
    if location.startswith("s3://"):
        source = f"icebergS3('{s3['s3.endpoint']}/{location[5:]}', '{s3['s3.access-key-id']}', '{s3['s3.secret-access-key']}', {version})"
    else:
        source = f"icebergLocal('{location}', {version})"
    return chdb.query(f"SELECT * FROM {source}", "ArrowTable").to_pylist(maps_as_pydicts="strict")


def pyiceberg(request):
    from pyiceberg.table import StaticTable
    scan = StaticTable.from_metadata(request["metadata"], request["s3"]).scan(snapshot_id=request.get("snapshot"))
    return scan.to_arrow().to_pylist(maps_as_pydicts="strict")


def connect_duckdb(s3):
    from duckdb import __file__, connect
    database = connect(config={"autoinstall_known_extensions": False, "threads": 1})
    for name in ("httpfs", "avro", "iceberg"):
        (path,) = pathlib.Path(__file__).parents[1].glob(f"duckdb_extension_{name}/**/*.duckdb_extension")
        database.load_extension(str(path))
    if s3:
        database.execute(f"CREATE SECRET (TYPE s3, ENDPOINT '{s3['s3.endpoint'].removeprefix('http://')}', USE_SSL false, URL_STYLE 'path', "
                         f"KEY_ID '{s3['s3.access-key-id']}', SECRET '{s3['s3.secret-access-key']}')")
    return database


def duckdb(request):
    snapshot = f", snapshot_from_id => {request['snapshot']}" if "snapshot" in request else ""
    with connect_duckdb(request["s3"]) as database:
        return database.sql(f"FROM iceberg_scan('{request['metadata']}'{snapshot})").to_arrow_table().to_pylist(maps_as_pydicts="strict")


def duckdb_seconds(request):
    """The result of the aggregates in `select`, and their CPU time."""
    with connect_duckdb(request["s3"]) as database:
        before = time.process_time()
        return database.sql(f"SELECT {request['select']} FROM iceberg_scan('{request['metadata']}')").fetchone(), time.process_time() - before


def audit(request):
    """Checks all that readers skip files by against the rows of each file. Returns the count of files and of manifests."""
    import pyarrow
    import pyarrow.parquet
    from pyiceberg.conversions import from_bytes
    from pyiceberg.manifest import DataFileContent
    from pyiceberg.table import StaticTable
    table = StaticTable.from_metadata(request["metadata"], request["s3"])
    schema, manifests, files, deleted = table.schema(), table.current_snapshot().manifests(table.io), 0, set()

    def values_of(rows, field_id):
        column = rows[schema.find_column_name(field_id)]
        if pyarrow.types.is_temporal(column.type):
            column = column.cast(f"int{column.type.bit_width}")
        return [getattr(value, "bytes", value) for value in column.to_pylist()]

    def check_range(kind, lower, upper, values):
        for value in values:
            if value is not None and value == value:
                assert lower is None or from_bytes(kind, lower) <= value, (kind, lower, value)
                assert upper is None or value <= from_bytes(kind, upper), (kind, value, upper)

    for manifest in manifests:
        assert manifest.manifest_length == len(table.io.new_input(manifest.manifest_path))
        for file in (entry.data_file for entry in manifest.fetch_manifest_entry(table.io)):
            with table.io.new_input(file.file_path).open() as stream:
                rows = pyarrow.parquet.ParquetFile(stream).read().flatten().flatten()
                assert (file.record_count, file.file_size_in_bytes) == (len(rows), stream.size())
            assert file.lower_bounds and file.upper_bounds
            if file.content == DataFileContent.POSITION_DELETES:
                pairs = list(zip(rows["file_path"].to_pylist(), rows["pos"].to_pylist()))
                assert pairs == sorted(set(pairs)) and deleted.isdisjoint(pairs)
                assert (file.lower_bounds[PATH_ID].decode(), file.upper_bounds[PATH_ID].decode()) == (pairs[0][0], pairs[-1][0])
                deleted.update(pairs)
                files += 1
                continue
            for field_id, nulls in file.null_value_counts.items():
                values = values_of(rows, field_id)
                assert (nulls, file.value_counts[field_id]) == (values.count(None), len(values))
                check_range(schema.find_type(field_id), file.lower_bounds.get(field_id), file.upper_bounds.get(field_id), values)
            for at, field in enumerate(table.specs()[manifest.partition_spec_id].fields):
                kind, value = schema.find_type(field.source_id), getattr(file.partition[at], "bytes", file.partition[at])
                assert set(map(field.transform.transform(kind), values_of(rows, field.source_id))) == {value}, (field, value)
                if manifest.partitions:
                    summary = manifest.partitions[at]
                    assert summary.contains_null if value is None else None not in (summary.lower_bound, summary.upper_bound)
                    check_range(field.transform.result_type(kind), summary.lower_bound, summary.upper_bound, [value])
            files += 1
    return files, len(manifests)


@functools.cache
def rows_of_file(path):
    from pyarrow.parquet import ParquetFile
    return ParquetFile(path).read().to_pylist()


def appended(request):
    """For a directory's table without deletes that is read again and again: each data file is read only once."""
    from pyiceberg.table import StaticTable
    paths = [task.file.file_path.removeprefix("file://") for task in StaticTable.from_metadata(request["metadata"]).scan().plan_files()]
    return [row for path in paths if os.path.exists(path) for row in rows_of_file(path)]


def parquet_types(request):
    from pyarrow.parquet import read_schema
    return {field.name: str(field.type) for field in read_schema(request["path"])}


def append(request):
    import pyarrow
    from pyiceberg.catalog.rest import RestCatalog
    from pyiceberg.exceptions import CommitFailedException
    table = RestCatalog("test", uri=request["url"], **request["s3"]).load_table(request["table"])
    try:
        table.append(pyarrow.Table.from_pylist(request["rows"], table.schema().as_arrow()))
    except CommitFailedException:
        return False
    return True


def add_file(request):
    import pyarrow
    import pyarrow.parquet
    from pyiceberg.catalog.rest import RestCatalog
    from pyiceberg.io.pyarrow import schema_to_pyarrow
    table = RestCatalog("test", uri=request["url"], **request["s3"]).load_table(request["table"])
    rows = pyarrow.Table.from_pylist(request["rows"]).cast(schema_to_pyarrow(table.schema(), include_field_ids=request["has_ids"]))
    path = f"{table.location()}/data/{uuid.uuid4()}.parquet"
    with table.io.new_output(path).create() as file:
        pyarrow.parquet.write_table(rows, file, **request["options"])
    table.add_files([path], check_duplicate_files=False)
    return True


def search(request):
    """The files below the folder that have the text, as they are, in a row of Parquet, or in a block of Avro."""
    import pyarrow.parquet

    def contents(path):
        data = path.read_bytes()
        yield data
        if path.suffix == ".parquet":
            yield str(pyarrow.parquet.read_table(path).to_pylist()).encode()
        for block in data.split(data[-16:])[1:-1] if path.suffix == ".avro" and b"deflate" in data else ():
            yield zlib.decompress(re.sub(rb"^([\x80-\xff]*[\x00-\x7f]){2}", b"", block), -15)

    def has_text(path):
        try:
            return any(request["text"].encode() in data for data in contents(path))
        except (FileNotFoundError, IsADirectoryError):
            return False
    return sorted(str(path) for path in pathlib.Path(request["folder"]).rglob("*") if has_text(path))


def main():
    os.chdir("/")  # ClickHouse reads only below its working directory
    actions = {action.__name__: action for action in (clickhouse, duckdb, duckdb_seconds, pyiceberg, appended, audit, parquet_types, append, add_file, search)}
    for request in map(json.loads, sys.stdin):
        try:
            response = {"result": actions[request["do"]](request)}
        except Exception:
            response = {"error": traceback.format_exc(-2)}
        print(json.dumps(response, default=plain), flush=True)


if __name__ == "__main__":
    main()
