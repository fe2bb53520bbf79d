# A machine needs Go, git and make for run, build, test and lint. What the
# other targets need stands beside them; .ci/run installs all of it.

GO      ?= go
VERSION := $(shell git describe --tags --always --dirty 2>/dev/null || echo unknown)
PGO     := $(if $(wildcard profiles/default.pgo),$(abspath profiles/default.pgo),off)
# With fewer collections the compiler needs a quarter less CPU, and at most about 1 GiB for a package.
COMPILE := CGO_ENABLED=0 GOGC=400 GOMEMLIMIT=1GiB $(GO) build
BUILD   := $(COMPILE) -trimpath -pgo=$(PGO) -ldflags '-s -w -X main.version=$(VERSION)'

# Only make lint runs vet. No test may ask a cloud's metadata address for credentials.
TEST := env AWS_EC2_METADATA_DISABLED=true $(GO) test -vet=off
# With the assertions of the invariants build, too. By default each package would sleep for a second at its end.
TEST_RACE := CGO_ENABLED=1 GORACE=atexit_sleep_ms=50 $(TEST) -race -tags invariants
# The race detector links against the C library.
CC_FOUND := $(shell command -v gcc || command -v clang)

.PHONY: build run test race without-race race-long lint generate e2e conformance compat compat-release kubernetes kubernetes-admin pyroscope bench profile bench-compare bench-table bench-docs bench-check bench-baseline fuzz-short nightly clean FORCE

build: kaas

# The Go tool knows what has changed, so it is always asked.
kaas: FORCE
	$(BUILD) -o kaas ./cmd/kaas
FORCE:

# A durable broker on :9092 with its data in ./kaas-data.
run: build
	./kaas broker

# Tests also wait, so more packages run at once than there are cores.
PACKAGES_AT_ONCE = -p $(shell echo $$(($$(nproc) + 2)))

# Each test once: under the race detector, or without it if it is too slow there. TESTFLAGS=-v shows each test.
test:
ifeq ($(CC_FOUND),)
	$(TEST) $(PACKAGES_AT_ONCE) $(TESTFLAGS) ./...
	@echo "no C compiler (gcc or clang): the race detector cannot run here; everything else has"
else
	@$(MAKE) --no-print-directory --keep-going race without-race
endif

race:
	$(TEST_RACE) -short $(PACKAGES_AT_ONCE) $(TESTFLAGS) ./...

without-race:
	tools/without-race $(TEST) $(PACKAGES_AT_ONCE) $(TESTFLAGS)

race-long:
	KAAS_NIGHTLY=1 $(TEST_RACE) -timeout 2h $(TESTFLAGS) ./...

# The tags that only add test files, so that one pass of a linter sees them all.
TEST_TAGS = e2e,conformance,compat,packages,kubernetes,pods,faults,pyroscope,objectstorage

# Not every system call of amd64 exists on arm64. Packages that link client-go are left to make dist, which make nightly runs.
SYSCALL_PACKAGES = $$($(GO) list -f '{{.Name}} {{.ImportPath}} {{.Imports}}|{{.Deps}}' ./... | \
  awk -F '|' '!/^main / && $$1 ~ /syscall|x\/sys\/unix/ && $$2 !~ /k8s.io\/client-go/' | cut -d ' ' -f 2)

# The analyzers spend much of their time in the garbage collector.
lint gosec: export GOGC = 400
lint gosec: export GOMEMLIMIT = 4GiB

# gofmt, a tidy go.mod, vet, staticcheck, checklocks; versions are pinned in tools/go.mod.
lint: bin/staticcheck bin/checklocks
	@unformatted="$$(gofmt -l . )"; test -z "$$unformatted" || { echo "not gofmt'd:"; echo "$$unformatted"; exit 1; }
	$(GO) mod tidy -diff
	$(GO) vet -tags $(TEST_TAGS),guardtest ./...
	$(GO) -C tools/dist mod tidy -diff
	$(GO) -C tools/dist vet ./...
	GOOS=linux GOARCH=arm64 $(BUILD) $(SYSCALL_PACKAGES)
	bin/staticcheck -tags $(TEST_TAGS) ./...
	cd tools/dist && ../../bin/staticcheck ./...
	# Annotated locks only: checklocks also guesses, from how often a lock is held.
	$(GO) vet -vettool=$(abspath bin/checklocks) -inferred=false ./...

bin/staticcheck bin/checklocks &: tools/go.mod tools/go.sum
	$(GO) -C tools build -o $(abspath bin)/ honnef.co/go/tools/cmd/staticcheck gvisor.dev/gvisor/tools/checklocks/cmd/checklocks
	@touch bin/staticcheck bin/checklocks

