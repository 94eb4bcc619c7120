#!/usr/bin/env python3
"""Random policies and requests, judged by a second evaluator, which is written for clarity only, and by Weir's.

usage: second.py WEIRCTL [CASES [SEED]]     a million cases take some minutes: second.py build/release/bin/weirctl 1000000"""
import ipaddress
import json
import random
import re
import subprocess
import sys
from datetime import datetime

ACCOUNT = "111122223333"
STREAMS = [f"arn:aws:kinesis:us-east-1:{ACCOUNT}:stream/{name}" for name in
           ("orders", "ann-clicks", "bob-clicks", "red-events", "aaaaaaaaab", "ä-ö", "*")] + ["*"]
ACTIONS = ["kinesis:PutRecord", "kinesis:PutRecords", "kinesis:GetRecords", "kinesis:ListStreams",
           "kinesis:DeleteStream", "dynamodb:GetItem", "kinesis:PutResourcePolicy"]
ACTION_PATTERNS = ACTIONS + ["*", "kinesis:*", "kinesis:Put*", "KINESIS:get*", "kinesis:*Record?", "s3:*", "k*s:*Re*"]
RESOURCE_PATTERNS = STREAMS + [f"arn:aws:kinesis:*:*:stream/{end}" for end in
                               ("*", "o*s", "?nn-*", "*a*a*b", "${aws:username}-*", "${aws:PrincipalTag/team}-events", "${*}",
                                "${aws:PrincipalTag/team, 'red'}-events", "?-?", "*-*", "*s*")]
PRINCIPALS = ["root", "user/ann", "user/bob", "assumed-role/reader/job1"]
PRINCIPAL_NAMES = ["*", ACCOUNT, f"arn:aws:iam::{ACCOUNT}:root", f"arn:aws:iam::{ACCOUNT}:user/ann",
                   f"arn:aws:iam::{ACCOUNT}:role/reader", f"arn:aws:sts::{ACCOUNT}:assumed-role/reader/job1"]
TEXTS = ["red", "blue", "Red", "r*", "?e?", "", "${aws:PrincipalTag/team}", "${aws:username}", "ann", "*"]
ADDRESSES = ["10.1.2.3", "10.0.0.0/8", "192.0.2.1", "2001:db8::7", "2001:db8::/32", "::/0", "0.0.0.0/0"]
TIMES = ["2026-12-20T00:00:00Z", "2026-12-31T23:59:59Z", "2027-01-01", "2027-01-01T01:00:00+01:00", "1797986025"]
TEXT_KEYS = ["aws:username", "aws:PrincipalTag/team", "aws:ResourceTag/team", "aws:TagKeys", "aws:PrincipalArn",
             "aws:SourceVpce"]
AT_ONCE = 20000  # cases of one seed, with policies of their own
SOURCES = ["endpoint", "resource", "identity", "boundary", "session"]


def like(pattern, text, context, wild=True, fold=False):
    """True, False, or None when a variable is not there."""
    out, rest = "", pattern
    while rest:
        if rest.startswith("${"):
            inner, rest = rest[2:].split("}", 1)
            if inner in ("*", "?", "$"):
                out += re.escape(inner)
                continue
            key, _, default = inner.partition(",")
            found = context.get(key.lower(), [default.strip(" '")] if default else [])
            if not found:
                return None
            out += re.escape(found[0])
        else:
            out += {"*": ".*", "?": "."}.get(rest[0], re.escape(rest[0])) if wild else re.escape(rest[0])
            rest = rest[1:]
    return re.fullmatch(out, text, re.DOTALL | (re.IGNORECASE if fold else 0)) is not None


def any_of(results):
    results = list(results)
    return True if True in results else None if None in results else False


def moment(text):
    if text.isdigit():
        return float(text)
    text = text.replace("Z", "+00:00")
    return datetime.fromisoformat(text if "T" in text else text + "T00:00:00+00:00").timestamp()


def inside(network, address):
    network, address = ipaddress.ip_network(network, strict=False), ipaddress.ip_address(address)
    return network.version == address.version and address in network


def one_test(operator, wanted, asked, context):
    if operator.startswith(("String", "Arn")):
        wild = "Like" in operator or operator.startswith("Arn")
        return like(wanted, asked, context, wild, "IgnoreCase" in operator)
    if "IpAddress" in operator:
        return inside(wanted, asked)
    if operator == "Bool":
        return wanted.lower() == asked.lower()
    a, b = moment(asked), moment(wanted)
    return {"Equals": a == b, "NotEquals": a == b, "LessThan": a < b, "LessThanEquals": a <= b, "GreaterThan": a > b,
            "GreaterThanEquals": a >= b}[operator[4:]]


