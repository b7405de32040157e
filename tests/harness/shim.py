"""Runs cairnd with a preloaded library that makes syncs fail, slow down or do nothing: see ../e2e/sync_shim.c."""

import struct
from pathlib import Path

from .case import helper_path, preloading
from .node import Node


class Shim:
    def __init__(self, folder):
        self.control = Path(folder) / "shim"
        self.env = {**preloading(helper_path("sync_shim.so")), "CAIRN_SHIM_CONTROL": str(self.control)}

    def say(self, words):
        """Replaces the control file atomically, so that the node never reads a part of it."""
        new = self.control.with_suffix(".new")
        new.write_text(words)
        new.rename(self.control)

    def calls(self):
        """The number of matching calls since the last command."""
        try:
            return struct.unpack("Q", Path(f"{self.control}.count").read_bytes())[0]
        except (FileNotFoundError, struct.error):
            return 0


class ShimmedNode(Node):
    """A node with the library preloaded, and its control file."""

    def __init__(self, directory, shim, **options):
        super().__init__(directory, **options)
        self.env.update(shim.env)
