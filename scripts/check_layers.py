#!/usr/bin/env python3
"""Checks the include rules between layers.

usage: check_layers.py [--self-test] [ROOT]

The rules are the tables in this script. OURS and ALLOWED list the folders and libraries that each layer may include.
ROOMS lists the product's folders, lowest first. A file may include only from its own folder and earlier ones, so there
are no cycles. The link tests (cmake/cairn_library.cmake) check the same for symbols. This script also finds
header-only dependencies, and includes that compile only because the header happens to be installed.

Prints one line per violation, and exits with 1 if there are any.
"""

import re
import sys
import tempfile
from pathlib import Path

# Layers, most specific first. A file belongs to the first layer that is a prefix of its path.
# prefix -> our other folders (or files) that the layer may include.
OURS = {
    "storage/base/": [],
    "storage/": ["storage/base/"],
    "proto/": ["storage/base/"],
    "actors/raft/": ["storage/base/"],
    "actors/swim/": ["storage/base/"],
    "actors/": ["storage/", "proto/", "actors/raft/", "actors/swim/"],
    # net talks to actors and storage only through net/backend.hpp.
    "net/": ["storage/base/", "proto/"],
    "apps/copy/": ["storage/base/", "proto/", "net/explain/human.hpp"],
    "apps/sim/": ["storage/", "proto/", "actors/", "apps/copy/", "apps/backup/"],
    "apps/": ["storage/", "proto/", "actors/", "net/", "apps/copy/", "apps/sim/"],
    "tests/": ["storage/", "proto/", "actors/", "net/", "apps/"],
    "bench/": ["storage/", "proto/", "actors/", "net/", "apps/", "tests/support/"],
}

ROOMS = [
    "storage/base/", "storage/files/", "storage/segment/", "storage/runs/", "storage/log/",
    "storage/objects/", "storage/sim/",
    "proto/",
    "actors/raft/", "actors/swim/", "actors/recorder/", "actors/wire/",
    "actors/state/rows/", "actors/state/streams/", "actors/state/producers/", "actors/state/kafka/",
    "actors/state/upkeep/", "actors/state/subscriptions/", "actors/state/rules/", "actors/state/", "actors/streams/",
    "actors/streams/files/", "actors/streams/live/", "actors/streams/upkeep/", "actors/streams/copy/",
    "actors/streams/read/",
    "actors/replica/", "actors/history/", "actors/reads/", "actors/requests/", "actors/subscriptions/",
    "actors/groups/",
    "actors/threads/", "actors/peer/", "actors/", "actors/events/", "actors/log/", "actors/cluster/", "actors/inspect/",
    "actors/coordinator/", "actors/node/",
    "net/", "net/text/", "net/compression/", "net/outbound/", "net/records/", "net/tls/", "net/auth/",
    "net/peer/", "net/client/", "net/trace/", "net/explain/", "net/ui/",
    "net/service/", "net/webhook/", "net/loop/", "net/http/", "net/http/durable/", "net/http/api/", "net/grpc/",
    "net/kafka/",
    "apps/copy/", "apps/backup/", "apps/first_release_data/",
    "apps/logging/", "apps/config/", "apps/metrics/", "apps/peer/", "apps/node/", "apps/gateway/", "apps/cairnd/",
    "apps/sim/base/", "apps/sim/model/", "apps/sim/cluster/", "apps/sim/faults/",
    "apps/sim/workloads/streams/", "apps/sim/workloads/subscriptions/", "apps/sim/workloads/kafka/",
    "apps/sim/workloads/keys/", "apps/sim/workloads/", "apps/sim/",
    "apps/session/", "apps/cairn/append/", "apps/cairn/read/", "apps/cairn/consumers/", "apps/cairn/access/",
    "apps/cairn/cluster/", "apps/cairn/copies/", "apps/cairn/inspect/",
    "apps/cairn/", "apps/console/", "apps/doctor/", "apps/move/",
]