def condition_holds(operator, key, values, context, denies):
    there = context.get(key.lower(), [])
    if operator == "Null":
        return (values[0] == "true") == (not there)
    quantity, _, operator = operator.rpartition(":")
    optional = operator.endswith("IfExists")
    operator = operator.removesuffix("IfExists")
    negated = "Not" in operator
    if not there:
        return optional or quantity == "ForAllValues" or (not quantity and negated)

    def holds(asked):
        found = any_of(one_test(operator, wanted, asked, context) for wanted in values)
        if found is None:
            return negated and denies
        return found != negated

    every = quantity == "ForAllValues" or (not quantity and negated)
    return (all if every else any)(holds(asked) for asked in there)


def member(patterns, text, context, negated, denies, fold=False):
    found = any_of(like(pattern, text, context, fold=fold) for pattern in patterns)
    return found is True if not negated else found is False or (found is None and denies)


def naming(statement, who):
    """3: the caller or everybody, 2: its role, 1: its account, 0: not at all."""
    if "Principal" not in statement and "NotPrincipal" not in statement:
        return 3
    kind, _, rest = who.partition("/")
    arn = f"arn:aws:{'sts' if kind == 'assumed-role' else 'iam'}::{ACCOUNT}:{who}"
    ranks = {"*": 3, arn: 3, ACCOUNT: 1, f"arn:aws:iam::{ACCOUNT}:root": 3 if who == "root" else 1}
    if kind == "assumed-role":
        ranks[f"arn:aws:iam::{ACCOUNT}:role/{rest.split('/')[0]}"] = 2
    if "NotPrincipal" in statement:
        names = statement["NotPrincipal"]["AWS"]
        lists_a_session = any(name.startswith(arn.rpartition("/")[0] + "/") for name in names)
        exempt = (1, 3) if who == "root" else (3,) if lists_a_session else (2, 3)
        return 0 if any(ranks.get(name) in exempt for name in names) else 3
    return max(ranks.get(name, 0) for name in statement["Principal"]["AWS"])


def rank(statement, case, context):
    denies = statement["Effect"] == "Deny"
    action, resource = ("Action", "Resource")
    if not member(statement.get("NotAction", statement.get(action)), case["action"], context, "NotAction" in statement, denies, True):
        return 0
    if not member(statement.get("NotResource", statement.get(resource)), case["on"], context, "NotResource" in statement, denies):
        return 0
    tests = [(operator, key, values) for operator, keys in statement.get("Condition", {}).items() for key, values in keys.items()]
    return naming(statement, case["principal"]) if all(condition_holds(*test, context, denies) for test in tests) else 0


def decide(case, policies, context):
    ranks = {}
    for source in SOURCES:
        statements = [s for name in case.get(source, []) for s in policies[name]["Statement"]]
        found = [(s["Effect"], rank(s, case, context)) for s in statements]
        back = source == "resource" and case["principal"] == "root" and case["action"].endswith("ResourcePolicy")
        if any(effect == "Deny" and how for effect, how in found) and not back:
            return "deny", f"explicit {source}"
        ranks[source] = max([how for effect, how in found if effect == "Allow"], default=0)
    if case.get("endpoint") and not ranks["endpoint"]:
        return "deny", "no endpoint"
    if case["principal"] == "root":
        return "allow", "identity"
    if ranks["resource"] == 3:
        return "allow", "resource"
    if not ranks["identity"] and ranks["resource"] != 2:
        return "deny", "no identity"
    for source in ("boundary", "session"):
        if case.get(source) and not ranks[source]:
            return "deny", f"no {source}"
    return "allow", "identity" if ranks["identity"] else "resource"


def some(choice, values, most=3):
    return choice.sample(values, choice.randint(1, most))


def random_condition(choice):
    kind = choice.randrange(6)
    quantity = choice.choice(["", "", "", "ForAllValues:", "ForAnyValue:"])
    optional = choice.choice(["", "", "IfExists"])
    if kind <= 2:
        operator = choice.choice(["StringEquals", "StringNotEquals", "StringEqualsIgnoreCase", "StringNotEqualsIgnoreCase",
                                  "StringLike", "StringNotLike", "ArnLike", "ArnNotEquals"])
        return {quantity + operator + optional: {choice.choice(TEXT_KEYS): some(choice, TEXTS)}}
    if kind == 3:
        return {choice.choice(["IpAddress", "NotIpAddress"]) + optional: {"aws:SourceIp": some(choice, ADDRESSES)}}
    if kind == 4:
        comparison = choice.choice(["Equals", "NotEquals", "LessThan", "LessThanEquals", "GreaterThan", "GreaterThanEquals"])
        return {"Date" + comparison + optional: {"aws:CurrentTime": some(choice, TIMES, 2)}}
    return choice.choice([{"Null": {choice.choice(TEXT_KEYS): [choice.choice(["true", "false"])]}},
                          {"Bool" + optional: {"aws:SecureTransport": [choice.choice(["true", "false"])]}}])


