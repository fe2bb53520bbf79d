# The assignment log, the fence, the migration and takeovers on two caching mounts of one directory. Needs root.
.PHONY: sshfs
## Cluster mode tests: the fence and takeovers on two caching mounts
sshfs:
	e2e/sshfs/run $(SUITE) $(PROFILED) ./internal/vfs ./cluster/assignment ./cluster/sharedvolume
	e2e/sshfs/run $(SUITE) -run TestTransfersOnTwoMounts $(PROFILED) ./logstore
