# Moves the directories of released standalone brokers into cluster mode, and upgrades released clusters. The Makefile includes this file.

.PHONY: move-in

## Cluster mode tests: released brokers move into cluster mode, and released clusters upgrade
move-in: build $(RELEASED_BIN)
	bin="$$(e2e/kubernetes/build)" && KUBERNETES_BIN="$$bin" $(COMPAT_TEST) -tags compat,kubernetes -run 'TestMoveIn|TestUpgrade' $(PROFILED) ./internal/testkit/compat
