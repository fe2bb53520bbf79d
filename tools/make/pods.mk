# Tests of the Helm chart. The Makefile includes this file. Both targets need micromamba, see e2e/kubernetes/build.

.PHONY: chart pods pod-images

# The chart's templates, with helm and a real API server.
## Cluster mode tests: the Helm chart's templates
chart:
	bin="$$(e2e/kubernetes/build)" && KUBERNETES_BIN="$$bin" $(SUITE) -tags kubernetes -timeout 10m $(PROFILED) ./e2e/chart

# The image and the chart in real pods. Needs root, kcat, curl, Java, and the Debian packages that e2e/pods/node names.
## Cluster mode tests: the image and the Helm chart in real pods
pods: pod-images
	e2e/kafka/fetch >/dev/null
	e2e/s3/fetch minio >/dev/null
	bin="$$(e2e/kubernetes/build)" && KUBERNETES_BIN="$$bin" NODE_IMAGES=$(abspath bin/pod-images) NODE_LOGS=$(abspath bin/pod-logs) \
	  KAAS_BIN=$(abspath $(or $(BINARY),kaas)) $(SUITE) -tags pods -timeout 15m -exec $(abspath e2e/pods/node) $(PROFILED) ./e2e/pods

pod-images: bin/dist $(if $(BINARY),,build)
	rm -rf bin/pod-images bin/pod-logs && mkdir bin/pod-images
	$(GO) build -o bin/pause ./e2e/pods/pause
	bin/dist image $(PACKAGER_FLAGS) -name pause:test -out bin/pod-images/pause.tar bin/pause
	bin/dist image $(PACKAGER_FLAGS) -name kaas:test -out bin/pod-images/kaas.tar '$(or $(BINARY),kaas)'
