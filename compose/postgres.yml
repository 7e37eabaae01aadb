# Adds PostgreSQL for the jobs, and a second broker that takes over when the first one fails. Use it
# with COMPOSE_FILE=docker-compose.yml:postgres.yml

x-brokers: &brokers
  MUSTER_BROKER: tcp://broker:7670,standby:7670
  MUSTER_BACKEND: tcp://broker:7671,standby:7671

x-store: &store
  MUSTERD_STORE: postgresql://muster@postgres/muster
  PGPASSWORD: ${MUSTER_DB_PASSWORD:-muster}

x-pair: &pair
  depends_on:
    keys: {condition: service_completed_successfully}
    migrate: {condition: service_completed_successfully}
  healthcheck: # either broker may be the standby, whose ports are closed
    test: [CMD, musterd, --probe]

services:
  postgres:
    image: postgres:15
    restart: unless-stopped
    environment:
      POSTGRES_USER: muster
      POSTGRES_PASSWORD: ${MUSTER_DB_PASSWORD:-muster}
    volumes: ["postgres:/var/lib/postgresql/data"]
    healthcheck:
      test: [CMD, pg_isready, -h, 127.0.0.1, -U, muster]
      interval: 2s
      start_period: 60s

  migrate: # prepares the database, then exits
    extends: {file: common.yml, service: service}
    command: [musterd, --migrate]
    restart: "no"
    environment: *store
    depends_on:
      postgres: {condition: service_healthy}

  broker:
    <<: *pair
    environment: *store
    # Not the volume `data`: the broker would refuse to hide its jobs behind an empty database.
    volumes: ["broker:/var/lib/muster"]

  standby:
    <<: *pair
    extends: {file: common.yml, service: musterd}
    environment:
      MUSTERD_FEED: tcp://0.0.0.0:${MUSTER_STANDBY_FEED_PORT:-7772}
      <<: *store
    ports:
      - "127.0.0.1:${MUSTER_STANDBY_PORT:-7770}:7670"
      - "127.0.0.1:${MUSTER_STANDBY_FEED_PORT:-7772}:${MUSTER_STANDBY_FEED_PORT:-7772}"
    volumes: ["standby:/var/lib/muster"]

  worker: {environment: *brokers}
  scheduler: {environment: *brokers}
  monitor: {environment: *brokers}
  web: {environment: *brokers}
  alerts: {environment: *brokers}

volumes:
  postgres:
  broker:
  standby:
