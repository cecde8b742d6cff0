# promtool test rules deploy/prometheus/rules_test.yml
rule_files: [rules.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'oomfleet_leader{instance="a"}', values: '1x10 0x20'}
      - {series: 'oomfleet_leader{instance="b"}', values: '0x30'}
      - {series: 'oomfleet_part_refuses{instance="a",part="queue"}', values: '0x5 1x25'}
      - {series: 'oomfleet_rollouts_open{instance="a",action="change"}', values: '0x68 1x20'}
      - {series: 'oomfleet_tasks_open{origin="measured"}', values: '4x100'}
      - {series: 'oomfleet_results_total{outcome="pass"}', values: '0+1x5 5x100'}
    alert_rule_test:
      - {eval_time: 9m, alertname: OOMFleetNoLeader, exp_alerts: []}
      - eval_time: 15m
        alertname: OOMFleetNoLeader
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations: {summary: 'The cluster has no leader, so sweeps are paused', do: fleetctl cluster status shows which coordinators are unreachable}
      - eval_time: 15m
        alertname: OOMFleetPartRefuses
        exp_alerts:
          - exp_labels: {severity: page, part: queue}
            exp_annotations: {summary: 'The leader cannot use queue, and sweeps wait for it', do: run fleetctl cluster status to see the error}
      - {eval_time: 65m, alertname: OOMFleetRolloutChanged, exp_alerts: []}
      - eval_time: 75m
        alertname: OOMFleetRolloutChanged
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              summary: After a new card, driver or torch version, a cap or reserve must change, or a node differs
              do: run fleetctl matrix list --open, follow the report of fleetctl matrix diff, then close it with fleetctl matrix acknowledge
      - {eval_time: 60m, alertname: OOMFleetStandsStill, exp_alerts: []}
      - eval_time: 100m
        alertname: OOMFleetStandsStill
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {summary: 'Tasks are waiting, but none has finished for an hour', do: 'fleetctl matrix status NAME says why'}
  # One fault is one alert, and a short one is none. The last coordinator's end is noticed too.
  - interval: 1m
    input_series:
      - {series: 'oomfleet_leader{instance="a"}', values: '1x30 stale'}
      - {series: 'oomfleet_part_refuses{instance="a",part="traces"}', values: '0x9 1x10 0x9'}
      - {series: 'oomfleet_findings{instance="a",kind="store_down"}', values: '0x9 1x10 0x9'}
      - {series: 'oomfleet_findings{instance="b",kind="store_down"}', values: '0x9 1x10 0x9'}
      - {series: 'oomfleet_findings{instance="a",kind="queue_server_down"}', values: '0 1x3 0x25'}
    promql_expr_test:
      - {eval_time: 4m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 18m
        expr: count by (alertname) (ALERTS)
        exp_samples: [{labels: '{alertname="OOMFleetStoreDown"}', value: 1}]
      - {eval_time: 25m, expr: ALERTS, exp_samples: []}
      - eval_time: 40m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="OOMFleetUnreachable"}', value: 1}]
  # A coordinator that takes two minutes to catch up is no alert, and one that stays behind is.
  - interval: 1m
    input_series:
      - {series: 'oomfleet_leader{instance="a"}', values: '1x30'}
      - {series: 'oomfleet_findings{instance="a",kind="coordinator_behind"}', values: '0 1x2 0x6 1x19'}
      - {series: 'oomfleet_findings{instance="b",kind="coordinator_behind"}', values: '0x30'}
    promql_expr_test:
      - {eval_time: 3m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="OOMFleetMemberBehind"}', value: 1}]
  # A pin that is too low fires at once, and clears five minutes after its tool has moved on.
  - interval: 1m
    input_series:
      - {series: 'oomfleet_leader{instance="a"}', values: '1x30'}
      - {series: 'oomfleet_findings{instance="a",kind="pins_too_low"}', values: '0x4 1x5 0x19'}
      - {series: 'oomfleet_low_pin_reads_total{instance="a"}', values: '0x4 1+1x5 6x19'}
    promql_expr_test:
      - {eval_time: 4m, expr: ALERTS, exp_samples: []}
      - eval_time: 5m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="OOMFleetPinTooLow"}', value: 1}]
      - {eval_time: 16m, expr: ALERTS, exp_samples: []}
  # A one-day certificate is renewed after 16 hours, and then no more.
  - interval: 5m
    input_series:
      - {series: 'oomfleet_leader{instance="a"}', values: '1x480'}
      - {series: 'oomfleet_certificate_expiry_timestamp_seconds{instance="a",use="api"}', values: '86400x191 144000x288'}
      - {series: 'oomfleet_certificate_lifetime_seconds{instance="a",use="api"}', values: '86400x480'}
      - {series: 'oomfleet_findings{instance="a",kind="certificate_expires"}', values: '0x407 1x72'}
    promql_expr_test:
      - {eval_time: 33h, expr: 'count_over_time(ALERTS[33h])', exp_samples: []}
      - eval_time: 36h
        expr: count by (alertname) (ALERTS)
        exp_samples: [{labels: '{alertname="OOMFleetCertificateExpires"}', value: 1}]
      - eval_time: 38h
        expr: count by (alertname) (ALERTS{alertstate="firing",severity="page"})
        exp_samples: [{labels: '{alertname="OOMFleetCertificateAboutToExpire"}', value: 1}]
