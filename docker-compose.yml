# A cluster of three nodes: `docker compose up --build`. HTTP is on 127.0.0.1:8081-8083, gRPC on 9081-9083.
#
# Kafka clients use 127.0.0.1:9092-9094 on the host, and n1:9092 to n3:9092 in containers of the network cairn_cluster.
# They are told the addresses of all nodes, which differ between the two places. So each node has two listeners.
#
# The nodes use fixed IP addresses, which clients on the host can reach too, unlike the containers' names. CAIRN_SUBNET
# sets the first three numbers of the subnet, and CAIRN_PORTS_AT the host address of the ports. If that is 0.0.0.0,
# Kafka clients are told 127.0.0.1, unless you set CAIRN_KAFKA_HOST to a name of the host.
#
# --insecure: no TLS and no authentication, so keep the ports on this machine. See docs/operate/deploy.md.
name: cairn

x-node: &node
  image: ${CAIRN_IMAGE:-cairn:local}
  # Only to replace a wildcard in CAIRN_PORTS_AT, which a node cannot advertise.
  entrypoint:
    - sh
    - -c
    - |
      CAIRN_KAFKA_ADVERTISE=$$(echo "$$CAIRN_KAFKA_ADVERTISE" | sed -E 's/,(0\.0\.0\.0|\[::\]):/,127.0.0.1:/')
      exec cairnd "$$@"
    - cairnd
  restart: unless-stopped
  # On SIGTERM a node transfers leadership, finishes pending requests and closes its files within 10 s.
  stop_grace_period: 15s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

# Only n1 builds or pulls the image. Builds of one tag that end together fail with "image already exists".
# The others depend on n1, so that `docker compose up n2` gets the image too.
x-joiner: &joiner
  <<: *node
  pull_policy: never
  depends_on: [n1]

services:
  n1:
    <<: *node
    build:
      context: .
      network: host
      args:
        BASE: ${CAIRN_BASE:-debian:bookworm-slim}
        BINARIES: ${CAIRN_BINARIES:-from-source}
        MICROMAMBA: ${CAIRN_MICROMAMBA:-mambaorg/micromamba:2}
    hostname: n1
    command: [--insecure, --bootstrap]
    environment:
      CAIRN_NODE_ID: n1
      CAIRN_ADVERTISE_HOST: "${CAIRN_SUBNET:-172.30.78}.11"
      CAIRN_ALLOWED_HOSTS: cairn-n1-1 # the container's name; n1 is its host name
      CAIRN_KAFKA: 0.0.0.0:9092,0.0.0.0:19092
      CAIRN_KAFKA_ADVERTISE: "${CAIRN_SUBNET:-172.30.78}.11:9092,${CAIRN_KAFKA_HOST:-${CAIRN_PORTS_AT:-127.0.0.1}}:9092"
    volumes: ["n1:/var/lib/cairn"]
    ports:
      - "${CAIRN_PORTS_AT:-127.0.0.1}:8081:8080"
      - "${CAIRN_PORTS_AT:-127.0.0.1}:9081:9080"
      - "${CAIRN_PORTS_AT:-127.0.0.1}:9092:19092"
    networks: { cluster: { ipv4_address: "${CAIRN_SUBNET:-172.30.78}.11" } }
  n2:
    <<: *joiner
    hostname: n2
    command: [--insecure, --join, "${CAIRN_SUBNET:-172.30.78}.11:7080,${CAIRN_SUBNET:-172.30.78}.13:7080"]
    environment:
      CAIRN_NODE_ID: n2
      CAIRN_ADVERTISE_HOST: "${CAIRN_SUBNET:-172.30.78}.12"
      CAIRN_ALLOWED_HOSTS: cairn-n2-1 # the container's name; n2 is its host name
      CAIRN_KAFKA: 0.0.0.0:9092,0.0.0.0:19092
      CAIRN_KAFKA_ADVERTISE: "${CAIRN_SUBNET:-172.30.78}.12:9092,${CAIRN_KAFKA_HOST:-${CAIRN_PORTS_AT:-127.0.0.1}}:9093"
    volumes: ["n2:/var/lib/cairn"]
    ports:
      - "${CAIRN_PORTS_AT:-127.0.0.1}:8082:8080"
      - "${CAIRN_PORTS_AT:-127.0.0.1}:9082:9080"
      - "${CAIRN_PORTS_AT:-127.0.0.1}:9093:19092"
    networks: { cluster: { ipv4_address: "${CAIRN_SUBNET:-172.30.78}.12" } }
  n3:
    <<: *joiner
    hostname: n3
    command: [--insecure, --join, "${CAIRN_SUBNET:-172.30.78}.11:7080,${CAIRN_SUBNET:-172.30.78}.12:7080"]
    environment:
      CAIRN_NODE_ID: n3
      CAIRN_ADVERTISE_HOST: "${CAIRN_SUBNET:-172.30.78}.13"
      CAIRN_ALLOWED_HOSTS: cairn-n3-1 # the container's name; n3 is its host name
      CAIRN_KAFKA: 0.0.0.0:9092,0.0.0.0:19092
      CAIRN_KAFKA_ADVERTISE: "${CAIRN_SUBNET:-172.30.78}.13:9092,${CAIRN_KAFKA_HOST:-${CAIRN_PORTS_AT:-127.0.0.1}}:9094"
    volumes: ["n3:/var/lib/cairn"]
    ports:
      - "${CAIRN_PORTS_AT:-127.0.0.1}:8083:8080"
      - "${CAIRN_PORTS_AT:-127.0.0.1}:9083:9080"
      - "${CAIRN_PORTS_AT:-127.0.0.1}:9094:19092"
    networks: { cluster: { ipv4_address: "${CAIRN_SUBNET:-172.30.78}.13" } }

networks:
  cluster:
    driver: bridge
    ipam: { config: [{ subnet: "${CAIRN_SUBNET:-172.30.78}.0/24" }] }

volumes: { n1: {}, n2: {}, n3: {} }
