# Tests of the images in a container engine. The Makefile includes this file.

.PHONY: containers container-images

# Both images in Docker: under Compose, and under the Kafka modules of Testcontainers for Java, Go, Python and Node.
# Needs root, micromamba, Java, Maven, Python, and Debian's docker.io, bash-static and busybox-static.
# With KAAS_NIGHTLY=1 also those for Rust, which need cargo.
## End-to-end tests: both images in Docker, under Compose and Testcontainers
containers: container-images
	e2e/kafka/fetch >/dev/null
	clients="$$(e2e/containers/fetch)" && CONTAINER_CLIENTS="$$clients" \
	  NODE_IMAGES=$(abspath bin/container-images) NODE_LOGS=$(abspath bin/container-logs) \
	  $(SUITE) -tags containers -timeout 15m -exec $(abspath e2e/containers/engine) $(TESTFLAGS) $(PROFILED) ./e2e/containers

container-images: TEST_IMAGE_FILE = bin/container-images/kaas-test.tar
container-images: test-image
	rm -rf bin/container-logs
	bin/dist image $(PACKAGER_FLAGS) -name kaas:latest -out bin/container-images/kaas.tar '$(or $(BINARY),kaas)'
