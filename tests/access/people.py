"""Who may see and delete what, written down from the manual and not from the rules, and the marks that show it."""
import base64
import json
import re

from harness import ACCOUNT

from .site import document

# What can be seen. A mark fits the columns of the scene's SQL applications.
MARKS = {"records": "secretREC",  # under a customer managed key, as are the next two
         "messages": "secretMSG",
         "news": "secretNEW",  # of a topic
         "clear": "secretCLR",  # records without a key
         "items": "secretITM",
         "plaintext": "secretKMS",  # that an application has encrypted
         "token": "secretHEC",  # of a Splunk destination
         "credentials": "secretKEY"}  # of a target
STREAMS = "records clear -records -readers"  # readers are consumers, channels and queues over streams
DELETES = "-records -readers -messages -items -topics -deliveries -mappings -sql -checkpoints"
FULL = f"records clear messages news items plaintext token {DELETES}"
EVERYTHING = f"{FULL} credentials -keys -targets -schemas"

# What a user may see, or with "-" delete, with one built-in policy, or with one verb of `iam allow` on every name.
GRANTS = {
    **dict.fromkeys(["AmazonKinesisReadOnlyAccess", "AWSLambdaKinesisExecutionRole", "read"], "records clear"),
    **dict.fromkeys(["AmazonKinesisFullAccess", "manage"], STREAMS),
    **dict.fromkeys(["AmazonSQSFullAccess", "AWSLambdaSQSQueueExecutionRole", "receive", "manage-queue"], "messages -messages"),
    **dict.fromkeys(["AmazonSNSFullAccess", "manage-topic"], "news -topics"),
    **dict.fromkeys(["AmazonDynamoDBFullAccess", "AmazonDynamoDBFullAccess_v2"], "items -items"),
    "subscribe": "news",
    "AmazonKinesisAnalyticsFullAccess": "-records -sql",
    "AmazonKinesisFirehoseFullAccess": "token -deliveries",
    "AWSLambda_FullAccess": "-mappings",
    "AmazonDynamoDBReadOnlyAccess": "items",
    "ReadOnlyAccess": "records clear messages items",
    "AmazonElasticMapReduceforEC2Role": "records clear messages items -records -messages -items",
    "WeirFullAccess": FULL,
    "PowerUserAccess": f"{FULL} -keys",
    "AdministratorAccess": EVERYTHING,
}
# By user: what it may, and its grants. "nobody" has all grants that no other user has. They only allow, so if they
# show and delete nothing together, none of them does alone.
ROWS = {
    "nobody": ("", ""),
    "operator": ("", "WeirOperator"),
    "denied": ("", "AWSDenyAll AdministratorAccess"),
    "reading-operator": ("records clear", "WeirOperator read"),
    "keyless": (f"clear items plaintext token {DELETES}", "WeirFullAccess"),  # the keys of all data deny it
    **{grant: (may, grant) for grant, may in GRANTS.items()},
}
ATTACHED_MAX = 10


def marked(what):
    return json.dumps({"word": MARKS[what]})


def marks_in(text):
    """Also in Base64, at any alignment."""
    def forms(mark):
        return [mark, *(base64.b64encode(f'{mark}"}}'[shift:shift + 9].encode()).decode() for shift in range(3))]
    return {what for what, mark in MARKS.items() if any(form in text for form in forms(mark))}


def data_key(admin):
    """It admits everybody through services, so a missing KMS permission hides no other hole."""
    def statement(effect, principal, **more):
        return {"Effect": effect, "Principal": {"AWS": principal}, "Action": "kms:*", "Resource": "*", **more}
    return admin.kms.create_key(Policy=document([
        statement("Allow", ACCOUNT), statement("Allow", "*", Condition={"Bool": {"aws:ViaAWSService": "true"}}),
        statement("Deny", f"arn:aws:iam::{ACCOUNT}:user/keyless")]))["KeyMetadata"]["Arn"]


def all_verbs(admin):
    """From the message about an unknown one."""
    said = admin.run("weirctl", "iam", "allow", "admin", "?", "x", check=False).stderr.partition("none of")[2].splitlines()[0]
    return set(re.sub(r"\(.*?\)|,", "", said).split()) - {"and", "or"}


def create_people(admin):
    """Callers with `may`, a set. All may use the targets and functions own*. "nobody" also has each verb on another name."""
    pages = admin.iam.get_paginator("list_policies").paginate(Scope="AWS")
    policies, verbs = {row["PolicyName"]: row["Arn"] for page in pages for row in page["Policies"]}, all_verbs(admin)
    verbs.remove("team")  # it takes a team, not a name: tests/system/test_team_people.py has it
    others = (policies.keys() | verbs) - {grant for _, grants in ROWS.values() for grant in grants.split()}
    for name in others - verbs:
        assert "Deny" not in str(admin.iam.get_policy_version(PolicyArn=policies[name], VersionId="v1")), f"{name} needs a user of its own"
    for name, (may, text) in ROWS.items():
        user, grants = admin.user(name=name), set(text.split()) or others
        user.may = set(may.split())
        for number, grant in enumerate(sorted(grants - verbs)):
            group = f"{name}-{number // ATTACHED_MAX}"
            if number % ATTACHED_MAX == 0:
                admin.iam.create_group(GroupName=group)
                admin.iam.add_user_to_group(GroupName=group, UserName=name)
            admin.iam.attach_group_policy(GroupName=group, PolicyArn=policies[grant])
        for resource, granted in ("*", grants & verbs), ("own*", ("use", "invoke") if text else verbs):
            for verb in granted:
                admin.run("weirctl", "iam", "allow", name, verb, resource)
        yield user
