"""OpenID Connect providers and AssumeRoleWithWebIdentity, for AWS's clients and native ones."""
import contextlib
import hashlib
import hmac
import json
import os
import pathlib
import re
import sys
import threading
import time
import uuid

import npm
import pytest
from wire import CREATE_STREAM, HELLO, RAFT, READ, WATCH, Wire, field

from harness import ACCOUNT, Administrator, Caller, Cluster, attempt, error_of, patient, policy, unique, wait_for, wait_until
from harness.base import FAKETIME, TREE, need_program
from harness.clients import endpoint
from harness.oidc import AUDIENCE, Key, Provider, encoded
from harness.proxy import Proxy
from harness.running import Running
from harness.tls import new_certificate

INVALID = "InvalidIdentityToken"
ANN = {"StringEquals": {"sub": "ann"}}


@pytest.fixture
def unknown(cluster, tmp_path):
    """A provider that the cluster does not have yet."""
    with Provider(tmp_path) as running:
        yield running
        cluster.run("weirctl", "iam", "provider", "delete", running.url, check=False)


@pytest.fixture
def provider(cluster, unknown):
    unknown.register(cluster)
    return unknown


@pytest.fixture(scope="module")
def stream(cluster):
    cluster.create("orders", 1)
    return "orders"


def create_role(admin, trust, allowed=None):
    name = unique("role")
    arn = admin.iam.create_role(RoleName=name, AssumeRolePolicyDocument=trust)["Role"]["Arn"]
    admin.iam.put_role_policy(RoleName=name, PolicyName="p", PolicyDocument=allowed or policy("kinesis:*", "arn:aws:kinesis:*:*:stream/orders"))
    return arn


def assume(admin, role, token, **more):
    """boto3 does not sign this operation."""
    return admin.sts.assume_role_with_web_identity(RoleArn=role, RoleSessionName="job", WebIdentityToken=token, **more)


def refusal(admin, role, token, **more):
    return error_of(lambda: assume(admin, role, token, **more))


def session(admin, role, token, **more):
    given = assume(admin, role, token, **more)["Credentials"]
    return Caller(admin.cluster, "job", (given["AccessKeyId"], given["SecretAccessKey"], given["SessionToken"]))


def put(caller):
    return caller.kinesis.put_record(StreamName="orders", PartitionKey="k", Data=b"x")


def workload(cluster, provider, role, token):
    """The environment of a pod: a token file, and neither key nor certificate."""
    path = provider.folder / "token"
    path.write_text(token + "\n")
    env = {name: value for name, value in cluster.env.items()
           if name not in ("WEIR_CERT", "WEIR_KEY") and not name.endswith(("ACCESS_KEY_ID", "SECRET_ACCESS_KEY", "CREDENTIALS_FILE"))}
    return env | {"AWS_WEB_IDENTITY_TOKEN_FILE": str(path), "AWS_ROLE_ARN": role, "AWS_ROLE_SESSION_NAME": "pod", "HOME": str(provider.folder),
                  "AWS_ENDPOINT_URL": endpoint(cluster, 0), "AWS_ENDPOINT_URL_STS": endpoint(cluster, 0)}


def listed(cluster, provider):
    return next(row for row in cluster.json("weirctl", "iam", "provider", "list")["providers"] if row["url"] == provider.url)


def health(cluster):
    return cluster.run("weirctl", "health", check=False).stdout


def audited(cluster, role):
    """(subject, error) of the attempts to assume it."""
    events = map(json.loads, cluster.run("weirctl", "audit", "--json").stdout.splitlines())
    return {(event["userIdentity"]["subject"], event.get("errorCode")) for event in events
            if event["eventName"] == "AssumeRoleWithWebIdentity" and event["resources"] == [{"ARN": role}]}


# ---- tokens ----

@pytest.mark.main
def test_a_token_gets_the_permissions_of_a_role(admin, provider, stream):
    role = create_role(admin, provider.trust(ANN))
    said = assume(admin, role, provider.token())
    assert (said["SubjectFromWebIdentityToken"], said["Audience"], said["Provider"]) == ("ann", AUDIENCE, provider.arn)
    assert said["AssumedRoleUser"]["Arn"] == f"arn:aws:sts::{ACCOUNT}:assumed-role/{role.split('/')[1]}/job"
    job = session(admin, role, provider.token())
    put(job)
    assert error_of(job.kinesis.create_stream, StreamName="other", ShardCount=1) == "AccessDeniedException"
    assert error_of(lambda: put(session(admin, role, provider.token(), Policy=policy("kinesis:GetRecords")))) == "AccessDeniedException"
    assert refusal(admin, role, provider.token(), DurationSeconds=7200) == "ValidationError"
    assert refusal(admin, role + "x", provider.token()) == "AccessDenied"


