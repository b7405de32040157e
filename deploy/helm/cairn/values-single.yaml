# One node, for development. Its volume is the only copy.
replicas: 1
storage: { size: 2Gi }
resources:
  requests: { cpu: 100m, memory: 128Mi }
