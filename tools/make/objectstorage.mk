# The tests with real S3 servers and Azurite. Needs micromamba, curl, Java and Maven. The Makefile includes this file.
# The tests mostly wait for rounds of the backup, so more of them run at once than there are cores.
# With Azurite, only these tests of the binary run, and at night all of them in their usual size.
# It has one thread, which six brokers with ten rounds a second overload.
AZURITE_TESTS = TestTieredVolumeLostUnderLoad|TestWrongSetupGivesOneMessage|TestArchivedBlobIsNotGivenUp
.PHONY: object-storage
## End-to-end tests: backup, restore and tiering with real S3 servers and Azurite
object-storage: $(if $(BINARY),,build)
	e2e/s3/fetch minio && e2e/s3/fetch seaweedfs && e2e/s3/fetch azurite
	KAAS_BIN=$(abspath $(or $(BINARY),kaas)) $(TEST) -tags objectstorage -count=1 -v -parallel 6 -timeout 30m ./archive/stores ./e2e/objectstorage
	KAAS_NIGHTLY= KAAS_BIN=$(abspath $(or $(BINARY),kaas)) $(TEST) -tags objectstorage -count=1 -v -parallel 2 -timeout 30m \
		-run '$(if $(filter 1,$(KAAS_NIGHTLY)),.,$(AZURITE_TESTS))' ./e2e/objectstorage -server=azurite
	KAAS_BIN=$(abspath $(or $(BINARY),kaas)) $(TEST) -tags e2e,objectstorage -count=1 -v -parallel 8 -timeout 10m -run '^Test(TieringAsKafka|ExamplesOfTheProductionGuide)$$' ./e2e
