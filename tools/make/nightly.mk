# make nightly, and the targets that only its groups use. .ci/groups.txt lists the groups.

.PHONY: nightly nightly-due long-unit long-crash long-e2e long-walks long-streams guard-catches

## Nightly: all groups, for hours; make nightly-GROUP runs one of .ci/groups.txt
nightly:
	@.ci/nightly

nightly-%: FORCE
	@.ci/nightly '$*'

## Nightly: the groups whose folders have changed: SINCE=COMMIT
nightly-due: export NIGHTLY_SINCE := $(value SINCE)
nightly-due:
	@.ci/nightly --since "$$NIGHTLY_SINCE"

# long-crash runs the root of the log store.
long-unit:
	$(TEST) -count=1 -v -timeout 30m $(PACKAGES_AT_ONCE) $$($(GO) list ./... | grep -vx kaas/logstore)
	$(SUITE) -run TestStoreThatHangs $(PROFILED) ./server -hang.for=1m
	$(SUITE) -run TestExtremeRequests $(PROFILED) ./cmd/kaas -extreme.for=1m -extreme.seed=0

# Every crash point, and a failure of every operation. The searches over transfers between brokers
# keep the default number of outcomes, because they would take most of the night.
EXPLORE_LIMIT ?= 32
DEEP_SEARCHES = TestMetamorphic|TestCrashExplorer|TestDerivedFiles|TestExactlyOnceOverFaults
long-crash:
	$(SUITE) -timeout 1h $(PROFILED) ./logstore -skip '$(DEEP_SEARCHES)'
	$(SUITE) -timeout 3h $(PROFILED) ./logstore -run '$(DEEP_SEARCHES)' \
	  -explore.limit=$(EXPLORE_LIMIT) -fault.stride=1 -derived.samples=5 -metamorphic.for=1m

E2E_TEST = KAAS_BIN=$(abspath kaas) $(SUITE) -tags e2e -timeout 1h $(PROFILED)
RANDOM_WALKS = ^TestRandom
long-e2e: build kaas-bench
	$(E2E_TEST) ./e2e -parallel 8 -run TestDeadlinesAsKafka
	$(E2E_TEST) ./e2e -skip 'TestDeadlinesAsKafka|$(RANDOM_WALKS)' -cleaner.steps=400
	$(E2E_TEST) ./e2e -run TestColdReadsStallNoLoop -cold.backlog=1000000000 -cold.memory=200000000
	$(E2E_TEST) $(filter-out ./e2e,$(call packages_with_tag,e2e))

long-walks: export KAAS_WALKS ?= 50
long-walks: build
	$(E2E_TEST) ./e2e -run '$(RANDOM_WALKS)'

long-streams: build
	bin="$$(e2e/kubernetes/build)" && KUBERNETES_BIN="$$bin" KAAS_E2E_TARGET=cluster $(E2E_TEST) ./e2e \
	  -run '^TestStreams(WordCountOverKills|TopicsNeedTheClientsRights)$$/^streams$$'

guard-catches:
	$(SUITE) -tags guard -timeout 30m -run TestGuardCatches $(PROFILED) ./bench

# The short forms of the data path's unit tests and of the fault harness with 16 event loops, which
# GOMAXPROCS=18 gives a broker on any machine. Compilers and parallel tests still follow the real
# number of CPUs.
LOOPS_PARTS = loops-unit loops-race loops-faults loops-faults-race
LOOPS_PACKAGES ?= ./netio/... ./broker/... ./logstore/... ./server/... ./kaastest
.PHONY: $(LOOPS_PARTS)
$(LOOPS_PARTS): export GOMAXPROCS = 18
$(LOOPS_PARTS): export GOFLAGS += -p=$(shell nproc) -parallel=$(shell nproc)

loops-unit:
	$(TEST) -count=1 -v $(PACKAGES_AT_ONCE) $(PROFILED) $(LOOPS_PACKAGES)

loops-race:
	$(TEST_RACE) -short -count=1 -v $(PACKAGES_AT_ONCE) $(LOOPS_PACKAGES)

loops-faults:
	$(MAKE) --no-print-directory faults FAULTS_NAME=loops
	grep -rq '"eventLoops":16,' bin/loops-logs

loops-faults-race:
	CGO_ENABLED=1 $(GO) build $(RACE_FLAGS) -o bin/kaas-race ./cmd/kaas
	$(MAKE) --no-print-directory faults FAULTS_NAME=loops-race BINARY=bin/kaas-race RUN=TestFaults
	grep -rq '"eventLoops":16,' bin/loops-race-logs
