"""Clients of a cluster (boto3 and the commands), users and IAM documents. Credentials are (access key, secret[, session token])."""
import itertools
import json

from .base import Failed
from .retries import sdk_client

ACCOUNT = "000000000000"
NUMBERS = itertools.count(1)
NO_ADDRESSES = json.dumps({"Name": "private", "Version": "2021-06-01", "Statement": [{  # a topic's data protection policy
    "DataDirection": "Inbound", "Principal": ["*"], "Operation": {"Deny": {}},
    "DataIdentifier": ["arn:aws:dataprotection::aws:data-identifier/EmailAddress"]}]})


def unique(prefix):
    """A name that no other test of this process has."""
    return f"{prefix}{next(NUMBERS)}"


def administrator(cluster):
    return cluster.env["AWS_ACCESS_KEY_ID"], cluster.env["AWS_SECRET_ACCESS_KEY"]


def endpoint(cluster, broker):
    """`broker` counts from 0."""
    return cluster.env["WEIR_KINESIS_ENDPOINTS"].split(",")[broker]


def client(cluster, service, credentials=None, broker=0, attempts=5, **config):
    """`config` goes to botocore's Config."""
    from botocore.config import Config
    access_key, secret, *token = credentials or administrator(cluster)
    return sdk_client(service, endpoint_url=endpoint(cluster, broker), region_name=cluster.env["AWS_REGION"],
                      verify=cluster.env["AWS_CA_BUNDLE"], aws_access_key_id=access_key, aws_secret_access_key=secret,
                      aws_session_token=token[0] if token else None,
                      config=Config(retries={"mode": "standard", "total_max_attempts": attempts}, **config))


def error_of(call, **arguments):
    """The code of the error that the call fails with."""
    from botocore.exceptions import ClientError
    try:
        call(**arguments)
    except ClientError as problem:
        return problem.response["Error"]["Code"]
    raise Failed(f"{call.__name__} succeeded")


def policy(action, resource="*", effect="Allow", **more):
    return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": effect, "Action": action, "Resource": resource, **more}]})


def create_role(iam, name, document):
    """A role that the user `admin` may assume."""
    trust = {"Effect": "Allow", "Action": ["sts:AssumeRole", "sts:TagSession"], "Principal": {"AWS": f"arn:aws:iam::{ACCOUNT}:user/admin"}}
    iam.create_role(RoleName=name, AssumeRolePolicyDocument=json.dumps({"Version": "2012-10-17", "Statement": [trust]}))
    iam.put_role_policy(RoleName=name, PolicyName="inline", PolicyDocument=document)


def assume_role(cluster, name, broker=0, **more):
    """The credentials of a new session, and its PackedPolicySize."""
    said = client(cluster, "sts", broker=broker).assume_role(RoleArn=f"arn:aws:iam::{ACCOUNT}:role/{name}", RoleSessionName="job", **more)
    return tuple(said["Credentials"][field] for field in ("AccessKeyId", "SecretAccessKey", "SessionToken")), said["PackedPolicySize"]


class Caller:
    """An access key's clients: caller.sqs.send_message(...), caller.run("weir", "get", "orders")."""

    SERVICES = "kinesis", "sqs", "sns", "firehose", "kinesisanalytics", "dynamodb", "cloudwatch", "iam", "sts", "kms", "lambda"

    def __init__(self, cluster, name, key):
        self.cluster, self.name, self.key = cluster, name, key
        self.arn = f"arn:aws:iam::{ACCOUNT}:user/{name}"

    def __getattr__(self, service):
        if service not in self.SERVICES:
            raise AttributeError(service)
        setattr(self, service, self.client(service))
        return getattr(self, service)

    def client(self, service, **options):
        return client(self.cluster, service, self.key, **options)

    @property
    def env(self):
        """For weir, weirctl and aws: the access key, and no certificate."""
        env = {name: value for name, value in self.cluster.env.items() if name not in ("WEIR_CERT", "WEIR_KEY")}
        fields = dict(zip(("ACCESS_KEY_ID", "SECRET_ACCESS_KEY", "SESSION_TOKEN"), self.key))
        return env | {f"{prefix}_{name}": value for prefix in ("AWS", "WEIR") for name, value in fields.items()}

    def run(self, *command, **options):
        return self.cluster.run(*command, env=self.env, **options)

    def json(self, *command):
        return json.loads(self.run(*command, "--json").stdout)


class Administrator(Caller):
    """The user `admin`, with AdministratorAccess."""

    def __init__(self, cluster):
        super().__init__(cluster, "admin", administrator(cluster))
        cluster.run("weirctl", "iam", "attach", "admin", "AdministratorAccess")

    def user(self, *policies, name=None):
        """A new user with only these policies (JSON or dicts), which are named p0, p1 and so on."""
        name = name or unique("user")
        self.iam.create_user(UserName=name)
        for number, document in enumerate(policies):
            self.iam.put_user_policy(UserName=name, PolicyName=f"p{number}", PolicyDocument=document if isinstance(document, str) else json.dumps(document))
        key = self.iam.create_access_key(UserName=name)["AccessKey"]
        return Caller(self.cluster, name, (key["AccessKeyId"], key["SecretAccessKey"]))
