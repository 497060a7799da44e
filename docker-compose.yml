# The whole product in containers: eight protocol servers, a Raft cluster of three, a Locust master and its workers,
# Prometheus and Grafana. The master runs the main job: each test kills the Raft leader and ends with a verdict.
#
#     docker-compose up --build --scale worker=4      then open http://127.0.0.1:8089 (Grafana: http://127.0.0.1:3000)
#     docker-compose --profile etcd up                with an etcd beside the Raft cluster (--kv-host etcd://etcd:2379)
#
# Published are the web UI, Prometheus and Grafana, and only on this machine's loopback.

x-image: &image
  image: swarmproof
  pull_policy: never
  depends_on:
    build: {condition: service_completed_successfully}
  restart: unless-stopped
  networks: [swarm]

x-health: &health
  interval: 5s
  timeout: 10s
  retries: 24
  start_period: 5s

# These servers run under an agent, through which the master kills, pauses and restarts them.
x-controlled: &controlled
  <<: *image
  environment: &agents
    SWARMPROOF_AGENTS: /data/agents
    SWARMPROOF_AGENT_SECRET_FILE: /data/secret/control
  volumes: ["secret:/data/secret:ro", "agents:/data/agents"]
  depends_on:
    raft-secret:
      condition: service_completed_successfully

