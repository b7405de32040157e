"""Shared code of the cluster tests, on top of tests/e2e/harness: clusters, networks, load and checks."""

import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "e2e"))  # for the package `harness`
