# The Kafka port of real nodes: with real clients, and with hand-made requests (*_wire_test.py).
