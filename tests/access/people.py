"""Who may see and delete what, written down from the manual and not from the rules, and the marks that show it."""
import base64
import json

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
DELETES = "-records -messages -items"
FULL = f"records clear messages news items plaintext token {DELETES}"

# What a user may see, or with "-" delete: its built-in policies, and the verbs of `iam allow` that it has on every name.
# Allows only add up, so one user tests all of a row. The first row also gets each policy and verb that no row has.
ROWS = {
    "nobody": ("", ""),
    "operator": ("", "WeirOperator WeirViewer"),
    "reading-operator": ("records clear", "WeirOperator AmazonKinesisReadOnlyAccess AWSLambdaKinesisExecutionRole read"),
    "streams": ("records clear -records", "AmazonKinesisFullAccess manage"),
    "sql": ("-records", "AmazonKinesisAnalyticsFullAccess"),
    "firehose": ("token", "AmazonKinesisFirehoseFullAccess AWSLambda_FullAccess"),
    "queues": ("messages -messages", "AmazonSQSFullAccess AWSLambdaSQSQueueExecutionRole receive manage-queue"),
    "topics": ("news", "AmazonSNSFullAccess subscribe manage-topic"),
    "tables": ("items -items", "AmazonDynamoDBFullAccess AmazonDynamoDBFullAccess_v2"),
    "table-reader": ("items", "AmazonDynamoDBReadOnlyAccess"),
    "auditor": ("records clear messages items", "ReadOnlyAccess"),
    "emr": (f"records clear messages items {DELETES}", "AmazonElasticMapReduceforEC2Role"),
    "denied": ("", "AWSDenyAll AdministratorAccess"),
    "keyless": (f"clear items plaintext token {DELETES}", "WeirFullAccess"),  # the keys of all data deny it
    "default": (FULL, "WeirFullAccess"),
    "power": (f"{FULL} credentials -keys", "PowerUserAccess AdministratorAccess"),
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
    return {word for word in said.replace(",", "").split() if word[0] != "(" and word not in ("and", "or")}


def create_people(admin):
    """Callers with `may`, a set. All may use the targets and functions own*. "nobody" also has each verb on another name."""
    pages = admin.iam.get_paginator("list_policies").paginate(Scope="AWS")
    policies, verbs = {row["PolicyName"]: row["Arn"] for page in pages for row in page["Policies"]}, all_verbs(admin)
    others = (policies.keys() | verbs) - {grant for _, grants in ROWS.values() for grant in grants.split()}
    for name, (may, text) in ROWS.items():
        user, grants = admin.user(name=name), set(text.split()) or others
        user.may = set(may.split())
        for number, grant in enumerate(sorted(grants - verbs)):
            group = f"{name}{number // ATTACHED_MAX}"
            if number % ATTACHED_MAX == 0:
                admin.iam.create_group(GroupName=group)
                admin.iam.add_user_to_group(GroupName=group, UserName=name)
            admin.iam.attach_group_policy(GroupName=group, PolicyArn=policies[grant])
        for resource, granted in ("*", grants & verbs), ("own*", ("use", "invoke") if text else verbs):
            for verb in granted:
                admin.run("weirctl", "iam", "allow", name, verb, resource)
        yield user