@pytest.mark.main
def test_a_bad_token_gets_nothing(admin, provider):
    role, now, own, other = create_role(admin, provider.trust()), int(time.time()), provider.keys[0], Key(provider.folder)
    header, claims, signature = provider.token().split(".")
    keyed = f"{encoded({'alg': 'HS256', 'kid': own.id})}.{claims}"
    assert assume(admin, role, provider.token(nbf=now + 30, aud=["account", AUDIENCE], exp=now + 600.5))
    assert refusal(admin, role, provider.token(exp=now - 5)) == "ExpiredTokenException"
    for why, token in {
        "no token": "some text",
        "other claims": f"{header}.{encoded(provider.claims(sub='root'))}.{signature}",
        "no signature": f"{header}.{claims}.",
        "no algorithm": f"{encoded({'alg': 'none'})}.{claims}.{signature}",
        "the public key as a secret": f"{keyed}.{encoded(hmac.digest(json.dumps(own.public).encode(), keyed.encode(), hashlib.sha256))}",
        "a signature of zeros": f"{header}.{claims}.{encoded(bytes(64))}",
        "another key under its name": other.sign(provider.claims(), kid=own.id),
        "a key that the token brings": other.sign(provider.claims(), jwk=other.public),
        "a critical extension": own.sign(provider.claims(), crit=["b64"]),
        "another issuer": provider.token(iss=provider.url + "/"),
        "an issuer in another case": provider.token(iss=provider.url.replace("realms", "REALMS")),
        "another audience": provider.token(aud="mail"),
        "no audience": provider.token(aud=None),
        "no expiry": provider.token(exp=None),
        "an expiry as text": provider.token(exp=str(now + 600)),
        "too early": provider.token(nbf=now + 600),
        "no subject": provider.token(sub=None),
        "a subject that ends early": provider.token(sub="ann\0x"),
        "a subject of two lines": provider.token(sub="ann\nroot"),
    }.items():
        assert refusal(admin, role, token) == INVALID, why


@pytest.mark.parametrize("algorithm", [pytest.param("RS256", marks=pytest.mark.main), "RS384", "RS512", "ES384", "ES512"])
def test_algorithms(cluster, admin, unknown, algorithm):
    unknown.keys.append(Key(unknown.folder, algorithm))
    unknown.register(cluster)
    role, token = create_role(admin, unknown.trust()), unknown.token()
    assert assume(admin, role, token)
    assert refusal(admin, role, token.replace(token.split(".")[1], encoded(unknown.claims(sub="bob")))) == INVALID


