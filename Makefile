# make help lists the targets. A machine needs Go, git and make for run, build, test and check.
# What the other targets need stands beside them; .ci/run and make nightly install it.

GO      ?= go
VERSION := $(shell git describe --tags --always --dirty 2>/dev/null || echo unknown)
PGO     := $(if $(wildcard profiles/default.pgo),$(abspath profiles/default.pgo),off)
BUILD   := $(GO) build -pgo='$(PGO)' -ldflags '-s -w -X main.version=$(VERSION)'

# The flags of every go command below make, also of those that tests and linters start. Builds,
# tests and linters thus share one compilation, and the tests run the code as it is shipped.
#   -trimpath   lets all checkouts share the build cache.
#   -gcflags    omits the debugger's tables, which the linker drops from kaas and from tests.
#   -toolexec   makes the compiler collect garbage less often. GOGC itself would reach the tests.
# The user's flags come last and win.
CACHE_FLAGS := -trimpath -gcflags=all=-dwarf=false '-toolexec=env GOGC=400 GOMEMLIMIT=1GiB'
PGO_FLAG    := '-pgo=$(PGO)'
USER_FLAGS  := $(subst $(PGO_FLAG),,$(subst $(CACHE_FLAGS),,$(shell $(GO) env GOFLAGS 2>/dev/null)))
export GOFLAGS := $(strip $(CACHE_FLAGS) $(PGO_FLAG) $(USER_FLAGS))
export CGO_ENABLED := 0

# Only make lint runs vet. No test may ask a cloud's metadata address for credentials.
TEST := env AWS_EC2_METADATA_DISABLED=true $(GO) test -vet=off
# A suite runs its packages in turn, and shows their output at once. Name PROFILED before them, or
# all that they import is compiled again; that package says why.
SUITE    := $(TEST) -count=1 -v -p 1
PROFILED := ./internal/testkit/profiled
# With the assertions of the invariants build, too. By default each package would sleep for a second at its end.
RACE_FLAGS := -race -pgo=off -tags invariants
TEST_RACE := CGO_ENABLED=1 GORACE=atexit_sleep_ms=50 $(TEST) $(RACE_FLAGS)

.PHONY: build run check check-long repository workflows stress bench-base test test-long test-slow race race-long lint checklocks generate e2e overload power kernels conformance compat compat-release kubernetes kubernetes-admin pyroscope bench profile bench-compare bench-table bench-docs bench-check bench-baseline clean FORCE

## Build: ./kaas, with profile-guided optimization; the default target
build: kaas

# The Go tool knows what has changed, so it is always asked.
kaas: FORCE
	$(BUILD) -o kaas ./cmd/kaas
FORCE:

## Build: a durable broker on localhost:9092 with its data in ./kaas-data
run: build
	./kaas broker

# A line "## Group: text" directly above a target puts it on the list.
.PHONY: help
help:
	@awk -f tools/make/help.awk $(MAKEFILE_LIST)

# Lets a plain go command use what make has compiled:
#   export GOFLAGS="$(make -s goflags)" CGO_ENABLED=0
.PHONY: goflags
## Build: print the GOFLAGS with which a plain go command uses what make has compiled
goflags:
	@echo "$$GOFLAGS"

# Tests also wait, so more packages run at once than there are cores.
PACKAGES_AT_ONCE = -p $(shell echo $$(($$(nproc) + 2)))

# A target with CHOSEN_TESTS takes RUN=PATTERN and SKIP=PATTERN, and one with UNIT_TESTS also
# PKG='./broker ./netio'. Make must not expand a dollar sign in a pattern.
CHOSEN_TESTS = $(if $(value RUN),-run '$(value RUN)') $(if $(value SKIP),-skip '$(value SKIP)') $(TESTFLAGS)
# The slowest packages start first, so that none runs alone at the end.
UNIT_TESTS   = $(PACKAGES_AT_ONCE) $(CHOSEN_TESTS) $(or $(PKG),./server ./mirror ./...)

