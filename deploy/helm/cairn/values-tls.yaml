# Three nodes with TLS. The subject "admin" may do everything. docs/operate/kubernetes.md shows how to make the Secret.
tls:
  secretName: cairn-tls
auth:
  policy: |
    p, admin, **, append
    p, admin, **, read
    p, admin, **, manage
    p, admin, **, observe
    p, admin, **, admin
