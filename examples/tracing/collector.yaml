# An OpenTelemetry Collector that takes OTLP over HTTP, and passes the spans on to Zipkin.
receivers:
  otlp: { protocols: { http: { endpoint: "127.0.0.1:4318" } } }
exporters:
  zipkin: { endpoint: "http://127.0.0.1:9411/api/v2/spans" }
  debug: {}
service:
  telemetry: { metrics: { level: none } }
  pipelines:
    traces: { receivers: [otlp], exporters: [zipkin, debug] }
