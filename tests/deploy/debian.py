"""Debian roots of any release, Weir's packages for them, and roots of whole machines. All are kept in build/deploy
(WEIR_TEST_CACHE), and made anew when they are missing."""
import contextlib
import fcntl
import glob
import os
import shutil
import subprocess
import sys
import tempfile

TREE = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(TREE, "tests", "integration"))

from cluster import Skipped, expect, need_program, not_installed, patient, propagation  # noqa: E402
from harness.base import CommandFailed  # noqa: E402

CACHE = os.environ.get("WEIR_TEST_CACHE", os.path.join(TREE, "build", "deploy"))
VERSION = subprocess.check_output([os.path.join(TREE, "scripts", "version")], text=True).strip()
MACHINE = ("systemd", "systemd-sysv", "dbus", "openssh-server", "openssh-client", "iproute2")  # what an installed Debian has


def run(*command, check=True, timeout=300, env=None, stdin=None, cwd=None):
    result = subprocess.run(command, capture_output=True, text=True, timeout=patient(timeout), env=env, input=stdin, check=False, cwd=cwd)
    if check and result.returncode != 0:
        raise CommandFailed(result, tail=1500)
    return result


def need_namespaces(*options):
    """Raises Skipped unless this is root, and `unshare` works with these options."""
    if os.geteuid() != 0:
        raise Skipped("it needs root")
    tried = run("unshare", *options, "true", check=False)
    if tried.returncode != 0:
        raise Skipped(f"no namespaces can be made here: {tried.stderr.strip()}")


def release():
    with open("/etc/os-release", encoding="utf-8") as file:
        return dict(line.rstrip().split("=", 1) for line in file if "=" in line)["VERSION_CODENAME"]


@contextlib.contextmanager
def lock(name):
    """Two tests may want the same thing at once."""
    os.makedirs(CACHE, exist_ok=True)
    with open(os.path.join(CACHE, f"{name}.lock"), "w", encoding="utf-8") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


def mirror(suffix=""):
    """Where this machine has its own release from, or a suite of it such as "-security"."""
    targets = run("apt-get", "indextargets", "--format", "$(REPO_URI) $(RELEASE) $(COMPONENT)", "Created-By: Packages").stdout
    found = next((line.split()[0] for line in targets.splitlines() if line.split()[1:] == [release() + suffix, "main"]), None)
    expect(found, f"apt has no source of {release()}{suffix} main here: run apt-get update")
    return found


def debian_root(name=None):
    """A tar file of a minimal Debian root, of this machine's release unless one is named."""
    name = name or release()
    path = os.path.join(CACHE, f"{name}.tar")
    with lock(name):
        if os.path.exists(path):
            return path
        root = tempfile.mkdtemp(prefix=f"{name}.new.", dir=CACHE)
        try:
            run(need_program("debootstrap"), "--variant=minbase", "--include=ca-certificates", name, root, mirror(), timeout=900)
            network = [line for line in run("apt-config", "dump").stdout.splitlines() if "Acquire::" in line and "Proxy" in line]
            with open(os.path.join(root, "etc/apt/apt.conf.d/90machine"), "w", encoding="utf-8") as file:
                file.write("".join(line + "\n" for line in network))
            run("chroot", root, "apt-get", "clean")
            os.chmod(root, 0o755)  # mkdtemp's would keep everyone but root out of "/"
            run("tar", "-C", root, "-cf", path + ".new", ".")
            os.rename(path + ".new", path)
        finally:
            shutil.rmtree(root, ignore_errors=True)
    return path


def conda_python() -> str:
    """The prefix of a Python that is new enough for the wheels, which Debian's is not. It needs nothing but glibc."""
    prefix = os.path.realpath(os.path.join(TREE, "build/tools/glibc-2.34"))
    expect(os.path.isdir(prefix), not_installed("conda-forge's Python"))
    return prefix


def in_root(root, script, binds=(), timeout=1800):
    """Runs a shell script in a root, with this machine's network; binds: (path here, folder there)."""
    mounts = "".join(f"mkdir -p {root}{there} && mount --bind {here} {root}{there} && " for here, there in binds)
    shutil.copy("/etc/resolv.conf", os.path.join(root, "etc/resolv.conf"))
    return run("unshare", "--mount", "--propagation", propagation(), "--pid", "--fork", "--kill-child", "sh", "-c",
               f'{mounts}mount -t proc proc {root}/proc && mount --rbind /dev {root}/dev && exec chroot {root} /bin/sh -c "$1"', "sh", script,
               timeout=timeout, env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "DEBIAN_FRONTEND": "noninteractive", "LC_ALL": "C", "HOME": "/root"})


def kept_root(kind, name, script):
    """A folder with a root in which the script has run, once."""
    root = os.path.join(CACHE, f"{kind}-{name}")
    with lock(f"{kind}-{name}"):
        if not os.path.exists(root):
            tar = debian_root(name)
            new = root + ".new"
            shutil.rmtree(new, ignore_errors=True)
            os.mkdir(new)
            run("tar", "-C", new, "-xf", tar)
            in_root(new, script)
            os.rename(new, root)
    return root


def copy_packages(build, folder):
    for path in glob.glob(os.path.join(build, "packages", "*.deb")):
        shutil.copy(path, folder)


def packages(folder, name=None):
    """Weir's Debian packages for a release, with the libraft that they need, into a new folder."""
    os.makedirs(folder)
    name = name or release()
    if name == release():
        with lock("packages"):
            build = os.path.join(TREE, "build", "release")
            run(os.path.join(TREE, "scripts", "packages"), build, timeout=1800)
            copy_packages(build, folder)
    else:
        root = kept_root("build", name, "true")
        with lock(f"build-{name}"):
            in_root(root, "/weir/scripts/packages /build", [(TREE, "/weir")], timeout=3000)
            copy_packages(os.path.join(root, "build"), folder)


def machine_root(name, folder):
    """The root of a machine as the installer of Debian leaves it: systemd, ssh, apt's lists. apt has already downloaded what the
    packages in `folder` need, because such machines reach only each other."""
    root = kept_root("machine", name, f"apt-get update -qq && apt-get install -y -qq --no-install-recommends {' '.join(MACHINE)}")
    with lock(f"machine-{name}"):
        in_root(root, "apt-get update -qq && apt-get install -qq -y --download-only /packages/weir*.deb /packages/libraft0_*.deb"
                " && apt-get install -qq -y --download-only --no-install-recommends awscli curl", [(folder, "/packages")])
        with open(os.path.join(root, "etc/resolv.conf"), "w", encoding="utf-8"):
            pass
    return root
