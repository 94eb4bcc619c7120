"""Changes of certificates and keys, after which the old ones are retired: membership.md, security.md and encryption.md."""
import pathlib
import secrets
import shutil
import signal
import time

from ..base import expect, patient, wait_for
from ..clients import client, unique
from ..kafka_load import DENIALS as KAFKA_DENIALS
from ..network import address, number
from ..site import WORKER_KINDS
from ..workloads import arn


def _reconnect(s):
    """Open connections and cached keys would hide a mistake."""
    s.site.restart(*s.site.names_of("broker"), s.site.active_controller())


def _issue_all(s, **validity):
    for name in s.site.all_names:
        s.site.issue(name, **validity)


def _reload(s):
    s.site.signal(signal.SIGHUP, *s.site.all_names)


def _run_certificates_again(s, adds_machine=False):
    """In a directory as its earlier runs would have left it. Returns the ID of a new machine."""
    out, cluster_key = pathlib.Path(s.site.work, unique("weir-cluster")), pathlib.Path(s.site.dir, "cluster-key")
    hosts = [address(i + 1) for i in range(max(map(number, s.site.network.holders)))]
    files = {s.site.certs / f"{name}.{suffix}": out / hosts[number(name) - 1] for name in s.site.all_names for suffix in ("key", "crt")}
    files[cluster_key] = out / hosts[0]
    for file, folder in [*files.items(), *((file, out / "authority") for file in (s.site.certs / "ca.crt", s.site.certs / "ca.key", cluster_key))]:
        folder.mkdir(parents=True, exist_ok=True)
        shutil.copy(file, folder)
    (out / "authority" / "cluster").write_text(s.site.uuid)
    (out / "authority" / "machines").write_text("".join(
        f"{host} broker-{i}" + f" controller-{i}" * (f"controller-{i}" in s.site.all_names) + "\n" for i, host in enumerate(hosts, 1)))
    new, options = len(hosts) + 1, ()
    if adds_machine:
        hosts.append(address(new))
        options = "--controller", f"{new}={address(new)}"
        files = {s.site.certs / f"{kind}-{new}.{suffix}": out / address(new) for kind in ("broker", "controller") for suffix in ("key", "crt")}
    s.ctl("certificates", ",".join(hosts), "--out", str(out), *options)
    for file, folder in {**files, s.site.certs / "ca.crt": out / hosts[-1]}.items():
        shutil.copy(folder / file.name, file)
    return new


def add_machine(s):
    """Its controller replaces a running one."""
    new, old = _run_certificates_again(s, adds_machine=True), s.pick("controller")
    s.site.add_server(s.pick("broker"), new)
    s.ctl("controller", "replace", old, s.site.member(s.site.add_server(old, new)))
    s.site.forget(old)


def renew_certificates(s):
    seconds = int(patient(45))
    _issue_all(s, seconds=seconds)
    expiry = time.time() + seconds
    s.site.signal(signal.SIGHUP, *s.site.names_of(("broker", "controller")))
    s.site.term(*s.site.names_of(WORKER_KINDS))  # so that they have the short ones, even if they reload nothing
    s.site.start(*s.site.names_of(WORKER_KINDS))
    s.goes_on()
    _run_certificates_again(s)
    _reload(s)
    time.sleep(max(0, expiry + 1 - time.time()))
    _reconnect(s)


def replace_authority(s):
    def distribute(*authorities):
        s.site.write("certs", "ca.crt", *authorities)
        _reload(s)
        s.restart_clients()
        s.goes_on()
    s.site.openssl("next", unique("authority"), "-addext", "basicConstraints=critical,CA:TRUE", "-addext", "keyUsage=critical,keyCertSign")
    old, new = ((s.site.certs / name).read_text() for name in ("ca.crt", "next.crt"))
    distribute(new, old)
    (s.site.certs / "next.key").rename(s.site.certs / "ca.key")
    _issue_all(s)
    s.site.issue("admin")
    distribute(new, old)
    distribute(new)
    if "archived" in s.flows:
        s.ctl("archive", "set", "--ca-dir", str(s.site.certs))
    _reconnect(s)


def rotate_cluster_key(s):
    def run_with(*keys):
        s.site.write("", "cluster-key", *keys)
        path.chmod(0o600)
        s.site.restart(*s.site.names_of("controller"))

    def confirmations():
        return {str(event) for event in s.site.json("weirctl", "events")["events"] if "no secret needs" in str(event)}

    path, new, earlier = pathlib.Path(s.site.dir, "cluster-key"), secrets.token_hex(32), confirmations()
    run_with(new, *path.read_text().split())
    wait_for("the secrets are under the new key", 60, lambda: confirmations() - earlier)
    s.ctl("controller", "backup", "--out", f"{s.site.work}/{unique('backup')}")
    run_with(new)
    rotate_ring_keys(s)


