apiVersion: 1

datasources:
  - name: Leat SQL
    uid: leat-sql
    type: grafana-postgresql-datasource
    url: leat:5433
    user: grafana
    jsonData:
      database: leat
      sslmode: disable
      postgresVersion: 1500
    secureJsonData:
      password: $LEAT_SQL_TOKEN
