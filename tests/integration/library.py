#!/usr/bin/env python3
"""libweir as programs of others meet it: installed elsewhere, found by pkg-config and by CMake, its headers compiled one by one in
C and in C++, the programs of docs/using/client.md as they stand there, and what producers promise about futures, full buffers and time.

usage: library.py --build BUILD_DIR [--bin DIR] [--only NAME]"""
import argparse
import glob
import os
import re
import shutil
import signal
import subprocess
import sys

from cluster import TREE, Cluster, expect, need_program, patient, run_all, wait_for

HERE = os.path.dirname(os.path.abspath(__file__))
STRICT = ["-Wall", "-Wextra", "-Werror"]
CMAKE = """cmake_minimum_required(VERSION 3.20)
project(others C)
find_package(weir 0.1 REQUIRED)
add_executable(first first_producer.c)
target_link_libraries(first weir::weir)
add_executable(dynamic first_producer.c)
target_link_libraries(dynamic weir::shared)
"""


class Installed:
    """The library in a directory of its own, and programs built against it."""

    def __init__(self, cluster, build):
        self.cluster, self.build, self.prefix = cluster, build, os.path.join(cluster.dir, "moved")
        first = os.path.join(cluster.dir, "installed")
        for component in ("libweir-dev", "libweir0"):
            cluster.run("cmake", "--install", build, "--component", component, "--prefix", first)
        os.rename(first, self.prefix)  # what is installed may be moved
        found = glob.glob(os.path.join(self.prefix, "lib", "**", "weir.pc"), recursive=True)
        expect(len(found) == 1, f"weir.pc: {found}")
        self.libdir = os.path.dirname(os.path.dirname(found[0]))
        self.env = dict(cluster.env, PKG_CONFIG_PATH=os.path.dirname(found[0]))
        self.flags = cluster.run("pkg-config", "--cflags", "--libs", "weir", env=self.env).stdout.split()

    def path(self, *parts):
        return os.path.join(self.cluster.dir, *parts)

    def write(self, name, text):
        with open(self.path(name), "w", encoding="utf-8") as file:
            file.write(text)
        return self.path(name)

    def compile(self, source, *more):
        out = self.path(os.path.splitext(os.path.basename(source))[0])
        self.cluster.run(os.environ.get("CC", "cc"), *STRICT, *more, "-o", out, source, *self.flags)
        return out


def documented():
    """The programs of docs/using/client.md: (first producer, first consumer)."""
    with open(os.path.join(TREE, "docs/using/client.md"), encoding="utf-8") as file:
        text = file.read()
    producer = re.search(r"```c\n(.*?)```", text, re.S).group(1)
    consumer = re.search(r"## Consume\n(?s:.*?)\n\n((?:    .*\n|\n)+)", text).group(1)
    return producer, re.sub(r"^    ", "", consumer, flags=re.M)


def headers_stand_alone(lib):
    headers = sorted(os.path.basename(p) for p in glob.glob(os.path.join(lib.prefix, "include", "weir", "*.h")))
    expect({"client.h", "consumer.h", "producer.h", "reader.h", "weir.h"} <= set(headers), f"headers: {headers}")
    languages = [("c", ["cc", "-std=c11"]), ("cpp", [need_program("c++"), "-std=c++17"])]
    for header in headers:
        for suffix, compiler in languages:
            source = lib.write(f"alone.{suffix}", f"#include <weir/{header}>\n")
            lib.cluster.run(*compiler, *STRICT, "-pedantic", "-fsyntax-only", f"-I{lib.prefix}/include", source)
    return f"{len(headers)} headers, {' and '.join(suffix for suffix, _ in languages)}"


def first_programs(lib):
    cluster = lib.cluster
    producer, consumer = documented()
    for text in (producer, consumer):
        expect(len(text.strip().splitlines()) <= 45, f"a first program of {len(text.strip().splitlines())} lines")
    cluster.create("orders", 2)
    cluster.run(lib.compile(lib.write("first_producer.c", producer)))
    got = cluster.run("weir", "get", "orders").stdout.splitlines()
    expect(got == ["opened", "paid", "shipped"], f"the first producer wrote {got}")
    out = lib.path("consumed")

    def printed():
        with open(out, encoding="utf-8") as written:
            return written.read()
    with open(out, "w", encoding="utf-8") as file:
        with subprocess.Popen(["stdbuf", "-oL", lib.compile(lib.write("first_consumer.c", consumer))], env=cluster.env, stdout=file) as process:
            try:
                wait_for("the first consumer prints three records", 20, lambda: printed().count("\n") >= 3)
            finally:
                process.send_signal(signal.SIGTERM)
            code = process.wait(timeout=patient(40))
    lines = printed().splitlines()[:3]
    expect(code == 0 and [line.split(": ")[1] for line in lines] == ["opened", "paid", "shipped"], f"the first consumer: {code}, {lines}")
    rest = cluster.run("timeout", "4", "weir", "consume", "billing", "orders", check=False).stdout
    expect(not rest, f"the first consumer did not checkpoint: {rest}")


def exports_only_its_api(lib):
    source = lib.write("all.c", "".join(f'#include "{path}"\n' for path in glob.glob(f"{lib.prefix}/include/weir/*.h")))
    text = lib.cluster.run("cc", "-E", f"-I{lib.prefix}/include", source).stdout
    declared = set(re.findall(r"\b(weir_\w+)\(", re.sub(r"\b(typedef|static inline) [^;{]*", "", text)))
    for option, name in (("--extern-only", "libweir.a"), ("--dynamic", "libweir.so")):
        table = lib.cluster.run("nm", option, "--defined-only", os.path.join(lib.libdir, name)).stdout
        exported = set(re.findall(r"^\w+ \w (\S+)$", table, re.M))
        expect(exported == declared, f"{name}: not in a header: {sorted(exported - declared)}; missing: {sorted(declared - exported)}")
    lib.compile(lib.write("clash.c", documented()[0] + "void handle_error(void) {}\nvoid conn_close(void) {}\n"))
    return f"{len(declared)} functions"


