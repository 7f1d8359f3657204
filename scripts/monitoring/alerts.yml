# Alert rules for Prometheus. They expect the scrape job "pharos": see docs/operations.md.
groups:
  - name: pharos
    rules:
      - alert: PharosNodeDown
        expr: up{job="pharos"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} does not answer.'
          description: Run pharos doctor at another node, and pharos preflight on this one.
      - alert: PharosNotReady
        expr: pharos_ready == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} cannot serve clients.'
          description: Run pharos doctor.
      - alert: PharosNoLeader
        expr: pharos_raft_has_leader == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} knows no leader, and refuses durable writes.'
          description: Bring back a majority of the nodes. pharos doctor says why they are missing.
      - alert: PharosMemberUnreachable
        expr: pharos_members{state="DOWN"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot reach another member.'
          description: Run pharos doctor.
      - alert: PharosFrequentElections
        expr: changes(pharos_raft_term[15m]) > 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} sees frequent elections.'
          description: Check CPU, disk and network, or raise nacos.core.protocol.raft.data.election_timeout_ms.
      - alert: PharosLogBehind
        expr: pharos_raft_lag_entries > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is behind with durable writes.'
          description: Check its disk.
      - alert: PharosReplicationSlow
        expr: pharos_distro_lag_seconds > 10
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is late in sending instances to other nodes.'
          description: Run pharos doctor.
      - alert: PharosDataDiffers
        expr: pharos_divergence_seconds > 30
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has other data than another node.'
          description: Compare the nodes in the console, and restart the one that differs from the rest.
      - alert: PharosDatabaseDown
        expr: pharos_databases_down > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} cannot reach a MySQL.'
          description: Run pharos doctor for the error of the database.
      - alert: PharosBackupOverdue
        expr: 2 * (pharos_backup_interval_seconds > 0) < on (job) group_left time() - max by (job) (pharos_backup_last_success_timestamp_seconds)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'No node has made a scheduled backup for two intervals.'
          description: Run pharos doctor, and try pharos backup create.
      - alert: PharosReceiverFailing
        expr: pharos_alarm_receivers_failing > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} reports a receiver that alarms do not reach.'
          description: Run pharos doctor for the receiver and its error.
      - alert: PharosDiskLow
        expr: pharos_data_free_bytes < 512 * 1024 * 1024
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has less than 512 MB for its data.'
          description: Enlarge the volume.
      - alert: PharosCertificateExpiring
        expr: pharos_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'A certificate of {{ $labels.instance }} expires within 14 days.'
          description: Renew it. pharos doctor names the file.
      - alert: PharosConnectionsHigh
        expr: pharos_connections_used_ratio > 0.7
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is close to its limit of connections.'
          description: Raise pharos.limits.connections and the limit of open files, or add a node.
      - alert: PharosHTTPErrors
        expr: sum by (job, instance) (rate(http_server_requests_seconds_count{job="pharos", status=~"5..", uri!~".*(readiness|health)"}[5m])) / sum by (job, instance) (rate(http_server_requests_seconds_count{job="pharos"}[5m])) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} fails over 5% of its HTTP requests.'
          description: Run pharos doctor, and read the log.
      - alert: PharosPushesFail
        expr: rate(pharos_pushes_failed_total[5m]) / rate(pharos_pushes_total[5m]) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Over 10% of the pushes of {{ $labels.instance }} are not acknowledged.'
          description: Look for stalled subscribers, and for firewalls that drop UDP to SDKs of 1.x.
      - alert: PharosInstancesLost
        expr: pharos_instances < 0.5 * (pharos_instances offset 10m >= 20)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has lost half of its instances within 10 minutes.'
          description: Check the network between the providers and the servers.
      - alert: PharosLeftDrained
        expr: pharos_drained == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has been drained for 30 minutes.'
          description: Restart it, or run pharos drain with --undo.