@pytest.mark.main
@pytest.mark.parametrize(("condition", "admitted", "refused"), [
    (ANN, [{}], [{"sub": "Ann"}, {"sub": "anne"}]),
    ({"StringLike": {"sub": "system:serviceaccount:shop:*"}}, [{"sub": "system:serviceaccount:shop:web"}], [{"sub": "system:serviceaccount:lab:web"}]),
    ({"StringEquals": {"aud": "console"}}, [{"aud": "console"}, {"aud": "account", "azp": "console"}], [{}, {"aud": "console", "azp": AUDIENCE}]),
    ({"ForAnyValue:StringEquals": {"amr": "mfa"}}, [{"amr": ["pwd", "mfa"]}], [{"amr": ["pwd"]}, {}]),
    ({"ForAnyValue:StringEquals": {"groups": "ops"}}, [{"groups": "ops"}, {"groups": [*map(str, range(300)), "ops"]}],
     [{"groups": []}, {"groups": ["dev,ops"]}, {"groups": {"ops": "ops"}}, {"groups": ["ops\0"]}]),
    ({"StringLike": {"email": "*@example.com"}}, [{"email": "a@example.com"}, {"email": "a@example.com", "email_verified": True}],
     [{"email": "a@example.org"}, {"email": "a@example.com", "email_verified": False}]),
    ({"StringEquals": {"repository_id": "74", "ref": "refs/heads/main"}}, [{"repository_id": value, "ref": "refs/heads/main"} for value in ("74", 74)],
     [{"repository_id": "74"}, {"Repository_ID": "74", "ref": "refs/heads/main"}]),
    ({"StringNotEqualsIfExists": {"actor": "bot"}}, [{"actor": "ann"}, {}], [{"actor": "bot"}, {"actor": {"name": "bot"}}]),
    ({"Null": {"environment": "true"}}, [{}], [{"environment": "production"}, {"environment": {}}]),
    ({"Bool": {"ref_protected": "true"}}, [{"ref_protected": True}, {"ref_protected": "true"}], [{"ref_protected": False}, {}]),
    ({"NumericEquals": {"google/organization_number": "7"}}, [{"google": {"organization_number": 7}}], [{"google": {"organization_number": 8}}]),
], ids=["sub", "pattern", "aud", "amr", "groups", "email", "github", "negated", "null", "gitlab", "google"])
def test_conditions(admin, provider, condition, admitted, refused):
    admin.iam.add_client_id_to_open_id_connect_provider(OpenIDConnectProviderArn=provider.arn, ClientID="console")
    role = create_role(admin, provider.trust(condition))
    for claims in admitted:
        assert assume(admin, role, provider.token(**claims))
    for claims in refused:
        assert refusal(admin, role, provider.token(**claims)) == "AccessDenied", claims


def denying(provider, condition):
    """A trust policy for all of the provider's tokens but those."""
    statements = [json.loads(provider.trust(one))["Statement"][0] for one in (None, condition)]
    return json.dumps({"Version": "2012-10-17", "Statement": [statements[0], statements[1] | {"Effect": "Deny", "Principal": "*"}]})


@pytest.mark.parametrize(("condition", "admitted", "refused"), [
    ({"StringEquals": {"actor": "bot"}}, [{"actor": "ann"}, {}], [{"actor": "bot"}, {"Actor": "ann", "actor": "bot"}, {"actor": [["bot"]]}]),
    ({"StringLike": {"email": "*@rival.example"}}, [{"email": "a@example.com", "email_verified": False}],
     [{"email": "a@rival.example", "email_verified": False}]),
    ({"ForAnyValue:StringEquals": {"groups": "guests"}}, [{"groups": ["ops"]}, {}], [{"hasgroups": True}, {"_claim_names": {"groups": "src1"}}]),
], ids=["actor", "unverified email", "groups that are left out"])
def test_denials(admin, provider, condition, admitted, refused):
    role = create_role(admin, denying(provider, condition))
    for claims in admitted:
        assert assume(admin, role, provider.token(**claims))
    for claims in refused:
        assert refusal(admin, role, provider.token(**claims)) == "AccessDenied", claims


def test_an_unsupported_claim_is_refused_and_never_admits(bin_dir, tmp_path):
    """A cluster without providers still stores such policies, as 1.2 did."""
    with Cluster(bin_dir, controllers=1, deliveries=0, analysts=0, archivists=0) as own, Provider(tmp_path) as provider:
        admin, by_provider = Administrator(own), json.loads(provider.trust())
        by_provider["Statement"][0]["Condition"] = {"Null": {"sts:RoleAuthorizedByIdp": "false"}}
        cases = [  # the policy, and whether it admits the event "pull", the event "push", and a token without the claim
            (provider.trust({"StringEquals": {"event": "push"}}), [False, False, False]),
            (provider.trust({"StringNotEquals": {"event": "pull"}}), [False, True, True]),
            (provider.trust({"StringEqualsIfExists": {"event": "push"}}), [False, True, True]),
            (provider.trust({"ForAllValues:StringEquals": {"event": "push"}}), [False, True, True]),
            (provider.trust({"Null": {"event": "true"}}), [False, False, True]),
            (provider.trust({"StringNotEquals": {"sub": f"${{{provider.name}:event}}"}}), [False, False, False]),
            (denying(provider, {"StringEquals": {"event": "pull"}}), [False, True, True]),
            (denying(provider, {"StringNotEquals": {"event": "push"}}), [False, False, False]),
            (json.dumps(by_provider), [False, False, False])]
        roles = [create_role(admin, trust) for trust, _ in cases]
        provider.register(own)
        for role, (trust, admits) in zip(roles, cases, strict=True):
            tokens = [provider.token(event=event) for event in ("pull", "push", None)]
            assert [bool(attempt(assume, "AccessDenied", admin=admin, role=role, token=token)) for token in tokens] == admits, trust
            assert error_of(admin.iam.update_assume_role_policy, RoleName=role.split("/")[1], PolicyDocument=trust) == "MalformedPolicyDocument"
            assert error_of(create_role, admin=admin, trust=trust) == "MalformedPolicyDocument"
        assert "event is not supported" in own.run("weirctl", "iam", "check", check=False).stdout


