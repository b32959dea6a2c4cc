# A development cell for Docker Compose or Podman Compose. It has no TLS and no authentication.
# Other services reach it with CHUBBY_SERVERS=chubby:7401, and the host at 127.0.0.1:7401.
name: chubby

services:
  chubby:
    image: chubby:0.9.0
    pull_policy: never  # Build the image first, as docs/containers.md describes.
    command: dev --data /var/lib/chubby --replicas 1 --http --zookeeper --insecure-publish
    ports:
      - 127.0.0.1:7401:7401  # clients
      - 127.0.0.1:7601:7601  # status page and metrics
      - 127.0.0.1:7480:7480  # HTTP API
      - 127.0.0.1:2181:2181  # ZooKeeper
    volumes:
      - chubby:/var/lib/chubby
    healthcheck:
      test: [CMD, chubby, status]
      interval: 2s
      retries: 30

volumes:
  chubby:
