apiVersion: v2
name: kvorum
description: A replicated key-value store that speaks HTTP and the Redis protocol
type: application
version: 0.11.0
appVersion: 0.11.0
kubeVersion: '>=1.27.0-0'
