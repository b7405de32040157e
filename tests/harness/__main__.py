"""Starts nodes for tests in other languages. Other flags go to cairnd.

Prints one line of JSON with the id, pid and ports of each node. The nodes are killed when standard input closes, so
they do not outlive a test that is killed.
"""

import argparse
import contextlib
import json
import sys
from pathlib import Path

from .cluster import Cluster, Member
from .shim import Shim


def main():
    parser = argparse.ArgumentParser(prog="python3 -m harness", description=__doc__, allow_abbrev=False)
    parser.add_argument("folder", type=Path, help="for the data and the logs")
    what = parser.add_mutually_exclusive_group(required=True)
    what.add_argument("--node-id", help="start one node")
    what.add_argument("--cluster", type=int, metavar="N", help="start n1 to nN, and wait until all are voters")
    parser.add_argument("--join", action="append", default=[], help="with --node-id: the peer address of a member")
    parser.add_argument("--skip-syncs", action="store_true", help="with --node-id: syncs return at once")
    options, flags = parser.parse_known_args()
    with contextlib.ExitStack() as stack:
        if options.cluster:
            nodes = stack.enter_context(Cluster(options.folder, options.cluster, flags)).start()
        else:
            node = Member(options.folder / options.node_id, options.node_id, join=options.join, args=flags)
            if options.skip_syncs:
                shim = Shim(options.folder)
                shim.say("skip")
                node.env.update(shim.env)
            nodes = [stack.enter_context(node).spawn().wait_listening()]
            if "--certs-dir" not in flags:  # this client speaks no TLS
                node.wait_ready()
        print(json.dumps([{**node.ports, "id": node.node_id, "pid": node.process.pid} for node in nodes]), flush=True)
        sys.stdin.read()


main()
