# A Prometheus configuration for one Torc cluster. See docs/monitoring.md.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: torc
    # With users, add:  basic_auth: {username: monitor, password_file: /etc/prometheus/torc.password}
    # With TLS, add:    scheme: https
    #                   tls_config: {ca_file: /etc/prometheus/torc-ca.pem}
    static_configs:
      # The HTTP port of every node. These are the nodes of ./dev up.
      - targets: ["127.0.0.1:9001", "127.0.0.1:9002", "127.0.0.1:9003"]
