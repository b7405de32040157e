# machines_test.py needs root, the Debian archive and minutes: scripts/test --package runs it, ctest does not.