# Writes docs/reference and deploy/crds from the code; a test says when to.
generate:
	KAAS_GENERATE=1 $(TEST) -count=1 -run TestGenerated ./internal/testkit/docs ./cmd/kaas

# The built binary, driven by kcat, Apache Kafka's tools, clients and Streams (Java and Maven) and franz-go.
e2e: build
	KAAS_BIN=$(abspath kaas) $(TEST) -tags e2e -count=1 -v -timeout 20m ./e2e/...

# Apache Kafka's Java protocol classes and admin client against the built binary, the latter also against Apache Kafka.
conformance: build
	KAAS_BIN=$(abspath kaas) $(TEST) -tags conformance -count=1 -v -timeout 20m ./e2e/...

# The two promises: the interface of the released commits stays, and their data opens. Needs the git history.
compat: build bin/apidiff
	KAAS_BIN=$(abspath kaas) APIDIFF_BIN=$(abspath bin/apidiff) $(TEST) -tags compat -count=1 -v ./internal/testkit/compat

# Adds a released commit to those that make compat checks: make compat-release COMMIT=f4f0cdf
compat-release:
	@test -n '$(COMMIT)' || { echo "usage: make compat-release COMMIT=<hash>"; exit 2; }
	bin="$$(e2e/kubernetes/build)" && KUBERNETES_BIN="$$bin" $(TEST) -tags compat,kubernetes -count=1 -run TestWriteReleased ./internal/testkit/compat -release '$(COMMIT)'

bin/apidiff: tools/apidiff/go.mod tools/apidiff/go.sum
	$(GO) -C tools/apidiff build -o $(abspath $@) golang.org/x/exp/cmd/apidiff
	@touch $@

# The store, the operator, the chart and cluster mode with its faults, against a real API server; e2e/kubernetes/build
# gets it. The fault tests mostly wait, so more of them run at once than there are cores.
KUBERNETES_PACKAGES = $(shell grep -rlE '^//go:build kubernetes' --include='*_test.go' . | xargs -n 1 dirname | sort -u)
kubernetes: build
	bin="$$(e2e/kubernetes/build)" && KUBERNETES_BIN="$$bin" KAAS_BIN=$(abspath kaas) $(TEST) -tags kubernetes -count=1 -v -p 1 -parallel 6 -timeout 20m $(KUBERNETES_PACKAGES)

# The tests of Kafka's admin tools and admin client again, with broker and operator in cluster mode.
kubernetes-admin: build
	bin="$$(e2e/kubernetes/build)" && KUBERNETES_BIN="$$bin" KAAS_BIN=$(abspath kaas) KAAS_E2E_TARGET=cluster $(TEST) -tags e2e,conformance -count=1 -v -timeout 20m \
	  -run '^Test(AdminTools|AdminToolOptions|UserTools|AuditedLifeOfAUser|AdminClientAnswersAsKafka|Conformance|UserInterfaceTraffic)$$|^TestAnswersAsKafka$$/^(admin|configs_and_quotas)$$' ./e2e

# The built binary pushes its profiles to a real Pyroscope server. The first time
# on a machine that is built for about 3 minutes, see e2e/pyroscope/build.
pyroscope: build
	bin="$$(e2e/pyroscope/build)" && PYROSCOPE_BIN="$$bin/pyroscope" KAAS_BIN=$(abspath kaas) $(TEST) -tags pyroscope -count=1 -v -timeout 10m ./e2e/pyroscope

# kaas bench runs this program for all its commands except load and frames.
kaas-bench: FORCE
	$(BUILD) -o $@ ./cmd/kaas-bench
bench bench-compare bench-table bench-docs bench-check bench-baseline profile compat e2e: kaas-bench

# The headline table: kaas beside Apache Kafka (Java and Maven, else without it), both with their defaults. It takes
# about 15 minutes, alone. ROWS=produce-4,tail measures only these scenarios, and ROWS=all about 30 minutes of others;
# ./kaas bench --list names them. Ctrl-C keeps the finished rows. A run in pieces is one table with make bench-table.
# Only the pgo scenario needs kaas-without-profile. ROWS holds regular expressions, so kaas bench resolves it.
bench: build
	@if ./kaas bench --list --rows '$(or $(ROWS),headline)' $(BENCHFLAGS) 2>/dev/null | grep -q '^pgo '; then $(MAKE) --no-print-directory bin/kaas-without-profile; fi
	./kaas bench --rows '$(ROWS)' $(BENCHFLAGS)

bin/kaas-without-profile: FORCE
	$(COMPILE) -trimpath -pgo=off -ldflags '-s -w -X main.version=$(VERSION)' -o $@ ./cmd/kaas

