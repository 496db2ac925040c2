# A client's profiles are its registry and its role.
server.address: 127.0.0.1
spring.main.banner-mode: "off"
spring.cloud.loadbalancer.cache.ttl: 1s
spring.cloud.zookeeper.enabled: false
eureka.instance.hostname: localhost
eureka.client.service-url.defaultZone: http://127.0.0.1:8761/eureka
---
spring.config.activate.on-profile: server
server.port: 8761
eureka.client.register-with-eureka: false
eureka.client.fetch-registry: false
eureka.server.response-cache-update-interval-ms: 1000
# A list that is being built during a change stays outdated until it expires, by default for 180 s.
eureka.server.response-cache-auto-expiration-in-seconds: 1
---
spring.config.activate.on-profile: eureka
eureka.client.jersey.enabled: false
eureka.client.registry-fetch-interval-seconds: 1
eureka.instance.lease-renewal-interval-in-seconds: 2
eureka.instance.non-secure-port: 8081
# Only the virtual name and the host name lead to the instance.
eureka.instance.appname: web-v2
eureka.instance.ip-address: 10.0.0.99
---
spring.config.activate.on-profile: zookeeper
eureka.client.enabled: false
spring.cloud.zookeeper.enabled: true
spring.cloud.zookeeper.connect-string: 127.0.0.1:2181
spring.cloud.zookeeper.discovery.instance-host: 127.0.0.1
spring.cloud.zookeeper.discovery.instance-port: 8081
---
spring.config.activate.on-profile: provide
spring.application.name: web
server.port: 8091
---
spring.config.activate.on-profile: call
spring.main.web-application-type: none
eureka.client.register-with-eureka: false
spring.cloud.zookeeper.discovery.register: false
