apiVersion: v2
name: pharos
description: Service registry and configuration centre with the protocols of Nacos
type: application
kubeVersion: ">=1.25.0-0"
# scripts/package sets both.
version: 0.0.0
appVersion: 0.0.0