# $(call packages_with_tag,TAG) lists the packages that have a test with this build tag.
packages_with_tag = $(shell grep -rlE '^//go:build $(1)\b' --include='*_test.go' . | xargs -n 1 dirname | sort -u)

## Unit tests: all but the slow ones; TESTFLAGS=-v shows each
test:
	$(TEST) -short $(UNIT_TESTS)

## Unit tests: all of them; with KAAS_NIGHTLY=1 at full size
test-long:
	$(TEST) -timeout 2h $(UNIT_TESTS)

# The names are taken from the source, because go test cannot select what -short skips.
# make repository runs the tests of internal/testkit/lint.
SLOW_FILES = $(shell grep -rlw --include='*_test.go' --exclude-dir=lint SkipIfShort .)
SLOW_TESTS = $(shell awk '/^func / { name = $$2 } /SkipIfShort/ { print name }' $(SLOW_FILES) | \
  grep -oE '^Test\w+' | sort -u | paste -sd '|')
## Unit tests: only the slow ones
test-slow:
	$(TEST) $(PACKAGES_AT_ONCE) $(TESTFLAGS) -run '^($(SLOW_TESTS))$$' $(PROFILED) $(sort $(dir $(SLOW_FILES)))

# Needs a C compiler.
## Unit tests: all but the slow ones, under the race detector
race:
	$(TEST_RACE) -short $(UNIT_TESTS)

## Unit tests: all of them under the race detector; with KAAS_NIGHTLY=1 at full size
race-long:
	$(TEST_RACE) -timeout 2h $(UNIT_TESTS)

# A test 20 times under CPU load: make stress PKG=./broker RUN=TestVisibleMeansDurable
# With TAGS=e2e the test gets the built binary.
COUNT ?= 20
## Unit tests: one test 20 times under CPU load: PKG=./broker RUN=TestName
stress: export STRESS_RUN := $(value RUN)
stress: $(if $(TAGS),build kaas-bench)
	@$(if $(TAGS),KAAS_BIN=$(abspath kaas)) tools/stress '$(PKG)' "$$STRESS_RUN" '$(COUNT)' \
	  $(TEST) -tags '$(TAGS)' $(TESTFLAGS)

.PHONY: shared-writes
## Unit tests: count the locks and atomic variables that all event loops write
shared-writes:
	internal/testkit/sharedwrites/run $(TEST) -v $(TESTFLAGS)

# What CI checks without running a broker, the quickest first.
## Checks: help, workflows, scripts, repository, typecheck and lint
check: help workflows scripts repository typecheck lint

## Checks: the slower analyses checklocks, deadcode and gosec
check-long: checklocks deadcode gosec

