# Three nodes on one machine, at 127.0.0.1:7001, 7002 and 7003. See docs/install.md.
#
#   docker compose -f deploy/compose.yaml up --wait
#   docker compose -f deploy/compose.yaml exec torc-1 cat /etc/torc/secrets/password

x-container: &container
  image: torc:0.10.0
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-node: &node
  <<: *container
  pull_policy: never # the service torc-secrets builds the image
  entrypoint:
    - torc-node
    - --bind=0.0.0.0
    - --state-dir=/var/lib/torc
    # - --persist=everysec # keeps the keys in the volumes: see docs/persistence.md
    - --join=torc-1:7001,torc-2:7001,torc-3:7001
    - --bootstrap=yes
    - --sentinel-port=26379
    # - --replica-port=11001 # for clients that read from replicas: see docs/reads.md
    # - --memcached-port=11211 # for memcached clients: see docs/memcached.md
    - --secret-file=/etc/torc/secrets/secret
    - --requirepass-file=/etc/torc/secrets/password
  depends_on:
    torc-secrets:
      condition: service_completed_successfully
  mem_limit: 1g # the node uses 80 % of it
  restart: unless-stopped
  stop_grace_period: 5m # to move last copies, and for a last snapshot

services:
  # Draws the cluster secret and the password, once.
  torc-secrets:
    <<: *container
    build:
      context: ..
      dockerfile: deploy/Dockerfile
    pull_policy: build
    entrypoint:
      - sh
      - -ec
      - |
        cd /etc/torc/secrets
        umask 077
        for name in secret password; do
          test -s $$name || head -c 32 /dev/urandom | basenc --base16 >$$name
        done
    healthcheck:
      disable: true
    network_mode: none
    volumes: ["torc-secrets:/etc/torc/secrets"]

  torc-1:
    <<: *node
    command: [--announce=torc-1]
    ports: ["127.0.0.1:7001:7001", "127.0.0.1:9001:9001"]
    volumes: ["torc-1:/var/lib/torc", "torc-secrets:/etc/torc/secrets:ro"]

  torc-2:
    <<: *node
    command: [--announce=torc-2]
    ports: ["127.0.0.1:7002:7001", "127.0.0.1:9002:9001"]
    volumes: ["torc-2:/var/lib/torc", "torc-secrets:/etc/torc/secrets:ro"]

  torc-3:
    <<: *node
    command: [--announce=torc-3]
    ports: ["127.0.0.1:7003:7001", "127.0.0.1:9003:9001"]
    volumes: ["torc-3:/var/lib/torc", "torc-secrets:/etc/torc/secrets:ro"]

volumes:
  torc-secrets:
  torc-1:
  torc-2:
  torc-3:
