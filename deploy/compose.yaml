# docker compose -f deploy/compose.yaml up --wait
# Clients on the host connect to localhost:9092, other services of this file to kaas:19092.
# A service waits for the broker with   depends_on: {kaas: {condition: service_healthy}}
name: kaas
services:
  kaas:
    image: kaas # built from the checkout if the engine does not have it
    build: ..
    ports:
      # Loopback only, because this broker has no authentication.
      - 127.0.0.1:9092:9092
      - 127.0.0.1:8080:8080 # /healthz, /readyz, /metrics
    environment:
      KAFKA_LISTENERS: HOST://:9092,INTERNAL://:19092
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9092,INTERNAL://kaas:19092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,INTERNAL:PLAINTEXT
    volumes:
      - data:/data
    healthcheck:
      test: [CMD, kaas, health]
      interval: 2s
      timeout: 5s
      start_period: 10m # for recovery after a crash
    read_only: true
    cap_drop: [ALL]
    restart: unless-stopped
    stop_grace_period: 30s # a clean stop takes at most 25 s
volumes:
  data:
