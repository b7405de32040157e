"""Disks for the nodes of a cluster: loop images for power cuts, and syncs that fail on demand."""

import os
import shutil
from pathlib import Path

from ..mounts import loop, make_ext4, run
from ..shim import Shim

OPTIONS = "commit=300"  # no periodic journal commits
SIZE_MB = 256


def sync_directory(path):
    """Makes the creation and removal of files in it durable."""
    descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


class Images:
    """An ext4 image for each node. A power cut drops everything that the kernel has not written to it."""

    def __init__(self, folder):
        self.folder = Path(folder)
        self.mounts = {}
        self.sizes_mb = {}  # by node; these disks keep no blocks for root, so they are full when they say so

    def place(self, node_id):
        make_ext4(self.image(node_id), self.sizes_mb.get(node_id, SIZE_MB))
        if node_id in self.sizes_mb:
            run("tune2fs", "-m", "0", str(self.image(node_id)))
        self.mount(node_id)
        return self.folder / f"disk-{node_id}" / "data"

    def image(self, node_id):
        return self.folder / f"{node_id}.img"

    def mount(self, node_id):
        mount = loop(self.image(node_id), self.folder / f"disk-{node_id}", OPTIONS)
        mount.__enter__()
        self.mounts[node_id] = mount

    def unmount(self, node_id):
        self.mounts.pop(node_id).__exit__(None, None, None)

    def unmount_all(self):
        for node_id in list(self.mounts):
            self.unmount(node_id)

    def cut_power(self, nodes, gone):
        """Cuts the power of all these nodes at the same moment. `gone(node)` kills one."""
        for node in nodes:
            node.pause()
        for node in nodes:
            copy = self.folder / f"{node.node_id}-cut.img"
            shutil.copyfile(self.image(node.node_id), copy)
            gone(node)
            self.unmount(node.node_id)
            copy.replace(self.image(node.node_id))
            self.mount(node.node_id)


class Shims:
    """The sync shim, controlled separately for each node. Raises SkipTest if it is not built."""

    def __init__(self, folder):
        self.folder = Path(folder)
        self.of = {}

    def environment(self, node_id):
        folder = self.folder / f"{node_id}-shim"
        os.makedirs(folder, exist_ok=True)
        self.of[node_id] = Shim(folder)
        return dict(self.of[node_id].env)

    def say(self, node, words):
        self.of[node.node_id].say(words)
