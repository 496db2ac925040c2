# Alerts of a Rollcall cluster, for rule_files of Prometheus. They expect the job names rollcall and rollcall-services.
# docs/operating/alerts.md says what to do about each.

groups:
  - name: rollcall
    rules:
      - alert: RollcallNoLeader
        expr: max by (job) (rollcall_raft_has_leader) == 0 or absent(rollcall_raft_has_leader{job="rollcall"})
        for: 30s
        labels: { severity: critical }
        annotations: { summary: No member knows a leader. Nothing can be registered. }
      - alert: RollcallMemberDown
        expr: up{job="rollcall"} == 0
        for: 1m
        labels: { severity: warning }
        annotations: { summary: "Member {{ $labels.instance }} does not answer." }
      # A target that DNS or Kubernetes has forgotten has no `up` any more. The other members still miss it.
      - alert: RollcallMemberMissing
        expr: max by (job, peer) (rollcall_peer_connected) == 0 unless on (job) up == 0
        for: 2m
        labels: { severity: warning }
        annotations: { summary: "No member is connected to member {{ $labels.peer }}, and Prometheus does not know it." }
      - alert: RollcallMemberCutOff
        expr: rollcall_raft_has_leader == 0 and on (job) max by (job) (rollcall_raft_has_leader) == 1
        for: 1m
        labels: { severity: warning }
        annotations: { summary: "Member {{ $labels.instance }} hears no leader, but others do." }
      - alert: RollcallMemberFenced
        expr: rollcall_fenced == 1
        labels: { severity: critical }
        annotations: { summary: "The state of {{ $labels.instance }} differs from the majority. It serves nothing." }
      - alert: RollcallStatesSplit
        expr: rollcall_state_hash_mismatches_total{kind="split"} > 0
        labels: { severity: critical }
        annotations: { summary: No majority of members agrees on the state. Writes are stopped. }
      - alert: RollcallMemberBehind
        expr: max by (job) (rollcall_raft_commit_index) - on (job) group_right () rollcall_raft_applied_index > 10000
        for: 2m
        labels: { severity: warning }
        annotations: { summary: "Member {{ $labels.instance }} has {{ $value }} committed entries to apply." }
      - alert: RollcallDiskNearlyFull
        expr: rollcall_disk_free_bytes < 2 * 1024 ^ 3
        for: 1m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of free disk." }
      - alert: RollcallTwoClusters
        expr: increase(rollcall_other_cluster_heard_total[5m]) > 2
        labels: { severity: critical }
        annotations: { summary: "Two clusters run after a restore or recovery, says {{ $labels.instance }}." }
      - alert: RollcallRemoteFails
        expr: rollcall_remotes_troubled > 0
        for: 2m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} gets no updates from another cluster. `rollcall remote list` says why." }
      - alert: RollcallWritesLimited
        expr: rollcall_writes_limited == 1
        labels: { severity: critical }
        annotations: { summary: Too few members have free space on their disks. Nothing new can be registered. }
      - alert: RollcallMemoryNearlyFull
        expr: rollcall_memory_used_bytes / (rollcall_memory_budget_bytes > 0) >= 0.85
        for: 1m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory budget." }
      - alert: RollcallMemoryLimited
        expr: rollcall_memory_limited == 1
        labels: { severity: critical }
        annotations: { summary: Members have used up their memory budgets. Nothing new can be registered. }
      - alert: RollcallBackupOverdue
        expr: time() - rollcall_backup_timestamp_seconds > 2 * (rollcall_backup_interval_seconds > 0)
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} has not made a good backup for more than twice the time between two." }
      - alert: RollcallDiskSlow
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (rate(rollcall_disk_write_seconds_bucket{file="log"}[5m])))
          > 0.25
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "Writes to the log of {{ $labels.instance }} take {{ $value | humanizeDuration }}." }
      - alert: RollcallLeaderChanges
        expr: sum by (job) (increase(rollcall_raft_leaderships_total[15m])) > 3
        labels: { severity: warning }
        annotations: { summary: The leader has changed several times in 15 minutes. }
      - alert: RollcallOverloaded
        expr: |
          sum by (job, instance) (rate(rollcall_grpc_calls_total{code="RESOURCE_EXHAUSTED"}[5m])) > 0
          or sum by (job, instance) (rate(rollcall_quota_rejections_total[5m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} refuses calls because it has reached a limit." }
      - alert: RollcallCertificateExpires
        expr: >-
          0 < rollcall_certificate_expires_timestamp_seconds < time() + 30 * 86400
          unless rollcall_certificate_expires_timestamp_seconds - time()
          > (rollcall_certificate_expires_timestamp_seconds - rollcall_certificate_valid_from_timestamp_seconds) / 4
        labels: { severity: warning }
        annotations: { summary: "The certificate of {{ $labels.instance }} expires soon. Renew it." }
      - alert: RollcallMassExpiry
        expr: quantile by (job) (0.5, rollcall_mass_expiry_services) > 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "Most leases of {{ $value }} services have expired. `rollcall status` names them." }
      - alert: RollcallInstancesMissing
        expr: quantile by (job) (0.5, rollcall_missing_instances) > 0
        for: 20m
        labels: { severity: warning }
        annotations: { summary: "{{ $value }} expired instances have not registered again. Fail-open keeps them for an hour at most." }

  # By the members' list of problems. It overlaps with the other groups, which also work while members are down.
  # The first half of each expression names the services. The second covers the kinds of which only /metrics tells:
  # without the job rollcall-services, or beyond its permissions.
  - name: rollcall-problems
    rules:
      - alert: RollcallCriticalProblem
        expr: |
          max by (job, kind, namespace, service, member) (
            label_replace(rollcall_open_problems{severity="critical",silenced="false"}, "job", "$1", "job", "(.+)-services")
          )
          or (
            max by (job, kind) (rollcall_problems{severity="critical"} > 0 unless rollcall_problems == rollcall_silenced_problems)
            unless on (job, kind) label_replace(rollcall_open_problems{severity="critical",silenced="false"}, "job", "$1", "job", "(.+)-services")
          )
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: >-
            Rollcall lists a critical problem of the kind {{ $labels.kind }}
            {{- with $labels.service }} for {{ $labels.namespace }}/{{ . }}{{ end }}
            {{- with $labels.member }} for member {{ . }}{{ end }}. Run rollcall problems.
      - alert: RollcallProblem
        expr: |
          max by (job, kind, namespace, service, member) (
            label_replace(rollcall_open_problems{severity="warning",silenced="false"}, "job", "$1", "job", "(.+)-services")
          )
          or (
            max by (job, kind) (rollcall_problems{severity="warning"} > 0 unless rollcall_problems == rollcall_silenced_problems)
            unless on (job, kind) label_replace(rollcall_open_problems{severity="warning",silenced="false"}, "job", "$1", "job", "(.+)-services")
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: >-
            Rollcall lists a problem of the kind {{ $labels.kind }}
            {{- with $labels.service }} for {{ $labels.namespace }}/{{ . }}{{ end }}
            {{- with $labels.member }} for member {{ . }}{{ end }}. Run rollcall problems.

  # By the metrics of services. Each expression takes the median of the members: one that is cut off reports what it knew.
  - name: rollcall-services
    rules:
      - alert: RollcallServiceNotCallable
        expr: |
          quantile by (job, namespace, service) (0.5, rollcall_service_callable_instances) == 0
          unless quantile by (job, namespace, service) (0.5, rollcall_service_degraded) == 1
          unless on (job, namespace, service) rollcall_open_problems{kind=~"service-(down|drained|removed)|mass-expiry",silenced="true"}
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "No instance of {{ $labels.namespace }}/{{ $labels.service }} can be called." }
      - alert: RollcallServiceDegraded
        expr: |
          quantile by (job, namespace, service) (0.5, rollcall_service_degraded) == 1
          unless on (job, namespace, service) rollcall_open_problems{kind=~"service-down|mass-expiry",silenced="true"}
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "No instance of {{ $labels.namespace }}/{{ $labels.service }} passes its health check." }
      - alert: RollcallServiceHalfCallable
        expr: |
          0 < quantile by (job, namespace, service) (
            0.5, rollcall_service_callable_instances / rollcall_service_instances
          ) < 0.5
          unless on (job, namespace, service) rollcall_open_problems{kind=~"instances-down|mass-expiry|service-drained",silenced="true"}
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "Only {{ $value | humanizePercentage }} of the instances of {{ $labels.namespace }}/{{ $labels.service }} can be called." }
      - alert: RollcallServicesUnseen
        expr: max by (job) (up{job="rollcall-services"}) == 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: No member reports metrics of services. The alerts on services do not work. }

  # By the metrics of `rollcall sync`.
  - name: rollcall-sync
    rules:
      - alert: RollcallSyncStale
        expr: |
          min by (registry, direction) (rollcall_sync_age_seconds) > 120
            or (max by (registry) (max_over_time(rollcall_sync_active[1d])) unless max by (registry) (rollcall_sync_active == 1))
        for: 2m
        labels: { severity: critical }
        annotations: { summary: "The copies from or to {{ $labels.registry }} are not kept current. `rollcall sync status` says why." }

  # By the metrics of gateways.
  - name: rollcall-gateway
    rules:
      - alert: RollcallGatewayCallsFail
        expr: |
          sum by (service) (rate(rollcall_gateway_calls_total{service!="",status=~"5.."}[5m]))
            / sum by (service) (rate(rollcall_gateway_calls_total{service!=""}[5m])) > 0.05
        for: 2m
        labels: { severity: critical }
        annotations: { summary: "{{ $value | humanizePercentage }} of the calls of {{ $labels.service }} through the gateway fail." }
      - alert: RollcallGatewayNoInstance
        expr: max by (service) (rollcall_gateway_instances) == 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "The gateway has no instance of {{ $labels.service }} to call. `rollcall explain {{ $labels.service }}` says why." }
      - alert: RollcallGatewayAvoidsInstances
        expr: max by (service) (rollcall_gateway_avoided_instances) > 0
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "Calls to {{ $value }} registered instances of {{ $labels.service }} fail. Check or drain them." }
