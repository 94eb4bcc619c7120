"""Debezium's real connector for PostgreSQL. Its events go into a stream as Debezium Server's Kinesis sink puts them: the partition key
is the event's key in JSON, and a tombstone is an empty record."""
import os

from .base import wait_for
from .clients import unique


class Debezium:
    """Follows the table `stream` of a Postgres(settings=["wal_level=logical"]). It ends with the lakehouse at the latest."""

    def __init__(self, lakehouse, database, kinesis, stream, properties=None):
        self.lakehouse, self.database, self.kinesis, self.stream, self.engine = lakehouse, database, kinesis, stream, None
        self.properties = {
            "name": stream, "topic.prefix": stream, "slot.name": stream, "table.include.list": f"public.{stream}", "plugin.name": "pgoutput",
            "connector.class": "io.debezium.connector.postgresql.PostgresConnector", "database.hostname": database.host,
            "database.port": database.port, "database.user": "weir", "database.password": "", "database.dbname": "postgres",
            "offset.storage.file.filename": lakehouse.dir / f"{stream}.offsets", "offset.flush.interval.ms": 0, "max.batch.size": 100,
            "key.converter.schemas.enable": "false", **(properties or {})}

    def start(self):
        import maven
        maven.prepare("debezium", "Debezium.java")
        jars = os.path.join(maven.FOLDER, "debezium")
        self.engine = self.lakehouse.start("debezium", "java", *maven.THRIFTY, "-Xmx512m", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
                                           "-cp", f"{jars}:{jars}/lib/*", "Debezium", *(f"{name}={value}" for name, value in self.properties.items()))
        wait_for("Debezium's first batch", 120, self.forward)

    def kill(self):
        """Its last batch is not confirmed, and so comes again."""
        self.engine.process.kill()
        self.engine.process.wait()

    def forward(self):
        """Puts the next batch, one record after the other, and returns its values. Messages are left out: they have a topic of their own."""
        events = self.engine.call("next")
        for key, value in events:
            if '"prefix"' not in key:
                self.kinesis.put_record(StreamName=self.stream, PartitionKey=key, Data=value or "")
        return [value or "" for _, value in events]

    def catch_up(self):
        """Returns when the stream has all that is committed."""
        self.database.run(f"SELECT pg_logical_emit_message(true, '{(mark := unique('mark') + '.')}', '')")
        wait_for("Debezium catches up", 120, lambda: any(mark in value for value in self.forward()))
