"""Runs cairnd with a preloaded library that makes syncs fail, slow down or do nothing: see ../sync_shim.c."""

import os
import struct
import unittest
from pathlib import Path

from .node import Node


class Shim:
    def __init__(self, folder):
        library = os.environ.get("CAIRN_SYNC_SHIM")
        if not library or not Path(library).exists():
            raise unittest.SkipTest("CAIRN_SYNC_SHIM does not name the built library (target sync_shim): use ctest")
        self.control = Path(folder) / "shim"
        self.env = {"LD_PRELOAD": library, "CAIRN_SHIM_CONTROL": str(self.control)}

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
