# Backups, restores, undos, merges, and moving from and to Kafka, with real nodes.
# tests/e2e/README.md says how to run a single test.

cairn_script_test(guards_test.py TIMEOUT 900 COST 30 TIER ci)
cairn_script_test(waiting_readers_test.py TIMEOUT 600)
cairn_script_test(restored_readers_test.py TIMEOUT 600 SANITIZE)

cairn_script_test(backup_test.py GROUP e2e TIMEOUT 400)
cairn_script_test(backup_consumers_test.py GROUP e2e TIMEOUT 900)
cairn_script_test(backup_history_test.py GROUP e2e TIMEOUT 600 COST 25)
cairn_script_test(backup_kafka_test.py GROUP e2e TIMEOUT 400)
cairn_script_test(backup_s3_test.py GROUP e2e TIMEOUT 400)
cairn_script_test(replace_test.py GROUP e2e TIMEOUT 400)
cairn_script_test(undo_test.py GROUP e2e TIMEOUT 1200)
cairn_script_test(undo_room_test.py GROUP e2e TIMEOUT 1200 TIER ci)
cairn_script_test(merge_test.py GROUP e2e TIMEOUT 600)
cairn_script_test(late_commands_test.py GROUP e2e TIMEOUT 400)

cairn_script_test(backup_traps_test.py GROUP cluster TIMEOUT 400)
cairn_script_test(backup_doubts_test.py GROUP cluster TIMEOUT 400)

cairn_script_test(kafka_backup_test.py GROUP kafka TIMEOUT 600)
cairn_script_test(kafka_undo_test.py GROUP kafka TIMEOUT 300)
cairn_script_test(kafka_merge_test.py GROUP kafka TIMEOUT 300 SANITIZE)
cairn_script_test(restore_points_test.py GROUP kafka TIMEOUT 600)
cairn_script_test(unfinished_test.py GROUP kafka TIMEOUT 600 SANITIZE)
cairn_script_test(import_test.py GROUP kafka TIMEOUT 600 COST 100)
cairn_script_test(import_tunnel_test.py GROUP kafka TIMEOUT 600)
cairn_script_test(export_test.py GROUP kafka TIMEOUT 600 COST 90 SANITIZE)
cairn_script_test(round_trip_test.py GROUP kafka TIMEOUT 600 TIER ci)
