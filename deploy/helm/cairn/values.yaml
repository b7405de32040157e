# Three nodes without TLS, for the pods of one namespace. See also values-single.yaml and values-tls.yaml.

# 1 to 9. Remove members before you lower it: see docs/kubernetes.md.
replicas: 3

image:
  name: cairn:local
  pullPolicy: IfNotPresent
  pullSecrets: []

storage:
  size: 10Gi
  className: "" # the cluster's default

resources:
  requests: { cpu: 500m, memory: 512Mi }
  limits: { memory: 2Gi }

# More flags of cairnd, such as --election-ms=1000.
args: []
# More host names that clients use, such as that of an Ingress.
hosts: []
clusterDomain: cluster.local
serviceType: ClusterIP

# Set secretName or issuerRef to turn on TLS and authentication.
tls:
  # A Secret with ca.crt, and POD.crt and POD.key for each pod.
  secretName: ""
  # An issuer of cert-manager that provides ca.crt, such as { name: cairn-ca, kind: Issuer }.
  issuerRef: {}
  clientCerts: optional # "off", optional or required

# The contents of policy.csv and jwks.json (public keys for tokens). Changes need no restart.
auth:
  policy: ""
  jwks: ""

# Pod anti-affinity. false lets pods share a machine; if that machine fails, the cluster may lose its majority.
separateMachines: true
nodeSelector: {}
tolerations: []
podAnnotations: {}

# Delay before shutdown, so that the Service can remove the pod.
drainSeconds: 5
# How long an upgraded pod may catch up before the next one stops.
minReadySeconds: 10

networkPolicy:
  enabled: true
  # Who may use HTTP and gRPC; include Prometheus. Only the nodes reach the peer port.
  clients:
    - podSelector: {}

serviceMonitor:
  enabled: false
  labels: {}
  interval: 15s
  # With TLS: a Secret with tls.crt and tls.key of a subject that may observe,
  certSecret: ""
  # or one with such a token under the key "token".
  tokenSecret: ""

# A ConfigMap for Grafana's dashboard sidecar.
dashboard:
  enabled: false
  labels: { grafana_dashboard: "1" }
