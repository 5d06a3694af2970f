# SPDX-License-Identifier: Apache-2.0
# Prometheus alerting rules. Add this file to rule_files. The rules use the job names from the scrape configuration in
# docs/MONITORING.md, "Set up Prometheus".
groups:
  - name: conclave
    rules:
      - alert: ConclaveNoLeader
        expr: (sum(conclave_leader) or vector(0)) < 1
        for: 10s
        annotations:
          summary: The cluster has no leader and cannot schedule tasks. Existing tasks keep running.
          next: conclave status
      - alert: ConclaveDown
        expr: up{job=~"conclave-masters|conclave-agents"} == 0
        for: 1m
        annotations:
          summary: "{{ $labels.instance }} is not responding. If it is an agent, its tasks keep running."
          next: run conclave status, then check the log of the master or agent
      - alert: ConclaveMasterFailing
        expr: conclave_masters_failing > 0
        for: 1m
        annotations:
          summary: "{{ $value }} masters are unhealthy, so the cluster has lost redundancy."
          next: conclave status
      - alert: ConclaveAlarm
        expr: conclave_alarms > 0 or conclave_agent_alarms > 0
        for: 1m
        annotations:
          summary: "{{ $labels.instance }} has raised the {{ $labels.code }} alarm."
          next: run conclave status for the suggested fix, or look up the code in docs/ALARMS.md
      - alert: ConclaveAgentsUnreachable
        expr: conclave_agents{status="unreachable"} > 0 and on (instance) conclave_leader == 1
        for: 5m
        annotations:
          summary: "{{ $value }} agents are unreachable. Their tasks may still be running."
          next: conclave agent ls
      - alert: ConclaveSlowDisk
        expr: histogram_quantile(0.99, rate(conclave_log_fsync_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        annotations:
          summary: "The 99th percentile fsync latency is {{ $value | humanizeDuration }} on {{ $labels.instance }}."
          next: check for other load on the data disk, or move the master to a faster disk
      - alert: ConclaveBusyMachine
        expr: histogram_quantile(0.999, rate(conclave_loop_gap_seconds_bucket[5m])) > 0.1
        for: 10m
        annotations:
          summary: "The master on {{ $labels.instance }} is pausing for {{ $value | humanizeDuration }} at a time."
          next: reduce the load on this machine; a pause of 0.3 s or longer can trigger a leader election
      - alert: ConclaveElections
        expr: increase(conclave_election_duration_seconds_count[1h]) > 3
        annotations:
          summary: "{{ $labels.instance }} observed {{ $value | humanize }} leader changes in the last hour."
          next: look for loop_gap, peer_silent and peer_lost in the masters' logs
      - alert: ConclaveCertificateEnds
        expr: conclave_tls_expires_seconds < 30 * 86400 or conclave_agent_tls_expires_seconds < 30 * 86400
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."
          next: docs/ACCESS.md, "Rotate certificates and API tokens"
      - alert: ConclaveServiceInTrouble
        expr: max by (service) (conclave_service_trouble) > 0
        for: 5m
        annotations:
          summary: "The service or job {{ $labels.service }} is unhealthy."
          next: "conclave why {{ $labels.service }}"
      - alert: ConclaveSnapshotFails
        expr: max by (role, volume) (conclave_volume_snapshot_failed) > 0
        for: 15m
        annotations:
          summary: "Snapshots of the volume {{ $labels.volume }} are failing."
          next: "conclave volume snapshot {{ $labels.volume }}"
      - alert: ConclaveBackupLate
        expr: max by (role, volume) (conclave_volume_backup_late) > 0
        for: 15m
        annotations:
          summary: "The backup of the volume {{ $labels.volume }} is late."
          next: "conclave backup status"
      - alert: ConclaveDiskFills
        expr: conclave_disk_free_bytes < 2 * conclave_disk_reserve_bytes
        for: 10m
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B free and will soon reject new workloads."
          next: free up space on the disk that holds the data directory
      - alert: ConclaveSiteProblem
        expr: max by (site, code) (conclave_site_problem) > 0
        for: 5m
        annotations:
          summary: "The site {{ $labels.site }} has the problem {{ $labels.code }}."
          next: "conclave site show '{{ $labels.site }}'"
      - alert: ConclaveSiteCertificateExpires
        expr: max by (site) (conclave_site_certificate_expiry_timestamp_seconds) - time() < 2 * 86400
        for: 15m
        annotations:
          summary: "The certificate of {{ $labels.site }} has expired, or expires within two days."
          next: "conclave site show '{{ $labels.site }}'"
      - alert: ConclaveProxyFailing
        expr: conclave_proxies{state="failing"} > 0
        for: 2m
        annotations:
          summary: "{{ $value }} copies of the proxy do not respond to the leader."
          next: conclave site ls