def test_a_role_admits_only_the_provider_that_it_names(cluster, admin, provider, tmp_path):
    with Provider(tmp_path) as other:
        other.register(cluster, "--keys", other.key_file())
        role = create_role(admin, provider.trust(ANN))
        assert refusal(admin, role, other.token()) == "AccessDenied"
        assert refusal(admin, role, other.token(iss=provider.url)) == INVALID
    for principal in {"AWS": "*"}, {"AWS": ACCOUNT}:
        role = create_role(admin, json.dumps({"Statement": {"Effect": "Allow", "Action": "sts:*", "Principal": principal}}))
        assert refusal(admin, role, provider.token()) == "AccessDenied"
    assert error_of(admin.sts.assume_role, RoleArn=create_role(admin, provider.trust(action="sts:*")), RoleSessionName="job") == "AccessDenied"


def test_mistakes_in_a_trust_policy_are_named(cluster, admin, provider):
    assert error_of(lambda: create_role(admin, provider.trust({"StringEqual": {"sub": "ann"}}))) == "MalformedPolicyDocument"
    loose, strict = (create_role(admin, provider.trust(condition)).split("/")[1] for condition in (None, ANN))
    said = cluster.run("weirctl", "iam", "check", check=False).stdout.replace(":", " ").replace(",", " ")
    assert "everybody who has a token" in said and f"{loose} " in said and f"{strict} " not in said


def test_a_role_cannot_trust_all_of_github(cluster, admin, tmp_path):
    with Provider(tmp_path).as_github() as github:
        github.register(cluster, "--keys", github.key_file())
        for condition in (None, {"StringEquals": {"aud": AUDIENCE}}, {"StringEquals": {"ref": "refs/heads/main"}}, {"Null": {"sub": "false"}},
                          *({"StringLike": {"sub": pattern}} for pattern in ("*", "repo:*", "re*", "*:ref:refs/heads/main", ["repo:acme/*", "*"])),
                          {"StringNotEquals": {"sub": "repo:rival/shop"}}, {"StringEqualsIfExists": {"enterprise_id": "7"}}):
            assert error_of(create_role, admin=admin, trust=github.trust(condition)) == "MalformedPolicyDocument", condition
        for condition in {"StringLike": {"sub": "repo:acme/*"}}, {"StringEquals": {"repository": "acme/shop"}}:
            role = create_role(admin, github.trust(condition))
            assert assume(admin, role, github.token(sub="repo:acme/shop:ref:refs/heads/main", repository="acme/shop"))["Credentials"]
        assert error_of(admin.iam.update_assume_role_policy, RoleName=role.split("/")[1], PolicyDocument=github.trust()) == "MalformedPolicyDocument"


def test_policies_see_the_subject_and_the_tags_of_a_session(admin, provider, stream):
    tags = {"https://aws.amazon.com/tags": {"principal_tags": {"team": ["shop"]}}, "https://aws.amazon.com/source_identity": "ann@example.com"}
    wanted = {f"{provider.name}:sub": "ann", "aws:FederatedProvider": provider.arn, "aws:PrincipalTag/team": "shop", "aws:SourceIdentity": "ann@example.com"}
    role = create_role(admin, provider.trust(action=["sts:AssumeRoleWithWebIdentity", "sts:TagSession", "sts:SetSourceIdentity"]),
                       policy("kinesis:PutRecord", Condition={"StringEquals": wanted}))
    put(session(admin, role, provider.token(**tags)))
    for token in provider.token(sub="bob", **tags), provider.token():
        assert error_of(put, caller=session(admin, role, token)) == "AccessDeniedException"
    assert refusal(admin, create_role(admin, provider.trust()), provider.token(**tags)) == "AccessDenied"
    for claim, value in zip(tags, ({"principal_tags": {"team": ["shop\0x"]}}, "ann\n"), strict=True):  # neither cut nor left out
        assert refusal(admin, role, provider.token(**tags | {claim: value})) == "ValidationError", claim


