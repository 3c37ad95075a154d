# Prometheus alerting rules for Guardyn. docs/operations/alerts.md has advice for each alert.
groups:
  - name: guardyn
    rules:
      - alert: GuardynRolloutStuck
        expr: max by (job) (guardyn_rollout_state{state=~"proposed|staging"}) == 1
        for: 6m
        labels: {severity: ticket}
        annotations:
          summary: "A rollout in {{ $labels.job }} is still waiting for votes after its deadline."
      - alert: GuardynRolloutNoCoordinator
        expr: max by (job) (guardyn_rollout_state{state="proposed"}) == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "No coordinator in {{ $labels.job }} has claimed the proposed rollout."
      - alert: GuardynCohortUnreadable
        expr: absent(guardyn_rollout_roster_size{job="guardyn-control"})
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "No control plane can read the rollout store."
      - alert: GuardynBridgeCohortUnreadable
        expr: max by (job) (guardyn_bridge_rung{rung=~"coordinated|window"}) == 1 unless on (job) max by (job) (guardyn_rollout_roster_size)
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "No member of {{ $labels.job }} can read the rollout store."
      - alert: GuardynRolloutReverted
        expr: max by (job) (guardyn_rollout_state{state="reverted"}) == 1 and min by (job) (min_over_time(guardyn_rollout_state{state="reverted"}[1h])) == 0
        labels: {severity: ticket}
        annotations:
          summary: "A change in {{ $labels.job }} failed its trial and was reverted."
      - alert: GuardynRolloutAborted
        expr: max by (job) (guardyn_rollout_state{state="aborted"}) == 1 and min by (job) (min_over_time(guardyn_rollout_state{state="aborted"}[1h])) == 0
        labels: {severity: ticket}
        annotations:
          summary: "A rollout in {{ $labels.job }} was aborted."
      - alert: GuardynRolloutDiverged
        expr: guardyn_rollout_diverged == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has diverged from the rollout store."
      - alert: GuardynRolloutTerminal
        expr: guardyn_rollout_terminal == 1
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} repeatedly failed to apply a committed change."
      - alert: GuardynRolloutObservationOld
        expr: guardyn_rollout_observation_age_seconds > 30
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has not read the rollout state for {{ $value | humanizeDuration }}."
      - alert: GuardynRolloutMemberAway
        expr: max(guardyn_rollout_roster_size{job="guardyn-control"}) > (count(guardyn_rollout_observation_age_seconds{job="guardyn-edge"}) or vector(0))
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "A node in the cohort is not participating in rollouts."
      - alert: GuardynBridgeMemberAway
        expr: max by (job) (guardyn_rollout_roster_size{job=~"guardyn-bridge.*"}) > on (job) count by (job) (guardyn_rollout_observation_age_seconds{job=~"guardyn-bridge.*"})
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "A member of {{ $labels.job }} is not participating in rollouts."
      - alert: GuardynCohortNotWhole
        expr: max(guardyn_rollout_roster_size{job="guardyn-control"}) < max(guardyn_nodes)
        for: 1d
        labels: {severity: ticket}
        annotations:
          summary: "At least one node is outside the cohort."
      - alert: GuardynRolloutFlap
        expr: increase(guardyn_rollout_flaps_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} locally reverted a trial that the cohort had confirmed."
      - alert: GuardynNodeDown
        expr: up{job="guardyn-edge"} == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Node {{ $labels.instance }} is not responding on its admin address."
      - alert: GuardynControlPlaneDown
        expr: up{job="guardyn-control"} == 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "Control plane {{ $labels.instance }} is not responding."
      - alert: GuardynServesNothing
        expr: guardyn_edge_config_version == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has no configuration."
      - alert: GuardynConfigRefused
        expr: guardyn_edge_config_refused == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} rejected a snapshot: {{ $labels.code }}."
      - alert: GuardynSignatureRefused
        expr: sum by (reason) (increase(guardyn_node_refusals_total{reason=~"signature|activation"}[15m])) > 0
        labels: {severity: page}
        annotations:
          summary: "A node rejected a snapshot that failed the {{ $labels.reason }} check."
      - alert: GuardynRecoveryPending
        expr: max by (code) (guardyn_open_problems{code=~"history_lost|nodes_unreported|recovery_incomplete"}) > 0
        for: 3m
        labels: {severity: page}
        annotations:
          summary: "The database was restored or has lost published changes ({{ $labels.code }}). Run gdn status."
      - alert: GuardynNodeAhead
        expr: guardyn_edge_ahead_of_control_plane == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} serves a generation that the control plane never issued."
      - alert: GuardynFreshnessStale
        expr: guardyn_edge_freshness_stale == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has been unable to verify for three hours that its configuration is current."
      - alert: GuardynPollOld
        expr: guardyn_edge_poll_age_seconds > 180 or guardyn_edge_polls_failed > 5
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot poll the control plane."
      - alert: GuardynNodeBehind
        expr: guardyn_edge_config_generation < on () group_left () max(guardyn_live_generation)
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} is behind the live generation."
      - alert: GuardynFleetBehind
        expr: max(guardyn_nodes_behind) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} nodes have not acknowledged the live generation."
      - alert: GuardynPurgesFail
        expr: guardyn_edge_purge_failures > 2
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} cannot fetch or verify purges."
      - alert: GuardynPurgesBehind
        expr: guardyn_edge_purge_sequence < on () group_left () max(guardyn_purge_sequence)
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has not applied the latest purges."
      - alert: GuardynVersionsDiffer
        expr: count(count_values("version", guardyn_edge_config_version)) > 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Nodes serve {{ $value }} different versions."
      - alert: GuardynHTTP5xx
        expr: |
          sum by (instance) (rate(guardyn_edge_http_requests_total{class="5xx"}[5m]))
            / sum by (instance) (rate(guardyn_edge_http_requests_total[5m])) > 0.05
          and sum by (instance) (rate(guardyn_edge_http_requests_total[5m])) > 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} returns 5xx for {{ $value | humanizePercentage }} of requests."
      - alert: GuardynOriginErrors
        expr: rate(guardyn_edge_origin_errors_total[5m]) > 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} sees {{ $value }} origin errors per second."
      - alert: GuardynHTTPSlow
        expr: |
          histogram_quantile(0.5, sum by (instance, le) (rate(guardyn_edge_http_request_duration_seconds_bucket{class="2xx"}[5m]))) > 2
          and sum by (instance) (rate(guardyn_edge_http_requests_total{class="2xx"}[5m])) > 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Median request latency on {{ $labels.instance }} is {{ $value | humanizeDuration }}."
      - alert: GuardynOriginsSlow
        expr: |
          histogram_quantile(0.5, sum by (instance, le) (rate(guardyn_edge_origin_first_byte_seconds_bucket[5m]))) > 2
          and sum by (instance) (rate(guardyn_edge_origin_first_byte_seconds_count[5m])) > 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Median origin time to first byte on {{ $labels.instance }} is {{ $value | humanizeDuration }}."
      - alert: GuardynManyOriginsDown
        expr: |
          sum by (instance) (guardyn_edge_origins_down{state="unhealthy"}) > 5
          and sum by (instance) (guardyn_edge_origins_down{state="unhealthy"}) > 0.2 * sum by (instance) (guardyn_edge_origins_checked)
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} reports {{ $value }} unhealthy origins."
      - alert: GuardynOriginsDown
        expr: sum by (instance) (guardyn_edge_origins_down) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has taken {{ $value }} origins out of rotation."
      - alert: GuardynProblems
        expr: max by (kind) (guardyn_edge_problems) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} published objects of the kind {{ $labels.kind }} do not work."
      - alert: GuardynCertificateEnds
        expr: guardyn_edge_tls_certificate_expires_seconds - time() < 14 * 86400
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "A certificate on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."
      - alert: GuardynCertificateEnded
        expr: guardyn_edge_tls_certificate_expires_seconds - time() < 86400
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "A certificate on {{ $labels.instance }} has expired or expires within a day."
      - alert: GuardynAPICertificateEnds
        expr: guardyn_api_certificate_expires_seconds - time() < 14 * 86400
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "The API certificate of {{ $labels.instance }} is missing or expires within 14 days."
      - alert: GuardynAPICertificateEnded
        expr: guardyn_api_certificate_expires_seconds - time() < 86400
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "The API certificate of {{ $labels.instance }} is missing, has expired or expires within a day."
      - alert: GuardynCertificateNotIssued
        expr: |
          count by (host, state, error) (guardyn_certificate_expires_seconds{state!="valid"})
          or on (state) max by (state) (guardyn_certificates{state!="valid"}) > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "A managed certificate is {{ $labels.state }}. {{ if $labels.host }}{{ $labels.host }}: {{ $labels.error }}{{ else }}Run gdn tls status --all.{{ end }}"
      - alert: GuardynCertificateNotRenewed
        expr: max by (state) (guardyn_certificates{state=~"expiring|expired"}) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} managed certificates are {{ $labels.state }}."
      - alert: GuardynServedCertificateEnds
        expr: max by (instance, state) (guardyn_edge_managed_certificates) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} serves {{ $value }} managed certificates that are {{ $labels.state }}."
      - alert: GuardynCertificateNotDelivered
        expr: guardyn_edge_managed_failures + guardyn_edge_managed_unusable > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot fetch, store or load managed certificates."
      - alert: GuardynZoneUnreachable
        expr: max by (code) (guardyn_open_problems{code=~"delegation_lost|ds_stale"}) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "Resolvers cannot resolve {{ $value }} zones ({{ $labels.code }}). Run gdn status."
      - alert: GuardynZonePartlyDelegated
        expr: max(guardyn_open_problems{code="partly_delegated"}) > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "Some name servers of {{ $value }} zones do not serve their records. Run gdn status."
      - alert: GuardynZoneBogus
        expr: max(guardyn_dns_problems{code=~"ds_mismatch|name_server_bogus"}) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "Validating resolvers reject answers for {{ $value }} signed zones. Run gdn status."
      - alert: GuardynDNSKeysOrSecondaries
        expr: max by (code) (guardyn_dns_problems{code!~"ds_mismatch|name_server_bogus"}) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} problems with the code {{ $labels.code }}. Run gdn status."
      - alert: GuardynTransferSignaturesEnd
        expr: min(guardyn_transfer_signatures_expire_seconds or guardyn_edge_transfer_signatures_expire_seconds) - time() < 14 * 86400
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "Signatures on secondaries expire in {{ $value | humanizeDuration }}."
      - alert: GuardynOriginRefused
        expr: increase(guardyn_edge_origin_refused_total[15m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} blocked a connection to a forbidden origin address."
      - alert: GuardynShedding
        expr: rate(guardyn_edge_http_shed_total[5m]) > 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} is shedding {{ $value }} requests per second."
      - alert: GuardynDNSServfail
        expr: |
          sum by (instance) (rate(guardyn_edge_dns_answers_total{rcode="SERVFAIL"}[5m]))
            / sum by (instance) (rate(guardyn_edge_dns_answers_total[5m])) > 0.01
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} answers {{ $value | humanizePercentage }} of DNS queries with SERVFAIL."
      - alert: GuardynDNSPanic
        expr: increase(guardyn_edge_dns_panics_total[15m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} panicked while handling a DNS message."
      - alert: GuardynDNSSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(guardyn_edge_dns_udp_answer_seconds_bucket[5m]))) > 0.05
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "99th percentile DNS latency on {{ $labels.instance }} is {{ $value | humanizeDuration }}."
      - alert: GuardynAccessLogLost
        expr: sum by (instance) (rate(guardyn_edge_access_log_lost_total[5m])) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is losing {{ $value }} access log records per second."
      - alert: GuardynSpansLost
        expr: sum by (instance) (rate(guardyn_edge_trace_spans_lost_total[5m])) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is losing {{ $value }} trace spans per second."
      - alert: GuardynQueueStalled
        expr: max by (job) (guardyn_queue_oldest_seconds) > 1800
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "A change in {{ $labels.job }} has waited in the queue for {{ $value | humanizeDuration }}."
      - alert: GuardynPublishingFrozen
        expr: max by (job) (guardyn_queue_frozen) == 1
        for: 4h
        labels: {severity: ticket}
        annotations:
          summary: "Publishing in {{ $labels.job }} has been frozen for four hours."
      - alert: GuardynChangesExpired
        expr: sum by (job) (increase(guardyn_queue_finished_total{outcome="expired"}[1h])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Changes in {{ $labels.job }} were dropped after waiting for 24 hours."
      - alert: GuardynQueueUnreadable
        expr: max by (job) (guardyn_queue_readable) == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "No control plane in {{ $labels.job }} can read the queue of changes."
      - alert: GuardynDatabaseSlow
        expr: histogram_quantile(0.99, sum by (le, operation) (rate(guardyn_database_seconds_bucket[5m]))) > 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "99th percentile latency of database operation {{ $labels.operation }} is {{ $value | humanizeDuration }}."
      - alert: GuardynAPI5xx
        expr: sum by (route) (increase(guardyn_http_requests_total{status=~"5.."}[5m])) > 5
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "API route {{ $labels.route }} is returning 5xx."
      - alert: GuardynBridgeDown
        expr: up{job=~"guardyn-bridge.*"} == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "Bridge member {{ $labels.instance }} of {{ $labels.job }} is not responding."
      - alert: GuardynBridgeNotReady
        expr: max by (instance) (guardyn_bridge_ready) == 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has no configuration or is not accepting messages."
      - alert: GuardynBridgeSession
        expr: max by (instance, session) (guardyn_bridge_session_converged) == 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "Session {{ $labels.session }} on {{ $labels.instance }} is disconnected or missing a subscription."
      - alert: GuardynBridgeNoHolder
        expr: max by (job, session) (guardyn_bridge_session_state{state="connected"}) == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "Session {{ $labels.session }} is disconnected on every member of {{ $labels.job }}."
      - alert: GuardynBridgeRefused
        expr: sum by (instance, route, outcome) (increase(guardyn_bridge_route_messages_total{outcome=~"refused|failed|expired|oversized|overflowed|unmatched"}[15m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Route {{ $labels.route }} did not deliver {{ $value }} messages in 15 minutes: {{ $labels.outcome }}."
      - alert: GuardynBridgeSessionLoss
        expr: sum by (instance, session) (increase(guardyn_bridge_session_lost_total[15m]) + increase(guardyn_bridge_session_unmatched_total[15m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Session {{ $labels.session }} on {{ $labels.instance }} has lost messages."
      - alert: GuardynBridgeRouteStuck
        expr: sum by (instance, route) (guardyn_bridge_route_in_flight) > 0 and sum by (instance, route) (increase(guardyn_bridge_route_messages_total{outcome=~"delivered|refused"}[5m])) == 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "Route {{ $labels.route }} on {{ $labels.instance }} is getting no acknowledgements from its target."
      - alert: GuardynBridgeBacklog
        expr: max by (instance, route) (guardyn_bridge_route_oldest_message_age_seconds) >= 30 and max by (instance, route) (guardyn_bridge_route_waiting) > 0
        for: 1m # the source's window and queue can fill within minutes
        labels: {severity: page}
        annotations:
          summary: "Messages of route {{ $labels.route }} on {{ $labels.instance }} are {{ $value | humanizeDuration }} late."
      - alert: GuardynBridgeDegraded
        expr: max by (instance) (guardyn_bridge_degraded) > 0 or max by (instance) (guardyn_bridge_config_pending) == 1
        for: 10m # a loss degrades a member for 15 minutes
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is degraded or has not applied its saved configuration."
