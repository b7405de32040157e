# Alert rules to start with. The thresholds suit disks that sync within milliseconds.
# The pages that they name are also installed, in /usr/share/doc/cairn.
groups:
  - name: cairn
    rules:
      - alert: CairnNodeDown
        expr: up{job="cairn"} == 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          what_to_do: "Check the node's log and restart it. If its disk is lost, see docs/runbooks/node_down.md."
      - alert: CairnNoLeader
        expr: sum by (log) (cairn_raft_leads) == 0 or absent(cairn_raft_leads)
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "There is no leader: appends are refused"
          what_to_do: "Run `cairn console -c 'explain leader'`, and start the missing nodes. If you cannot, see docs/runbooks/majority_lost.md."
      - alert: CairnLeaderNotReady
        expr: cairn_log_unready == 1 and on (instance, log) cairn_raft_leads == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} leads, but is not ready"
          what_to_do: "Its /readyz has the reason. The only voter also leads while its disk is stuck."
      # Transfers of leadership raise the term too, as in a rolling restart, so without failures it takes more than 12.
      - alert: CairnLeaderChanges
        expr: max by (log) (increase(cairn_raft_term[15m])) > 5 unless max by (log) (sum by (log, instance) (increase(cairn_raft_elections_total{cause=~"no-heartbeat|link-closed|lost-quorum|.*-stalled"}[15m]))) < 2 or max by (log) (increase(cairn_raft_term[15m])) > 12
        labels: {severity: warning}
        annotations:
          summary: "More than five elections within 15 minutes"
          what_to_do: "Run `cairn console -c 'events --kind election'`. Fix the slow disk or network, or raise --election-ms on all nodes."
      - alert: CairnLinkDown
        expr: cairn_peer_link_up == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no link to {{ $labels.peer }}"
          what_to_do: "Run `cairn console -c 'events --kind link'`. If both nodes run, check the peer port in both directions, and their certificates."
      - alert: CairnPeerBehind
        expr: cairn_raft_peer_lag_records > 10000 unless cairn_standby_lag_seconds
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} is {{ $value }} records behind"
          what_to_do: "Wait if LAG in `cairn cluster members` falls. If it grows, that node's disk or network is too slow."
      - alert: CairnOtherCluster
        expr: cairn_peer_other_cluster > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} finds another cluster at {{ $labels.address }}"
          what_to_do: "Both may take writes. Decide which one stays (docs/runbooks/other_cluster.md)."
      - alert: CairnStandbyLags
        expr: cairn_standby_lag_seconds > 60
        labels: {severity: warning}
        annotations:
          summary: "The standby {{ $labels.peer }} lacks the writes of the last {{ $value | humanizeDuration }}"
          what_to_do: "Check that it runs, its disk, and the link between the sites (docs/operate/standby.md)."
      - alert: CairnAppendsSlow
        expr: histogram_quantile(0.99, sum by (le) (rate(cairn_append_stage_seconds_bucket{stage="total"}[5m]))) > 0.25
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "1 % of the appends take longer than {{ $value }} s"
          what_to_do: "The longest step of `cairn console -c trace` names the slow disk or link. See also docs/runbooks/noisy_client.md."
      - alert: CairnDiskSlow
        expr: histogram_quantile(0.99, sum by (le, instance) (rate(cairn_log_sync_seconds_bucket[5m]))) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "fdatasync on {{ $labels.instance }} takes {{ $value }} s"
          what_to_do: "If this node still leads, move the leadership with 'cairn cluster transfer-leader NODE'. Give the node a dedicated disk."
      # A change of leader may interrupt a few appends, which clients repeat. So those two codes count only if they go on.
      - alert: CairnAppendsRefused
        expr: sum by (instance, code) (rate(cairn_log_append_failures_total{code!~"expected-offset-missed|not-found|already-exists|key-reused|sequence-.*|producer-fenced|lease-lost|subscription-.*|stream-.*|content-type-mismatch|quota-exceeded|unavailable|outcome-unknown"}[5m])) > 0 or sum by (instance, code) (min_over_time(rate(cairn_log_append_failures_total{code=~"unavailable|outcome-unknown"}[2m])[4m:1m])) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses appends: {{ $labels.code }}"
          what_to_do: "`cairn console -c 'explain writes'` gives the reason, and advice."
      - alert: CairnDiskFull
        expr: cairn_log_disk_full == 1 or cairn_disk_free_bytes < 1e9
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has little or no disk space left"
          what_to_do: "Grow the file system, or see docs/runbooks/disk_full.md. Never delete files in a data directory."
      - alert: CairnQuotaNearlyFull
        expr: max by (log, prefix) (cairn_quota_bytes >= 0.9 * (cairn_quota_bytes_max > 0) unless on (instance, log) cairn_raft_leads == 0)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The prefix '{{ $labels.prefix }}' has used 90 % of its quota; at 100 %, appends are refused"
          what_to_do: "`cairn usage PREFIX` shows what takes the space. Delete or limit streams, or raise the quota with `cairn quotas set PREFIX 10GB`."
      - alert: CairnMemoryNearlyFull
        expr: cairn_log_state_bytes > 0.9 * cairn_log_state_bytes_max
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Streams, cursors and idempotency keys take 90 % of their memory on {{ $labels.instance }}; at 100 %, new ones are refused"
          what_to_do: "Give all nodes more memory, delete unused streams and cursors, or append in larger batches, which need fewer keys."
      - alert: CairnMemoryUnequal
        expr: cairn_log_memory_bytes_max < on (job, log) group_left 0.8 * max by (job, log) (cairn_log_memory_bytes_max)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has less memory than other members, so it limits the cluster's streams, cursors and idempotency keys"
          what_to_do: "Give all nodes the same memory."
      - alert: CairnFenced
        expr: cairn_log_fenced == 1
        labels: {severity: critical}
        annotations:
          summary: "A write or sync failed on {{ $labels.instance }}; the node is stopping"
          what_to_do: "Check the disk (dmesg, smartctl), even if the node has restarted. To replace it, see docs/runbooks/node_down.md."
      - alert: CairnDamagedOnDisk
        expr: cairn_log_damaged_entries + cairn_streams_damaged_files > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} damaged entries or files that no other member could replace"
          what_to_do: "Do not restart this node. Start all other members: one may have a good copy (docs/runbooks/damage.md)."
      - alert: CairnDiskReturnsWrongBytes
        expr: increase(cairn_log_repaired_entries_total[1d]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} repaired {{ $value }} damaged entries in a day"
          what_to_do: "Nothing is lost. Check the disk (dmesg, smartctl) and replace it if this happens again."
      - alert: CairnBackupTooOld
        expr: cairn_backup_age_seconds > 1.5 * cairn_backup_interval_seconds
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} finds no recent backup in its target"
          what_to_do: "Look for 'backup to' in the node's log, or run 'cairn backup TARGET' to see the error (docs/operate/backup.md)."
      - alert: CairnCompactionOverdue
        expr: cairn_compaction_overdue == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Compaction waits for {{ $labels.peer }}, as {{ $labels.instance }} sees it; tombstones and aborted ranges pile up"
          what_to_do: "compaction.waits_for in GET /v1/log has the reason (docs/reference/retention.md). If that member is down, start it or remove it."
      - alert: CairnErasureLags
        expr: cairn_erasure_delay_seconds > cairn_erasure_deadline_seconds * 2 / 3
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Erasure has lagged for {{ $value | humanizeDuration }}, as {{ $labels.instance }} sees it, and may miss its deadline"
          what_to_do: "erasure_waits_for in `cairn cluster log -o json` names the members and the reasons (docs/reference/retention.md)."
      - alert: CairnHistoryLags
        expr: cairn_history_delay_seconds > 3600
        labels: {severity: warning}
        annotations:
          summary: "Uploads to the bucket have been behind for {{ $value | humanizeDuration }}, as {{ $labels.instance }} sees it"
          what_to_do: "Old records stay on the nodes' disks: watch the free space. Check the bucket and the network to it (docs/runbooks/bucket.md)."
      - alert: CairnHistoryTrouble
        expr: cairn_history_trouble == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has trouble with the history in the bucket"
          what_to_do: "history.trouble in that node's GET /v1/log gives the reason (docs/runbooks/bucket.md)."
      - alert: CairnSettingsConflict
        expr: cairn_settings_conflicts > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} sees flags that differ between the nodes, or that a cluster setting beats"
          what_to_do: "Correct or remove the flag that `cairn settings` names (docs/reference/cluster.md)."
      # Only the leader's values count: a follower that is cut off shows a lag that does not exist.
      - alert: CairnSubscriptionNearRetention
        expr: max without (instance, pod) (cairn_subscription_lag_seconds / cairn_subscription_retention_seconds and on (job, instance) cairn_raft_leads == 1) > 0.8
        labels: {severity: critical}
        annotations:
          summary: "The oldest unfinished record of {{ $labels.subscription }} has used {{ $value | humanizePercentage }} of its retention"
          what_to_do: "Start or add workers, retry its parked records, or raise the retention."
      - alert: CairnSubscriptionMissedRecords
        expr: max without (instance, pod, outcome) (increase(cairn_subscription_records_total{outcome="expired"}[15m]) and on (job, instance) cairn_raft_leads == 1) > 0
        labels: {severity: warning}
        annotations:
          summary: "Records were removed before {{ $labels.subscription }} had finished them"
          what_to_do: "Unless a stream was trimmed or deleted on purpose, add workers or raise the retention."
      - alert: CairnKafkaGroupLags
        expr: max without (instance, pod) (cairn_kafka_group_lag_seconds and on (job, instance) cairn_raft_leads == 1) > 900
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The Kafka group {{ $labels.group }} is {{ $value | humanizeDuration }} behind"
          what_to_do: "Start or add consumers, or delete the group if it is unused."
      - alert: CairnCursorLags
        expr: max without (instance, pod) (cairn_cursor_lag_seconds{cursor!~"kafka:import/.*"} and on (job, instance) cairn_raft_leads == 1) > 900
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.kind }} cursor {{ $labels.cursor }} is {{ $value | humanizeDuration }} behind"
          what_to_do: "Start its reader, or delete the cursor if it is unused. /v1/cursors and /v1/log/cursors list the lags."
      - alert: CairnTransactionOpen
        expr: max without (instance, pod) (cairn_kafka_oldest_transaction_seconds and on (job, instance) cairn_raft_leads == 1) > 900
        labels: {severity: warning}
        annotations:
          summary: "A Kafka transaction has been open for over 15 minutes, and readers of its streams wait"
          what_to_do: "Find it with `cairn transactions`. Restart its producer, or abort it."
      - alert: CairnUndoStalled
        expr: time() - max without (instance, pod) (cairn_undo_written_timestamp_seconds > 0 and on (job, instance) cairn_raft_leads == 1) > 900
        labels: {severity: warning}
        annotations:
          summary: "An undo has written nothing for 15 minutes. Its streams refuse appends, and it keeps removed records on the disks"
          what_to_do: "`cairn doctor` names it. Run the same command again. To give up an undo without `--merge`, delete its streams (docs/runbooks/deletion.md)."
      - alert: CairnLogCursorExpired
        expr: max without (instance, pod) (cairn_log_cursors_expired and on (job, instance) cairn_raft_leads == 1) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A cursor on the log is behind the cluster's retention, so records may have expired unread"
          what_to_do: "`cairn doctor` names it. Rebuild what its reader derives from the log, or delete the cursor."
      - alert: CairnSubscriptionBlocked
        expr: max without (instance, pod) ((cairn_subscription_blocked unless cairn_subscription_schedule_full == 1) and on (job, instance) cairn_raft_leads == 1) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.subscription }} has reached the limit of unfinished rows, and takes no further streams"
          what_to_do: "Fix its workers, then retry or skip its parked records."
      - alert: CairnSubscriptionScheduleFull
        expr: max without (instance, pod) (cairn_subscription_schedule_full and on (job, instance) cairn_raft_leads == 1) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.subscription }} is at the limit of 100,000 waiting jobs, and does not reach later ones that are due"
          what_to_do: "Spread the jobs over several subscriptions, or append them nearer to their time."
      - alert: CairnSubscriptionParked
        expr: max without (instance, pod, state) (cairn_subscription_rows{state="parked"} and on (job, instance) cairn_raft_leads == 1) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.subscription }} has {{ $value }} parked records"
          what_to_do: "See the errors on the Consumers page of the browser console, then retry or skip them."
      - alert: CairnDescriptorsRunOut
        expr: process_open_fds{job="cairn"} / process_max_fds{job="cairn"} > 0.8
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors"
          what_to_do: "Run `cairn console -c 'metrics connections'`. Stop the client that leaks them, or raise LimitNOFILE with 'systemctl edit cairn'."
      - alert: CairnCertificateExpires
        expr: cairn_tls_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          what_to_do: "Replace its files (docs/operate/certificates.md). The node needs no restart."
      # Only the leader counts: a follower that is cut off does not know that a token was replaced.
      - alert: CairnTokenExpires
        expr: min without (instance, pod) ((cairn_token_expiry_timestamp_seconds - time() < 14 * 86400 unless cairn_token_expiry_timestamp_seconds - time() > cairn_token_warning_seconds unless cairn_token_warning_seconds == 0) unless on (job, instance) cairn_raft_leads == 0)
        labels: {severity: warning}
        annotations:
          summary: "A token of {{ $labels.subject }} expires in {{ $value | humanizeDuration }}"
          what_to_do: "Issue a new one, and give it to the program (docs/operate/access.md). If it is not needed, revoke it."
      - alert: CairnSecurityFilesRefused
        expr: cairn_security_reload_failing > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reload its {{ $labels.files }} and uses the previous version"
          what_to_do: "See the node's log. Fix an invalid file before the node restarts. If --auth-jwks is a URL, check the identity provider."
