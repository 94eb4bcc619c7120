"""The rows in an object of a delivery, whatever its format. All but plain text, gzip and zip need pyarrow."""
import gzip
import io
import json
import zipfile

# Names of deliveries, none of which begins like another, and their options.
FORMATS = {"zip": ("--compression", "zip"), "zstd": ("--compression", "zstd"), "snappy": ("--compression", "snappy"),
           "hadoop": ("--compression", "hadoop-snappy"), "parquet": ("--columns", "k int, n bigint"),
           "orc": ("--columns", "k int, n bigint", "--columns-as", "orc")}


def snappy_blocks(body):
    import pyarrow
    is_java = body.startswith(b"\x82SNAPPY")
    at = 16 if is_java else 0
    while at < len(body):
        at += 4 if is_java else 8
        block = body[at:at + int.from_bytes(body[at - 4:at], "big")]
        digits = next(i for i, byte in enumerate(block) if byte < 128) + 1
        yield pyarrow.decompress(block, sum((byte & 127) << 7 * i for i, byte in enumerate(block[:digits])), "snappy", asbytes=True)
        at += len(block)


def rows_of(name, body):
    extension = name.rsplit(".", 1)[-1]
    if extension in ("parquet", "orc"):
        import pyarrow.orc
        import pyarrow.parquet
        return (pyarrow.orc.ORCFile if extension == "orc" else pyarrow.parquet.ParquetFile)(io.BytesIO(body)).read().to_pylist()
    if extension == "gz":
        body = gzip.decompress(body)
    elif extension == "zip":
        with zipfile.ZipFile(io.BytesIO(body)) as archive:
            body = archive.read(archive.namelist()[0])
    elif extension == "zst":
        import pyarrow
        body = pyarrow.input_stream(io.BytesIO(body), compression="zstd").read()
    elif extension == "snappy":
        body = b"".join(snappy_blocks(body))
    return [json.loads(line) for line in body.decode().splitlines()]