services:
  # Only this service builds the image: Compose would build it again for each one that has a `build` key.
  build:
    image: swarmproof
    build: .
    networks: [swarm]
    command: "true"

  envelope:
    <<: *controlled
    command: >-
      python -m swarmproof.targets.runtime.agent envelope
      python -m swarmproof.servers.envelope --host 0.0.0.0 --port 9000 --max-clients 10000 --metrics-port 9300
    healthcheck:
      <<: *health
      test: ["CMD", "python", "-c", "import socket; socket.create_connection(('127.0.0.1', 9000), 2).close()"]

  f00d:
    <<: *controlled
    command: >-
      python -m swarmproof.targets.runtime.agent f00d
      python -m swarmproof.servers.f00d --host 0.0.0.0 --port 9500 --metrics-port 9300
    healthcheck:
      <<: *health
      test: ["CMD", "python", "-c", "import socket; socket.create_connection(('127.0.0.1', 9500), 2).close()"]

  websocket-echo:
    <<: *controlled
    command: >-
      python -m swarmproof.targets.runtime.agent websocket-echo
      python -m swarmproof.servers.websocket_echo --host 0.0.0.0 --port 8080 --metrics-port 9300
    healthcheck:
      <<: *health
      test: ["CMD", "python", "-c", "import socket; socket.create_connection(('127.0.0.1', 8080), 2).close()"]

  websocket-rpc:
    <<: *controlled
    command: >-
      python -m swarmproof.targets.runtime.agent websocket-rpc
      python -m swarmproof.servers.websocket_rpc --host 0.0.0.0 --port 8082 --metrics-port 9300
    healthcheck:
      <<: *health
      test: ["CMD", "python", "-c", "import socket; socket.create_connection(('127.0.0.1', 8082), 2).close()"]

  websocket-tools:
    <<: *image
    command: python -m swarmproof.servers.websocket_tools --host 0.0.0.0 --port 8079 --no-limits
    healthcheck:
      <<: *health
      test: ["CMD", "python", "-c", "import socket; socket.create_connection(('127.0.0.1', 8079), 2).close()"]

  websocket-performance:
    <<: *image
    command: python -m swarmproof.servers.websocket_performance --host 0.0.0.0 --port 8084
    healthcheck:
      <<: *health
      test: ["CMD", "python", "-c", "import socket; socket.create_connection(('127.0.0.1', 8084), 2).close()"]

  websocket-load:
    <<: *image
    command: python -m swarmproof.servers.websocket_load --host 0.0.0.0 --port 8086
    healthcheck:
      <<: *health
      test: ["CMD", "python", "-c", "import socket; socket.create_connection(('127.0.0.1', 8086), 2).close()"]

  websocket-security:
    <<: *image
    command: python -m swarmproof.servers.websocket_security --host 0.0.0.0 --port 8088
    healthcheck:
      <<: *health
      test: ["CMD", "python", "-c", "import socket; socket.create_connection(('127.0.0.1', 8088), 2).close()"]

  # Makes two secrets, once: the Raft nodes prove one to each other, and the agents require the other of the master.
  raft-secret:
    <<: *image
    restart: "no"
    # A new volume takes the owner of the image's folder: nobody needs to be root.
    volumes: ["secret:/data/secret"]
    command:
      - sh
      - -c
      - |
        umask 0077
        for file in /data/secret/raft /data/secret/control; do
          test -s $$file || head -c 32 /dev/urandom | od -An -tx1 | tr -d ' \n' > $$file
        done

  raft1:
    <<: *controlled
    command: >-
      python -m swarmproof.targets.runtime.agent raft1
      python -m swarmproof.servers.raft --id 1 --host 0.0.0.0 --port 9001 --peer-port 9101 --data-dir /data/raft
      --peers 1=raft1:9101,2=raft2:9102,3=raft3:9103 --clients 1=raft1:9001,2=raft2:9002,3=raft3:9003
      --cluster-id compose --secret-file /data/secret/raft --metrics-port 9300
    volumes: ["secret:/data/secret:ro", "agents:/data/agents", "raft1:/data/raft"]
    healthcheck:
      <<: *health
      test: ["CMD", "python", "-c", "import socket; socket.create_connection(('127.0.0.1', 9001), 2).close()"]

  raft2:
    <<: *controlled
    command: >-
      python -m swarmproof.targets.runtime.agent raft2
      python -m swarmproof.servers.raft --id 2 --host 0.0.0.0 --port 9002 --peer-port 9102 --data-dir /data/raft
      --peers 1=raft1:9101,2=raft2:9102,3=raft3:9103 --clients 1=raft1:9001,2=raft2:9002,3=raft3:9003
      --cluster-id compose --secret-file /data/secret/raft --metrics-port 9300
    volumes: ["secret:/data/secret:ro", "agents:/data/agents", "raft2:/data/raft"]
    healthcheck:
      <<: *health
      test: ["CMD", "python", "-c", "import socket; socket.create_connection(('127.0.0.1', 9002), 2).close()"]

  raft3:
    <<: *controlled
    command: >-
      python -m swarmproof.targets.runtime.agent raft3
      python -m swarmproof.servers.raft --id 3 --host 0.0.0.0 --port 9003 --peer-port 9103 --data-dir /data/raft
      --peers 1=raft1:9101,2=raft2:9102,3=raft3:9103 --clients 1=raft1:9001,2=raft2:9002,3=raft3:9003
      --cluster-id compose --secret-file /data/secret/raft --metrics-port 9300
    volumes: ["secret:/data/secret:ro", "agents:/data/agents", "raft3:/data/raft"]
    healthcheck:
      <<: *health
      test: ["CMD", "python", "-c", "import socket; socket.create_connection(('127.0.0.1', 9003), 2).close()"]

  master:
    <<: *image
    command: >-
      locust -f locustfiles/_main.py --master --master-bind-host 0.0.0.0 --web-host ui.localhost --web-port 8089
      --metrics-host 0.0.0.0 --metrics-port 9646
      --envelope-host tcp://envelope:9000 --f00d-host tcp://f00d:9500
      --echo-host ws://websocket-echo:8080 --rpc-host ws://websocket-rpc:8082
      --kv-host kv://raft1:9001,raft2:9002,raft3:9003
    ports: ["127.0.0.1:8089:8089"]
    # The web UI has the fault buttons, so it listens only in a network without other containers.
    # Docker publishes ports through the network whose name comes first in the alphabet.
    networks:
      browser: {aliases: [ui.localhost]}
      swarm: {}
    environment: *agents
    volumes: ["secret:/data/secret:ro", "agents:/data/agents", "runs:/app/runs"]
    depends_on: &targets
      envelope: {condition: service_healthy}
      f00d: {condition: service_healthy}
      websocket-echo: {condition: service_healthy}
      websocket-rpc: {condition: service_healthy}
      raft1: {condition: service_healthy}
      raft2: {condition: service_healthy}
      raft3: {condition: service_healthy}
    healthcheck:
      <<: *health
      test: ["CMD", "python", "-c", "import urllib.request as u; u.urlopen('http://ui.localhost:8089/', timeout=2)"]

  # docker-compose up --scale worker=4
  worker:
    <<: *image
    command: locust -f locustfiles/mixed.py --worker --master-host master
    # A worker finishes its tasks before it leaves. As process 1 it would ignore SIGTERM until it has reached its master.
    stop_signal: SIGINT
    stop_grace_period: 60s
    depends_on:
      master: {condition: service_healthy}
    healthcheck:
      <<: *health
      test: ["CMD", "python", "-c", "import socket; socket.create_connection(('master', 5557), 2).close()"]

  # docker-compose --profile etcd up: the positive control beside our own cluster.
  etcd:
    image: quay.io/coreos/etcd:v3.5.17
    profiles: [etcd]
    restart: unless-stopped
    networks: [swarm]
    user: "10001:10001"
    command: >-
      etcd --name etcd --data-dir /tmp/etcd
      --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://etcd:2379
    healthcheck:
      <<: *health
      test: ["CMD", "etcdctl", "endpoint", "health"]

  prometheus:
    image: prom/prometheus:v2.55.1
    restart: unless-stopped
    networks: [swarm]
    user: nobody
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ./deploy/prometheus/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./deploy/prometheus/rules.yml:/etc/prometheus/rules.yml:ro
      - prometheus:/prometheus
    healthcheck:
      <<: *health
      test: ["CMD", "wget", "-q", "-O", "/dev/null", "http://127.0.0.1:9090/-/ready"]

  # Anybody on this machine may look. There is no login; to edit dashboards in the browser, replace
  # GF_SECURITY_DISABLE_INITIAL_ADMIN_CREATION with GF_SECURITY_ADMIN_PASSWORD, and log in as admin.
  grafana:
    image: grafana/grafana:11.3.1
    restart: unless-stopped
    networks: [swarm]
    user: "472"
    ports: ["127.0.0.1:3000:3000"]
    environment:
      GF_SECURITY_DISABLE_INITIAL_ADMIN_CREATION: "true"
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /var/lib/grafana/dashboards/run.json
    volumes:
      - ./deploy/grafana/provisioning:/etc/grafana/provisioning:ro
      - ./deploy/grafana/dashboards:/var/lib/grafana/dashboards:ro
    depends_on:
      prometheus: {condition: service_healthy}
    healthcheck:
      <<: *health
      test: ["CMD", "wget", "-q", "-O", "/dev/null", "http://127.0.0.1:3000/api/health"]

networks:
  browser: {}
  swarm: {}

volumes:
  agents: {}
  secret: {}
  raft1: {}
  raft2: {}
  raft3: {}
  runs: {}
  prometheus: {}
