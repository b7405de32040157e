"""Faults of clocks, disks and networks, and the lists of faults that the soaks choose from."""
