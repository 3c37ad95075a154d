# Run with make test-alerts.
rule_files: [../../packaging/monitoring/alerts.yml]
evaluation_interval: 1h
tests:
  # No control plane is scraped. A certificate of 90 days expires on day 20, and is expiring from day 5.
  - interval: 5m
    input_series:
      - series: guardyn_edge_managed_certificates{instance="node1", state="expiring"}
        values: 0x1439 1x4319
      - series: guardyn_edge_managed_certificates{instance="node1", state="expired"}
        values: 0x5759
      - series: guardyn_edge_transfer_signatures_expire_seconds{instance="node1"}
        values: 1814400x5759
    alert_rule_test:
      - {eval_time: 4d, alertname: GuardynServedCertificateEnds, exp_alerts: []}
      - eval_time: 5d2h
        alertname: GuardynServedCertificateEnds
        exp_alerts:
          - exp_labels: {instance: node1, state: expiring, severity: page}
            exp_annotations: {summary: node1 serves 1 managed certificates that are expiring.}
      - {eval_time: 6d, alertname: GuardynTransferSignaturesEnd, exp_alerts: []}
      - eval_time: 8d
        alertname: GuardynTransferSignaturesEnd
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {summary: Signatures on secondaries expire in 13d 0h 0m 0s.}
  # Only the first route has a backlog. The second holds a message for a trial.
  - interval: 5m
    input_series:
      - {series: 'guardyn_bridge_route_oldest_message_age_seconds{instance="m0", route="slow"}', values: 72x24}
      - {series: 'guardyn_bridge_route_waiting{instance="m0", route="slow"}', values: 15000x24}
      - {series: 'guardyn_bridge_route_oldest_message_age_seconds{instance="m0", route="quiet"}', values: 72x24}
      - {series: 'guardyn_bridge_route_waiting{instance="m0", route="quiet"}', values: 0x24}
    alert_rule_test:
      - eval_time: 1h
        alertname: GuardynBridgeBacklog
        exp_alerts:
          - exp_labels: {instance: m0, route: slow, severity: page}
            exp_annotations: {summary: Messages of route slow on m0 are 1m 12s late.}
