# The fleet's configuration. NATS and S3 are yours: set their addresses.
apiVersion: oomfleet/v1
queue:
  url: tls://queue.example:4222
  nkey_file: /run/oomfleet/queue.nk
  # For a certificate from: fleetctl secure certificate --dir keys --name queue --server-only --host HOST
  ca_file: /run/oomfleet/ca.pem
traces: {url: "https://s3.example", bucket: oomfleet, region: us-east-1}
api:
  ca_file: /run/oomfleet/ca.pem
  cert_file: /run/oomfleet/coordinator.pem
  key_file: /run/oomfleet/coordinator.key
  tokens_file: /run/oomfleet/tokens
raft:
  ca_file: /run/oomfleet/ca.pem
  cert_file: /run/oomfleet/coordinator.pem
  key_file: /run/oomfleet/coordinator.key
coordinators: # the pods of the StatefulSet
  - id: coordinator-0
    raft: coordinator-0.coordinator.oomfleet.svc.cluster.local:7300
    api: https://coordinator-0.coordinator.oomfleet.svc.cluster.local:7400
    data_dir: /var/lib/oomfleet/registry
  - id: coordinator-1
    raft: coordinator-1.coordinator.oomfleet.svc.cluster.local:7300
    api: https://coordinator-1.coordinator.oomfleet.svc.cluster.local:7400
    data_dir: /var/lib/oomfleet/registry
  - id: coordinator-2
    raft: coordinator-2.coordinator.oomfleet.svc.cluster.local:7300
    api: https://coordinator-2.coordinator.oomfleet.svc.cluster.local:7400
    data_dir: /var/lib/oomfleet/registry
cluster: {heartbeat: 1s} # a pod on a busy node can stall for longer than the default
