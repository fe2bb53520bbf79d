# The production image:                docker build -t kaas .
# The test image, for Testcontainers:  docker build -t kaas-test:8.0.0 --target test .
# `make dist` and `make test-image` build equivalent images without a Docker engine; keep tools/dist in step.
FROM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN make install DESTDIR=/image PREFIX=/usr \
 && install -D -m 0644 /etc/ssl/certs/ca-certificates.crt /image/etc/ssl/certs/ca-certificates.crt \
 && echo 'kaas:x:65532:65532:kaas:/data:/sbin/nologin' >/image/etc/passwd \
 && echo 'kaas:x:65532:' >/image/etc/group \
 && install -d -m 1777 /image/tmp /image/tmp/kafka-logs /image/tmp/kraft-combined-logs
# A new named volume gets the owner and mode of the directory that it covers. These are the places of
# the common Kafka images. Group 0 is the group of any other --user.
RUN umask 002 && mkdir -p /volumes/data /volumes/var/lib/kafka/data /volumes/bitnami/kafka/data /volumes/kafka/data

FROM scratch AS production
COPY --from=build /image/ /
COPY --from=build --chown=65532:0 /volumes/ /
USER 65532:65532
# The defaults of log.dir and http.address follow from this. A KAFKA_ variable would override a mounted file.
ENV PATH=/usr/bin KAAS_IMAGE=true
WORKDIR /data
VOLUME /data
EXPOSE 9092 8080
# Failures do not count during the start period, which leaves time for recovery after a crash.
HEALTHCHECK --interval=5s --timeout=5s --start-period=10m0s CMD ["/usr/bin/kaas", "health"]
ENTRYPOINT ["/usr/bin/kaas"]
CMD ["broker"]

FROM golang:1.27 AS test-files
RUN apt-get update && apt-get install -y --no-install-recommends bash-static busybox-static
COPY deploy/test-image /src
RUN /src/assemble /files

FROM production AS test
COPY --from=test-files /files/ /
ENV PATH=/usr/local/bin:/usr/bin KAFKA_HOME=/opt/kafka
WORKDIR /home/appuser
# The schema registry, if KAFKA_SCHEMA_REGISTRY_LISTENERS or --schema-registry turns it on.
EXPOSE 8081
# Testcontainers for Node would wait for the first check, and so for a whole interval.
HEALTHCHECK NONE
ENTRYPOINT ["/usr/bin/kaas-entrypoint"]
CMD ["broker"]

# The last stage is the default.
FROM production
