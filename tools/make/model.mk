# The Makefile includes this file.

.PHONY: model

# The spin models of the fence, the assignment log and the bucket; with KAAS_NIGHTLY=1 also all their broken variants. Needs spin and gcc.
## Cluster mode tests: the spin models of the fence, the assignment log and the bucket
model:
	tools/model/check
