# Alerts on an OOMFleet, one for each thing that a person must look at. Load it
# with rule_files in prometheus.yml; the coordinators and agents serve /metrics
# (docs/operate.md). Checked by: promtool check rules, promtool test rules.
groups:
  - name: oomfleet
    rules:
      - alert: OOMFleetNoLeader
        expr: sum(oomfleet_leader) < 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: No coordinator leads, so nothing is settled
          do: fleetctl cluster status says which do not answer
      - alert: OOMFleetQueueGone
        expr: min(oomfleet_queue_answers) == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: The queue (NATS) does not answer a coordinator
          do: look whether its server runs; agents keep their results until it is back
      - alert: OOMFleetPartRefuses
        expr: max by (part) (oomfleet_part_refuses) == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: 'The leader cannot use {{ $labels.part }}, and sweeps wait for it'
          do: the page's start and fleetctl matrix status say why
      - alert: OOMFleetStatesDiffer
        expr: max(oomfleet_raft_states_differing) > 0
        labels: {severity: page}
        annotations:
          summary: A coordinator's state differs from the leader's at the same entry
          do: stop asking that coordinator; fleetctl cluster status names it
      - alert: OOMFleetDiskFull
        expr: max by (instance) (oomfleet_raft_unwritable) == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: 'Coordinator {{ $labels.instance }} cannot write to its disk'
          do: make room; fleetctl cluster status says what was not written
      - alert: OOMFleetMemberSilent
        expr: max(oomfleet_raft_members_silent) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: A coordinator does not answer the others; one more and nothing is settled
          do: start it again, or replace it
      - alert: OOMFleetRolloutChanged
        expr: max by (origin) (oomfleet_sweeps_compared{verdict="changed"} - oomfleet_sweeps_compared{verdict="changed"} offset 1h) > 0
        labels: {severity: ticket}
        annotations:
          summary: A new stack needs another amount of memory than the one before
          do: the page's start has the verdict, and which jobs no longer fit
      - alert: OOMFleetStandsStill
        expr: sum(oomfleet_tasks_open) > 0 and sum(increase(oomfleet_results_total[1h])) == 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: Runs are asked for, and no result has come for an hour
          do: the sweep's page says what it waits for, an agent of its driver most likely
