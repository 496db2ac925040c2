# A shop whose containers know nothing of Rollcall: only their labels do. See docs/guides/docker.md.
name: shop

include: [rollcall.yaml]

x-program: &program
  image: node:26-alpine
  restart: unless-stopped
  volumes: ["./shop:/shop:ro"]
  healthcheck:
    test: wget -q -O /dev/null http://127.0.0.1:$$PORT/healthz
    interval: 3s

services:
  web:
    <<: *program
    command: node /shop/web.mjs
    scale: 2
    environment:
      PORT: 8080
      VERSION: ${WEB_VERSION:-1.0.0}
      STOCK_URL: http://gateway:7404/stock/
    labels:
      rollcall.service: web
      rollcall.port: "8080"
      rollcall.version: ${WEB_VERSION:-1.0.0}

  stock:
    <<: *program
    command: node /shop/stock.mjs
    environment:
      PORT: 8081 # With a port of its own, it never gets a call that was meant for a former container of web.
    labels:
      rollcall.service: stock
      rollcall.port: "8081"
