# Base definitions for the services in docker-compose.yml and postgres.yml.

services:
  service:
    image: ${MUSTER_IMAGE:-muster}
    init: true
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    restart: unless-stopped
    stop_grace_period: 30s
    logging:
      driver: json-file
      options: {max-size: 10m, max-file: "3"}
    # Avoids leftover anonymous volumes. Services that store data mount their own volume here.
    volumes: [{type: tmpfs, target: /var/lib/muster}]

  musterd:
    extends: {service: service}
    command: [musterd]
    environment:
      MUSTERD_FRONTEND: tcp://0.0.0.0:7670
      MUSTERD_BACKEND: tcp://0.0.0.0:7671
      MUSTERD_DATA: /var/lib/muster
      MUSTERD_KEY: /keys/broker.key
      MUSTERD_KEYS: /keys/keys
    volumes: ["broker-keys:/keys:ro"]
    healthcheck: {interval: 3s, start_period: 30s}
