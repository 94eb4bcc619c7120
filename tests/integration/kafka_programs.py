"""Programs of ours with Java's client, franz-go and kafkajs, which scripts/setup-full installs. All three are used alike:

    PROGRAM write TOPIC         each line of standard input is a codec, then keys and values, with blanks between them
    PROGRAM read TOPIC COUNT    prints offset, key and value of the first records of partition 0

They connect by the variables of Kafka.environment(), with TLS and SCRAM."""
import os
import subprocess

import maven
import npm
from cluster import TREE, expect, need_program, patient
from tools import tool


def java():
    maven.prepare("kafka", "KafkaLines.java")
    folder = os.path.join(maven.FOLDER, "kafka")
    return [need_program("java"), *maven.THRIFTY, "-cp", f"{folder}:{folder}/lib/*", "KafkaLines"]


def franz_go():
    tool("go")
    return [need_program("go-kafka")]


def kafkajs():
    """It has no codec but gzip."""
    folder = os.path.join(TREE, "build", "community-js")
    npm.prepare(folder, os.path.join(TREE, "tests", "integration", "js", "kafka_lines.cjs"))
    return [tool("node"), os.path.join(folder, "kafka_lines.cjs")]


def run(kafka, program, *arguments, stdin=""):
    done = subprocess.run([*program(), *map(str, arguments)], input=stdin, env=os.environ | kafka.environment(), capture_output=True, text=True,
                          timeout=patient(120), check=False)
    expect(done.returncode == 0, f"{program.__name__} {arguments}: {done.stderr[-3000:]}")
    return done.stdout
