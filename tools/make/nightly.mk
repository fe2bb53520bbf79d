# The searches that other targets only sample, and the variants that they skip. The Makefile
# includes this file. Each piece also runs alone; docs/dev/testing.md has their times.

NIGHTLY = nightly-unit nightly-crash nightly-race nightly-e2e nightly-cluster nightly-faults \
  nightly-loops nightly-cephfs nightly-gluster nightly-nfs nightly-kernels nightly-packages \
  nightly-compat nightly-pyroscope nightly-guard nightly-overload nightly-containers nightly-fuzz
.PHONY: nightly $(NIGHTLY)

# A piece that fails does not stop the later ones.
IN_TURN = --no-print-directory --keep-going -j1
## End-to-end tests: the long searches and variants of all suites, for hours
nightly:
	@$(MAKE) $(IN_TURN) $(NIGHTLY)

$(filter-out nightly-race nightly-loops,$(NIGHTLY)): export KAAS_NIGHTLY = 1

nightly-unit: model
	$(TEST) -count=1 -timeout 30m $(PACKAGES_AT_ONCE) $$($(GO) list ./... | grep -vx kaas/logstore)
	$(TEST) -count=1 -v -run TestStoreThatHangs ./server -hang.for=1m
	$(TEST) -count=1 -v -run TestExtremeRequests ./cmd/kaas -extreme.for=1m -extreme.seed=0

# Every crash point, and a failure of every operation. The searches over transfers between brokers
# keep the default number of outcomes, because they would take most of the night.
EXPLORE_LIMIT ?= 32
DEEP_SEARCHES = TestMetamorphic|TestCrashExplorer|TestDerivedFiles|TestExactlyOnceOverFaults
nightly-crash: power
	$(TEST) -count=1 -v -timeout 1h ./logstore -skip '$(DEEP_SEARCHES)'
	$(TEST) -count=1 -v -timeout 3h ./logstore -run '$(DEEP_SEARCHES)' \
	  -explore.limit=$(EXPLORE_LIMIT) -fault.stride=1 -derived.samples=5 -metamorphic.for=1m

# With the tests that make race skips as slow. Only make race-long has the full searches too.
nightly-race:
	$(TEST_RACE) -count=1 -timeout 30m $(PACKAGES_AT_ONCE) \
	  $$(grep -rl --include='*_test.go' 'testutil.SkipIfShort(' . | \
	    xargs grep -L '^//go:build [a-z]' | xargs dirname | sort -u)

E2E_TEST = KAAS_BIN=$(abspath kaas) $(TEST) -tags e2e -count=1 -v -timeout 1h ./e2e
nightly-e2e: export KAAS_WALKS ?= 50
nightly-e2e: build kaas-bench console object-storage
	$(E2E_TEST) -parallel 8 -run TestDeadlinesAsKafka
	$(E2E_TEST) -skip TestDeadlinesAsKafka -cleaner.steps=400
	$(E2E_TEST) -run TestColdReadsStallNoLoop -cold.backlog=1000000000 -cold.memory=200000000

nightly-cluster: kubernetes kubernetes-admin move-in pods
	bin="$$(e2e/kubernetes/build)" && KUBERNETES_BIN="$$bin" KAAS_E2E_TARGET=cluster $(E2E_TEST) \
	  -run '^TestStreams(WordCountOverKills|TopicsNeedTheClientsRights)$$/^streams$$'

nightly-faults: bin/kaas-nofence bench-base faults

# The short forms of the unit tests and of the fault harness with 16 event loops, which GOMAXPROCS=18
# gives a broker on any machine. Compilers and parallel tests still follow the real number of CPUs.
LOOPS_PARTS = loops-unit loops-race loops-faults loops-faults-race
LOOPS_PACKAGES ?= ./...
.PHONY: $(LOOPS_PARTS)
nightly-loops:
	@$(MAKE) $(IN_TURN) $(LOOPS_PARTS)

$(LOOPS_PARTS): export GOMAXPROCS = 18
$(LOOPS_PARTS): export GOFLAGS += -p=$(shell nproc) -parallel=$(shell nproc)

loops-unit:
	$(TEST) -count=1 $(PACKAGES_AT_ONCE) $(LOOPS_PACKAGES)

loops-race:
	$(TEST_RACE) -short -count=1 $(PACKAGES_AT_ONCE) $(LOOPS_PACKAGES)

loops-faults:
	$(MAKE) --no-print-directory faults FAULTS_NAME=loops
	grep -rq '"eventLoops":16,' bin/loops-logs

loops-faults-race:
	CGO_ENABLED=1 $(GO) build $(RACE_FLAGS) -o bin/kaas-race ./cmd/kaas
	$(MAKE) --no-print-directory faults FAULTS_NAME=loops-race BINARY=bin/kaas-race RUN=TestFaults
	grep -rq '"eventLoops":16,' bin/loops-race-logs

nightly-cephfs: FAULTS_NAME = cephfs
nightly-cephfs: cephfs

nightly-gluster:
	$(MAKE) --no-print-directory gluster FAULTS_WRITE_BEHIND=off FAULTS_NAME=gluster
	$(MAKE) --no-print-directory gluster FAULTS_WRITE_BEHIND=on FAULTS_NAME=gluster-write-behind

nightly-nfs:
	$(MAKE) --no-print-directory faults-nfs RUN=TestDeadNode FAULTS_NAME=nfs
	$(MAKE) --no-print-directory faults-nfs RUN=TestVolumeOperations FAULTS_NAME=nfs-operations

nightly-kernels: kernels

nightly-overload: overload

nightly-packages: packages

nightly-containers: containers

nightly-compat: compat

nightly-pyroscope: pyroscope

nightly-guard:
	$(TEST) -tags guardtest -count=1 -v -timeout 30m -run TestGuardCatches ./bench
	$(MAKE) --no-print-directory bench-check ONLY=time/cloud

nightly-fuzz: FUZZ_TIME = 20m
nightly-fuzz: fuzz
