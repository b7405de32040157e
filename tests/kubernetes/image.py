"""Makes a container image from programs of this machine, without a container engine or a network."""

import hashlib
import json
import os
import re
import shlex
import shutil
import subprocess
import tarfile
import tempfile
from pathlib import Path

from harness.buckets import fetched

# For the chart's start script, and for the clients of the tests.
TOOLS = "sh cat getent grep head paste sed seq sleep sort tr curl df kcat mkdir".split()


def write_layer(file, programs):
    linked = subprocess.run(["ldd", *programs], capture_output=True, text=True, check=False).stdout
    with tarfile.open(file, "w", dereference=True) as layer:
        for program in programs:
            layer.add(program, f"bin/{Path(program).name}")
        for library in sorted(set(re.findall(r"(/\S+) \(0x", linked))):
            # Cairn's programs look for the compiler's runtime relative to their own folder.
            layer.add(library, re.sub(r".*/(?=lib/cairn/)", "", library))


def load_image(bin_dir):
    """Gives the cluster an image with the cairnd and cairn of this folder. Returns its name."""
    tools = {name: shutil.which(name) for name in TOOLS}
    assert all(tools.values()), f"a tool is missing; run scripts/setup --test: {tools}"
    with tempfile.TemporaryDirectory() as scratch:
        parts = Path(scratch, "parts")
        parts.mkdir()
        write_layer(parts / "files", [bin_dir / "cairnd", bin_dir / "cairn", fetched("minio", "conda", "bin", "minio"),
                                      *tools.values()])
        with open(parts / "files", "rb") as file:
            digest = hashlib.file_digest(file, "sha256").hexdigest()
        name = f"localhost/cairn-test:{digest[:12]}"
        (parts / "settings").write_text(json.dumps({
            "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[os.uname().machine], "os": "linux",
            "config": {"Env": ["PATH=/bin"]}, "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}"]}}))
        (parts / "manifest.json").write_text(
            json.dumps([{"RepoTags": [name], "Config": "settings", "Layers": ["files"]}]))
        archive = shutil.make_archive(f"{scratch}/image", "tar", parts)
        subprocess.run([*shlex.split(os.environ["CAIRN_KUBE_LOAD"]), archive], check=True, stdout=subprocess.DEVNULL)
    return name
