"""IAM changes that come at the same time wait their turn at the active controller."""
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from botocore.exceptions import ClientError
from harness.base import wait_until

THREADS = 64


def create_users(admin, names, attempts=1):
    iam = admin.client("iam", attempts=attempts, max_pool_connections=THREADS)

    def create(name):
        try:
            return "created" if iam.create_user(UserName=name)["User"]["UserName"] == name else "another's answer"
        except ClientError as error:
            return error.response["Error"]["Code"]
    with ThreadPoolExecutor(THREADS) as pool:
        return Counter(pool.map(create, names))


def count_users(admin, prefix):
    return sum(user["UserName"].startswith(prefix) for user in admin.iam.list_users(MaxItems=1000)["Users"])


def test_all_succeed_without_retries(admin):
    assert create_users(admin, [f"many-{i}" for i in range(400)]) == {"created": 400}
    assert count_users(admin, "many-") == 400


def test_each_sees_the_changes_before_it(admin):
    assert create_users(admin, [f"same-{i // 8}" for i in range(160)]) == {"created": 20, "EntityAlreadyExists": 140}


def test_the_active_controller_stops_meanwhile(cluster, admin):
    active = cluster.active_controller()
    with ThreadPoolExecutor(1) as pool:
        outcomes = pool.submit(create_users, admin, [f"stop-{i}" for i in range(400)], attempts=8)
        wait_until(lambda: count_users(admin, "stop-") > 20, 30, "no users are created")
        cluster.local("stop", active)
        assert outcomes.result() == {"created": 400}
    cluster.local("start", active)
    assert count_users(admin, "stop-") == 400
