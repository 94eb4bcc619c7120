"""Dead letters of release 1.0 do not name their sources. A policy that denies a source's key still holds for them."""
import json

from old_programs import programs_of
from test_key_policies import KEY_DENIED, RETRY, decrypt, delivery_error, leave_dead_letter, receive, redrive_error, redrive_is_denied, redrive_to
from test_queue_recovery import BROKERS, Site

from harness import Administrator, Cluster, attempt, error_of, policy, wait_for


def upgrade_without_admitting(admin, bin_dir, key, user, queue):
    """The search cannot begin before the user asks, who then keeps asking until it has ended."""
    admin.kms.disable_key(KeyId=key)
    admin.cluster.upgrade(bin_dir)
    assert redrive_error(user, queue) == RETRY
    admin.kms.enable_key(KeyId=key)
    assert redrive_is_denied(user, queue)


def unsearched_queues(cluster):
    findings = json.loads(cluster.run("weirctl", "health", "--json", check=False).stdout)["findings"]
    return {finding["subject"]["name"] for finding in findings if finding["code"] == "queue_not_searched"}


def test_the_sources_of_1_0_are_found_in_a_chain_that_has_grown(bin_dir):
    def fail_all(queue, target, count):
        sqs.receive_message(QueueUrl=queue, VisibilityTimeout=0, MaxNumberOfMessages=10)
        name = "ApproximateNumberOfMessages"
        return sqs.get_queue_attributes(QueueUrl=target, AttributeNames=[name])["Attributes"][name] == str(count)

    with Cluster(programs_of("2ec14c71"), controllers=1, deliveries=0, analysts=0, archivists=0) as cluster:
        admin = Administrator(cluster)
        sqs, key = admin.sqs, admin.kms.create_key()["KeyMetadata"]["Arn"]
        sqs.create_queue(QueueName="dead", Attributes={"KmsMasterKeyId": key})
        for _ in range(500):  # several pages and turns come before the dead letter
            sqs.send_message_batch(QueueUrl="dead", Entries=[{"Id": str(n), "MessageBody": "m" * 500} for n in range(10)])
        sqs.create_queue(QueueName="retry", Attributes={"KmsMasterKeyId": key, **redrive_to(sqs, "dead")})
        leave_dead_letter(admin, "first", key, "retry", deletes=False)
        wait_for("it has failed again", 20, lambda: fail_all("retry", "dead", 5001))
        cluster.run("weirctl", "queue", "parts", "dead", "2")
        unrelated, denied = (admin.user(policy("*"), decrypt("Deny", name)) for name in ("unrelated", "first"))
        upgrade_without_admitting(admin, bin_dir, key, denied, "dead")
        assert redrive_is_denied(denied, "dead") and not redrive_is_denied(unrelated, "dead")


def test_a_deny_waits_until_the_dead_letters_of_1_0_are_read(bin_dir, subscribers):
    with Cluster(programs_of("2ec14c71"), controllers=1, deliveries=0, analysts=0, archivists=0) as cluster:
        admin = Administrator(cluster)
        key = admin.kms.create_key()["KeyMetadata"]["Arn"]
        for name in ("dead", "unused", "ordinary"):
            admin.sqs.create_queue(QueueName=name, Attributes={"KmsMasterKeyId": key})
        admin.sqs.send_message(QueueUrl="ordinary", MessageBody="m")
        leave_dead_letter(admin, "deleted", key, "dead")
        cluster.run("weirctl", "delivery", "target", "create", "own", "--function", subscribers().url)
        unrelated, denied = (admin.user(policy("*"), decrypt("Deny", name)) for name in ("unrelated", "deleted"))
        fenced = admin.user(policy("*"), decrypt("Deny", "dead").replace("StringLike", "StringNotLike"))
        admin.kms.disable_key(KeyId=key)  # no leader can read
        cluster.upgrade(bin_dir)

        admin.sqs.create_queue(QueueName="new", Attributes={"KmsMasterKeyId": admin.kms.create_key()["KeyMetadata"]["Arn"]})
        assert redrive_error(denied, "dead") == redrive_error(unrelated, "dead") == RETRY
        assert "Try again later" in delivery_error(denied, "dead")
        assert redrive_error(admin, "dead") == redrive_error(fenced, "dead") == redrive_error(denied, "new") == "ResourceNotFoundException"
        wait_for("health tells", 30, lambda: unsearched_queues(cluster) == {"dead", "unused", "ordinary"})
        admin.kms.enable_key(KeyId=key)
        assert redrive_is_denied(denied, "dead")
        assert not any(redrive_is_denied(unrelated, name) for name in ("dead", "unused", "ordinary"))
        assert "explicit deny" in delivery_error(denied, "dead") and "kms:Decrypt" not in delivery_error(unrelated, "dead")
        wait_for("the findings end", 20, lambda: not unsearched_queues(cluster))


