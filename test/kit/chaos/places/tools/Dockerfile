# A sidecar that drops packets in tests: the members' base image plus iptables.
ARG BASE=node:26-bookworm-slim
FROM ${BASE}
RUN command -v iptables || (apt-get update && apt-get install -y --no-install-recommends iptables)
