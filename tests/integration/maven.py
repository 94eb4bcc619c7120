"""Java programs of the tests, with third-party libraries from a Maven repository in build/aws-libraries.

Run as a program, which scripts/setup-full does, it downloads all of LIBRARIES, Elasticsearch and Apicurio Registry.
Tests only compile and run."""
import os
import shutil
import subprocess
import sys
import threading

from cluster import TREE, Failed, expect, making, need_program, not_installed, patient, wait_until

FOLDER = os.path.join(TREE, "build", "aws-libraries")
SOURCE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "java")
PLUGIN = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0"
SEARCH_VERSION = "7.17.28"
ELASTICSEARCH = os.path.join(FOLDER, f"elasticsearch-{SEARCH_VERSION}")
APICURIO_VERSION = "2.3.1.Final"
APICURIO = os.path.join(FOLDER, f"apicurio-{APICURIO_VERSION}")
# Each folder of FOLDER: its POM, and the POM's properties. A library is older than its latest release where a test is about that
# version, or where another library of the POM is built for it, as a connector is for its Flink.
LIBRARIES = {
    **{version: ("pom.xml", f"-Dclient={version}") for version in ("3.5.1", "3.1.1", "2.7.2")},
    "1.15.3": ("one.xml", "-Dgroup=com.amazonaws", "-Dartifact=amazon-kinesis-client", "-Dwanted=1.15.3"),
    "daemon": ("one.xml", "-Dgroup=software.amazon.kinesis", "-Dartifact=amazon-kinesis-client-multilang", "-Dwanted=3.1.3"),
    "local": ("one.xml", "-Dgroup=com.amazonaws", "-Dartifact=DynamoDBLocal", "-Dwanted=2.6.1"),
    "kafka": ("kafka.xml",),
    "kafka-broker": ("one.xml", "-Dgroup=org.apache.kafka", "-Dartifact=kafka_2.13", "-Dwanted=4.4.0"),
    "kafka-streams": ("one.xml", "-Dgroup=org.apache.kafka", "-Dartifact=kafka-streams", "-Dwanted=4.4.0"),
    "mirror": ("mirror.xml",),
    "flink": ("flink.xml",),
    "flink-sql": ("flink-sql.xml",),
    "flink-kafka": ("flink-kafka.xml",),
    "spark": ("spark.xml",),
    "spark-kafka": ("spark-kafka.xml",),
    "files": ("files.xml",),
    "iceberg": ("iceberg.xml",),
    "nessie": ("nessie.xml",),
    "debezium": ("debezium.xml",),
    "glue-serde": ("one.xml", "-Dgroup=software.amazon.glue", "-Dartifact=schema-registry-serde", "-Dwanted=1.1.27"),
}
JAVA_VERSION, OLD_JAVA_VERSION = "25", "17"
# For what was released before Java 24 removed the security manager: Spark 3.3 and Flink 1, for which the Kinesis connectors and the
# reference of SQL are made, Elasticsearch 7 and Apicurio Registry 2.
OLD_JAVA = os.path.join(TREE, "build", "tools", "java17", "lib", "jvm", "bin", "java")
ON_OLD_JAVA = "spark", "flink", "flink-sql", "peer"
THRIFTY = "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData"  # these programs end before optimising them pays
OPENED = [f"--add-opens=java.base/java.{package}=ALL-UNNAMED" for package in ("util", "lang", "time")]  # as Flink's scripts start it
SPARK_OPENED = [f"--add-opens=java.base/{package}=ALL-UNNAMED"  # as spark-submit starts it
                for package in ("java.lang", "java.lang.invoke", "java.net", "java.nio", "java.util", "sun.nio.ch", "sun.util.calendar")]
SECONDS = 400  # for each thing that is waited for, on a busy machine


def java(name: str) -> str:
    """The program that runs the jars of this folder."""
    if name not in ON_OLD_JAVA:
        return need_program("java")
    expect(os.path.exists(OLD_JAVA), not_installed(f"Java {OLD_JAVA_VERSION}"))
    return OLD_JAVA


def maven(goal, *settings, cwd):
    done = subprocess.run([need_program("mvn"), "-q", "-B", f"-Dmaven.repo.local={os.path.join(FOLDER, 'repository')}", f"{PLUGIN}:{goal}",
                           *settings], cwd=cwd, env=dict(os.environ, MAVEN_OPTS=f"{' '.join(THRIFTY)} {os.environ.get('MAVEN_OPTS', '')}"),
                          capture_output=True, text=True, check=False)
    expect(done.returncode == 0, f"Maven failed in {cwd}: {done.stdout[-3000:]}{done.stderr[-1000:]}")


def pins(pom, *settings):
    with open(os.path.join(SOURCE, pom), encoding="utf-8") as file:
        return file.read() + " ".join(settings)


def is_fetched(name, pom, *settings):
    try:
        with open(os.path.join(FOLDER, name, "fetched"), encoding="utf-8") as file:
            return file.read() == pins(pom, *settings)
    except FileNotFoundError:
        return False


def fetch(name, pom, *settings):
    """Downloads what a POM names into a folder of its own, unless it is there. For the setup and for benchmarks, not for tests."""
    folder = os.path.join(FOLDER, name)
    with making(folder):
        if is_fetched(name, pom, *settings):
            return
        print(f"setup: installing the jars of {name}", flush=True)
        shutil.rmtree(folder, ignore_errors=True)
        os.mkdir(folder)
        shutil.copy(os.path.join(SOURCE, pom), os.path.join(folder, "pom.xml"))
        maven("copy-dependencies", "-DoutputDirectory=lib", "-DincludeScope=runtime", *settings, cwd=folder)
        with open(os.path.join(folder, "fetched"), "w", encoding="utf-8") as file:
            file.write(pins(pom, *settings))