def test_session_tags_may_be_flattened(admin, provider, stream):
    tag, transitive = "https://aws.amazon.com/tags/principal_tags/team", "https://aws.amazon.com/tags/transitive_tag_keys"
    role = create_role(admin, provider.trust(action=["sts:AssumeRoleWithWebIdentity", "sts:TagSession"]),
                       policy("kinesis:PutRecord", Condition={"StringEquals": {"aws:PrincipalTag/team": "shop"}}))
    for claims in {tag: "shop"}, {tag: ["shop"], transitive: ["team"]}:
        put(session(admin, role, provider.token(**claims)))
    assert error_of(put, caller=session(admin, role, provider.token(**{tag: "lab"}))) == "AccessDeniedException"
    assert refusal(admin, role, provider.token(**{tag: ["shop", "lab"]})) == INVALID
    assert refusal(admin, role, provider.token(**{tag: "shop", transitive: ["other"]})) == "InvalidParameterValue"
    untagged = create_role(admin, provider.trust(), policy("kinesis:PutRecord", Condition={"Null": {"aws:PrincipalTag/team": "true"}}))
    put(session(admin, untagged, provider.token(**{tag: "shop"})))  # as in 1.2


@pytest.mark.main
def test_the_audit_log_names_the_subject(cluster, admin, provider):
    role, token = create_role(admin, provider.trust(ANN)), provider.token()
    assume(admin, role, token)
    assert refusal(admin, role, provider.token(sub="bob")) == "AccessDenied"
    wait_for("both records", 20, lambda: audited(cluster, role) == {("ann", None), ("bob", "AccessDenied")})
    said = cluster.run("weirctl", "audit", "--json").stdout
    assert provider.name in said and token.split(".")[2] not in said
    rows = map(str.split, cluster.run("weirctl", "audit", "--action", "AssumeRoleWithWebIdentity", "--resource", role).stdout.splitlines()[1:])
    assert {row[1] for row in rows} == {"subject/ann", "subject/bob"}


@pytest.mark.main
def test_the_audit_log_has_bad_tokens_but_not_their_text(cluster, admin, provider):
    role, name = create_role(admin, provider.trust()), unique("late")
    expired, forged = provider.token(sub=name, exp=1), Key(provider.folder).sign(provider.claims(sub="forged"))
    assert [refusal(admin, role, token) for token in (expired, forged)] == ["ExpiredTokenException", INVALID]
    said = wait_for("the record", 20, lambda: name in (text := cluster.run("weirctl", "audit", "--json", "-n", "1000").stdout) and text)
    refused = {(event["userIdentity"].get("subject"), event.get("errorCode")) for event in map(json.loads, said.splitlines())}
    assert {(name, "ExpiredTokenException"), (None, INVALID)} <= refused
    assert not any(text in said for text in ("forged", expired.split(".")[2], forged.split(".")[2]))
    cluster.run("weirctl", "audit")
    cluster.run("weirctl", "iam", "denied")


# ---- providers and their keys ----

@pytest.mark.main
def test_the_operations_of_iam(admin, unknown):
    iam, named = admin.iam, {"OpenIDConnectProviderArn": unknown.arn}
    create = {"Url": unknown.url, "ClientIDList": ["a"], "ThumbprintList": ["0" * 40], "Tags": [{"Key": "k", "Value": "v"}]}
    assert iam.create_open_id_connect_provider(**create)["OpenIDConnectProviderArn"] == unknown.arn
    assert error_of(iam.create_open_id_connect_provider, **create) == "EntityAlreadyExists"
    assert error_of(iam.create_open_id_connect_provider, Url=unknown.url.replace("https", "http")) == "ValidationError"
    iam.add_client_id_to_open_id_connect_provider(**named, ClientID=AUDIENCE)
    iam.remove_client_id_from_open_id_connect_provider(**named, ClientID="a")
    role = create_role(admin, unknown.trust())
    assert refusal(admin, role, unknown.token()) == "IDPCommunicationError"
    assert not unknown.requests
    iam.update_open_id_connect_provider_thumbprint(**named, ThumbprintList=[unknown.thumbprint.upper()])
    assert assume(admin, role, unknown.token())
    got = iam.get_open_id_connect_provider(**named)
    assert (got["Url"], got["ClientIDList"], got["ThumbprintList"], got["Tags"]) == (unknown.name, [AUDIENCE], [unknown.thumbprint.upper()], create["Tags"])
    assert {"Arn": unknown.arn} in iam.list_open_id_connect_providers()["OpenIDConnectProviderList"]
    iam.delete_open_id_connect_provider(**named)
    assert error_of(iam.get_open_id_connect_provider, **named) == "NoSuchEntity"
    assert refusal(admin, role, unknown.token()) == INVALID


