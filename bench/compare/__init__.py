"""The comparison with other systems (run.py), and the clusters and reports that all benchmarks share."""
