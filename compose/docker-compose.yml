# A local muster cluster; see README.md. Works with docker-compose 1.29 and v2.

# Each service has its own volume at /keys, with only the keys that it needs.
x-connection: &connection
  MUSTER_BROKER: tcp://broker:7670
  MUSTER_BACKEND: tcp://broker:7671
  MUSTER_KEY: /keys/muster.key
  MUSTER_SERVER_KEY: /keys/broker.pub

x-client: &client
  extends: {file: common.yml, service: service}
  depends_on: [broker] # a client that starts too early retries
  environment: *connection

services:
  keys: # creates missing keys, then exits
    extends: {file: common.yml, service: service}
    build:
      context: ..
      dockerfile: compose/Dockerfile
      target: image # without BuildKit, the default target would also build the libraries
      args:
        MUSTER_BUILD_TYPE: ${MUSTER_BUILD_TYPE:-Release}
        MUSTER_COMMIT: ${MUSTER_COMMIT:-}
    command: [sh, /usr/share/muster/keys.sh]
    restart: "no"
    network_mode: none
    volumes:
      - broker-keys:/all-keys/broker
      - worker-keys:/all-keys/worker
      - scheduler-keys:/all-keys/scheduler
      - monitor-keys:/all-keys/monitor
      - web-keys:/all-keys/web
      - admin-keys:/all-keys/admin

  broker:
    extends: {file: common.yml, service: musterd}
    depends_on:
      keys: {condition: service_completed_successfully}
    environment:
      # Clients learn the feed's port from the broker, so it is the same inside and outside.
      MUSTERD_FEED: tcp://0.0.0.0:${MUSTER_FEED_PORT:-7672}
      <<: *connection # for the health check
    ports: # for clients and monitors on this machine
      - "127.0.0.1:${MUSTER_PORT:-7670}:7670"
      - "127.0.0.1:${MUSTER_FEED_PORT:-7672}:${MUSTER_FEED_PORT:-7672}"
    volumes: ["data:/var/lib/muster"]
    healthcheck:
      test: [CMD, muster, --timeout, 5s, health]

  worker:
    <<: *client # MUSTER_KEY is for handlers that submit jobs, such as audit.sh
    deploy: {replicas: "${MUSTER_WORKERS:-1}"}
    stop_grace_period: 40s # running jobs have 25 s to finish
    command:
      - muster-worker
      - --key=/keys/worker.key
      - --queue=audit
      - --queue=default
      - --exec=package.audit=exec sh /usr/share/muster/audit.sh
      - --exec=package.verify=exec sh /usr/share/muster/verify.sh
      - --exec=nap=sleep 15; echo rested
    tmpfs: [/tmp]
    volumes: ["worker-keys:/keys:ro"]

  scheduler:
    <<: *client
    command: [muster, scheduler, /usr/share/muster/schedules.yaml]
    volumes: ["scheduler-keys:/keys:ro"]

  monitor: # prints all events to its log
    <<: *client
    command: [muster, monitor]
    volumes: ["monitor-keys:/keys:ro"]

  web: # the web page and HTTP API, for clients with a token
    <<: *client
    command: [muster-web, --data=/var/lib/muster, "--listen=0.0.0.0:7680", --tokens=/keys/tokens]
    ports: ["127.0.0.1:${MUSTER_WEB_PORT:-7680}:7680"]
    volumes: ["web-data:/var/lib/muster", "web-keys:/keys:ro"]
    healthcheck: # the image has no curl
      test:
        - CMD
        - bash
        - -c
        - exec 3<>/dev/tcp/127.0.0.1/7680 && printf 'GET /readyz HTTP/1.0\r\nHost:localhost\r\n\r\n' >&3 &&
          read -r _ status _ <&3 && [ "$$status" = 200 ]
      interval: 3s
      timeout: 10s
      start_period: 30s

  alerts: # starts only on request: MUSTER_WEBHOOK=URL docker-compose up -d alerts
    <<: *client
    profiles: [alerts]
    command: [muster-alerts, --data=/var/lib/muster, /usr/share/muster/alerts.yaml]
    environment:
      MUSTER_WEBHOOK: ${MUSTER_WEBHOOK:-}
      MUSTER_WEB_PUBLIC_URL: http://127.0.0.1:${MUSTER_WEB_PORT:-7680}
      <<: *connection
    volumes: ["alerts-data:/var/lib/muster", "monitor-keys:/keys:ro"]

volumes:
  data:
  web-data:
  alerts-data:
  broker-keys:
  worker-keys:
  scheduler-keys:
  monitor-keys:
  web-keys:
  admin-keys:
