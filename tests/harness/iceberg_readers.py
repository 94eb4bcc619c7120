"""ClickHouse and pyiceberg for iceberg.py, which runs this file with the Python of build/tools/iceberg. One JSON request a line."""
import datetime
import decimal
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
    actions = {action.__name__: action for action in (clickhouse, pyiceberg, append)}
    for request in map(json.loads, sys.stdin):
        try:
            response = {"result": actions[request["do"]](request)}
        except Exception:
            response = {"error": traceback.format_exc(-2)}
        print(json.dumps(response, default=plain), flush=True)


if __name__ == "__main__":
    main()
