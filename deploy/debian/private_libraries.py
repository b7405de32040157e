#!/usr/bin/env python3
"""usage: private_libraries.py debian|archive PREFIX GCC_VERSION

Copies the libraries that the programs in PREFIX/bin need to PREFIX/lib/cairn, where they look first. The licences go
to PREFIX/share/doc/cairn/licenses. The compiler's runtime may already be in PREFIX/lib/cairn (cmake/compiler.cmake).

  archive   all libraries but glibc
  debian    leaves out OpenSSL, libcurl and all that these need. Debian 12 and 13 have them under the same names, and
            send security updates. A private copy of one would also be loaded for the system's libcurl.
"""

import re
import shutil
import subprocess
import sys
from pathlib import Path

FROM_DEBIAN = ("libssl.", "libcrypto.", "libcurl.")
# The compiler's runtime has the same licence as Debian's older build of it.
RUNTIME = {"libstdc++.so.6": "libstdc++6", "libgcc_s.so.1": "libgcc-s1"}


def output(*command: str | Path) -> str:
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False,
                          env={"PATH": "/usr/bin:/bin"}).stdout


def needed_by(*files: Path) -> dict[str, Path]:
    """The name and file of each library that the loader maps for these files, also indirectly."""
    listing = output("ldd", *files)
    if missing := re.search(r"(\S+) => not found", listing):
        sys.exit(f"cannot find the library {missing[1]}")
    return {name: Path(file).resolve() for name, file in re.findall(r"(?m)^\t([^/\s]+) => (.+) \(0x", listing)}


def package_of(library: Path) -> str:
    # /lib is a link to /usr/lib, and dpkg knows each file by only one of its names.
    owners = output("dpkg-query", "--search", "*" + str(library).removeprefix("/usr"))
    if not owners:
        sys.exit(f"{library} is not from a Debian package, so its licence is unknown")
    return owners.split(":")[0]


def source_of(package: str) -> str:
    return output("dpkg-query", "--show", "--showformat=${source:Package}=${source:Version}\n", package).split()[0]


def copy_licenses(origins: dict[str, tuple[str, str]], folder: Path) -> None:
    """`origins` has the package and the source of each library."""
    folder.mkdir(parents=True, exist_ok=True)
    index = ["The libraries in lib/cairn are GCC's runtime, and unchanged files of Debian's packages.",
             "PACKAGE.copyright has the licence. GCC's source is at https://gcc.gnu.org/releases.html.",
             "To get the others from Debian: apt-get source SOURCE=VERSION", "", "LIBRARY PACKAGE SOURCE=VERSION"]
    for name, (package, source) in sorted(origins.items()):
        index.append(f"{name} {package} {source}")
        text = Path("/usr/share/doc", package, "copyright").read_bytes()
        (folder / f"{package}.copyright").write_bytes(text)
        # These files only refer to the common licences, which other systems do not have.
        for common in Path("/usr/share/common-licenses").iterdir():
            if bytes(common) in text:
                shutil.copyfile(common, folder / common.name)
    (folder / "README").write_text("\n".join(index) + "\n")


def main() -> None:
    if len(sys.argv) != 4 or sys.argv[1] not in ("debian", "archive"):
        sys.exit(__doc__)
    prefix = Path(sys.argv[2]).resolve()
    programs, folder = [prefix / "bin" / name for name in ("cairnd", "cairn", "cairn-sim")], prefix / "lib/cairn"
    runtime = {name: (package, f"gcc={sys.argv[3]}") for name, package in RUNTIME.items() if (folder / name).exists()}
    libraries = {name: file for name, file in needed_by(*programs).items() if name not in runtime}
    if sys.argv[1] == "debian":
        roots = {name: file for name, file in libraries.items() if name.startswith(FROM_DEBIAN)}
        from_system = roots | needed_by(*roots.values())
        libraries = {name: file for name, file in libraries.items() if name not in from_system}
    packages = {name: package for name, file in libraries.items() if (package := package_of(file)) != "libc6"}

    folder.mkdir(parents=True, exist_ok=True)
    for name in packages:
        shutil.copyfile(libraries[name], folder / name)
    for name in runtime:
        subprocess.run(["strip", "--strip-unneeded", folder / name], check=True)
    origins = runtime | {name: (package, source_of(package)) for name, package in packages.items()}
    copy_licenses(origins, prefix / "share/doc/cairn/licenses")

    # A library with a search path of its own would ignore that of the program.
    loaded = needed_by(*programs)
    if unused := [name for name in origins if loaded.get(name) != folder / name]:
        sys.exit(f"the programs do not load these libraries from {folder}: {' '.join(unused)}")


if __name__ == "__main__":
    main()
