"""Shared code of the end-to-end tests: processes, clients, histories and mounts. Uses only the standard library."""
