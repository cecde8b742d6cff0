# promtool test rules deploy/prometheus/rules_test.yml
rule_files: [rules.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'oomfleet_leader{instance="a"}', values: '1x10 0x20'}
      - {series: 'oomfleet_leader{instance="b"}', values: '0x30'}
      - {series: 'oomfleet_part_refuses{instance="a",part="queue"}', values: '0x5 1x25'}
      - {series: 'oomfleet_sweeps_compared{instance="a",origin="measured",verdict="changed"}', values: '0x70 1x20'}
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
          - exp_labels: {severity: ticket, origin: measured}
            exp_annotations: {summary: A new driver or torch version changed GPU memory use, do: 'run fleetctl matrix diff NAME to see by how much, and which jobs no longer fit'}
      - {eval_time: 60m, alertname: OOMFleetStandsStill, exp_alerts: []}
      - eval_time: 100m
        alertname: OOMFleetStandsStill
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {summary: 'Tasks are waiting, but none has finished for an hour', do: 'fleetctl matrix status NAME says why; usually no agent with that driver is online'}
