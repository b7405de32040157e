"""usage: embed.py OUTPUT FILE...: writes the C++ source behind ui_files.hpp."""

import gzip
import sys
from pathlib import Path

TYPES = {".html": "text/html; charset=utf-8", ".js": "text/javascript; charset=utf-8",
         ".css": "text/css; charset=utf-8", ".txt": "text/plain; charset=utf-8", ".woff2": "font/woff2"}


def view(data):
    return '{"%s", %d}' % ("".join(f"\\{byte:o}" for byte in data), len(data))


def row(path):
    data = path.read_bytes()
    packed = b"" if path.suffix == ".woff2" else gzip.compress(data, mtime=0)
    return f'{{"{path.name}", "{TYPES[path.suffix]}", {view(data)}, {view(packed)}}},\n'


Path(sys.argv[1]).write_text(f"""#include "net/ui/ui_files.hpp"
#pragma GCC diagnostic ignored "-Woverlength-strings"
std::span<const cairn::net::ui_file> cairn::net::ui_files() {{
  static constexpr ui_file k_files[] = {{{"".join(row(Path(name)) for name in sys.argv[2:])}}};
  return k_files;
}}
""")
