"""What the tests of real tools for Kafka share: users with few permissions, Java's programs, and a group's offsets."""
import contextlib
import pathlib

from .base import wait_for


def tool_user(admin, kafka, group=None, **streams):
    """tool_user(admin, kafka, "billing", read="orders", put="bills"): the clients of a new user with only these grants of `iam allow`."""
    user = admin.user()
    for verb, stream in streams.items():
        admin.run("weirctl", "iam", "allow", user.name, verb, stream, *(["--app", group] if group and verb == "read" else []))
    clients = kafka.as_user(user)
    for address in clients.addresses():
        def knows_user(address=address):
            with clients.connect(address, log_in=False) as connection:
                return connection.log_in(user.key).error_code == 0 and all(
                    connection.topic(stream.replace("*", "")).error_code in (0, 3) for stream in streams.values())  # 3: not yet created
        wait_for(f"{address} knows the user's permissions", 30, knows_user)
    return clients


@contextlib.contextmanager
def java_tool(cluster, folder, main, properties, *arguments, settings=()):
    """A maven.Program whose first argument is a file with the properties. Leaving the block kills it."""
    import maven
    file = pathlib.Path(cluster.dir, f"{folder}.properties")
    file.write_text("".join(f"{name}={value}\n" for name, value in properties.items()), encoding="utf-8")
    program = maven.Program(cluster, folder, main, file, *arguments, settings=["-Xmx768m", *settings], env={"SPARK_LOCAL_IP": "127.0.0.1"})
    try:
        yield program
    finally:
        program.kill()


def committed(kafka, group):
    """The sum of the group's offsets."""
    with kafka.connect() as connection:
        found = connection.call("FindCoordinator", 3, key=group, key_type=0)
    if found.error_code != 0:
        return None
    with kafka.connect((found.host, found.port)) as coordinator:
        topics = coordinator.call("OffsetFetch", 7, group_id=group, topics=None).topics
    return sum(partition.committed_offset for topic in topics for partition in topic.partitions)
