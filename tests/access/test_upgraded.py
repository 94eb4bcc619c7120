"""The grants and deliveries of 1.0.0 go on after an upgrade, and `iam check` names those that are too wide."""
from old_programs import programs_of

from harness import ACCOUNT, Administrator, Cluster, wait_for
from harness.store import Store
from harness.warehouse import Warehouse

from .entries import is_denied
from .resources import BUCKET, arn
from .site import document


def test_the_work_of_1_0_goes_on(bin_dir, subscribers):
    with Cluster(programs_of("2ec14c71"), deliveries=1, analysts=0, archivists=0) as cluster, Warehouse() as warehouse:
        admin, store = Administrator(cluster), subscribers(Store().respond).url.removesuffix("/hook")
        reader, loader = admin.user(name="reader"), admin.user(name="loader")
        cluster.create("orders", 1)
        for line in "iam allow reader read orders", "iam attach loader WeirFullAccess", f"delivery target create stage --s3 {store}":
            cluster.run("weirctl", *line.split())
        role = {"RoleARN": arn("iam", "role/stage")}
        redshift = {**role, "ClusterJDBCURL": f"jdbc:redshift://{warehouse.address}/db", "Username": "user", "Password": "password",
                    "CopyCommand": {"DataTableName": "t"}, "S3Configuration": {**role, "BucketARN": BUCKET}}
        loader.firehose.create_delivery_stream(DeliveryStreamName="load", RedshiftDestinationConfiguration=redshift)
        blob = admin.kms.encrypt(KeyId=admin.kms.create_key()["KeyMetadata"]["Arn"], Plaintext="text")["CiphertextBlob"]

        def weirctl(line, **options):
            return cluster.run(f"{bin_dir}/weirctl", *line.split(), **options)

        cluster.upgrade(bin_dir)

        loader.firehose.update_destination(DeliveryStreamName="load", CurrentDeliveryStreamVersionId="1", DestinationId="destinationId-000000000001",
                                           RedshiftDestinationUpdate={"RetryOptions": {"DurationInSeconds": 60}})
        for _ in range(6):  # fills the buffer
            loader.firehose.put_record(DeliveryStreamName="load", Record={"Data": "x" * 1000000})
        wait_for("the load", 90, lambda: "COPY" in str(warehouse.received))
        reader.kms.decrypt(CiphertextBlob=blob)

        said = weirctl("iam check").stdout
        assert "user reader, policy read-orders" in said and f"secret key of target stage to postgresql://{warehouse.address}" in said
        weirctl("iam allow reader read orders")
        weirctl(f"delivery target update stage --s3 {store} --share-with {warehouse.address}")
        assert all(text not in weirctl("iam check").stdout for text in ("policy read-orders", "secret key of target"))
        assert is_denied(lambda: reader.kms.decrypt(CiphertextBlob=blob))


def test_the_archives_new_secret_and_a_key_only_for_kinesis(bin_dir, subscribers):
    with Cluster(programs_of("2ec14c71"), deliveries=1, analysts=0, archivists=1) as cluster, Warehouse() as known, Warehouse() as unknown:
        admin, store = Administrator(cluster), subscribers(Store().respond).url.removesuffix("/hook")
        loader, role = admin.user(name="loader"), {"RoleARN": arn("iam", "role/cold")}
        for line in "iam attach loader WeirFullAccess", f"delivery target create cold --s3 {store}", "archive set --target cold --bucket cold":
            cluster.run("weirctl", *line.split())
        key = admin.kms.create_key(Policy=document([
            {"Effect": "Allow", "Principal": {"AWS": ACCOUNT}, "Action": "kms:*", "Resource": "*"},
            {"Effect": "Deny", "Principal": "*", "Action": ["kms:GenerateDataKey", "kms:Decrypt"], "Resource": "*",
             "Condition": {"StringNotEquals": {"kms:ViaService": f"kinesis.{admin.kms.meta.region_name}.amazonaws.com"}}}]))["KeyMetadata"]["Arn"]
        for name, warehouse in ("known", known), ("unknown", unknown):
            loader.firehose.create_delivery_stream(
                DeliveryStreamName=name, DeliveryStreamEncryptionConfigurationInput={"KeyType": "CUSTOMER_MANAGED_CMK", "KeyARN": key},
                RedshiftDestinationConfiguration={**role, "ClusterJDBCURL": f"jdbc:redshift://{warehouse.address}/db", "Username": "user",
                                                  "Password": "password", "CopyCommand": {"DataTableName": "t"},
                                                  "S3Configuration": {**role, "BucketARN": BUCKET}})
        cluster.upgrade(bin_dir)

        def feed(name):
            assert loader.firehose.put_record(DeliveryStreamName=name, Record={"Data": "x" * 1000000})["Encrypted"]

        update = f"{bin_dir}/weirctl", "delivery", "target", "update", "cold", "--s3", store
        replaced = cluster.env | {"AWS_SECRET_ACCESS_KEY": "replaced"}
        cluster.run(*update)  # with the same secret
        assert "would send the new credentials" in cluster.run(*update, env=replaced, check=False).stderr
        cluster.run(*update, "--share-with", known.address, env=replaced)
        wait_for("a load with the new secret", 90, lambda: feed("known") or "replaced" in str(known.received))
        wait_for("the other delivery stops", 90, lambda: feed("unknown") or "--share-with" in cluster.run(*update[:2], "describe", "unknown").stdout)
        assert "replaced" not in str(unknown.received)
