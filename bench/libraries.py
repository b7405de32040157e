#!/usr/bin/python3
"""Measures what applications get through the Python and TypeScript libraries, beside NATS and its own libraries.

Three nodes with syncs on each side, and records of 100 B. Takes about three minutes. A comparison is left out if its
path is not given. docs/internals/performance.md explains the rows.
"""

import argparse
import functools
import json
import os
import shutil
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path
from statistics import median

sys.dont_write_bytecode = True

from compare import clusters
from compare.clusters import HOST, Cairn, Nats, Trouble
from compare.rounds import measure, ratio, show
from compare.secure_clusters import Credentials, SecureCairn, SecureNats
from harness.node import clean_environment

ROOT = Path(__file__).resolve().parents[1]
VARIANTS = {"leader": "At the leader", "follower": "Through a follower", "tls": "With TLS and a token"}
# The title of each load, and what it is compared with.
LOADS = {"single": ("one append at a time", "NATS"),
         "tasks": ("64 tasks on 64 streams", "NATS"),
         "worker": ("a worker with concurrency 8", "NATS"),
         "producer": ("a producer", "NATS"),
         "replay": ("a replay", "NATS"),
         "decide": ("decide from 64 tasks", "baseline"),
         "threads": ("the blocking client from 16 threads", "baseline"),
         "blocking": ("one blocking append at a time", "http.client")}
PYTHON_ONLY = ("threads", "blocking")


class Application:
    """A process that uses one library. It serves all rounds, so that its connections and compiled code stay warm."""

    def __init__(self, stack: ExitStack, language: str, plan: dict[str, object]) -> None:
        program, suffix = ([sys.executable, "-B"], "py") if language == "Python" else (["node"], "mjs")
        self.process = stack.enter_context(subprocess.Popen(
            [*program, f"{ROOT}/bench/library_load.{suffix}", json.dumps(plan)], stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, text=True, env={**clean_environment(), "NODE_EXTRA_CA_CERTS": str(plan["ca"])}))
        stack.callback(self.process.kill)

    def run(self, load: str, seconds: float) -> float:
        """Returns records per second."""
        assert self.process.stdout
        print(load, seconds, file=self.process.stdin, flush=True)
        if not (answer := self.process.stdout.readline()):
            raise Trouble(f"the load '{load}' failed")
        return float(answer)


def compile_typescript(checkout: Path, folder: Path) -> Path:
    subprocess.run([options.tsc, "--project", checkout / "clients/typescript", "--outDir", folder, "--noCheck",
                    "--declaration", "false"], check=True)
    (folder / "package.json").write_text('{"type":"module"}')
    return folder


def find_libraries(folder: Path) -> dict[str, dict[str, Path]]:
    """For each language, the directory of each library."""
    checkouts = {"Cairn": options.checkout} | ({"baseline": options.baseline} if options.baseline else {})
    found = {"Python": {name: path / "clients/python" for name, path in checkouts.items()} | {"http.client": folder}}
    if options.tsc.exists() and shutil.which("node"):
        found["Node"] = {name: compile_typescript(path, folder / name) for name, path in checkouts.items()}
    else:
        print(f"TypeScript is left out: it needs node and {options.tsc}, which scripts/test fetches.")
    for language, path in (("Python", options.nats_python), ("Node", options.nats_node)):
        if path and language in found:
            found[language]["NATS"] = path
    return found


def show_row(language: str, load: str, applications: dict[str, Application]) -> None:
    title, other = LOADS[load]
    sides = {name: applications[name] for name in ("Cairn", other) if name in applications}
    for side in sides.values():
        side.run(load, options.seconds)  # to warm up
    rates = measure({name: functools.partial(side.run, load, options.seconds) for name, side in sides.items()},
                    options.rounds)
    text = f"{median(rates['Cairn']):9,.0f}/s"
    if other in rates:
        text += f"  {other:<11} {median(rates[other]):7,.0f}/s  {ratio(rates['Cairn'], rates[other])}"
    show(f"  {language}, {title}", text)


def show_table(stack: ExitStack, variant: str, libraries: dict[str, dict[str, Path]], credentials: Credentials) -> None:
    secure = variant == "tls"
    cairn_kind, nats_kind, more = (SecureCairn, SecureNats, [credentials]) if secure else (Cairn, Nats, [])
    cairn = stack.enter_context(clusters.running(options, cairn_kind, options.bin / "cairnd", 3, *more))
    nats = options.nats and stack.enter_context(clusters.running(options, nats_kind, options.nats, 3, *more))
    print(VARIANTS[variant], flush=True)
    for language, paths in libraries.items():
        applications = {}
        for name, path in paths.items():
            cluster = nats if name == "NATS" else cairn
            port = cluster.client_port((cluster.leader() + (variant == "follower")) % 3)
            applications[name] = Application(stack, language, {
                "library": name, "path": str(path.resolve()), "address": f"{HOST}:{port}", "backlog": options.backlog,
                "ca": str(credentials.dir / "ca.crt"), "token": credentials.admin_token if secure else None})
            if name in ("Cairn", "NATS") and {"worker", "replay"} & set(options.only):
                applications[name].run("fill", 0)
        for load in options.only:
            if language == "Python" or load not in PYTHON_ONLY:
                show_row(language, load, applications)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    clusters.add_directory_options(parser)
    parser.add_argument("--nats", type=Path, help="the program nats-server")
    parser.add_argument("--nats-python", type=Path, help="the directory that holds the package `nats` of nats-py")
    parser.add_argument("--nats-node", type=Path,
                        help="where `npm install @nats-io/transport-node @nats-io/jetstream` was run")
    parser.add_argument("--checkout", type=Path, default=ROOT, help="the checkout whose libraries are measured")
    parser.add_argument("--baseline", type=Path, help="another checkout, whose libraries use the same nodes")
    parser.add_argument("--tsc", type=Path, default=ROOT / "scripts/linters/node_modules/.bin/tsc",
                        help="the TypeScript compiler")
    parser.add_argument("--only", nargs="+", choices=LOADS, default=list(LOADS), help="the rows to measure")
    parser.add_argument("--variants", nargs="+", choices=VARIANTS, default=list(VARIANTS), help="the tables to measure")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=0.4, help="for each side in each round")
    parser.add_argument("--backlog", type=int, default=10_000, help="records for a worker or a replay")
    parser.add_argument("--smoke", action="store_true", help="only check that it runs")
    found = parser.parse_args()
    if bool(found.nats) != bool(found.nats_python or found.nats_node):
        parser.error("a comparison with NATS needs both --nats and a library: --nats-python or --nats-node")
    if found.smoke:
        found.rounds, found.seconds, found.backlog = 1, 0.01, 100
    return found


def main() -> None:
    os.environ["CAIRN_BIN_DIR"] = str(options.bin)  # the harness makes the certificates with `cairn`
    with tempfile.TemporaryDirectory() as folder:
        libraries, credentials = find_libraries(Path(folder)), Credentials(Path(folder) / "certs")
        for variant in options.variants:
            with ExitStack() as stack:
                show_table(stack, variant, libraries, credentials)


if __name__ == "__main__":
    options = parse_options()
    main()
