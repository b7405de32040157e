# Three nodes without TLS, for the pods of one namespace. See also values-single.yaml and values-tls.yaml.

# 1 to 9. Remove members before you lower it: see docs/operate/kubernetes.md.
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
# With --standby or --join, the pods create no cluster: see "A second site" in README.md.
args: []
# More variables, volumes and mounts, written as in a pod. README.md has examples for backups.
env: []
envFrom: []
volumes: []
volumeMounts: []

serviceAccount:
  create: false
  name: "" # the name of the StatefulSet if it is created, else the namespace's default account
  annotations: {} # such as eks.amazonaws.com/role-arn

# More host names or IPv4 addresses that clients use, such as those of an Ingress or the load balancer.
hosts: []
clusterDomain: cluster.local
serviceType: ClusterIP # LoadBalancer and NodePort need TLS
service:
  annotations: {}
  loadBalancerSourceRanges: []
  externalTrafficPolicy: "" # Cluster or Local

# Set secretName or issuerRef to turn on TLS and authentication.
tls:
  # A Secret with ca.crt, and POD.crt and POD.key for each pod.
  secretName: ""
  # An issuer of cert-manager that provides ca.crt, such as { name: cairn-ca, kind: Issuer }.
  issuerRef: {}
  # A Secret with tls.crt and tls.key, for clients that use a name in "hosts". Usually from a public CA.
  publicSecretName: ""
  clientCerts: optional # "off", optional or required

auth:
  # The contents of policy.csv and jwks.json (public keys for tokens). Changes need no restart.
  policy: ""
  jwks: "" # or an https:// URL
  # The "iss" and "aud" that tokens must have, if not "cairn".
  issuer: ""
  audience: ""

# Port 9092, for Kafka clients inside Kubernetes. They connect to each pod by its DNS name.
kafka:
  enabled: false

# See docs/build/webhooks.md. They are off while "allow" is empty.
webhooks:
  # Hosts that may receive them. For a Service, list its name and the network of its address.
  allow: []
  # A Secret with the key file under the name "key". Changes need no restart.
  keySecret: ""

# Moves old records to a bucket (docs/operate/bucket.md). The credentials are the same as for backups.
history:
  target: "" # s3://BUCKET/PATH, or a directory on a volume that all pods share. Empty: off
  after: "" # the age at which records move; 1d if empty
  cacheSize: "" # takes part of storage.size; 1GiB if empty

# Pod anti-affinity. false lets pods share a machine; if that machine fails, the cluster may lose its majority.
separateMachines: true
nodeSelector: {}
tolerations: []
podAnnotations: {}
# "auto" leaves an id to the platform, as OpenShift requires.
securityContext: { runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001 }

# Delay before shutdown, so that the Service can remove the pod.
drainSeconds: 5
# How long a pod must be ready to count as available. A rollout may not wait for this, only for readiness.
minReadySeconds: 10
# With OnDelete, a pod is upgraded only when you delete it. Use it to repair a pod that is down.
updateStrategy: RollingUpdate

# How often a probe may fail in a row. They run every 2, 10 and 3 seconds.
startupProbe: { failureThreshold: 300 }
livenessProbe: { failureThreshold: 6 }
readinessProbe: # Kubernetes' default is 3
  # in-sync: the pod votes or is a standby, reaches a leader and has caught up; its disk may be full.
  # local: the plain /readyz, which needs no majority and fails on a full disk.
  check: in-sync

networkPolicy:
  enabled: true
  # Who may use HTTP, gRPC and Kafka; include Prometheus. Only the nodes reach the peer port.
  # With a LoadBalancer or NodePort, everyone may use HTTP and gRPC unless this list is empty or has an ipBlock.
  clients:
    - podSelector: {}
  # The nodes of another site, such as { ipBlock: { cidr: 10.2.0.0/16 } }. They may use the peer port and HTTP.
  peers: []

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
