apiVersion: v2
name: cairn
description: A replicated, append-only log that you can use with curl
version: 0.20.0
appVersion: 0.20.0
kubeVersion: ">=1.25.0-0"
