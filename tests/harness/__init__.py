"""Starts, loads and checks real nodes for tests and benchmarks. README.md lists the modules."""
