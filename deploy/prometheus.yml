global:
  scrape_interval: 5s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: leat
    metrics_path: /metrics
    authorization:
      type: Bearer
      credentials_file: /run/secrets/leat_metrics_token
    static_configs:
      - targets: ["leat:1109"]
        labels: {cluster: leat} # the dashboard shows one at a time

  # Views of queries, for the dashboard "Leat views" and for alerts; see docs/queries/out.md.
  # A filter over millions of rows needs a longer scrape_interval and scrape_timeout in this job.
  - job_name: leat-views
    static_configs:
      - targets: [] # names of queries, like [sales_by_city, open_orders]
    params: {format: [prometheus]}
    authorization:
      type: Bearer
      credentials_file: /run/secrets/leat_metrics_token
    relabel_configs:
      - {source_labels: [__address__], target_label: __metrics_path__, replacement: /queries/$1/view}
      - {source_labels: [__address__], target_label: instance}
      - {target_label: __address__, replacement: "leat:1109"}