.PHONY: scripts
## Checks: shellcheck on the scripts of CI, of the test image and of shared-writes
scripts:
	shellcheck --source-path=SCRIPTDIR deploy/test-image/assemble deploy/test-image/scripts/*
	shellcheck internal/testkit/sharedwrites/run .ci/run .ci/nightly .ci/install .ci/cases .ci/*.sh

GENERATED = -count=1 -run TestGenerated $(PROFILED) ./internal/testkit/docs ./cmd/kaas
## Checks: the rules of the repository, and whether generated files are current
repository:
	$(TEST) -count=1 $(PROFILED) ./internal/testkit/lint
	$(TEST) $(GENERATED)

## Checks: actionlint on the GitHub workflows
workflows: bin/actionlint
	bin/actionlint .github/workflows/*.yml

bin/actionlint: tools/actionlint/go.mod tools/actionlint/go.sum
	$(GO) -C tools/actionlint build -o $(abspath $@) github.com/rhysd/actionlint/cmd/actionlint
	@touch $@

# The tags that only add test files, so that one pass of a linter sees them all.
TEST_TAGS = e2e,conformance,compat,packages,kubernetes,pods,containers,faults,pyroscope,objectstorage,power,kernels,overload,sharedwrites,guard

# The other systems of make dist, which lack some system calls of Linux on amd64.
.PHONY: typecheck
## Checks: the types for Linux on arm64, macOS and Windows
typecheck: bin/typecheck
	GOOS=linux GOARCH=arm64 bin/typecheck ./...
	GOOS=darwin GOARCH=arm64 bin/typecheck ./cmd/kaas
	GOOS=windows GOARCH=amd64 bin/typecheck ./cmd/kaas

bin/typecheck: tools/go.mod tools/go.sum $(wildcard tools/internal/typecheck/*.go)
	$(GO) -C tools build -o $(abspath $@) ./internal/typecheck
	@touch $@

# The analyzers spend much of their time in the garbage collector.
lint checklocks gosec: export GOGC = 400
lint checklocks gosec: export GOMEMLIMIT = 4GiB

# ST1005: error texts that go to clients are Kafka's, which begin with capitals. This is a flag because
# staticcheck ignores its configuration file in a checkout below the user's cache directory.
# It has the packages compiled with -pgo=off, a second time, unless its -matrix names the profile.
staticcheck = echo 'linux: "-pgo=$(PGO)" -tags=$(1)' | $(abspath bin/staticcheck) -matrix -checks inherit,-ST1005

# The versions of the linters are pinned in tools/go.mod.
## Checks: gofmt, go mod tidy, vet and staticcheck
lint: bin/staticcheck
	@unformatted="$$(gofmt -l . )"; test -z "$$unformatted" || { echo "not gofmt'd:"; echo "$$unformatted"; exit 1; }
	$(GO) mod tidy -diff
	$(GO) vet -tags $(TEST_TAGS) ./...
	$(GO) vet -tags guardtest ./server
	$(GO) -C tools/dist mod tidy -diff
	$(GO) -C tools/dist vet ./...
	$(GO) -C tools vet ./...
	$(call staticcheck,$(TEST_TAGS)) ./...
	$(call staticcheck,guardtest) -tests=false ./server
	cd tools/dist && $(call staticcheck,) ./...
	cd tools && $(call staticcheck,) ./...

bin/staticcheck: tools/go.mod tools/go.sum
	$(GO) -C tools build -o $(abspath $@) honnef.co/go/tools/cmd/staticcheck
	@touch $@

# Annotated locks only: checklocks also guesses, from how often a lock is held.
## Checks: that each field with +checklocks is used under its lock
checklocks: bin/checklocks
	$(GO) vet -vettool=$(abspath bin/checklocks) -inferred=false ./...

bin/checklocks: tools/go.mod tools/go.sum
	$(GO) -C tools build -o $(abspath $@) gvisor.dev/gvisor/tools/checklocks/cmd/checklocks
	@touch $@

## Build: docs/reference and deploy/crds, from the code
generate:
	KAAS_GENERATE=1 $(TEST) $(GENERATED)

# The built binary, driven by kcat, Apache Kafka's tools, clients and Streams (Java and Maven) and franz-go.
## End-to-end tests: the binary against real clients and against Apache Kafka
e2e: build
	KAAS_BIN=$(abspath kaas) $(SUITE) -tags $(or $(TAGS),e2e) -timeout 20m $(CHOSEN_TESTS) \
	  $(PROFILED) $(or $(PKG),$(call packages_with_tag,e2e))

# All loads at once against the built binary in a memory cgroup. Needs root and amd64.
## End-to-end tests: all loads at once under a memory limit
overload: build
	KAAS_BIN=$(abspath kaas) $(SUITE) -tags overload -timeout 30m $(CHOSEN_TESTS) $(PROFILED) ./e2e/overload

# Power failures below the built binary, on ext4 and XFS. Needs root, /dev/fuse, loop devices and xfsprogs.
## End-to-end tests: power failures on ext4 and XFS
power: build
	KAAS_BIN=$(abspath kaas) $(SUITE) -tags power -timeout 20m $(PROFILED) ./e2e/power

# Failed writes and power failures below Debian's kernels, in QEMU. It runs one case, and make nightly all.
# Needs Debian 12 on amd64, root, /dev/fuse, qemu-system-x86, busybox-static, kmod, xz-utils and xfsprogs.
## End-to-end tests: a failed write under Debian's kernel, in QEMU
kernels: build
	KAAS_BIN=$(abspath kaas) $(SUITE) -tags power,kernels -timeout 1h -run '^TestKernel' $(CHOSEN_TESTS) \
	  $(PROFILED) ./e2e/power

# Apache Kafka's Java protocol classes and admin client against the built binary, the latter also against Apache Kafka.
## End-to-end tests: Kafka's Java protocol classes and admin client
conformance: build
	KAAS_BIN=$(abspath kaas) $(SUITE) -tags conformance -timeout 20m $(PROFILED) ./e2e

# The two promises: the interface of the released commits stays, and their data opens.
# With KAAS_NIGHTLY=1 some tests run the binaries of releases, which they build from the git history.
RELEASED_BIN = $(if $(KAAS_NIGHTLY),bench-base)
COMPAT_TEST  = KAAS_BIN=$(abspath kaas) KAAS_RELEASED_BIN=$(abspath bin/base/kaas) $(SUITE) -timeout 1h
## End-to-end tests: the interface and the data of earlier releases
compat: build $(RELEASED_BIN)
	$(COMPAT_TEST) -tags compat -parallel 6 $(CHOSEN_TESTS) $(PROFILED) ./internal/testkit/compat

# Adds a released commit to those that make compat checks: make compat-release COMMIT=f4f0cdf
compat-release:
	@test -n '$(COMMIT)' || { echo "usage: make compat-release COMMIT=<hash>"; exit 2; }
	bin="$$(e2e/kubernetes/build)" && KUBERNETES_BIN="$$bin" $(SUITE) -tags compat,kubernetes -run TestWriteReleased $(PROFILED) ./internal/testkit/compat -release '$(COMMIT)'

# The store, the operator, the chart and cluster mode with its faults, against a real API server; e2e/kubernetes/build
# gets it. The fault tests mostly wait, so more of them run at once than there are cores.
## Cluster mode tests: the store, the operator and brokers against a real API server
kubernetes: build
	bin="$$(e2e/kubernetes/build)" && KUBERNETES_BIN="$$bin" KAAS_BIN=$(abspath kaas) $(SUITE) -tags kubernetes -parallel 6 -timeout 20m \
	  $(CHOSEN_TESTS) $(PROFILED) $(or $(PKG),$(call packages_with_tag,kubernetes))

# The tests of Kafka's admin tools and admin client again, with broker and operator in cluster mode.
## Cluster mode tests: the admin tests of e2e and conformance again
kubernetes-admin: build
	bin="$$(e2e/kubernetes/build)" && KUBERNETES_BIN="$$bin" KAAS_BIN=$(abspath kaas) KAAS_E2E_TARGET=cluster $(SUITE) -tags e2e,conformance -timeout 20m \
	  -run '^Test(AdminTools|AdminToolOptions|UserTools|AuditedLifeOfAUser|AdminClientAnswersAsKafka|Conformance|UserInterfaceTraffic|PipelinedAsOneByOne|SlowOperatorKeepsTheOrder)$$|^TestAnswersAsKafka$$/^(admin|configs_and_quotas)$$' $(PROFILED) ./e2e

# The built binary pushes its profiles to a real Pyroscope server. The first time
# on a machine that is built for about 3 minutes, see e2e/pyroscope/build.
## End-to-end tests: profiles pushed to a real Pyroscope server
pyroscope: build
	bin="$$(e2e/pyroscope/build)" && PYROSCOPE_BIN="$$bin/pyroscope" KAAS_BIN=$(abspath kaas) $(SUITE) -tags pyroscope -timeout 10m $(PROFILED) ./e2e/pyroscope

# kaas bench runs this program for all its commands except load and frames.
kaas-bench: FORCE
	$(BUILD) -o $@ ./cmd/kaas-bench
bench bench-compare bench-table bench-docs bench-check bench-baseline profile compat e2e: kaas-bench

# The headline table: kaas beside Apache Kafka (Java and Maven, else without it), both with their defaults. It takes
# about 15 minutes, alone. ROWS=produce-4,tail measures only these scenarios, ROWS=jobs the everyday jobs, and ROWS=all others;
# ./kaas bench --list names them. Ctrl-C keeps the finished rows. A run in pieces is one table with make bench-table.
# Only the pgo scenario needs kaas-without-profile. ROWS holds regular expressions, so kaas bench resolves it.
# The targets of own-takeover and cloud-recovery are set against one release.
## Performance: the headline table, beside Apache Kafka; ROWS= selects scenarios
bench: build
	@if ./kaas bench --list --rows '$(or $(ROWS),headline)' $(BENCHFLAGS) 2>/dev/null | grep -q '^pgo '; then $(MAKE) --no-print-directory bin/kaas-without-profile; fi
	@if ./kaas bench --list --rows '$(or $(ROWS),headline)' $(BENCHFLAGS) 2>/dev/null | grep -qE '^(own-takeover|cloud-recovery) '; then $(MAKE) --no-print-directory bench-base BASE='$(or $(BASE),e7d57c8c)'; fi
	./kaas bench --rows '$(ROWS)' $(BENCHFLAGS)

bin/kaas-without-profile: FORCE
	$(BUILD) -pgo=off -o $@ ./cmd/kaas

# Side by side with Apache Kafka (Java and Maven), or with the broker at RIVAL=host:port: about 18 minutes, alone.
# ROWS='storm;latency' compares only these; ./kaas bench compare --list names all.
RIVAL ?= kafka
## Performance: side by side with Apache Kafka, or with RIVAL=host:port
bench-compare: build
	./kaas bench compare --rival $(RIVAL) --rows '$(ROWS)' $(BENCHFLAGS)

# The newest results of each scenario, and the targets; BENCHFLAGS='--commit 1a3152d --all'
# INTO=FILE also writes the table between that file's verdicts markers.
## Performance: the newest results of each scenario, beside their targets
bench-table: build
	./kaas bench table --into '$(INTO)' $(BENCHFLAGS)

## Performance: the tables and the plot of the docs, from the results of make bench ROWS=page
bench-docs: build
	./kaas bench table --into README.md,docs/benchmarks.md,docs/reference/benchmarks.md --plot docs/images/headline.svg $(BENCHFLAGS)

# A new profile for the build, from the loads of the headline and four others, against kaas alone.
## Performance: a new profile for the optimized build
profile: build
	./kaas bench profile --out profiles/default.pgo

# The regression guard: the working tree in turn with the commit BASE, by default the last release.
# It needs strace and valgrind, except with ONLY=time.
GUARD_FLAGS = --base bin/base/kaas --base-name "$$(cat bin/base/commit)" --only '$(ONLY)' $(BENCHFLAGS)
## Performance: regressions against the last release, or against BASE=REF
bench-check: bench-base build bin/kaas-valgrind
	./kaas bench check $(GUARD_FLAGS)

# Accepts the rows that are worse than at BASE: make bench-baseline REASON='why' [ONLY=syscalls]
## Performance: accept the regressions that bench-check found: REASON='why'
bench-baseline: export GUARD_REASON := $(value REASON)
bench-baseline: bench-base build bin/kaas-valgrind
	./kaas bench baseline --reason "$$GUARD_REASON" $(GUARD_FLAGS)

bench-base: export GUARD_BASE := $(value BASE)
bench-base:
	GO='$(GO)' tools/build-base "$$GUARD_BASE"

# The code of kaas, linked with its symbols. Go's valgrind tag serves Memcheck, not Cachegrind, and
# would compile every package again.
bin/kaas-valgrind: FORCE
	$(BUILD) -ldflags=-w -o $@ ./cmd/kaas

## Build: remove the binaries, bin/ and dist/
clean:
	rm -rf kaas kaas-bench bin dist

include deploy/packages.mk $(sort $(wildcard tools/make/*.mk))
