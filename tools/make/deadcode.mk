.PHONY: deadcode

# The tests judge these files, and the programs judge all others. A file NAME_testing.go holds an
# instrument that needs the private names of its package, and that tests of other packages use.
TEST_HELPERS = ^(e2e|internal/testkit|[a-z/]+/[a-z]+test)/|_testing\.go:

# deadcode succeeds whatever it finds. The packages below sharedwrites stand in for sync and
# sync/atomic, so their callers exist only in the build of make shared-writes.
## Checks: functions that no program reaches, and test helpers that no test reaches
deadcode: bin/deadcode
	bin/deadcode ./... >bin/deadcode.out
	@! grep -Ev '$(TEST_HELPERS)' bin/deadcode.out
	bin/deadcode -test -tags $(TEST_TAGS),guardtest ./... >bin/deadcode.out
	@! grep -v '^internal/testkit/sharedwrites/' bin/deadcode.out

bin/deadcode: tools/go.mod tools/go.sum
	$(GO) -C tools build -o $(abspath $@) golang.org/x/tools/cmd/deadcode
	@touch $@
