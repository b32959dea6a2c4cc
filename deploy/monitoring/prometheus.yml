# What Prometheus needs to know about a cell. Add it to your own file. The web ports are on loopback,
# so Prometheus runs on the machine of the cell here, which deploy/quickstart makes.
# docs/monitoring.md says how it reaches replicas on other machines.
rule_files: [alerts.yml]
scrape_configs:
  - job_name: chubby
    scrape_interval: 10s
    static_configs:
      - targets: ["127.0.0.1:7601", "127.0.0.1:7602", "127.0.0.1:7603", "127.0.0.1:7604", "127.0.0.1:7605"]
        labels: {cell: local}
  # Gateways for ZooKeeper's clients, at their `listen-web`.
  #- job_name: chubby-gateway
  #  scrape_interval: 10s
  #  static_configs:
  #    - targets: ["127.0.0.1:7600"]
  #      labels: {cell: local}
