# Scrapes a secured fleet. Put in your coordinators, and keep rules.yml, the fleet's ca.pem and a token beside this file:
#   fleetctl token new --role read --name prometheus --output prometheus.token --add /etc/oomfleet/tokens
# For a fleet without TLS and tokens, leave out scheme, tls_config and authorization.
global: {scrape_interval: 30s, evaluation_interval: 30s}
rule_files: [rules.yml]
scrape_configs:
  - job_name: oomfleet
    scheme: https
    tls_config: {ca_file: ca.pem}
    authorization: {credentials_file: prometheus.token}
    static_configs:
      # List each coordinator under a name in its certificate, and no load balancer: each has counters of its own.
      - targets: [a.example:7400, b.example:7400, c.example:7400]
