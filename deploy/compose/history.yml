# Adds MinIO to the three nodes, which move records there after a minute (docs/operate/bucket.md). Only for trying it out.
#
#   export CAIRN_MINIO_IMAGE=YOUR_IMAGE
#   docker compose -f docker-compose.yml -f deploy/compose/history.yml up --build
#
# MinIO's makers publish no public image. Choose one that you trust; it needs the programs minio and mc.
# Keep using both files for this cluster: its old records are only in the volume "minio".
#
# The password is fixed, so MinIO has no published port, and its network has no route to or from other machines.

x-minio: &minio
  image: ${CAIRN_MINIO_IMAGE:?set it to an image of MinIO, see deploy/compose/history.yml}
  networks: [bucket]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-history: &history
  environment:
    CAIRN_HISTORY_TARGET: s3://history/cairn
    CAIRN_HISTORY_AFTER_MS: "60000"
    AWS_ENDPOINT_URL: http://minio:9000
    AWS_ACCESS_KEY_ID: cairn
    AWS_SECRET_ACCESS_KEY: not-a-secret
  networks: { bucket: {} }
  depends_on: { create-bucket: { condition: service_completed_successfully } }

services:
  minio:
    <<: *minio
    entrypoint: [minio, server, /data]
    environment:
      MINIO_ROOT_USER: cairn
      MINIO_ROOT_PASSWORD: not-a-secret
      MINIO_UPDATE: "off"
      MINIO_CALLHOME_ENABLE: "off"
      MINIO_BROWSER: "off"
      MC_UPDATE: "off"
      MC_CONFIG_DIR: /tmp/mc
    volumes: ["minio:/data"]
    healthcheck: { test: [CMD, mc, ready, local], interval: 2s, timeout: 5s, retries: 30 }
    restart: unless-stopped
  create-bucket:
    <<: *minio
    entrypoint: [mc, mb, --ignore-existing, minio/history]
    environment:
      MC_HOST_minio: http://cairn:not-a-secret@minio:9000
      MC_UPDATE: "off"
      MC_CONFIG_DIR: /tmp/mc
    depends_on: { minio: { condition: service_healthy } }
  n1: *history
  n2: *history
  n3: *history

networks:
  bucket: { internal: true }

volumes: { minio: {} }
