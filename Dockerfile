# docker build -t kaas .
# `make dist` builds an equivalent image without a Docker engine; keep tools/dist/image.go in step.
FROM golang:1.26 AS build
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

FROM scratch
COPY --from=build /image/ /
COPY --from=build --chown=65532:0 /volumes/ /
USER 65532:65532
# The defaults of log.dir and http.address follow from this. A KAFKA_ variable would override a mounted file.
ENV PATH=/usr/bin KAAS_IMAGE=true
WORKDIR /data
VOLUME /data
EXPOSE 9092 8080
ENTRYPOINT ["/usr/bin/kaas"]
CMD ["broker"]
