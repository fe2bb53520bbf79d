# Installation and packages. The Makefile includes this file; the packager is the module tools/dist.

PREFIX ?= /usr/local
DIST   ?= dist
ARCHS  ?= amd64 arm64
# The systems that get only the client commands and kaas validate.
CLIENTS ?= darwin-arm64 darwin-amd64 windows-amd64
# Not every shell expands the tilde of PREFIX=~/.local.
INSTALL_DIR = $(DESTDIR)$(if $(filter ~ ~/%,$(firstword $(PREFIX))),$(subst ~,$(HOME),$(PREFIX)),$(PREFIX))/bin

# File times in the packages are those of the commit, so one commit always gives the same bytes.
SOURCE_DATE_EPOCH ?= $(shell git log -1 --format=%ct 2>/dev/null || date +%s)
PACKAGER_FLAGS = -version '$(VERSION)' -time '$(SOURCE_DATE_EPOCH)'

.PHONY: install uninstall dist image test-image packages

## Packages: install kaas and kaas-bench below PREFIX
install: build kaas-bench
	mkdir -p '$(INSTALL_DIR)'
	install -m 0755 kaas kaas-bench '$(INSTALL_DIR)'

## Packages: remove what install has installed
uninstall:
	rm -f '$(INSTALL_DIR)/kaas' '$(INSTALL_DIR)/kaas-bench'

# The test image takes its shells from this machine, so make dist has it only for this architecture.
TEST_SHELLS = $(and $(wildcard /usr/share/doc/bash-static),$(wildcard /usr/share/doc/busybox-static))
DIST_TEST_FILES := $(and $(TEST_SHELLS),$(filter $(shell $(GO) env GOHOSTARCH),$(ARCHS)),bin/test-image)

# For each of ARCHS a .tar.gz, a .deb and an image archive, for each of CLIENTS an archive, and SHA256SUMS.
# They replace the packages of earlier builds.
## Packages: the archives, .deb packages and images, in dist/
dist: bin/dist $(ARCHS:%=bin/kaas-linux-%) $(ARCHS:%=bin/kaas-linux-%-bench) $(CLIENTS:%=bin/kaas-client-%) $(DIST_TEST_FILES)
	bin/dist all $(PACKAGER_FLAGS) -out '$(DIST)' $(CLIENTS:%=-client bin/kaas-client-%) \
	  $(DIST_TEST_FILES:%=-test %) $(ARCHS:%=bin/kaas-linux-%)
	@test -n '$(DIST_TEST_FILES)' || echo "make dist: the test image is left out; it needs Debian's" \
	  "bash-static and busybox-static, and this machine's architecture in ARCHS" >&2

# Only an image archive: make image IMAGE=example/kaas:test [BINARY=path/to/kaas] [IMAGE_FILE=out.tar]
# With BINARY, the image has no kaas-bench.
IMAGE_FILE ?= bin/kaas.oci.tar
## Packages: one image archive: IMAGE=example/kaas:test
image: bin/dist $(if $(BINARY),,build kaas-bench)
	bin/dist image $(PACKAGER_FLAGS) -name '$(IMAGE)' -out '$(IMAGE_FILE)' $(if $(BINARY),'$(BINARY)',-bench kaas)

# The image for Testcontainers, for this machine's architecture. It needs Debian's bash-static and busybox-static.
# The modules take the tag for a version of Confluent Platform.
TEST_IMAGE      ?= kaas-test:8.0.0
TEST_IMAGE_FILE ?= bin/kaas-test.oci.tar
## Packages: the image for Testcontainers and Compose, as an OCI archive
test-image: bin/dist bin/test-image $(if $(BINARY),,build)
	bin/dist image $(PACKAGER_FLAGS) -name '$(TEST_IMAGE)' -out '$(TEST_IMAGE_FILE)' -test bin/test-image '$(or $(BINARY),kaas)'

bin/test-image: FORCE
	mkdir -p bin && rm -rf $@ && deploy/test-image/assemble $@

bin/kaas-linux-%-bench: FORCE
	GOOS=linux GOARCH=$* $(BUILD) -o $@ ./cmd/kaas-bench

bin/kaas-linux-%: FORCE
	GOOS=linux GOARCH=$* $(BUILD) -o $@ ./cmd/kaas

# The profile is a broker's, so it is left out.
bin/kaas-client-%: FORCE
	GOOS=$(word 1,$(subst -, ,$*)) GOARCH=$(word 2,$(subst -, ,$*)) $(BUILD) -pgo=off -o $@ ./cmd/kaas

bin/dist: FORCE
	GOOS= GOARCH= $(GO) -C tools/dist build -o '$(CURDIR)/$@' .

# Installs from a git clone, the archive, the .deb and the image, and produces and consumes with each.
# The last two need root, and the .deb needs dpkg, strace and systemd-analyze. The host is not changed.
# The test image needs bash-static and busybox-static.
# The packages of the other architecture, of macOS and of Windows need KAAS_NIGHTLY=1.
## End-to-end tests: install each kind of package, then produce and consume
packages:
	$(GO) -C tools/dist test -vet=off ./...
	$(SUITE) -tags packages -timeout 20m $(PROFILED) ./e2e/packages
