# Alert rules for Prometheus. They expect a scrape job named "pharos"; see docs/monitoring.md.
groups:
  # Problems that Pharos does not report itself: unreachable nodes and error rates.
  - name: pharos
    rules:
      - alert: PharosNodeDown
        expr: up{job="pharos"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} is unreachable.'
          description: Run `pharos doctor` against another node. If this node does not start, run `pharos preflight` on its machine.
      - alert: PharosNotReady
        expr: pharos_ready == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} is not ready to serve clients.'
          description: Run `pharos doctor` to find the cause.
      - alert: PharosFrequentElections
        expr: changes(pharos_raft_term[15m]) > 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} saw more than 5 leader elections in 15 minutes.'
          description: Check the CPU, disk and network of the nodes, or raise nacos.core.protocol.raft.data.election_timeout_ms.
      - alert: PharosReplicationSlow
        expr: pharos_distro_lag_seconds > 10
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} takes more than 10 seconds to replicate instances to other nodes.'
          description: Run `pharos doctor` to find the cause.
      - alert: PharosBackupOverdue
        expr: 2 * (pharos_backup_interval_seconds > 0) < on (job) group_left time() - max by (job) (pharos_backup_last_success_timestamp_seconds)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'No scheduled backup has succeeded for two backup intervals.'
          description: Run `pharos doctor`, and test the backup target with `pharos backup create`.
      - alert: PharosHTTPErrors
        expr: sum by (job, instance) (rate(http_server_requests_seconds_count{job="pharos", status=~"5..", uri!~".*(readiness|health)"}[5m])) / sum by (job, instance) (rate(http_server_requests_seconds_count{job="pharos"}[5m])) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} returns server errors for more than 5% of HTTP requests.'
          description: Run `pharos doctor`, and check the node's log.
      - alert: PharosPushesFail
        expr: rate(pharos_pushes_failed_total[5m]) / rate(pharos_pushes_total[5m]) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'More than 10% of the pushes from {{ $labels.instance }} to subscribers are not acknowledged.'
          description: Check for unresponsive subscribers, and for firewalls that drop UDP packets to Nacos 1.x SDKs.
      - alert: PharosInstancesLost
        expr: pharos_instances < 0.5 * (pharos_instances offset 10m >= 20)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'The number of service instances on {{ $labels.instance }} fell by more than half within 10 minutes.'
          description: Check the network between your applications and the Pharos nodes.
  # One rule for each Pharos alarm. "go test ./test/doctor -run TestRulesFollowTheConditions -update" writes the rest of this file.
  - name: pharos-conditions
    rules:
      - alert: PharosNoLeader
        expr: max by (job, node) (pharos_alarms_firing{condition="no_leader"}) > 0
        labels: {severity: critical}
        annotations:
          summary: 'No leader{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "Restore a quorum by bringing more than half of the nodes back online. Durable writes fail until then. `pharos doctor` shows which nodes are unreachable."
      - alert: PharosDiskStalled
        expr: max by (job, node) (pharos_alarms_firing{condition="disk_stalled"}) > 0
        labels: {severity: critical}
        annotations:
          summary: 'Disk stalled{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "Check the volume and the kernel log (`dmesg`). The node recovers without a restart when its disk does."
      - alert: PharosDatabaseDown
        expr: max by (job, node) (pharos_alarms_firing{condition="database_down"}) > 0
        labels: {severity: critical}
        annotations:
          summary: 'Database unavailable{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "Start the primary database or promote a replica, and keep only one host writable. If it is running, check db.url, db.user and db.password. Pharos reconnects automatically."
      - alert: PharosServiceDown
        expr: max by (job, node) (pharos_alarms_firing{condition="service_down"}) > 0
        labels: {severity: critical}
        annotations:
          summary: 'Service down{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "Start or enable an instance. `pharos explain instance NAME -n NAMESPACE -g GROUP` shows why callers get no instance. If the service is no longer needed, see `pharos help service delete`."
      - alert: PharosStaleResponses
        expr: max by (job, node) (pharos_alarms_firing{condition="stale_responses"}) > 0
        labels: {severity: critical}
        annotations:
          summary: 'Serving stale data{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "Check the node's connection to the other nodes, its disk and the database; `pharos doctor` helps find the cause. The node catches up without a restart once the cause is fixed."
      - alert: PharosBackupFailing
        expr: max by (job, node) (pharos_alarms_firing{condition="backup_failing"}) > 0
        labels: {severity: critical}
        annotations:
          summary: 'Backup failed{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "Check the free space, permissions and credentials of `pharos.backup.target`, then test it with `pharos backup create`. Pharos retries within 15 minutes."
      - alert: PharosConfigsVanished
        expr: max by (job, node) (pharos_alarms_firing{condition="configs_vanished"}) > 0
        labels: {severity: critical}
        annotations:
          summary: 'Data vanished from the database{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "If a dump is loading, wait for it. Otherwise, write the data back; preview that with `pharos database write-back --dry-run`. If the deletion was intended, accept it; preview that with `pharos database accept --dry-run`."
      - alert: PharosChangesLost
        expr: max by (job, node) (pharos_alarms_firing{condition="changes_lost"}) > 0
        labels: {severity: critical}
        annotations:
          summary: 'Database lost changes{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "List the configs with `pharos database missing`. To recover a lost change, undo its reversal by the user (SQL) under Changes, or with `pharos changes undo`. Repeat recent changes to rollouts, namespaces, users, passwords and permissions, which are not listed. If the restore was intended, dismiss this alarm; preview that with `pharos database dismiss --dry-run`."
      - alert: PharosCopyUnheld
        expr: max by (job, node) (pharos_alarms_firing{condition="copy_unheld"}) > 0
        labels: {severity: critical}
        annotations:
          summary: 'Recovery copy has no holder{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "Start the server that held the copy. If it is gone for good, make this server the holder; see `pharos help database take-over`."
      - alert: PharosChangeSetStuck
        expr: max by (job, node) (pharos_alarms_firing{condition="change_set_stuck"}) > 0
        labels: {severity: critical}
        annotations:
          summary: 'Change set stuck{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "If an encryption key is missing, add it to `pharos.config.encryption.old-keys` on every node and restart the nodes. Otherwise check the database and the leader's log. The change set completes automatically once the cause is fixed."
      - alert: PharosReceiverFailing
        expr: max by (job, node) (pharos_alarms_firing{condition="receiver_failing"}) > 0
        labels: {severity: critical}
        annotations:
          summary: 'Receiver failing{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "Correct the receiver under Alarms › Receivers in the console, then send a test notification."
      - alert: PharosServiceShrunk
        expr: max by (job, node) (pharos_alarms_firing{condition="service_shrunk"}) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Too few instances{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "Check the last deployment and the hosts of the missing instances, or add instances. To change the threshold, open the service in the console and select Set objective."
      - alert: PharosNodeLagging
        expr: max by (job, node) (pharos_alarms_firing{condition="node_lagging"}) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Node lagging{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "Check the node's process, disk and network; `pharos doctor` helps find the cause. Do not restart another node until this node has recovered."
      - alert: PharosServiceFlapping
        expr: max by (job, node) (pharos_alarms_firing{condition="service_flapping"}) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Service flapping{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "Open the service's SLA report in the console to find the instance that fails most often. Check it for a crash loop, GC pauses or packet loss."
      - alert: PharosConfigBehind
        expr: max by (job, node) (pharos_alarms_firing{condition="config_behind"}) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Outdated clients{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "Open the config's Listeners tab in the console and push the config again, or restart the outdated clients."
      - alert: PharosTokenRejected
        expr: max by (job, node) (pharos_alarms_firing{condition="token_rejected"}) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Access token rejected{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "If a client has a fixed token or an old password, replace it. Other clients log in again within five minutes; restart those that do not. The Clients page lists all denied clients."
      - alert: PharosSyncStalled
        expr: max by (job, node) (pharos_alarms_firing{condition="sync_stalled"}) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Kubernetes sync stalled{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "Check that the sync's agent is running, and read its log (with the Helm chart, `kubectl logs deployment/pharos-sync`). If you removed the sync on purpose, delete its remaining instances with `pharos instance delete`, or wait up to an hour for them to expire."
      - alert: PharosCertificateExpiring
        expr: max by (job, node) (pharos_alarms_firing{condition="certificate_expiring"}) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Certificate expiring{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "Renew the certificate. Pharos reloads the certificate it presents to clients within 10 seconds. Replacing the certificate used between nodes requires a restart."
      - alert: PharosTokenExpires
        expr: max by (job, node) (pharos_alarms_firing{condition="token_expires"}) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Token expiring{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "Extend the token with `pharos token extend NAME --of USER`. If it has reached the maximum lifetime, deploy a new token. If it is no longer needed, revoke it with `pharos token revoke`."
      - alert: PharosRolloutStopped
        expr: max by (job, node) (pharos_alarms_firing{condition="rollout_stopped"}) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Rollout stopped automatically{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "See the details in the console or with `pharos rollout status`. If the new version failed, fix it and roll it out again, and restart any canary that has not recovered. Otherwise, remove the cause and resume the rollout. To abandon a version of a service, stop its instances and end the rollout."
      - alert: PharosRolloutWithholds
        expr: max by (job, node) (pharos_alarms_firing{condition="rollout_withholds"}) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Rollout keeps instances idle{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "If the idle instances run an old version, stop them. If they run a new version, end the rollout; `pharos rollout end service/NAME -n NAMESPACE -g GROUP --dry-run` previews that step."
      - alert: PharosPlanHeld
        expr: max by (job, node) (pharos_alarms_firing{condition="plan_held"}) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Rollout blocked{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "Repair the instances that should receive the traffic, or undo the rollout on the service's Traffic tab in the console."
      - alert: PharosDiskLow
        expr: max by (job, node) (pharos_alarms_firing{condition="disk_low"}) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Low disk space{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "Enlarge the volume, or store less history by lowering nacos.config.retention.days, pharos.audit.max-total and pharos.log.max-total."
      - alert: PharosConnectionsHigh
        expr: max by (job, node) (pharos_alarms_firing{condition="connections_high"}) > 0
        labels: {severity: warning}
        annotations:
          summary: 'High connection count{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "Raise pharos.limits.connections and the open file limit, or add a node."
      - alert: PharosMemoryHigh
        expr: max by (job, node) (pharos_alarms_firing{condition="memory_high"}) > 0
        labels: {severity: warning}
        annotations:
          summary: 'High memory usage{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "Raise the memory limit of the container or systemd unit. If GOMEMLIMIT is set, raise it too."
      - alert: PharosDataDiffers
        expr: max by (job, node) (pharos_alarms_firing{condition="data_differs"}) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Inconsistent data{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "Compare the nodes under Cluster › Nodes in the console, then restart the node whose data differs from the others. If that node still differs and at least two others agree, stop it, move its data directory aside, and start it again to copy their data."
      - alert: PharosStorageDamaged
        expr: max by (job, node) (pharos_alarms_firing{condition="storage_damaged"}) > 0
        labels: {severity: critical}
        annotations:
          summary: 'Damaged data{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "Stop the server and move its data directory away. Restore a standalone server with `pharos storage restore`; a cluster node copies the data when it starts."
      - alert: PharosStorageRepaired
        expr: max by (job, node) (pharos_alarms_firing{condition="storage_repaired"}) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Node rebuilt after damage{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "Check the node's disk. When the cluster is healthy, move the directory `damaged` out of the node's data directory."
      - alert: PharosClockSkew
        expr: max by (job, node) (pharos_alarms_firing{condition="clock_skew"}) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Clock skew{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "Synchronize all nodes with NTP: `timedatectl set-ntp true`."
      - alert: PharosLeftDrained
        expr: max by (job, node) (pharos_alarms_firing{condition="drained"}) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Node drained{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "When maintenance is finished, restart the node or run `pharos drain {{ $labels.node }} --undo`."
      - alert: PharosDraftWaiting
        expr: max by (job, node) (pharos_alarms_firing{condition="draft_waiting"}) > 0
        labels: {severity: info}
        annotations:
          summary: 'Approval pending{{ with $labels.node }} on {{ . }}{{ end }}. Run "pharos doctor" for details.'
          description: "Approve or reject the change request under Changes › Change requests in the console, or with `pharos change-request approve` or `pharos change-request reject`."
