"""Logs in with kafka-python: python login.py BROKER CA USER PASSWORD"""

import sys

from kafka import KafkaProducer

broker, ca, user, password = sys.argv[1:]
for mechanism in "SCRAM-SHA-256", "SCRAM-SHA-512":
    producer = KafkaProducer(bootstrap_servers=broker, security_protocol="SASL_SSL", ssl_cafile=ca,
                             sasl_mechanism=mechanism, sasl_plain_username=user, sasl_plain_password=password)
    producer.send("logins", mechanism.encode()).get(90)
    producer.close()
