# One fleet, the same file for every coordinator and agent. It holds no secret:
# the paths name files of each machine (docs/security.md makes them), and the
# keys of the S3 service are OOMFLEET_S3_ACCESS_KEY and OOMFLEET_S3_SECRET_KEY.
apiVersion: oomfleet/v1
queue:
  url: tls://queue.example:4222
  # JetStream must be on. Set sync_interval: always in the server, so that an
  # acknowledged task survives a crash of its machine.
  nkey_file: /etc/oomfleet/queue.nk # this machine's own user
  ca_file: /etc/oomfleet/ca.pem
traces:
  url: https://s3.example
  bucket: oomfleet
  region: us-east-1
  # or a folder that all machines share:  dir: /srv/oomfleet/traces
api:
  ca_file: /etc/oomfleet/ca.pem
  cert_file: /etc/oomfleet/host.pem
  key_file: /etc/oomfleet/host.key
  tokens_file: /etc/oomfleet/tokens
raft:
  ca_file: /etc/oomfleet/ca.pem
  cert_file: /etc/oomfleet/host.pem
  key_file: /etc/oomfleet/host.key
coordinators: # one, or three; start one of each id
  - {id: a, raft: "host-a.example:7300", api: "https://host-a.example:7400", data_dir: /var/lib/oomfleet/a}
  - {id: b, raft: "host-b.example:7300", api: "https://host-b.example:7400", data_dir: /var/lib/oomfleet/b}
  - {id: c, raft: "host-c.example:7300", api: "https://host-c.example:7400", data_dir: /var/lib/oomfleet/c}
