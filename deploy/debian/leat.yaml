# Settings of the service leat: the flags of "leat serve", with _ for -. See leat-serve(1).
# "systemctl reload leat" reads the tokens again, "systemctl restart leat" everything.
data_dir: /var/lib/leat

# Without tokens the node listens on loopback only.
#host: 0.0.0.0
#tokens:
#  - SECRET@admin
#  - OTHER_SECRET@produce=app.+consume

# Kafka's clients reach the same topics at this port.
#kafka_port: 9092

# psql, drivers for Postgres and dashboards send SQL to this port.
#sql_port: 5433