# The node's interface and net/auth return the service's error type, so it stands with the files in net/.
ROOM_OF_FILE = {"net/service/failure.hpp": "net/"}
# actors/streams/ has what the rest of the node sees. Its folders build on that, except for the store, which uses them.
ROOM_OF_FILE |= {f"actors/streams/stream_store.{suffix}": "actors/streams/read/" for suffix in ("hpp", "cpp")}
# It only declares the functions that add the commands, so each folder of commands includes it.
ROOM_OF_FILE["apps/cairn/commands.hpp"] = "apps/cairn/append/"
# Protocols do not know each other, and reach the node only through the service.
PROTOCOLS = ["net/http/", "net/grpc/", "net/kafka/"]
PORT_USERS = ["net/backend.hpp", "net/service/", "net/trace/"]
PORT = re.compile(r"\b(backend_port|open_port)\b")

# Third-party libraries, by the prefix of the include path.
LIBRARIES = {
    "caf": ["caf/"],
    "boost": ["boost/"],
    "protobuf": ["google/"],
    "nghttp2": ["nghttp2/"],
    "openssl": ["openssl/"],
    "curl": ["curl/"],
    "pugixml": ["pugixml.hpp"],
    "zlib": ["zlib.h"],
    "zstd": ["zstd.h", "zstd_errors.h"],
    "lz4": ["lz4frame.h"],
    "snappy": ["snappy.h"],
    "simdjson": ["simdjson"],
    "fmt": ["fmt/"],
    "spdlog": ["spdlog/"],
    "toml": ["toml++/"],
    "cli11": ["CLI/"],
    "rdkafka": ["librdkafka/"],
    "libedit": ["histedit.h"],
    "xxhash": ["xxhash.h", "xxh3.h", "xxh_x86dispatch.h"],
    "prometheus": ["prometheus/"],
    "doctest": ["doctest/"],
    "rapidcheck": ["rapidcheck"],
    "benchmark": ["benchmark/"],
    # Kernel and C library beyond the C++ standard.
    "posix": ["sys/", "linux/", "netinet/", "arpa/", "net/if", "asm/", "unistd.h", "fcntl.h", "poll.h", "pthread.h",
              "signal.h", "dirent.h", "endian.h", "byteswap.h", "netdb.h", "termios.h", "spawn.h", "dlfcn.h",
              "sched.h", "ftw.h", "glob.h", "pwd.h", "mntent.h", "execinfo.h", "malloc.h", "limits.h", "ifaddrs.h",
              "langinfo.h", "fnmatch.h", "iconv.h",
              "stdlib.h", "string.h", "time.h", "errno.h", "stdio.h", "stdint.h", "immintrin.h", "getopt.h"],
}
EVERYTHING = list(LIBRARIES)

ALLOWED = {
    "storage/base/": ["fmt", "xxhash"],
    "storage/runs/": ["fmt", "boost", "zstd"],
    "storage/": ["fmt", "xxhash", "posix"],
    "proto/": ["fmt", "protobuf"],
    "actors/raft/": ["fmt"],
    "actors/swim/": ["fmt"],
    # Code that the simulator runs must not use CAF.
    "actors/recorder/": ["fmt"],
    "actors/state/": ["fmt", "boost"],
    "actors/streams/": ["fmt", "boost"],
    "actors/wire/": ["fmt", "protobuf", "zstd"],
    "actors/history/": ["fmt"],
    "actors/replica/": ["fmt"],
    "actors/reads/": ["fmt"],
    "actors/requests/": ["fmt"],
    "actors/subscriptions/": ["fmt"],
    "actors/groups/": ["fmt"],
    "actors/": ["caf", "fmt", "posix"],
    "net/compression/": ["fmt", "zlib", "zstd"],
    "net/kafka/": ["boost", "openssl", "fmt", "prometheus", "lz4", "snappy", "zlib", "zstd"],
    "net/outbound/": ["fmt", "curl", "posix"],
    "net/": ["boost", "openssl", "simdjson", "fmt", "protobuf", "nghttp2", "prometheus", "posix"],
    "apps/copy/": ["fmt"],
    "apps/sim/": ["fmt"],
    "apps/move/": ["fmt", "posix", "rdkafka"],
    "apps/": [x for x in EVERYTHING if x not in ("doctest", "rapidcheck", "benchmark", "rdkafka")],
    "tests/": EVERYTHING,
    "bench/": EVERYTHING,
}

