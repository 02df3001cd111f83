"""Sends spans, a log record and metrics to the endpoint in the first argument, with the token in the second."""

import os
import sys

from opentelemetry._logs import SeverityNumber
from opentelemetry.exporter.otlp.proto.http._log_exporter import OTLPLogExporter
from opentelemetry.exporter.otlp.proto.http.metric_exporter import OTLPMetricExporter
from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.sdk._logs import LoggerProvider
from opentelemetry.sdk._logs.export import BatchLogRecordProcessor
from opentelemetry.sdk.metrics import MeterProvider
from opentelemetry.sdk.metrics.export import PeriodicExportingMetricReader
from opentelemetry.sdk.resources import Resource
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor
from opentelemetry.trace import SpanKind, StatusCode

SPANS = 1500


def main(endpoint: str, token: str) -> None:
    for name in [name for name in os.environ if name.startswith("OTEL_") or name.lower().endswith("_proxy")]:
        del os.environ[name]
    os.environ["OTEL_EXPORTER_OTLP_ENDPOINT"] = endpoint
    os.environ["OTEL_EXPORTER_OTLP_HEADERS"] = f"Authorization=Bearer%20{token}"
    os.environ["OTEL_EXPORTER_OTLP_TRACES_COMPRESSION"] = "gzip"
    resource = Resource.create({"service.name": "checkout"})

    tracers = TracerProvider(resource=resource)
    tracers.add_span_processor(BatchSpanProcessor(OTLPSpanExporter()))
    loggers = LoggerProvider(resource=resource)
    loggers.add_log_record_processor(BatchLogRecordProcessor(OTLPLogExporter()))
    reader = PeriodicExportingMetricReader(OTLPMetricExporter(), export_interval_millis=3_600_000)
    meters = MeterProvider(resource=resource, metric_readers=[reader])

    tracer, meter = tracers.get_tracer("shop"), meters.get_meter("shop")
    orders, sizes = meter.create_counter("orders"), meter.create_histogram("size", unit="By")
    for i in range(SPANS):
        with tracer.start_as_current_span("pay", kind=SpanKind.SERVER, attributes={"order.id": i}) as span:
            orders.add(1)
            sizes.record(i)
            if i % 10 == 0:
                span.set_status(StatusCode.ERROR, "declined")
            if i == 0:
                loggers.get_logger("shop").emit(body="declined", severity_number=SeverityNumber.ERROR)
    for provider in tracers, loggers, meters:
        provider.shutdown()


if __name__ == "__main__":
    main(*sys.argv[1:])
