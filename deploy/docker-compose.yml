# A node with Prometheus and Grafana, each on a port of this machine's loopback.
#
#   export LEAT_TOKEN="$(openssl rand -hex 32)" LEAT_METRICS_TOKEN="$(openssl rand -hex 32)"
#   export GRAFANA_PASSWORD="$(openssl rand -hex 16)" LEAT_SQL_TOKEN="$(openssl rand -hex 32)"
#   docker compose -f deploy/docker-compose.yml up --build
#
# The node is at http://127.0.0.1:1109, for Kafka's clients at :9092, for psql at :5433, Prometheus at
# :9090, Grafana at :3000 (user admin). Without LEAT_SQL_TOKEN, Grafana cannot send SQL.
name: leat

services:
  leat:
    build:
      context: ..
      dockerfile: deploy/Dockerfile
    image: leat
    restart: unless-stopped
    stop_grace_period: 10s
    environment:
      LEAT_TOKENS: "${LEAT_TOKEN:?set LEAT_TOKEN}:${LEAT_METRICS_TOKEN:?set LEAT_METRICS_TOKEN}@metrics+view${LEAT_SQL_TOKEN:+:${LEAT_SQL_TOKEN}@read}"
      LEAT_URL: http://127.0.0.1:1109
      LEAT_KAFKA_PORT: "9092"
      LEAT_SQL_PORT: "5433"
      # In a cluster clients reach the published port only, and not where a redirect leads.
      LEAT_PROXY_WRITES: "true"
    ports:
      - "127.0.0.1:1109:1109"
      - "127.0.0.1:9092:9092"
      - "127.0.0.1:5433:5433"
    volumes:
      - leat:/data
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    ulimits:
      nofile: 65536

  prometheus:
    image: prom/prometheus:v3.5.0
    restart: unless-stopped
    depends_on:
      leat:
        condition: service_healthy
    secrets: [leat_metrics_token]
    ports:
      - "127.0.0.1:9090:9090"
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus

  grafana:
    image: grafana/grafana:12.1.1
    restart: unless-stopped
    depends_on: [prometheus]
    environment:
      GF_SECURITY_ADMIN_PASSWORD: "${GRAFANA_PASSWORD:?set GRAFANA_PASSWORD}"
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      LEAT_SQL_TOKEN: "${LEAT_SQL_TOKEN:-}"
    ports:
      - "127.0.0.1:3000:3000"
    volumes:
      - ./grafana/provisioning:/etc/grafana/provisioning:ro
      - ./grafana/dashboards:/var/lib/grafana/dashboards:ro
      - grafana:/var/lib/grafana

secrets:
  leat_metrics_token:
    environment: LEAT_METRICS_TOKEN

volumes:
  leat:
  prometheus:
  grafana:
