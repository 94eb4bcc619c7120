"""boto3 clients and IAM documents for the tests of this folder. Credentials are (access key, secret[, session token])."""
import json

from cluster import Failed

ACCOUNT = "000000000000"


def administrator(cluster):
    return cluster.env["AWS_ACCESS_KEY_ID"], cluster.env["AWS_SECRET_ACCESS_KEY"]


def endpoint(cluster, broker):
    """`broker` counts from 0."""
    return cluster.env["WEIR_KINESIS_ENDPOINTS"].split(",")[broker]


def client(cluster, service, credentials=None, broker=0):
    import boto3
    from botocore.config import Config
    access_key, secret, *token = credentials or administrator(cluster)
    return boto3.client(service, endpoint_url=endpoint(cluster, broker), region_name=cluster.env["AWS_REGION"],
                        verify=cluster.env["AWS_CA_BUNDLE"], aws_access_key_id=access_key, aws_secret_access_key=secret,
                        aws_session_token=token[0] if token else None,
                        config=Config(retries={"mode": "standard", "total_max_attempts": 5}))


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