# Side by side with Apache Kafka (Java and Maven), or with the broker at RIVAL=host:port: about 18 minutes, alone.
# ROWS='storm;latency' compares only these; ./kaas bench compare --list names all.
RIVAL ?= kafka
bench-compare: build
	./kaas bench compare --rival $(RIVAL) --rows '$(ROWS)' $(BENCHFLAGS)

# The newest row of each target, of whichever run; BENCHFLAGS='--commit 190826d --all'
# INTO=FILE also writes the table between that file's verdicts markers.
bench-table: build
	./kaas bench table --into '$(INTO)' $(BENCHFLAGS)

# Writes the tables of the README and the docs, and the plot, from bench/results.
bench-docs: build
	./kaas bench table --into README.md,docs/benchmarks.md --plot docs/images/headline.svg $(BENCHFLAGS)

# A new profile for the build, from the loads of the headline and two unsynced ones, against kaas alone.
profile: build
	./kaas bench profile --out profiles/default.pgo

# The regression guard. strace and valgrind count.
bench-check: build bin/kaas-valgrind
	./kaas bench check

# New baselines: make bench-baseline REASON='why the rows may move' [ONLY=gates]
# The binary is linked again: straight from the linker its RSS is highest, and bench-check meets it like that.
bench-baseline: bin/kaas-valgrind
	rm -f kaas
	$(MAKE) --no-print-directory build
	./kaas bench baseline --reason '$(REASON)' --only '$(ONLY)'

bin/kaas-valgrind: FORCE
	$(COMPILE) -trimpath -pgo=$(PGO) -tags valgrind -o $@ ./cmd/kaas

# Each fuzz target for a few seconds; FUZZTIME=10m for a night.
FUZZTIME ?= 5s
fuzz-short:
	@set -e; for package in $$($(GO) list ./...); do \
	  for target in $$($(TEST) -list '^Fuzz' $$package | grep '^Fuzz' || true); do \
	    echo "$$package $$target"; $(TEST) -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) $$package; \
	  done; done

# For a night: the searches that other targets only sample, longer random runs, the arm64 packages,
# and the test that the regression guard catches a copy, an allocation and a system call more.
nightly: export KAAS_NIGHTLY = 1
nightly: build kaas-bench race-long model packages
	$(TEST) -count=1 -timeout 1h ./...
	$(TEST) -tags guardtest -count=1 -v -timeout 20m -run TestGuardCatches ./bench
	$(TEST) -count=1 -timeout 3h -v -run 'TestMetamorphic|TestCompactionAgainstModel|TestCrashExplorer|TestDerivedFiles|TestExactlyOnceOverFaults' ./logstore -metamorphic.for=10m -explore.limit=5000 -derived.samples=40 -fault.stride=1
	$(TEST) -count=1 -v -timeout 10m -run 'TestStoreThatHangs' ./internal/server -hang.for=1m
	$(TEST) -count=1 -v -timeout 30m -run TestExtremeRequests ./cmd/kaas -extreme.for=10m -extreme.seed=0
	KAAS_SEED=random $(TEST) -count=4 -timeout 1h -run 'TestConsumerSimulation|TestSimulation$$' ./group ./broker/coordinators
	KAAS_BIN=$(abspath kaas) $(TEST) -tags e2e -count=20 -timeout 2h ./e2e -run TestLogAsKafkas -cleaner.steps=400
	KAAS_BIN=$(abspath kaas) $(TEST) -tags e2e -count=1 -parallel 8 -timeout 10m -v ./e2e -run TestDeadlinesAsKafka
	KAAS_BIN=$(abspath kaas) $(TEST) -tags e2e -count=1 -timeout 2h -v ./e2e -skip TestDeadlinesAsKafka
	$(MAKE) --no-print-directory --keep-going -j1 console object-storage kubernetes kubernetes-admin faults pods
	bin="$$(e2e/kubernetes/build)" && KUBERNETES_BIN="$$bin" KAAS_BIN=$(abspath kaas) KAAS_E2E_TARGET=cluster $(TEST) -tags e2e -count=1 -v -timeout 20m ./e2e \
	  -run '^TestStreams(WordCountOverKills|TopicsNeedTheClientsRights)$$/^streams$$'
	KAAS_BIN=$(abspath kaas) $(TEST) -tags e2e -count=1 -v ./e2e -run TestColdReadsStallNoLoop -cold.backlog=1000000000 -cold.memory=200000000 # root, perf

clean:
	rm -rf kaas kaas-bench bin dist

include deploy/packages.mk deploy/pods.mk deploy/movein.mk deploy/gosec.mk deploy/model.mk deploy/faults.mk deploy/sshfs.mk deploy/console.mk deploy/objectstorage.mk