# The cores are pure: no clock, thread, file, lock or random device.
PURE = ("actors/raft/", "actors/swim/", "actors/state/", "actors/reads/", "actors/requests/", "actors/groups/",
        "actors/streams/live/liveness.", "actors/streams/upkeep/planner.", "actors/streams/upkeep/rewrite_choice.")
PURE_HEADERS = {"thread", "mutex", "shared_mutex", "condition_variable", "fstream", "iostream", "filesystem", "future",
                "atomic", "cstdio", "semaphore", "stop_token"}
PURE_OURS = {"storage/base/log_line.hpp"}
PURE_CALLS = re.compile(r"\bnow\s*\(|\brandom_device\b|\bgetenv\s*\(|\bsystem_clock\b|\bsteady_clock\b")

SUFFIXES = {".hpp", ".h", ".cpp", ".cc", ".ipp"}
INCLUDE = re.compile(r'^\s*#\s*include\s*(["<])([^">]+)[">]')
GENERATED = re.compile(r"\.pb\.h$")


def layer_of(path):
    return next((layer for layer in OURS if path.startswith(layer)), None)


def room_of(path):
    """Index of the file's folder in ROOMS. The longest match wins; net/ matches only files directly in it."""
    folder = ROOM_OF_FILE.get(path, path.rsplit("/", 1)[0] + "/")
    rooms = [i for i, room in enumerate(ROOMS) if folder == room or (room != "net/" and folder.startswith(room))]
    return max(rooms, key=lambda i: len(ROOMS[i]), default=None)


def is_unlisted(path):
    """True for a file in a new folder of the product, whose place in the order nobody has decided."""
    top, *rest = path.split("/")
    if path.startswith(("actors/state/", "apps/sim/", "apps/cairn/")) and not path.startswith("apps/sim/workloads/"):
        return path.rsplit("/", 1)[0] + "/" not in ROOMS
    return top in ("storage", "actors", "net", "apps") and len(rest) > 1 and f"{top}/{rest[0]}/" not in ROOMS


def library_of(header):
    for library, starts in LIBRARIES.items():
        if any(header.startswith(s) for s in starts):
            return library
    return None


def standard(header):
    return "/" not in header and "." not in header


def check_include(root, path, layer, quote, header):
    """The reason why `path` must not include `header`, or None."""
    target = layer_of(header)
    if GENERATED.search(header) and not header.startswith("google/"):
        target = "proto/"
    if target is not None:
        if quote == "<":
            return "include project headers with quotes"
        if not GENERATED.search(header) and not (root / header).is_file():
            return "no such file, relative to the repository root"
        if path.startswith(PURE) and header in PURE_OURS:
            return f"this folder is pure: return a notice instead of logging"
        same = target == layer
        allowed = OURS[layer]
        if not same and target not in allowed and not any(header.startswith(a) for a in allowed):
            return f"{layer} must not include {target}"
        if layer == "net/" and any(header.startswith(p) and not path.startswith(p) for p in PROTOCOLS):
            return "only a protocol itself may include its headers"
        here, there = room_of(path), room_of(header)
        if here is not None and there is not None and there > here:
            return f"{ROOMS[here]} comes before {ROOMS[there]}"
        return None
    if standard(header):
        if path.startswith(PURE) and header in PURE_HEADERS:
            return f"this folder is pure: no clock, thread, file or lock"
        return None
    if header.startswith("boost/beast") and layer == "net/" and not path.startswith(("net/http/", "net/client/")):
        return "only net/http and net/client know HTTP"
    library = library_of(header)
    if library is None:
        if quote == '"':
            return "quoted includes must be full paths from the repository root"
        return "unknown library: add it to LIBRARIES in scripts/check_layers.py"
    allowed = next(libraries for start, libraries in ALLOWED.items() if path.startswith(start))
    if library not in allowed:
        return f"{layer} must not use {library}"
    return None