def random_policy(choice, has_principal):
    statements = []
    for _ in range(choice.randint(1, 3)):
        one = {"Effect": choice.choice(["Allow", "Allow", "Deny"])}
        one[choice.choice(["Action"] * 5 + ["NotAction"])] = some(choice, ACTION_PATTERNS)
        one[choice.choice(["Resource"] * 5 + ["NotResource"])] = some(choice, RESOURCE_PATTERNS)
        if choice.random() < 0.5:
            one["Condition"] = random_condition(choice)
        if has_principal:
            denies = one["Effect"] == "Deny"
            one["NotPrincipal" if denies and choice.random() < 0.3 else "Principal"] = {"AWS": some(choice, PRINCIPAL_NAMES, 2)}
        statements.append(one)
    return {"Version": "2012-10-17", "Statement": statements}


def random_context(choice):
    context = {}
    for key, values in (("aws:PrincipalTag/team", ["red", "blue", "*"]), ("aws:ResourceTag/team", ["red", "Red", ""]),
                        ("aws:SourceVpce", ["vpce-1", "red"]), ("aws:SourceIp", ["10.9.8.7", "192.0.2.1", "2001:db8::7"]),
                        ("aws:CurrentTime", TIMES), ("aws:SecureTransport", ["true", "false"])):
        if choice.random() < 0.6:
            context[key] = choice.choice(values)
    if choice.random() < 0.5:
        context["aws:TagKeys"] = some(choice, ["red", "blue", "ann"])
    return context


def whole_context(given, who):
    context = {key.lower(): value if isinstance(value, list) else [value] for key, value in given.items()}
    kind, _, rest = who.partition("/")
    if kind == "user":
        context["aws:username"] = [rest]
    arn = f"role/{rest.split('/')[0]}" if kind == "assumed-role" else who
    context["aws:principalarn"] = [f"arn:aws:iam::{ACCOUNT}:{arn}"]
    return context


def run(weirctl, count, seed, seen):
    """How many of the cases of this seed are judged otherwise."""
    choice = random.Random(seed)
    policies = {f"{'p' if has else 'i'}{n}": random_policy(choice, has) for n in range(200) for has in (False, True)}
    cases = []
    for number in range(count):
        case = {"id": str(number), "principal": choice.choice(PRINCIPALS), "action": choice.choice(ACTIONS),
                "on": choice.choice(STREAMS), "context": random_context(choice)}
        for source, odds in (("identity", 0.9), ("resource", 0.3), ("boundary", 0.2), ("session", 0.2), ("endpoint", 0.1)):
            if choice.random() < odds:
                prefix = "p" if source in ("resource", "endpoint") else "i"
                case[source] = [f"{prefix}{choice.randrange(200)}" for _ in range(choice.randint(1, 2))]
        case["expect"], case["why"] = decide(case, policies, whole_context(case["context"], case["principal"]))
        seen[case["why"]] = seen.get(case["why"], 0) + 1
        cases.append(case)
    text = json.dumps({"account": ACCOUNT, "policies": policies, "cases": cases})
    result = subprocess.run([weirctl, "iam", "test", "-"], input=text, capture_output=True, text=True, check=False)
    lines = result.stdout.splitlines()
    wrong = [line for line in lines if "but expected" in line]
    for line in wrong[:5]:
        case = cases[int(line.split()[0])]
        used = {name: policies[name] for source in SOURCES for name in case.get(source, [])}
        print(f"seed {seed}: {line}", json.dumps(case), json.dumps(used), sep="\n  ")
    if len(lines) != count or (result.returncode != 0 and not wrong):
        sys.exit(f"seed {seed}: {len(lines)} of {count} cases were judged: {result.stderr}")
    return len(wrong)


def main():
    weirctl, count, seed = sys.argv[1], int((sys.argv + ["20000"])[2]), int((sys.argv + ["", "1"])[3] if len(sys.argv) > 3 else 1)
    seen, wrong = {}, 0
    for first in range(0, count, AT_ONCE):
        wrong += run(weirctl, min(AT_ONCE, count - first), seed + first // AT_ONCE, seen)
    missing = [source for source in SOURCES if f"explicit {source}" not in seen]
    print(f"{count} cases from seed {seed} on: {wrong} differ; {seen}")
    sys.exit(wrong > 0 or (count >= 20000 and len(missing) > 0))


main()
