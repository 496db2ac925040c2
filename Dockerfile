# One member of a Rollcall cluster: docker build -t rollcall .
# Where no image can be pulled, scripts/test/base-image.sh makes both base images on this machine.

# What the member runs on: any Linux image with Node.js 26 or newer and glibc.
ARG BASE=node:26-bookworm-slim
# What it is built on: the same, with npm.
ARG BUILD_BASE=${BASE}

FROM ${BUILD_BASE} AS build
WORKDIR /build
COPY package.json package-lock.json .npmrc ./
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY . .
RUN node --import tsx scripts/build/build.ts \
  && npm prune --omit=dev --ignore-scripts --no-audit --no-fund

FROM ${BASE}
# Owned by who runs the member, and so is a new volume that is mounted here.
RUN mkdir -p /var/lib/rollcall /etc/rollcall \
  && chown 1000:1000 /var/lib/rollcall \
  && ln -s /opt/rollcall/dist/cli/launcher.cjs /usr/local/bin/rollcall
COPY --from=build /build/package.json /build/LICENSE /build/CHANGELOG.md /build/README.md /opt/rollcall/
COPY --from=build /build/node_modules /opt/rollcall/node_modules
COPY --from=build /build/proto /opt/rollcall/proto
COPY --from=build /build/dist /opt/rollcall/dist
ENV NODE_ENV=production
USER 1000:1000
WORKDIR /var/lib/rollcall
# Clients, other members, metrics and health.
EXPOSE 7400 7401 7402
ENTRYPOINT ["rollcall"]
CMD ["serve", "--config", "/etc/rollcall/member.yaml"]
