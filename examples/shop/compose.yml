# The shop in containers: `docker compose up` serves http://127.0.0.1:8000. README.md describes the variables.

x-shop: &shop
  image: swarmproof-shop
  pull_policy: never # app builds it
  init: true
  environment:
    DATABASE_URL: postgresql://postgres@${DATABASE_HOSTS:-db}/postgres?target_session_attrs=read-write
    PGPASSWORD: &password example-only
    REDIS_URL: redis://redis
    SHIPPING:
    IDEMPOTENCY_KEYS:
    PAYMENT_SECONDS:
    MAX_QUEUE_SECONDS:
  depends_on:
    db: {condition: service_healthy}

x-health: &health
  interval: 2s
  timeout: 2s
  retries: 90

x-postgres: &postgres
  image: &postgres-image ${POSTGRES_IMAGE:-postgres:15}
  healthcheck:
    <<: *health
    test: pg_isready -h 127.0.0.1 -U postgres

services:
  nginx:
    image: ${NGINX_IMAGE:-nginx:stable-alpine}
    ports: ["127.0.0.1:8000:80"]
    configs:
      - {source: nginx, target: /etc/nginx/nginx.conf}
    depends_on:
      app: {condition: service_healthy}
    healthcheck:
      <<: *health
      test: wget -qO- http://127.0.0.1/nginx-health

  app:
    <<: *shop
    build:
      context: .
      args: [PYTHON_IMAGE]
    command: gunicorn --bind 0.0.0.0:8000 --threads ${THREADS:-4} --preload --no-control-socket shop:app
    deploy:
      replicas: ${INSTANCES:-1}
    healthcheck:
      <<: *health
      test: python -Sc "import socket; socket.create_connection(('127.0.0.1', 8000))"

  db:
    <<: *postgres
    command: postgres -c synchronous_standby_names=${SYNCHRONOUS_STANDBY:-}
    environment:
      POSTGRES_PASSWORD: *password
      PGOPTIONS: -c synchronous_commit=local # for schema.sql, which runs before there is a replica
    volumes:
      - db:/var/lib/postgresql/data
      - ./schema.sql:/docker-entrypoint-initdb.d/schema.sql:ro
    configs:
      - {source: allow-replication, target: /docker-entrypoint-initdb.d/allow-replication.sh}

  replica:
    <<: *postgres
    profiles: [failover]
    user: postgres
    command:
      - sh
      - -ec
      - |
        test -s $$PGDATA/PG_VERSION || pg_basebackup -h db -D $$PGDATA --write-recovery-conf --checkpoint fast
        chmod 700 $$PGDATA
        exec postgres -c cluster_name=replica
    environment:
      PGPASSWORD: *password
    volumes: ["replica:/var/lib/postgresql/data"]
    depends_on:
      db: {condition: service_healthy}

  promoter:
    image: *postgres-image
    profiles: [failover]
    init: true
    command: sh /promoter.sh
    environment:
      PGPASSWORD: *password
    volumes: ["./promoter.sh:/promoter.sh:ro"]
    depends_on:
      replica: {condition: service_healthy}

  redis:
    image: ${REDIS_IMAGE:-redis:7}
    profiles: [shipping]
    command: redis-server --appendonly yes --protected-mode no
    volumes: ["redis:/data"]
    healthcheck:
      <<: *health
      test: redis-cli ping

  worker:
    <<: *shop
    profiles: [shipping]
    command: celery -A jobs worker --pool solo --without-mingle --without-gossip --loglevel info

  relay:
    <<: *shop
    profiles: [outbox]
    command: python jobs.py

volumes:
  db:
  replica:
  redis:

configs:
  allow-replication:
    content: echo "host replication all all scram-sha-256" >> "$$PGDATA/pg_hba.conf"
  nginx:
    content: |
      error_log stderr;
      events {}
      http {
          log_format orders '$$msec $$request_method $$uri $$status key=$$http_idempotency_key upstream=$$upstream_status';
          access_log /dev/stdout orders;
          upstream app {
              server app:8000 max_fails=${MAX_FAILS:-0};
          }
          server {
              location / {
                  proxy_pass http://app;
                  proxy_set_header X-Request-Start $$msec;
                  proxy_next_upstream error timeout non_idempotent;
                  proxy_read_timeout ${READ_TIMEOUT:-60s};
                  # A stopped container does not refuse connections: its address is silent.
                  proxy_connect_timeout 500ms;
              }
              location = /nginx-health {
                  access_log off;
                  return 200;
              }
          }
      }
