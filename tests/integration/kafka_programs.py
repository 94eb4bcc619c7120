"""Programs of ours with Java's client, franz-go and kafkajs, which scripts/setup-full installs. All three are used alike:

    PROGRAM read TOPIC COUNT    prints offset, key and value of the first records of partition 0
    PROGRAM obey                answers each line of standard input with "ok RESULT" or "refused ERROR":

    write TOPIC CODEC KEY VALUE ...     idempotently, with the header codec=CODEC; the word "null" is null
    write-by-md5 TOPIC HASH,HASH,... KEY VALUE ...   with the manual's partitioner (Java and Go)
    join MEMBER TOPIC GROUP             which then prints "MEMBER has PARTITION ..." and "MEMBER got PARTITION OFFSET KEY VALUE HEADER"
    leave MEMBER
    create TOPIC PARTITIONS NAME VALUE, count TOPIC, set TOPIC NAME VALUE, show TOPIC NAME, delete TOPIC
    offsets GROUP, forget GROUP         the sum of its offsets; deletes it
    grow TOPIC, trim TOPIC, transact ID     CreatePartitions, DeleteRecords, and a transaction
    tool CLASS ARGUMENT ...             one of Kafka's tools; the result is its exit code (Java)

They connect by the variables of Kafka.environment(), with TLS and SCRAM."""
import contextlib
import os
import re
import subprocess
import threading

import maven
import npm
from cluster import TREE, Failed, expect, need_program, patient, wait_until
from tools import tool


def java(*options, main="KafkaLines"):
    maven.prepare("kafka", "KafkaLines.java")
    maven.prepare("kafka", f"{main}.java")
    folder = os.path.join(maven.FOLDER, "kafka")
    return [need_program("java"), *maven.THRIFTY, "-Xmx256m", "-Dfile.encoding=UTF-8", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", *options,
            "-cp", f"{folder}:{folder}/lib/*", main]


def franz_go():
    tool("go")
    return [need_program("go-kafka")]


def kafka_go():
    """It only reads."""
    tool("go")
    return [need_program("go-producers")]


def kafkajs(program="kafka_lines.cjs"):
    """It has no codec but gzip."""
    folder = os.path.join(TREE, "build", "community-js")
    npm.prepare(folder, os.path.join(TREE, "tests", "integration", "js", program))
    return [tool("node"), os.path.join(folder, program)]


def run(kafka, program, *arguments):
    done = subprocess.run([*program(), *map(str, arguments)], env=os.environ | kafka.environment(), capture_output=True, text=True,
                          timeout=patient(120), check=False)
    expect(done.returncode == 0, f"{program.__name__} {arguments}: {done.stderr[-3000:]}")
    return done.stdout


class Session(contextlib.ExitStack):
    """A program that obeys until the end of the block. `said` has its lines, and `errors` those of its standard error."""

    def __init__(self, kafka, command, env=None):
        super().__init__()
        self.kafka, self.said, self.errors = kafka, [], []
        self.process = command and self.start([*command, "obey"], self.said.append, self.errors.append, env)

    def start(self, command, on_output, on_error, env=None):
        process = self.enter_context(subprocess.Popen(command, env=os.environ | self.kafka.environment() | (env or {}), encoding="utf-8", errors="replace",
                                                      stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        for pipe, take in (process.stdout, on_output), (process.stderr, on_error):
            listener = threading.Thread(target=lambda pipe=pipe, take=take: [take(line.rstrip("\n")) for line in pipe])
            listener.start()
            self.callback(listener.join)
        self.callback(process.kill)
        return process

    def wait(self, what, condition):
        def has_happened():
            expect(not any(re.match(r"\w+ failed ", line) for line in self.said), f"a member has failed before {what}")
            expect(not self.process or self.process.poll() is None, f"the program has ended before {what}")
            return condition()
        try:
            return wait_until(has_happened, 120, f"not in time: {what}")
        except Failed:
            print(*self.said[-30:], *self.errors[-40:], sep="\n")
            raise

    def ask(self, *words):
        """Returns all that it prints for a command. The last line is the answer."""
        first = len(self.said)
        print(*words, file=self.process.stdin, flush=True)
        last = self.wait(f"the answer to {words[:2]}", lambda: next(
            (n for n, line in enumerate(self.said[first:], first + 1) if line.startswith(("ok ", "refused "))), None))
        return self.said[first:last]

    def do(self, *words):
        outcome, result = self.ask(*words)[-1].split(" ", 1)
        expect(outcome == "ok", f"{words[:2]}: {result} {self.errors[-10:]}")
        return result

    def refusal(self, *words):
        outcome, result = self.ask(*words)[-1].split(" ", 1)
        expect(outcome == "refused", f"{words} was not refused")
        return result

    def of(self, member, event):
        return [line.split()[2:] for line in list(self.said) if line.split()[:2] == [member, event]]


class Kcat(Session):
    """The commands write, join and leave, each by a kcat of its own."""

    def __init__(self, kafka):
        super().__init__(kafka, None)
        self.members = {}

    def do(self, command, name, *rest):
        if command == "write":
            words = ["" if word == "null" else word for word in rest[1:]]
            self.kafka.kcat("-P", "-t", name, "-Z", "-K", ":", "-H", f"codec={rest[0]}", "-X", f"compression.codec={rest[0]}",
                            "-X", "enable.idempotence=true", stdin="".join(f"{key}:{value}\n" for key, value in zip(words[::2], words[1::2])))
        elif command == "join":
            def note(line):
                self.errors.append(line)
                if "assigned:" in line:
                    self.said.append(" ".join([name, "has", *re.findall(r"\[(\d+)]", line)]))
            settings = [f"-X{key}={value}" for key, value in self.kafka.librdkafka({"auto.offset.reset": "earliest"}).items()]
            settings.append("-E")  # or it ends when all brokers are down
            self.members[name] = self.start(["kcat", *settings, "-u", "-Z", "-f", rf"{name} got %p %o %k %s %h\n", "-G", rest[1], rest[0]],
                                            lambda line: self.said.append(line.replace("NULL", "null")), note)
        else:
            self.members[name].terminate()
            expect(self.members[name].wait(patient(60)) == 0, f"kcat: {self.errors[-10:]}")
