# Alerts on an OOMFleet, one for each thing that a person must look at. Load it
# with rule_files in prometheus.yml; the coordinators and agents serve /metrics
# (docs/operate.md). fleetctl cluster status describes each finding in words.
# The rules expect one fleet in a Prometheus. Checked by: promtool check rules, promtool test rules.
groups:
  - name: oomfleet
    rules:
      - alert: OOMFleetUnreachable
        expr: absent(oomfleet_leader)
        for: 5m
        labels: {severity: page}
        annotations:
          summary: Prometheus reaches no coordinator, so no other alert can fire
          do: check the coordinators, their certificates and the token of Prometheus
      - alert: OOMFleetNoLeader
        expr: sum(oomfleet_leader) < 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: The cluster has no leader, so sweeps are paused
          do: fleetctl cluster status shows which coordinators are unreachable
      - alert: OOMFleetQueueGone
        expr: min(oomfleet_queue_answers) == 0 or max(oomfleet_findings{kind="queue_down"}) > 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: A coordinator cannot reach NATS
          do: fleetctl cluster status says whether NATS or the path to it is at fault; agents keep their results until it is back
      - alert: OOMFleetPartRefuses
        expr: max by (part) (oomfleet_part_refuses) == 1 unless on () max(oomfleet_findings{kind=~"queue_down|store_down"}) > 0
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
      - alert: OOMFleetMemberCutOff
        expr: (max(oomfleet_findings{kind="coordinator_cut_off"}) > 0 or max(oomfleet_findings{kind="coordinator_down"}) > 0) unless on () max(oomfleet_raft_members_silent) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: A coordinator cannot reach another one; another failure may cost the quorum
          do: fleetctl cluster status names both; check the network between them
      - alert: OOMFleetMembersMissing
        expr: max(oomfleet_findings{kind="coordinators_missing"}) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: 'Configured coordinators that are no members of the cluster: {{ $value }}'
          do: fleetctl cluster status names them; add each with fleetctl cluster join ID --config FILE
      - alert: OOMFleetClockDiffers
        expr: max(oomfleet_findings{kind="clock_differs"}) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: A clock is off by more than a minute, and S3 refuses a machine at 15
          do: fleetctl cluster status names the machine; check NTP there
      - alert: OOMFleetTokensDiffer
        expr: max(oomfleet_findings{kind="tokens_differ"}) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: The coordinators have different token files, so a revoked token may still work
          do: fleetctl cluster status names them; copy the right file to all
      - alert: OOMFleetTokensRefused
        expr: max(oomfleet_findings{kind="tokens_refused"}) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: A coordinator cannot read its token file, so a revoked token may still work
          do: correct it before the next restart; fleetctl cluster status says what is wrong
      - alert: OOMFleetMemberBehind
        expr: max(oomfleet_findings{kind="coordinator_behind"}) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: A coordinator does not catch up with the leader; another failure may stop all writes
          do: restart it; fleetctl cluster status names it
      - alert: OOMFleetQueueServerDown
        expr: max(oomfleet_findings{kind="queue_server_down"}) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: A NATS server is down; another failure may stop sweeps
          do: start it; fleetctl cluster status names it
      - alert: OOMFleetQueueWeak
        expr: max(oomfleet_findings{kind="queue_weak"}) > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: The NATS streams lack copies, or a server is too old or not heard by its peers
          do: fleetctl cluster status says which
      - alert: OOMFleetStoreDown
        expr: max(oomfleet_findings{kind="store_down"}) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: A coordinator cannot use the trace store
          do: run fleetctl cluster status to see the error; agents keep their recordings until it is back
      - alert: OOMFleetStoreSlow
        expr: max(oomfleet_findings{kind="store_slow"}) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: The trace store is slow, so sweeps take longer
          do: fleetctl cluster status says how slow, and for which coordinators
      - alert: OOMFleetTracesMissing
        expr: max(oomfleet_findings{kind="traces_missing"}) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: 'Traces are missing from the store: {{ $value }}'
          do: restore the bucket, or record them again with fleetctl trace heal
      - alert: OOMFleetStoreShared
        expr: max(oomfleet_findings{kind="store_shared"}) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: Another fleet has marked the trace store, so nothing is deleted from it
          do: fleetctl trace gc --dry-run names that fleet, and says what to do
      - alert: OOMFleetAgentsMissing
        expr: max(oomfleet_findings{kind="agents_missing"}) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: 'Agents that vanished without signing off: {{ $value }}'
          do: fleetctl agents list --all shows them; restart each, or remove it with fleetctl agents forget
      - alert: OOMFleetAgentsOffline
        expr: max(oomfleet_findings{kind="agents_offline"}) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: 'Agents that were stopped without a drain, and have stayed offline: {{ $value }}'
          do: fleetctl cluster status names their hosts; start each, or remove it with fleetctl agents forget
      - alert: OOMFleetGPUsUnreported
        expr: max(oomfleet_findings{kind="gpus_unreported"}) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: 'GPUs that have not reported since a backup was restored: {{ $value }}'
          do: fleetctl cluster status names their hosts; start each agent, or remove it with fleetctl agents forget
      - alert: OOMFleetAgentsQuarantined
        expr: max(oomfleet_findings{kind="agents_quarantined"}) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: 'Agents in quarantine: {{ $value }}'
          do: fleetctl agents list gives each reason
      - alert: OOMFleetAgentsShareID
        expr: max(oomfleet_findings{kind="agents_share_id"}) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: Several agents have one id, so their GPUs are taken for one
          do: fleetctl cluster status names their hosts; stop all but one agent for each GPU
      - alert: OOMFleetCommandsRefused
        expr: max(oomfleet_findings{kind="commands_refused"}) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: Agents cannot use their changed configuration, so they keep their previous commands
          do: correct it before the next restart; fleetctl cluster status says what is wrong
      - alert: OOMFleetGPUsDiffer
        expr: max(oomfleet_findings{kind="gpus_differ"}) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: 'GPUs that differ from the others of their model: {{ $value }}'
          do: fleetctl agents list --all says how; repair each, then run fleetctl agents check
      - alert: OOMFleetTaskPanicked
        expr: max(oomfleet_findings{kind="task_panicked"}) > 0
        labels: {severity: ticket}
        annotations:
          summary: A background task has panicked, so some results or formulas may be missing
          do: fleetctl cluster status names the task; please report it with that coordinator's log
      - alert: OOMFleetPinTooLow
        expr: max(oomfleet_findings{kind="pins_too_low"}) > 0 or sum(increase(oomfleet_low_pin_reads_total[5m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: A tool reads a pinned formula that is too low, so its jobs may run out of memory
          do: fleetctl cluster status names its token, and the revision to take
      - alert: OOMFleetResultsOutdated
        expr: max(oomfleet_findings{kind="results_outdated"}) > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: 'Sweeps whose answers are out of date or miss a GPU: {{ $value }}'
          do: run fleetctl matrix submit --remeasure; fleetctl cluster status names each sweep and its reason
      - alert: OOMFleetJobChanged
        expr: max(oomfleet_findings{kind="job_changed"}) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: 'GPUs with a version of a job that was not measured: {{ $value }}'
          do: fleetctl cluster status names the change, and says why the fleet is not measuring it
      - alert: OOMFleetResultsUnwatched
        expr: max(oomfleet_findings{kind="results_unwatched"}) > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: 'Cells that ran before agents watched the files of their job: {{ $value }}'
          do: fleetctl cluster status names the matrix to submit again
      - alert: OOMFleetJobsNeedMore
        expr: max(oomfleet_findings{kind="jobs_need_more"}) > 0
        labels: {severity: ticket}
        annotations:
          summary: 'Jobs that hit their cap, or took more than predicted: {{ $value }}'
          do: fleetctl cluster status names the workload, hosts and token, and says what the fleet's own run found
      - alert: OOMFleetCardsFull
        expr: max(oomfleet_findings{kind="cards_full"}) > 0
        labels: {severity: ticket}
        annotations:
          summary: 'Hosts on which jobs found the card full before they reached their cap: {{ $value }}'
          do: fleetctl cluster status names the hosts; look there for processes without a cap
      - alert: OOMFleetSeveralProcesses
        expr: max(oomfleet_findings{kind="several_processes"}) > 0
        labels: {severity: ticket}
        annotations:
          summary: 'Processes that used a share of a GPU together with another of their job: {{ $value }}'
          do: fleetctl cluster status names the workload, hosts and token; have those jobs run one process each
      - alert: OOMFleetDriverUnmeasured
        expr: max(oomfleet_findings{kind="driver_unmeasured"}) > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: 'GPUs with a driver that no sweep covers: {{ $value }}'
          do: fleetctl cluster status names the driver; run fleetctl matrix submit --remeasure
      - alert: OOMFleetCellsWaiting
        expr: max(oomfleet_findings{kind="cells_waiting"}) > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: 'Cells that wait for an agent with their GPU and driver: {{ $value }}'
          do: start such an agent, or cancel the sweep; fleetctl cluster status names the GPU
      - alert: OOMFleetCellsFailed
        expr: max(oomfleet_findings{kind="cells_failed"}) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: 'Cells that failed in the last three days: {{ $value }}'
          do: fleetctl cluster status names the sweeps; fix the cause and submit them with --again
      - alert: OOMFleetCertificateExpires
        expr: max(oomfleet_findings{kind="certificate_expires"}) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: A certificate expires soon
          do: fleetctl cluster status names it; replace its files
      - alert: OOMFleetCertificateRefused
        expr: max(oomfleet_findings{kind="certificate_refused"}) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: New certificate files are broken, and the previous ones are still in use
          do: correct them before the next restart; fleetctl cluster status says what is wrong
      - alert: OOMFleetBackupOld
        expr: max(oomfleet_findings{kind="backup_old"}) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: The last backup is too old
          do: run fleetctl cluster backup, and check its schedule
      - alert: OOMFleetCertificateAboutToExpire
        # With a day left, or an eighth of its lifetime if that is less.
        expr: >-
          min(oomfleet_certificate_expiry_timestamp_seconds - time() < 86400
          unless oomfleet_certificate_expiry_timestamp_seconds - time() > oomfleet_certificate_lifetime_seconds / 8)
          and max(oomfleet_findings{kind="certificate_expires"}) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: A certificate expires within a day
          do: fleetctl cluster status names it; replace its files
      - alert: OOMFleetRolloutChanged
        expr: max(oomfleet_rollouts_open{action="change"}) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: After a new card, driver or torch version, a cap or reserve must change, or a node differs
          do: run fleetctl matrix list --open, follow the report of fleetctl matrix diff, then close it with fleetctl matrix acknowledge
      - alert: OOMFleetRolloutUnclear
        expr: max(oomfleet_rollouts_open{action="unknown"}) > 0
        for: 6h
        labels: {severity: ticket}
        annotations:
          summary: A rollout could not be checked in full
          do: run fleetctl matrix list --open; fleetctl matrix diff says what is missing, and fleetctl matrix acknowledge closes it
      - alert: OOMFleetStandsStill
        expr: sum(oomfleet_tasks_open) > 0 and sum(increase(oomfleet_results_total[1h])) == 0 unless max(oomfleet_findings{kind="cells_waiting"}) > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: Tasks are waiting, but none has finished for an hour
          do: fleetctl matrix status NAME says why