@pytest.mark.main
def test_keys_rotate(cluster, admin, provider):
    wait_for("the first key", 20, lambda: listed(cluster, provider)["key_ids"])
    role, old = create_role(admin, provider.trust()), provider.token()
    provider.keys[:] = [Key(provider.folder)]
    assert assume(admin, role, provider.token())
    assert refusal(admin, role, old) == INVALID
    provider.requests.clear()
    start = time.monotonic()
    for _ in range(20):
        assert refusal(admin, role, old) == INVALID
    assert len(provider.requests) <= 2 + (time.monotonic() - start), "a fetch has two requests, and two seconds lie between fetches"


def test_a_withdrawn_key_ends_without_a_token_of_the_new_one(cluster, admin, provider):
    wait_for("the first key", 20, lambda: listed(cluster, provider)["key_ids"])
    role, old = create_role(admin, provider.trust()), provider.token()
    provider.keys[:] = [Key(provider.folder)]
    wait_for("the new key", 90, lambda: listed(cluster, provider)["key_ids"] == [provider.keys[0].id])
    assert refusal(admin, role, old) == INVALID


@pytest.mark.main
def test_keys_can_be_given(cluster, admin, unknown):
    def update(*options, **more):
        return cluster.run("weirctl", "iam", "provider", "update", unknown.url, *options, **more)
    unknown.register(cluster, "--keys", unknown.key_file())
    role, old = create_role(admin, unknown.trust()), unknown.token()
    assert assume(admin, role, old)
    unknown.keys[:] = [Key(unknown.folder)]
    assert refusal(admin, role, unknown.token()) == INVALID
    weak = json.dumps({"keys": [Key(unknown.folder, "RS256", bits=1024).public]})
    for option, text, why in (("--keys", "", "empty"), ("--keys", "{}", "JSON Web Key Set"), ("--keys", weak, "2048"),
                              ("--provider-ca", unknown.ca.with_suffix(".key").read_text(), "certificates in PEM")):
        assert why in update(option, "-", stdin=text, check=False).stderr
    update("--keys", unknown.key_file(), "--add-audience", "a", "--add-audience", "b", "--remove-audience", AUDIENCE)
    assert listed(cluster, unknown) == {"url": unknown.url, "arn": unknown.arn, "audiences": ["a", "b"], "keys_given": True, "key_ids": [unknown.keys[0].id]}
    assert assume(admin, role, unknown.token(aud="b")) and not unknown.requests
    unknown.keys[:] = [Key(unknown.folder)]
    update("--keys", "none", "--provider-ca", str(unknown.ca))
    assert assume(admin, role, unknown.token(aud="a"))


@pytest.mark.parametrize(("response", "why"), [
    (403, "not public"), ((200, b"<html>"), "not JSON"), ((200, bytes(300_000)), "longer than"),
    ((200, {"issuer": "https://other.invalid", "jwks_uri": "x"}), "another issuer")], ids=["403", "html", "long", "issuer"])
def test_health_says_why_keys_cannot_be_fetched(cluster, unknown, response, why):
    unknown.respond = lambda _: response
    unknown.register(cluster)
    wait_for(why, 40, lambda: why in health(cluster))


def test_an_outage_ends_nothing_even_after_a_failover(cluster, admin, provider, stream):
    role = create_role(admin, provider.trust())
    job = session(admin, role, provider.token())
    wait_for("the key is stored", 20, lambda: listed(cluster, provider)["key_ids"])
    provider.outage, active = 503, cluster.active_controller()
    cluster.local("kill", active)
    put(job)
    put(wait_for("another controller", 40, lambda: attempt(session, admin=admin, role=role, token=provider.token())))
    cluster.local("start", active)
    wait_for("health", 40, lambda: "HTTP status 503" in health(cluster))
    provider.keys.append(Key(provider.folder))
    assert refusal(admin, role, provider.token()) == "IDPCommunicationError"
    provider.outage = None
    wait_for("the new key", 30, lambda: attempt(assume, "IDPCommunicationError", admin=admin, role=role, token=provider.token()))
    wait_for("health", 40, lambda: provider.name not in health(cluster))


