apiVersion: v2
name: rollcall
description: A Rollcall service registry with TLS and enforced permissions
type: application
version: 0.3.0
appVersion: "0.3.0"
kubeVersion: ">=1.27.0-0"
keywords: [service-registry, service-discovery]