def rotate_ring_keys(s):
    for key in s.keys.values():
        s.ctl("keyring", "rotate", key)
    s.goes_on()
    _reconnect(s)


def replace_access_key(s):
    s.tolerated.add("access key was disabled or deleted")  # ends the long polls that began with the old key
    s.tolerated.update(KAFKA_DENIALS)
    old, new = s.site.env["AWS_ACCESS_KEY_ID"], s.site.json("weirctl", "key", "create", "--name", "admin")
    s.site.env.update(AWS_ACCESS_KEY_ID=new["access_key_id"], AWS_SECRET_ACCESS_KEY=new["secret_access_key"])
    s.restart_clients()
    if s.kafka:
        s.kafka.wait_renewed()
    s.ctl("key", "disable", old)
    s.goes_on()
    s.ctl("key", "delete", old)


def replace_key_of_store(s):
    key = unique("STOREKEY")
    s.ctl("delivery", "target", "update", "store", *s.store_options, env=dict(s.site.env, AWS_ACCESS_KEY_ID=key))
    s.failures["store"] = lambda request: None if f"={key}/" in request.headers["Authorization"] else 403
    s.catch_up()
    s.failures.clear()


def _retire(s, key, seconds=0):
    """When its messages have been gone for as long as encryption.md demands."""
    s.goes_on()
    s.catch_up()
    time.sleep(seconds)
    s.ctl("keyring", "disable", key)


def change_key_of_stream(s):
    old, flow = s.keys["stream"], s.flows["encrypted"]
    s.ctl("stream", "encrypt", "encrypted", "--key", s.new_key("stream"))
    s.goes_on()
    since = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    s.goes_on()
    flow.may_lose.update(range(flow.source.sent))  # they need the old key
    s.read_from["encrypted"] = "--since", since
    _retire(s, old)
    _reconnect(s)
    expect(s.site.run("weir", "get", "encrypted", check=False).returncode != 0, "records are readable without their key")


def change_key_of_queue(s):
    old = s.keys["queue"]
    client(s.site, "sqs").set_queue_attributes(QueueUrl=s.queues["jobs"], Attributes={"KmsMasterKeyId": s.new_key("queue")})
    _retire(s, old, 60)
    _reconnect(s)


def change_key_of_topic(s):
    old = s.keys["topic"]
    client(s.site, "sns").set_topic_attributes(TopicArn=arn("sns", "news"), AttributeName="KmsMasterKeyId", AttributeValue=s.new_key("topic"))
    _retire(s, old)
    _reconnect(s)


def change_keys_of_fifo(s):
    """Both begin without a key."""
    def use(key):
        client(s.site, "sqs").set_queue_attributes(QueueUrl=s.queues["steps.fifo"], Attributes={"KmsMasterKeyId": key})
        client(s.site, "sns").set_topic_attributes(TopicArn=arn("sns", "prices.fifo"), AttributeName="KmsMasterKeyId", AttributeValue=key)
    use(old := s.new_key("fifo"))
    s.goes_on()
    use(s.new_key("fifo"))
    _retire(s, old, 300)
    _reconnect(s)


def delete_key_by_mistake(s):
    s.tolerated.update(["KMSInvalidState", "KMSDisabled", "key of the ring"])
    s.ctl("keyring", "delete", s.keys["stream"])
    s.is_reported("encrypted")
    s.goes_on(but=["encrypted", "consumer"])
    s.ctl("keyring", "cancel-deletion", s.keys["stream"])
    s.ctl("keyring", "enable", s.keys["stream"])


def move_alias(s):
    kms, alias, old = client(s.site, "kms"), unique("alias/jobs"), s.keys["queue"]
    kms.create_alias(AliasName=alias, TargetKeyId=old)
    client(s.site, "sqs").set_queue_attributes(QueueUrl=s.queues["jobs"], Attributes={"KmsMasterKeyId": alias})
    kms.update_alias(AliasName=alias, TargetKeyId=s.new_key("queue"))
    wait_for("the queue follows", 60, lambda: "jobs" in s.ctl("keyring", "describe", s.keys["queue"]).stdout.replace(alias, ""))
    _retire(s, old, 60)
    _reconnect(s)
