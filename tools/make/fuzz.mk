# Fuzzing. The Makefile includes this file; docs/dev/fuzzing.md explains the variables.

FUZZ          ?= .
FUZZ_TIME     ?= 5m
FUZZ_WORKERS  ?= $(shell nproc)
# Go also minimizes each input that adds coverage, by default for a minute.
FUZZ_MINIMIZE ?= 20ms

.PHONY: fuzz
## Unit tests: the fuzz targets that match FUZZ, for FUZZ_TIME together
fuzz: export FUZZ_PATTERN := $(value FUZZ)
fuzz:
	@tools/fuzz "$$FUZZ_PATTERN" $(FUZZ_TIME) \
	  $(TEST) -pgo=off -parallel $(FUZZ_WORKERS) -fuzzminimizetime $(FUZZ_MINIMIZE)