def test_a_provider_that_hangs_delays_only_unknown_keys(cluster, admin, provider):
    role, known, goes_on = create_role(admin, provider.trust()), provider.token(), threading.Event()
    assert assume(admin, role, known)
    provider.respond = lambda _: goes_on.wait() and 503
    provider.keys.append(Key(provider.folder))
    try:
        wait_for("a fetch hangs", 20, lambda: refusal(admin, role, provider.token()) == "IDPCommunicationError")
        assert assume(admin, role, known)
        cluster.run("weirctl", "iam", "provider", "delete", provider.url)
        assert refusal(admin, role, known) == INVALID
    finally:
        goes_on.set()


def test_keys_are_fetched_through_the_proxy_of_the_environment(bin_dir, tmp_path, monkeypatch):
    with Proxy() as proxy, Provider(tmp_path) as provider:
        provider.context.load_cert_chain(ca := new_certificate(tmp_path, "DNS:login.example"), ca.with_suffix(".key"))
        provider.url = provider.origin = f"https://login.example:{provider.server_port}"
        monkeypatch.setenv("https_proxy", proxy.url)
        monkeypatch.setenv("no_proxy", "127.0.0.1,localhost")
        with Cluster(bin_dir, controllers=1, deliveries=0, analysts=0, archivists=0) as own:
            provider.register(own, "--provider-ca", str(ca))
            wait_for("the keys", 20, lambda: listed(own, provider)["key_ids"])
        assert set(proxy.seen) == {("CONNECT", "login.example")}


# ---- token files ----

@pytest.mark.main
def test_the_commands_take_a_token_file(cluster, admin, provider, stream):
    role = create_role(admin, provider.trust(ANN))
    env = workload(cluster, provider, role, provider.token())
    for controller in env["WEIR_BOOTSTRAP"].split(","):  # two of them are not the active one
        cluster.run("weir", "put", stream, env=env | {"WEIR_BOOTSTRAP": controller}, stdin=f"by {controller}\n")
    assert f"by {controller}" in cluster.run("weir", "get", stream, env=env).stdout
    assert f"assumed-role/{role.split('/')[1]}/pod" in cluster.run("weirctl", "stream", "create", "other", env=env, check=False).stderr
    for changes, why in ({"AWS_ROLE_ARN": ""}, "AWS_ROLE_ARN"), ({"AWS_WEB_IDENTITY_TOKEN_FILE": str(provider.folder / "lost")}, "lost"):
        assert why in cluster.run("weir", "get", stream, env=env | changes, check=False).stderr
    for token, why in (provider.token(sub="bob"), "does not trust the subject 'bob'"), (provider.token(exp=1), "Token expired"), ("", "JSON Web Token"):
        for command in ("weir", "get", stream), ("weir", "put", stream), ("weirctl", "stream", "list"):
            result = cluster.run(*command, env=workload(cluster, provider, role, token), stdin="x\n", check=False)
            assert result.returncode == 6 and why in result.stderr, result


def test_a_guest_is_not_counted_as_a_failed_handshake(cluster, admin, provider, stream):
    def failed():
        return re.search(r"^weir_tls_handshakes_refused_total.* (\d+)$", cluster.run("weirctl", "metrics", active).stdout, re.M)[1]

    env, active = workload(cluster, provider, create_role(admin, provider.trust()), provider.token()), cluster.active_controller()
    before = int(failed())
    for _ in range(5):
        cluster.run("weir", "get", stream, env=env)
    assert int(failed()) < before + 5  # a command that ends may leave a connection unfinished