def test_a_deny_waits_after_a_restore_from_the_copies_of_1_0(bin_dir):
    def put_copies_back():
        site.each("term", *BROKERS)
        for path, data in copies.items():
            path.write_bytes(data)
        site.each("start", *BROKERS)

    with Cluster(programs_of("2ec14c71"), controllers=1, deliveries=0, analysts=0, archivists=0) as cluster:
        admin = Administrator(cluster)
        site, key = Site(admin), admin.kms.create_key()["KeyMetadata"]["Arn"]
        unrelated, denied = (admin.user(policy("*"), decrypt("Deny", name)) for name in ("unrelated", "deleted"))
        site.back_up()
        admin.sqs.create_queue(QueueName="dead", Attributes={"KmsMasterKeyId": key})
        leave_dead_letter(admin, "deleted", key, "dead")
        admin.kms.disable_key(KeyId=key)  # no leader can read
        admin.sqs.create_queue(QueueName="the-last-change")
        paths = [site.dir / broker / "data/escrow" for broker in BROKERS]
        wait_for("the copies are current", 20, lambda: all(b"the-last-change" in path.read_bytes() for path in paths))
        copies = {path: path.read_bytes() for path in paths}
        cluster.upgrade(bin_dir)
        site.restore(put_copies_back)
        site.wait_restored()

        wait_for("others are admitted", 30, lambda: attempt(redrive_error, user=admin, queue="dead") == "ResourceNotFoundException")
        assert redrive_error(denied, "dead") == RETRY
        admin.kms.enable_key(KeyId=key)
        assert redrive_is_denied(denied, "dead") and not redrive_is_denied(unrelated, "dead")


def test_a_deny_follows_the_dead_letters_of_1_0(bin_dir, subscribers):
    with Cluster(programs_of("2ec14c71"), controllers=1, deliveries=0, analysts=0, archivists=0) as cluster:
        admin = Administrator(cluster)
        sqs, (key, other) = admin.sqs, (admin.kms.create_key()["KeyMetadata"]["Arn"] for _ in range(2))
        sqs.create_queue(QueueName="last", Attributes={"KmsMasterKeyId": other})
        sqs.create_queue(QueueName="dead", Attributes={"KmsMasterKeyId": key})
        sqs.create_queue(QueueName="source", Attributes={"KmsMasterKeyId": key, **redrive_to(sqs, "dead")})
        sqs.send_message(QueueUrl="source", MessageBody="secret")
        wait_for("the dead letter", 20, lambda: not receive(admin, "source") and receive(admin, "dead"))
        sqs.create_queue(QueueName="orphans", Attributes={"KmsMasterKeyId": key})
        leave_dead_letter(admin, "deleted", key, "orphans")
        of_deleted = admin.user(policy("*"), decrypt("Deny", "deleted"))
        upgrade_without_admitting(admin, bin_dir, key, of_deleted, "orphans")

        denied = admin.user(policy("*"), decrypt("Deny", "source"))
        fenced = admin.user(policy("*"), policy("kms:Decrypt", key, effect="Deny", Condition={
            "StringNotLike": {"kms:EncryptionContext:aws:sqs:arn": "*:dead"}}))
        dead = json.loads(redrive_to(sqs, "dead")["RedrivePolicy"])["deadLetterTargetArn"]
        assert error_of(denied.sqs.receive_message, QueueUrl="dead", WaitTimeSeconds=5) == KEY_DENIED
        assert error_of(denied.sqs.start_message_move_task, SourceArn=dead) == KEY_DENIED
        cluster.run("weirctl", "delivery", "target", "create", "own", "--function", subscribers().url)
        assert "kms:Decrypt" in denied.run("weirctl", "delivery", "create", "out", "--queue", "dead", "--invoke", "own", check=False).stderr
        assert redrive_is_denied(of_deleted, "orphans")
        assert "kms:Decrypt" in delivery_error(of_deleted, "orphans")
        assert not redrive_is_denied(denied, "orphans")
        assert not redrive_is_denied(of_deleted, "dead")
        only_orphans = admin.user(policy("*"), decrypt("Deny", "orphans").replace("StringLike", "StringNotLike"))
        assert "kms:Decrypt" not in delivery_error(only_orphans, "orphans")
        sqs.delete_queue(QueueUrl="source")
        assert "kms:Decrypt" in denied.run("weirctl", "delivery", "create", "out", "--queue", "dead", "--invoke", "own", check=False).stderr
        assert error_of(denied.sqs.receive_message, QueueUrl="dead", WaitTimeSeconds=5) == KEY_DENIED
        wait_for("others get it", 20, lambda: receive(fenced, "dead"))

        sqs.set_queue_attributes(QueueUrl="dead", Attributes=redrive_to(sqs, "last"))
        wait_for("it has failed again", 20, lambda: not receive(admin, "dead") and receive(fenced, "last"))
        assert error_of(denied.sqs.receive_message, QueueUrl="last", WaitTimeSeconds=5) == KEY_DENIED
