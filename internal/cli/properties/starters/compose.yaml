# Start it with docker compose up. Connect to localhost:9092 from this machine, and to klamm:29092 from other containers.
services:
  klamm:
    build: .
    environment:
      KAFKA_LISTENERS: HOST://0.0.0.0:9092,DOCKER://0.0.0.0:29092
      # The addresses at which clients connect, because the node cannot know its mapped port.
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9092,DOCKER://klamm:29092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,DOCKER:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: DOCKER
      KAFKA_ADMIN_LISTENER: 0.0.0.0:9644
    ports:
      # Only this machine can connect, because there is no authentication yet.
      - "127.0.0.1:9092:9092"
      - "127.0.0.1:9644:9644"
    volumes:
      - data:/var/lib/klamm
    stop_grace_period: 60s
    healthcheck:
      test: ["CMD", "/klamm", "cluster", "health", "-q", "-b", "localhost:29092"]
      interval: 10s
      timeout: 5s
volumes:
  data:
