"""Small file systems for tests. Without root or loop devices, the test is skipped with a message."""

import contextlib
import ctypes
import errno
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

CLONE_NEWNS, MS_REC, MS_PRIVATE = 0x20000, 0x4000, 0x40000
mounted = set()


def run(*command):
    done = subprocess.run(command, capture_output=True, text=True)
    if done.returncode != 0:
        raise OSError(f"{' '.join(map(str, command))}: {(done.stderr or done.stdout).strip()}")


def holds(path):
    """Whether `path` is on a file system that this process has mounted."""
    return not mounted.isdisjoint((path, *path.parents))


def unmount(where):
    mounted.discard(Path(where))
    done = subprocess.run(["umount", str(where)], capture_output=True, text=True)
    if done.returncode != 0:
        subprocess.run(["umount", "--lazy", str(where)], check=False, capture_output=True)


def keep_private():
    """Hides this process's mounts from other tests. Call it before any thread starts. Does nothing without root.

    A test that creates a mount namespace would otherwise copy them. The file system would then stay open after umount,
    and the next mount of the same image would ignore its options.
    """
    libc = ctypes.CDLL(None)
    if libc.unshare(CLONE_NEWNS) == 0:
        libc.mount(None, b"/", None, ctypes.c_ulong(MS_REC | MS_PRIVATE), None)


def has_cached_reads(directory):
    """Whether a node can ask this file system for cached bytes only. On overlayfs and tmpfs, all its reads are cold."""
    with tempfile.TemporaryFile(dir=directory, buffering=0) as file:
        file.write(b"x")
        try:
            os.preadv(file.fileno(), [bytearray(1)], 0, os.RWF_NOWAIT)
        except OSError as error:
            return error.errno != errno.EOPNOTSUPP
    return True


def skip_unless_root():
    if os.geteuid() != 0:
        raise unittest.SkipTest("mounting a file system needs root")


@contextlib.contextmanager
def tmpfs(where, size_mb):
    """A tmpfs of fixed size at `where`."""
    skip_unless_root()
    Path(where).mkdir(parents=True, exist_ok=True)
    try:
        run("mount", "-t", "tmpfs", "-o", f"size={size_mb}m", "tmpfs", str(where))
    except OSError as error:
        raise unittest.SkipTest(f"no tmpfs here: {error}") from None
    mounted.add(Path(where))
    try:
        yield Path(where)
    finally:
        unmount(where)


def make_ext4(image, size_mb):
    with open(image, "wb") as file:
        file.truncate(size_mb << 20)
    try:
        run("mkfs.ext4", "-q", "-F", str(image))
    except OSError as error:
        raise unittest.SkipTest(f"cannot make an ext4 image: {error}") from None


@contextlib.contextmanager
def loop(image, where, options=""):
    """The file system in `image`, mounted at `where`."""
    skip_unless_root()
    Path(where).mkdir(parents=True, exist_ok=True)
    try:
        run("mount", "-o", ",".join(filter(None, ("loop", options))), str(image), str(where))
    except OSError as error:
        raise unittest.SkipTest(f"no loop mounts here: {error}") from None
    mounted.add(Path(where))
    try:
        yield Path(where)
    finally:
        unmount(where)
