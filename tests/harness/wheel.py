"""Makes a wheel from a build directory with the code of scripts/release, and installs it with pip."""
import os
import runpy
import subprocess
import sys
from pathlib import Path

from .base import TREE, expect, need_program, not_installed


def install_wheel(bin_dir, folder):
    """Afterwards this process and its children can import weir. Unlike in a release, the programs use the system's libraries."""
    extension, root, site = Path(bin_dir, "../lib/_native.abi3.so"), Path(folder, "root"), str(Path(folder, "site"))
    expect(extension.exists(), f"{extension} was not built, so {not_installed('libpython3-dev', '--tests')}, and configure again")
    need_program("patchelf", "--tests")
    (root / "bin").mkdir(parents=True)
    for name in "weir", "weirctl", "weir-broker", "weir-controller", "weir-delivery", "weir-analyst", "weir-console":
        if Path(bin_dir, name).exists():
            subprocess.run(["strip", "-o", root / "bin" / name, Path(bin_dir, name)], check=True)
    bundle = runpy.run_path(f"{TREE}/scripts/bundle.py")
    bundle["add_extension"](root, extension)
    bundle["write_wheel"](root, subprocess.check_output(f"{TREE}/scripts/version", text=True).strip(), root)
    subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--no-index", "--disable-pip-version-check", "--root-user-action=ignore",
                    "--target", site, *root.glob("*.whl")], check=True)
    sys.path.insert(0, site)
    os.environ["PYTHONPATH"] = site
