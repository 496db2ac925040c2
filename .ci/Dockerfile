# The machine that the scripts of this folder expect: Debian 12, with the tools that must be newer than Debian's.
FROM python:3.15-bookworm
COPY --from=node:26-bookworm-slim /usr/local /usr/local
COPY --from=golang:1.27-bookworm /usr/local/go /usr/local/go
COPY --from=maven:3.10-eclipse-temurin-25 /opt/java/openjdk /opt/java/openjdk
COPY --from=maven:3.10-eclipse-temurin-25 /usr/share/maven /usr/share/maven
COPY --from=rust:1.100-slim-bookworm /usr/local/cargo /usr/local/cargo
COPY --from=rust:1.100-slim-bookworm /usr/local/rustup /usr/local/rustup
COPY --from=mambaorg/micromamba:2.10.0 /bin/micromamba /usr/local/bin/
COPY --from=docker:28-cli /usr/local/bin/docker /usr/local/bin/
ENV JAVA_HOME=/opt/java/openjdk CARGO_HOME=/usr/local/cargo RUSTUP_HOME=/usr/local/rustup
ENV PATH=/usr/local/go/bin:$JAVA_HOME/bin:/usr/share/maven/bin:$CARGO_HOME/bin:$PATH
# The checkout belongs to another user.
RUN git config --system --add safe.directory '*'
# The tests start Docker engines, whose overlays cannot lie on an overlay.
VOLUME /tmp /var/lib/docker
WORKDIR /rollcall
