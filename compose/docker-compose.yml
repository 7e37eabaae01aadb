# A muster cluster on this machine. README.md explains it. Works with docker-compose 1.29 and v2.

x-service: &service
  image: muster
  init: true
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
  stop_grace_period: 30s
  logging:
    driver: json-file
    options: {max-size: 10m, max-file: "3"}

# Each service has its own volume at /keys, with only the keys that it needs.
x-client: &client
  MUSTER_BROKER: tcp://broker:7670
  MUSTER_BACKEND: tcp://broker:7671
  MUSTER_KEY: /keys/muster.key
  MUSTER_SERVER_KEY: /keys/broker.pub

services:
  keys: # creates missing keys, then exits
    <<: *service
    build:
      context: ..
      dockerfile: compose/Dockerfile
      args:
        MUSTER_BUILD_TYPE: ${MUSTER_BUILD_TYPE:-Release}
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
    <<: *service
    command: [musterd]
    depends_on:
      keys: {condition: service_completed_successfully}
    environment:
      MUSTERD_FRONTEND: tcp://0.0.0.0:7670
      MUSTERD_BACKEND: tcp://0.0.0.0:7671
      MUSTERD_FEED: tcp://0.0.0.0:${MUSTER_FEED_PORT:-7672} # clients learn the port from the broker
      MUSTERD_DATA: /var/lib/muster
      MUSTERD_KEY: /keys/broker.key
      MUSTERD_KEYS: /keys/keys
      <<: *client
    ports: # for clients and monitors on this machine
      - "127.0.0.1:${MUSTER_PORT:-7670}:7670"
      - "127.0.0.1:${MUSTER_FEED_PORT:-7672}:${MUSTER_FEED_PORT:-7672}"
    volumes:
      - data:/var/lib/muster
      - broker-keys:/keys:ro
    healthcheck:
      test: [CMD, muster, --timeout, 5s, health]
      interval: 3s
      start_period: 30s

  worker:
    <<: *service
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
    depends_on: [broker] # a worker that starts too early retries
    environment: *client # for handlers that submit jobs, such as audit.sh
    tmpfs: [/tmp]
    volumes: ["worker-keys:/keys:ro"]

  scheduler:
    <<: *service
    command: [muster, scheduler, /usr/share/muster/schedules.yaml]
    depends_on: [broker]
    environment: *client
    volumes: ["scheduler-keys:/keys:ro"]

  monitor: # prints all events to its log
    <<: *service
    command: [muster, monitor]
    depends_on: [broker]
    environment: *client
    volumes: ["monitor-keys:/keys:ro"]

  web: # HTTP, for clients with a token
    <<: *service
    command: [muster-web, --data=/var/lib/muster]
    depends_on: [broker]
    environment:
      MUSTER_WEB_LISTEN: 0.0.0.0:7680
      MUSTER_WEB_TOKENS: /keys/tokens
      <<: *client
    ports: # for programs on this machine
      - "127.0.0.1:${MUSTER_WEB_PORT:-7680}:7680"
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

  alerts: # only if asked for: MUSTER_WEBHOOK=URL docker-compose up -d alerts
    <<: *service
    profiles: [alerts]
    command: [muster-alerts, --data=/var/lib/muster, /usr/share/muster/alerts.yaml]
    depends_on: [broker]
    environment:
      MUSTER_WEBHOOK: ${MUSTER_WEBHOOK:-}
      MUSTER_WEB_PUBLIC_URL: http://127.0.0.1:${MUSTER_WEB_PORT:-7680}
      <<: *client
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
