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
          summary: The cluster has no leader, so sweeps are paused
          do: fleetctl cluster status shows which coordinators are unreachable
      - alert: OOMFleetQueueGone
        expr: min(oomfleet_queue_answers) == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: A coordinator cannot reach NATS
          do: check that NATS is running; agents keep their results until it is back
      - alert: OOMFleetPartRefuses
        expr: max by (part) (oomfleet_part_refuses) == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: 'The leader cannot use {{ $labels.part }}, and sweeps wait for it'
          do: run fleetctl cluster status to see the error
      - alert: OOMFleetStatesDiffer
        expr: max(oomfleet_raft_states_differing) > 0
        labels: {severity: page}
        annotations:
          summary: A coordinator's state differs from the leader's at the same raft index
          do: stop that coordinator; fleetctl cluster status names it and says how to repair it
      - alert: OOMFleetDiskFull
        expr: max by (instance) (oomfleet_raft_unwritable) == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: 'Coordinator {{ $labels.instance }} cannot write to its disk'
          do: free disk space; fleetctl cluster status says what was not written
      - alert: OOMFleetMemberSilent
        expr: max(oomfleet_raft_members_silent) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: A coordinator is unreachable; another failure may cost the quorum
          do: restart it, or replace it
      - alert: OOMFleetRolloutChanged
        expr: max by (origin) (oomfleet_sweeps_compared{verdict="changed"} - oomfleet_sweeps_compared{verdict="changed"} offset 1h) > 0
        labels: {severity: ticket}
        annotations:
          summary: A new driver or torch version changed GPU memory use
          do: run fleetctl matrix diff NAME to see by how much, and which jobs no longer fit
      - alert: OOMFleetStandsStill
        expr: sum(oomfleet_tasks_open) > 0 and sum(increase(oomfleet_results_total[1h])) == 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: Tasks are waiting, but none has finished for an hour
          do: fleetctl matrix status NAME says why; usually no agent with that driver is online