def test_a_guest_can_only_give_a_token(cluster):
    """A guest is a native client without certificate or key."""
    def greet(process):
        port = re.search(r"^listen-port = (\d+)$", pathlib.Path(cluster.dir, process, "config").read_text(), re.M)[1]
        guest = stack.enter_context(contextlib.closing(Wire(int(port), cluster.env, hello=False, has_certificate=False)))
        guest.socket.settimeout(patient(60))
        guest.call(HELLO, field(1, cluster_id.bytes) + field(4, 1) + field(5, 1) + field(1040, 1))
        return guest

    cluster_id = uuid.UUID(re.search("uuid=(.*)", pathlib.Path(cluster.dir, "cluster").read_text())[1])
    web_identity, active = 1040, cluster.active_controller()
    with contextlib.ExitStack() as stack:
        idle, eager = greet(active), greet(active)
        for guest in idle, eager:
            assert b"ValidationError" in guest.call(web_identity, field(1, "RoleSessionName=job"), number=2)[1]
        assert eager.call(web_identity, field(1, "RoleSessionName=job"), number=3)[0] == "CLOSED"
        assert greet(active).call(web_identity, field(1, "RoleSessionName=job") + field(2, "192.0.2.1"), number=2)[0] == "DENIED"
        assert greet(active).call(web_identity, field(1, "x" * 60_000), number=2)[0] in ("TOO_LARGE", "CLOSED")
        for process, method in (active, WATCH), (active, CREATE_STREAM), (active, RAFT), ("broker-1", READ), ("broker-1", web_identity):
            guest = greet(process)
            assert guest.call(method, number=2)[0] in ("DENIED", "CLOSED") and guest.is_closed(), (process, method)
        assert idle.is_closed()


def test_aws_clients_take_a_token_file(cluster, admin, provider, stream):
    env = workload(cluster, provider, create_role(admin, provider.trust(ANN)), provider.token())
    assert cluster.run("aws", "sts", "get-caller-identity", "--query", "Arn", "--output", "text", env=env).stdout.endswith("/pod\n")
    cluster.run(sys.executable, "-c", "import boto3; boto3.client('kinesis').put_record(StreamName='orders', PartitionKey='k', Data='boto3')", env=env)
    assert "boto3" in cluster.run("weir", "get", stream).stdout


def test_the_sdk_for_javascript_takes_a_token_file(cluster, admin, provider):
    folder, queue = os.path.join(TREE, "build", "community-js"), admin.sqs.create_queue(QueueName="jobs")["QueueUrl"]
    npm.prepare(folder, os.path.join(TREE, "tests", "integration", "js", "token.mjs"))
    env = workload(cluster, provider, create_role(admin, provider.trust(ANN), policy("sqs:SendMessage")), provider.token())
    cluster.run(need_program("node"), os.path.join(folder, "token.mjs"), queue, env=env | {"NODE_EXTRA_CA_CERTS": env["AWS_CA_BUNDLE"]})
    assert admin.sqs.receive_message(QueueUrl=queue, WaitTimeSeconds=10)["Messages"][0]["Body"] == "by token"


def test_libweir_renews_with_the_current_token(cluster, admin, provider, stream):
    """Only the client's clock jumps, so the session's policy shows whose credentials it uses."""
    def allow_only(subject):
        admin.iam.put_role_policy(RoleName=role.split("/")[1], PolicyName="only",
                                  PolicyDocument=policy("kinesis:Put*", effect="Deny", Condition={"StringNotEquals": {f"{provider.name}:sub": subject}}))

    def arrives(line):
        producer.stdin.write(line + "\n")
        wait_until(lambda: line in cluster.run("weir", "get", stream).stdout, 10, lambda: f"no record {line}: {producer.printed}")

    role, clock = create_role(admin, provider.trust({"StringEquals": {"sub": ["ann", "bob"]}})), provider.folder / "clock"
    clock.write_text("+0")
    env = workload(cluster, provider, role, provider.token()) | {
        "LD_PRELOAD": FAKETIME, "FAKETIME_TIMESTAMP_FILE": str(clock), "FAKETIME_CACHE_DURATION": "1", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
    token = pathlib.Path(env["AWS_WEB_IDENTITY_TOKEN_FILE"])
    with Running(env, "weir", "put", stream) as producer:
        arrives("with the first credentials")
        token.write_text(provider.token(sub="eve"))
        clock.write_text("+31m")
        wait_for("a renewal fails", 30, lambda: ("eve", "AccessDenied") in audited(cluster, role))
        arrives("while they cannot be renewed")
        token.write_text(provider.token(sub="bob"))
        wait_for("a renewal", 60, lambda: ("bob", None) in audited(cluster, role))
        allow_only("bob")
        arrives("with the second credentials")
        producer.stdin.close()
        assert producer.wait() == 0, producer.printed