def check(root):
    problems = []
    for top in sorted({layer.split("/")[0] for layer in OURS}):
        for file in sorted((root / top).rglob("*")):
            if file.suffix not in SUFFIXES or "node_modules" in file.parts or not file.is_file():
                continue
            path = file.relative_to(root).as_posix()
            layer = layer_of(path)
            if is_unlisted(path):
                problems.append(f"{path}: unknown folder: add it to ROOMS in scripts/check_layers.py")
            for number, line in enumerate(file.read_text(errors="replace").splitlines(), 1):
                found = INCLUDE.match(line)
                if found:
                    reason = check_include(root, path, layer, *found.groups())
                    if reason:
                        problems.append(f"{path}:{number}: {found.group(2)}: {reason}")
                elif path.startswith(PURE) and PURE_CALLS.search(line.split("//")[0]):
                    problems.append(f"{path}:{number}: this folder is pure: {line.strip()}")
                elif layer == "net/" and not path.startswith(tuple(PORT_USERS)) and PORT.search(line.split("//")[0]):
                    problems.append(f"{path}:{number}: call the node through net/service: {line.strip()}")
    return problems


# (file, text, part of the expected message or None)
SELF_TEST = [
    ("storage/base/ids.hpp", "#include <cstdint>\n#include <fmt/format.h>\n", None),
    ("storage/base/bad.hpp", '#include "storage/files/env.hpp"\n', "storage/base/ must not include storage/"),
    ("storage/files/env.hpp", '#include "storage/base/ids.hpp"\n#include <sys/mman.h>\n', None),
    ("storage/bad_caf.cpp", "#include <caf/all.hpp>\n", "storage/ must not use caf"),
    ("storage/bad_actor.cpp", '#include "actors/log/log_actor.hpp"\n', "storage/ must not include actors/"),
    ("storage/bad_proto.cpp", '#include "proto/cairn/v1/record.pb.h"\n', "storage/ must not include proto/"),
    ("actors/log/log_actor.hpp", '#include "storage/files/env.hpp"\n#include <caf/all.hpp>\n', None),
    ("actors/bad_boost.cpp", "  #  include <boost/asio.hpp>\n", "actors/ must not use boost"),
    ("actors/raft/core.cpp", '#include "storage/base/ids.hpp"\n#include <vector>\n', None),
    ("actors/raft/bad_storage.cpp", '#include "storage/files/env.hpp"\n', "actors/raft/ must not include storage/"),
    ("actors/raft/bad_thread.cpp", "#include <mutex>\n", "is pure"),
    ("actors/raft/bad_log.cpp", '#include "storage/base/log_line.hpp"\n', "is pure"),
    ("storage/base/log_line.hpp", "#include <string>\n", None),
    ("actors/raft/bad_clock.cpp", "auto t = std::chrono::steady_clock::now();\n", "is pure"),
    ("actors/groups/bad_thread.cpp", "#include <mutex>\n", "is pure"),
    ("net/backend.hpp", '#include "storage/base/ids.hpp"\n', None),
    ("net/session.cpp", '#include "net/backend.hpp"\n#include <boost/asio.hpp>\n', None),
    ("net/service/failure.hpp", "#include <string>\n", None),
    ("net/service/request.hpp", '#include "net/service/failure.hpp"\nbackend_port* port;\n', None),
    ("net/auth/keeper.hpp", '#include "net/service/failure.hpp"\n', None),
    ("net/auth/bad_service.hpp", '#include "net/service/request.hpp"\n', "comes before"),
    ("net/http/problem.hpp", '#include "net/service/request.hpp"\n#include <boost/beast/http.hpp>\n', None),
    ("net/loop/bad_http.cpp", '#include "net/http/problem.hpp"\n', "only a protocol itself"),
    ("net/grpc/bad_http.cpp", '#include "net/http/problem.hpp"\n', "only a protocol itself"),
    ("net/service/bad_beast.cpp", "#include <boost/beast/http.hpp>\n", "know HTTP"),
    ("net/grpc/bad_port.cpp", "auto port = node.open_port(wake);\n", "through net/service"),
    ("net/bad_storage.cpp", '#include "storage/files/env.hpp"\n', "net/ must not include storage/"),
    ("net/bad_actor.cpp", '#include "actors/log/log_actor.hpp"\n', "net/ must not include actors/"),
    ("net/bad_caf.cpp", "#include <caf/fwd.hpp>\n", "net/ must not use caf"),
    ("net/bad_relative.cpp", '#include "backend.hpp"\n', "full paths"),
    ("net/bad_missing.cpp", '#include "net/nothing.hpp"\n', "no such file"),
    ("net/bad_angle.cpp", "#include <net/backend.hpp>\n", "with quotes"),
    ("net/bad_unknown.cpp", "#include <sqlite3.h>\n", "unknown library"),
    ("apps/backend.cpp", '#include "net/backend.hpp"\n#include "actors/log/log_actor.hpp"\n', None),
    ("apps/cairn/commands.hpp", "#include <string>\n", None),
    ("apps/cairn/read/reading.hpp", '#include "apps/cairn/commands.hpp"\n', None),
    ("apps/cairn/append/bad_order.cpp", '#include "apps/cairn/read/reading.hpp"\n', "comes before"),
    ("apps/session/bad_command.cpp", '#include "apps/cairn/commands.hpp"\n', "comes before"),
    ("apps/bad_test.cpp", '#include "tests/support/fake.hpp"\n', "apps/ must not include tests/"),
    ("storage/log/bad_room.hpp", '#include "storage/sim/sim_env.hpp"\n', "comes before"),
    ("actors/streams/live/scan.hpp", "#include <vector>\n", None),
    ("actors/streams/stream_store.hpp", '#include "actors/streams/live/scan.hpp"\n', None),
    ("actors/streams/files/bad_order.cpp", '#include "actors/streams/live/scan.hpp"\n', "comes before"),
    ("actors/streams/copy/bad_store.cpp", '#include "actors/streams/stream_store.hpp"\n', "comes before"),
    ("actors/state/stream_state.hpp", "#include <vector>\n", None),
    ("actors/state/kafka/bad_top.cpp", '#include "actors/state/stream_state.hpp"\n', "comes before"),
    ("actors/state/zip/bad_folder.cpp", "#include <vector>\n", "unknown folder"),
    ("storage/zip/bad_folder.cpp", "#include <vector>\n", "unknown folder"),
    ("actors/replica/bad_caf.cpp", "#include <caf/actor.hpp>\n", "must not use caf"),
    ("storage/sim/sim_env.hpp", '#include "storage/files/env.hpp"\n', None),
    ("apps/sim/run.hpp", '#include "storage/sim/sim_env.hpp"\n', None),
    ("apps/sim/cluster/bad_run.hpp", '#include "apps/sim/run.hpp"\n', "apps/sim/cluster/"),
    ("apps/sim/bad_fake.hpp", '#include "tests/support/fake.hpp"\n', "apps/sim/ must not include tests/"),
    ("apps/sim/bad_net.hpp", '#include "net/backend.hpp"\n', "apps/sim/ must not include net/"),
    ("tests/support/fake.hpp", '#include "storage/files/env.hpp"\n#include <doctest/doctest.h>\n', None),
]


def self_test():
    """Breaks each rule once in a small tree, and expects exactly these violations."""
    failures = []
    with tempfile.TemporaryDirectory() as name:
        root = Path(name)
        for path, text, _ in SELF_TEST:
            (root / path).parent.mkdir(parents=True, exist_ok=True)
            (root / path).write_text(text)
        problems = check(root)
        for path, _, expected in SELF_TEST:
            mine = [p for p in problems if p.startswith(path + ":")]
            if expected is None and mine:
                failures.append(f"false positive: {mine[0]}")
            if expected is not None and not any(expected in p for p in mine):
                failures.append(f"{path}: expected '{expected}', got {mine or 'nothing'}")
    return failures


def main(arguments):
    if arguments and arguments[0] in ("-h", "--help"):
        print(__doc__.strip())
        return 0
    if arguments and arguments[0] == "--self-test":
        failures = self_test()
        print("\n".join(failures) or f"check_layers: {len(SELF_TEST)} test files, all results as expected")
        return 1 if failures else 0
    root = Path(arguments[0]) if arguments else Path(__file__).resolve().parent.parent
    problems = check(root)
    if problems:
        print("\n".join(problems))
        print(f"check_layers: {len(problems)} violations", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
