# The Kafka port of real nodes: with real clients, and with hand-made requests (*_wire_test.py).
cairn_script_test(admin_test.py TIMEOUT 600)
cairn_script_test(failover_test.py TIMEOUT 600)
cairn_script_test(groups_test.py TIMEOUT 600)
cairn_script_test(programs_test.py TIMEOUT 600)
cairn_script_test(readme_test.py TIMEOUT 600)
cairn_script_test(records_test.py TIMEOUT 600)
cairn_script_test(secure_test.py TIMEOUT 600)