def shared_library(lib):
    run, program = lib.cluster.run, lib.path("dynamic")
    flags = run("pkg-config", "--cflags", "--libs", "weir-shared", env=lib.env).stdout.split()
    run("cc", "-o", program, lib.write("dynamic.c", documented()[0].replace('"orders"', '"dynamic"')), *flags)
    expect("[libweir.so.0]" in run("readelf", "--dynamic", program).stdout, "the program does not need the soname")
    lib.cluster.create("dynamic", 1)
    run(program, env=dict(lib.env, LD_LIBRARY_PATH=lib.libdir))
    got = run("weir", "get", "dynamic").stdout.split()
    expect(got == ["opened", "paid", "shipped"], f"it wrote {got}")


def cmake_needs_no_other_library_for_the_shared_one(lib):
    project = lib.path("bare")
    os.makedirs(project)
    shutil.copy(lib.write("first_producer.c", documented()[0]), project)

    def configure(text):
        lib.write("bare/CMakeLists.txt", text)
        return lib.cluster.run("cmake", "-S", project, "-B", project + "/build", "-G", "Ninja", f"-DCMAKE_PREFIX_PATH={lib.prefix}",
                               env=dict(lib.cluster.env, PKG_CONFIG_LIBDIR=project), check=False)
    static = configure(CMAKE)
    expect(static.returncode != 0 and "development files of libuv" in " ".join(static.stderr.split()), f"weir::weir: {static}")
    shared = configure(CMAKE.replace("weir::weir", "weir::shared"))
    expect(shared.returncode == 0, f"weir::shared: {shared}")
    lib.cluster.run("cmake", "--build", project + "/build")


def cmake_finds_it(lib):
    project = lib.path("project")
    os.makedirs(project)
    shutil.copy(lib.write("first_producer.c", documented()[0]), project)
    with open(os.path.join(project, "CMakeLists.txt"), "w", encoding="utf-8") as file:
        file.write(CMAKE)
    lib.cluster.run("cmake", "-S", project, "-B", project + "/build", "-G", "Ninja", f"-DCMAKE_PREFIX_PATH={lib.prefix}")
    lib.cluster.run("cmake", "--build", project + "/build")
    lib.cluster.run("weirctl", "stream", "create", "by-cmake")
    env = {name: value for name, value in lib.cluster.env.items() if name != "WEIR_CA"}
    result = lib.cluster.run(project + "/build/first", env=env, check=False)
    expect(result.returncode == 1 and "WEIR_CA" in result.stderr, f"without WEIR_CA: {result.returncode} {result.stderr}")


def what_is_installed_is_built(lib):
    """Whoever has built `programs`, as the quickstart does, can install everything."""
    commands = lib.cluster.run("ninja", "-C", lib.build, "-t", "commands", "programs").stdout
    said = lib.cluster.run("cmake", "--install", lib.build, "--prefix", lib.path("everything")).stdout
    made = [name for name in re.findall(r"-- Installing: .*/((?:bin|lib|share/man/man\d)/[^/\n]*)$", said, re.M)]
    expect(any("libweir.a" in name for name in made) and len(made) > 10, str(made))
    lacking = [name for name in made if re.sub(r"share/man/man\d", "man", name) not in commands and "weir.pc" not in name]
    expect(not lacking, f"`programs` does not build {lacking}")
    with subprocess.Popen([lib.path("everything/bin/weir"), "dev", "--port", "0"], env={}, stdout=subprocess.PIPE, text=True) as dev:
        line = dev.stdout.readline()
        dev.terminate()
    expect("Weir is ready" in line, "weir dev does not start from the prefix")


def producer_promises(lib):
    """Futures, buffers that are full, deadlines, and what is given up, with brokers that freeze."""
    cluster = lib.cluster
    program = lib.compile(os.path.join(HERE, "c", "producer_cases.c"), "-std=c11")
    cluster.create("cases", 1)
    pids = []
    for broker in sorted(glob.glob(os.path.join(cluster.dir, "broker-*"))):
        with open(os.path.join(broker, "pid"), encoding="utf-8") as file:
            pids.append(file.read().strip())
    try:
        result = cluster.run(program, "cases", *pids, check=False, timeout=150)
    finally:
        for pid in pids:
            os.kill(int(pid), signal.SIGCONT)
    expect(result.returncode == 0, result.stdout + result.stderr)
    return f"{len(result.stdout.splitlines())} cases"


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", required=True)
    parser.add_argument("--bin")
    parser.add_argument("--only", default="")
    options = parser.parse_args()
    with Cluster(options.bin or os.path.join(options.build, "bin")) as cluster:
        lib = Installed(cluster, os.path.abspath(options.build))
        tests = (headers_stand_alone, first_programs, exports_only_its_api, shared_library, cmake_finds_it,
                 cmake_needs_no_other_library_for_the_shared_one, what_is_installed_is_built,
                 producer_promises)
        failed = run_all([(t.__name__.replace("_", " "), lambda t=t: t(lib)) for t in tests if options.only in t.__name__])
        cluster.no_reports()
    return failed


if __name__ == "__main__":
    sys.exit(main())
