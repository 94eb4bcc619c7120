"""ClickHouse and pyiceberg for iceberg.py, which runs this file with the Python of build/tools/iceberg. One JSON request a line."""
import datetime
import decimal
import functools
import json
import os
import sys
import traceback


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
    return StaticTable.from_metadata(request["metadata"], request["s3"]).scan().to_arrow().to_pylist(maps_as_pydicts="strict")


def audit(request):
    """Checks all that readers skip files by against the rows of each file. Returns the count of files and of manifests."""
    import pyarrow
    import pyarrow.parquet
    from pyiceberg.conversions import from_bytes
    from pyiceberg.table import StaticTable
    table = StaticTable.from_metadata(request["metadata"], request["s3"])
    schema, manifests, files = table.schema(), table.current_snapshot().manifests(table.io), 0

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


def main():
    os.chdir("/")  # ClickHouse reads only below its working directory
    actions = {action.__name__: action for action in (clickhouse, pyiceberg, appended, audit, append)}
    for request in map(json.loads, sys.stdin):
        try:
            response = {"result": actions[request["do"]](request)}
        except Exception:
            response = {"error": traceback.format_exc(-2)}
        print(json.dumps(response, default=plain), flush=True)


if __name__ == "__main__":
    main()
