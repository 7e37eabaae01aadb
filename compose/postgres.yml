# Adds PostgreSQL for the jobs, and a second broker that takes over when the first one fails. Use it
# with COMPOSE_FILE=docker-compose.yml:postgres.yml

x-brokers: &brokers
  MUSTER_BROKER: tcp://broker:7670,standby:7670
  MUSTER_BACKEND: tcp://broker:7671,standby:7671

x-store: &store
  MUSTERD_STORE: postgresql://muster@postgres/muster
  PGPASSWORD: ${MUSTER_DB_PASSWORD:-muster}

# Either broker may be the standby, whose ports are closed.
x-alive: &alive
  test: [CMD, musterd, --probe]
  interval: 3s
  start_period: 30s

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

  migrate: # prepares the database, and exits
    image: muster
    command: [musterd, --migrate]
    environment: *store
    depends_on:
      postgres: {condition: service_healthy}

  broker:
    environment:
      <<: [*store, *brokers]
    healthcheck: *alive
    depends_on:
      migrate: {condition: service_completed_successfully}

  standby:
    image: muster
    init: true
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    restart: unless-stopped
    stop_grace_period: 30s
    command: [musterd]
    depends_on:
      keys: {condition: service_completed_successfully}
      migrate: {condition: service_completed_successfully}
    environment:
      MUSTERD_FRONTEND: tcp://0.0.0.0:7670
      MUSTERD_BACKEND: tcp://0.0.0.0:7671
      MUSTERD_FEED: tcp://0.0.0.0:${MUSTER_FEED_PORT:-7672}
      MUSTERD_DATA: /var/lib/muster
      MUSTERD_KEY: /keys/broker.key
      MUSTERD_KEYS: /keys/keys
      <<: *store
    ports:
      - "127.0.0.1:${MUSTER_STANDBY_PORT:-7770}:7670"
    volumes:
      - standby:/var/lib/muster
      - broker-keys:/keys:ro
    healthcheck: *alive

  worker: {environment: *brokers}
  scheduler: {environment: *brokers}
  monitor: {environment: *brokers}
  web: {environment: *brokers}
  alerts: {environment: *brokers}

volumes:
  postgres:
  standby:
