"""Nodes with a Kafka port, and a client that writes the protocol by hand."""