def fetch_elasticsearch():
    if os.path.isdir(ELASTICSEARCH):
        return
    print("setup: installing Elasticsearch", flush=True)
    unpacked = ELASTICSEARCH + ".new"
    shutil.rmtree(unpacked, ignore_errors=True)
    os.makedirs(unpacked)
    maven("copy", f"-Dartifact=org.elasticsearch.distribution.integ-test-zip:elasticsearch:{SEARCH_VERSION}:zip", "-DoutputDirectory=.",
          cwd=unpacked)
    subprocess.run(["unzip", "-q", f"elasticsearch-{SEARCH_VERSION}.zip"], cwd=unpacked, check=True)
    os.rename(os.path.join(unpacked, os.path.basename(ELASTICSEARCH)), ELASTICSEARCH)
    shutil.rmtree(unpacked)


def fetch_apicurio() -> None:
    if os.path.isdir(APICURIO):
        return
    print("setup: installing Apicurio Registry", flush=True)
    unpacked, archive = APICURIO + ".new", f"apicurio-registry-app-{APICURIO_VERSION}-all.tar.gz"
    shutil.rmtree(unpacked, ignore_errors=True)
    os.makedirs(unpacked)
    maven("copy", f"-Dartifact=io.apicurio:apicurio-registry-app:{APICURIO_VERSION}:tar.gz:all", "-DoutputDirectory=.", cwd=unpacked)
    subprocess.run(["tar", "xzf", archive], cwd=unpacked, check=True)
    os.remove(os.path.join(unpacked, archive))
    os.rename(unpacked, APICURIO)


def compile_source(name, source):
    """Compiles a program of ours against the jars of a folder, if it has changed."""
    folder, path = os.path.join(FOLDER, name), os.path.join(SOURCE, source)
    compiled = os.path.join(folder, os.path.basename(source).replace(".java", ".class"))
    with making(folder):
        if not os.path.exists(compiled) or os.path.getmtime(compiled) < os.path.getmtime(path):
            release = OLD_JAVA_VERSION if name in ON_OLD_JAVA else JAVA_VERSION
            done = subprocess.run([need_program("javac"), *(f"-J{option}" for option in THRIFTY), "--release", release, "-cp", ".:lib/*", "-d", ".",
                                   path], cwd=folder, capture_output=True, text=True, check=False)
            expect(done.returncode == 0, f"javac {source}: {done.stderr[-3000:]}")


def install(name, source, pom, *settings):
    """For benchmarks, whose jars the setup does not download."""
    fetch(name, pom, *settings)
    compile_source(name, source)


def prepare(name, source=None):
    """Fails unless the setup has downloaded this entry of LIBRARIES. Compiles `source` against it."""
    java(name)
    expect(is_fetched(name, *LIBRARIES[name]), not_installed(os.path.relpath(os.path.join(FOLDER, name), TREE)))
    if source:
        compile_source(name, source)


class Program:
    """A Java class, and the lines that it has said, each as its words. It gets the environment of weir-local env alone."""

    def __init__(self, cluster, name, main, *arguments, settings=(), env=None):
        trust = os.path.join(cluster.dir, "trust")
        if not os.path.exists(trust):
            subprocess.run(["keytool", "-importcert", "-noprompt", "-alias", "weir", "-file", cluster.env["AWS_CA_BUNDLE"],
                            "-keystore", trust, "-storepass", "changeit"], check=True, capture_output=True)
        self.said = []
        self.errors = os.path.join(cluster.dir, f"java-{name}.log")
        with open(self.errors, "a", encoding="utf-8") as errors:
            self.process = subprocess.Popen(
                [java(name), *THRIFTY, f"-Djava.io.tmpdir={cluster.dir}", f"-Djavax.net.ssl.trustStore={trust}",
                 "-Djavax.net.ssl.trustStorePassword=changeit", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", *settings,
                 "-cp", ".:lib/*", main, *map(str, arguments)],
                cwd=os.path.join(FOLDER, name), env=dict(cluster.env, **(env or {})), text=True, stdin=subprocess.PIPE,
                stdout=subprocess.PIPE, stderr=errors)
        self.listener = threading.Thread(target=lambda: self.said.extend(line.split() for line in self.process.stdout), daemon=True)
        self.listener.start()

    def wait(self, what, is_true, seconds=SECONDS):
        def has_happened():
            alive = self.process.poll() is None
            if is_true():
                return True
            expect(alive, f"before {what} the program has ended")
            return False

        try:
            wait_until(has_happened, seconds, f"{what}: not within {seconds} s", every=0.5)
        except Failed:
            with open(self.errors, encoding="utf-8") as errors:
                print("".join("    " + line for line in errors.readlines()[-40:]))
            raise

    def wait_put(self, count):
        self.wait(f"{count} records are put", lambda: ["put", str(count)] in self.said)

    def of(self, mode, event):
        return [line[2:] for line in list(self.said) if line[:2] == [mode, event]]

    def kill(self):
        self.process.kill()
        self.process.wait()
        self.listener.join(10)

    def end(self):
        self.process.stdin.close()
        try:
            self.process.wait(patient(150))
        finally:
            self.kill()


def main():
    try:
        for name, entry in LIBRARIES.items():
            fetch(name, *entry)
        fetch_elasticsearch()
        fetch_apicurio()
    except Failed as problem:
        return f"setup: {problem}"
    return 0


if __name__ == "__main__":
    sys.exit(main())
