# Moves the directories of released standalone brokers into cluster mode, and upgrades released clusters. The Makefile includes this file.

.PHONY: move-in

## Cluster mode tests: released brokers move into cluster mode, and released clusters upgrade
move-in: build
	bin="$$(e2e/kubernetes/build)" && KUBERNETES_BIN="$$bin" KAAS_BIN=$(abspath kaas) $(TEST) -tags compat,kubernetes -count=1 -v -timeout 1h -run 'TestMoveIn|TestUpgrade' ./internal/testkit/compat
