"""Unfinished undos for the golden archives. They have their own node, because backups leave such streams out."""

import subprocess

from .case import bin_dir, wait_until
from .node import Node, cairn, clean_environment
from .streams import Streams, path

VALUES = [f"{number:08}" * 60_000 for number in range(16)]
HELD = {"checkpoint": True, "given-up": False, "log": True}


def removals(api):
    listed = api.get("/v1/removals?consistency=linearizable")["removals"]
    return {one["stream"]: one.get("held", False) for one in listed}


def stall(node, name):
    api = Streams(node)
    for value in VALUES:
        api.append(name, value)
    api.call("DELETE", path(name), status=204)
    with subprocess.Popen([bin_dir() / "cairn", "-s", node.url, "undo", name, "--rate", "1MB"],
                          env=clean_environment(), stdout=subprocess.DEVNULL) as undoing:
        try:
            wait_until(lambda: api.get(path(name, "/records/0"), None).status == 200, 60, "a record is back")
        finally:
            undoing.kill()


def write_stalled_undos(directory):
    """One hold is in a checkpoint, and one only in the killed node's log. A third undo was given up."""
    with Node(directory).start() as node:
        stall(node, "checkpoint")
        stall(node, "given-up")
        Streams(node).call("DELETE", path("given-up"), status=204)
        assert node.stop() == 0
        stall(node.start(), "log")
        assert (found := removals(Streams(node))) == HELD, found
        node.kill()


def check_stalled_undos(case, directory, env):
    """The held rows outlast the others, and their undos finish."""
    cairn("verify", directory, check=True)
    with Node(directory, env=env).start() as node:
        api, held = Streams(node), {name: True for name, is_held in HELD.items() if is_held}
        case.assertEqual(removals(api), HELD)
        api.call("PATCH", "/v1/settings", {"undo_ms": 0}, 200)
        wait_until(lambda: removals(api) == held, 60, lambda: removals(api))
        for name in held:
            cairn("-s", node.url, "undo", name, check=True)
            case.assertTrue(api.values(name) == VALUES, name)
