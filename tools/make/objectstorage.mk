# The tests with real S3 servers and Azurite. Needs micromamba, curl, Java and Maven. The Makefile includes this file.
.PHONY: object-storage s3 azurite tiering-as-kafka
BUCKET_TEST = KAAS_BIN=$(abspath $(or $(BINARY),kaas)) $(SUITE) -timeout 30m

## End-to-end tests: backup, restore and tiering with real S3 servers and Azurite
object-storage: s3 azurite tiering-as-kafka
s3 azurite tiering-as-kafka: $(if $(BINARY),,build)

# The tests mostly wait for rounds of the backup, so more of them run at once than there are cores.
# The contract in archive/stores takes all three servers.
s3: S3_PACKAGES = $(or $(PKG),./archive/stores ./e2e/objectstorage)
s3:
	e2e/s3/fetch minio $(if $(filter ./archive/stores,$(S3_PACKAGES)),&& e2e/s3/fetch seaweedfs && e2e/s3/fetch azurite)
	$(BUCKET_TEST) -tags objectstorage -parallel 6 $(CHOSEN_TESTS) $(PROFILED) $(S3_PACKAGES)

# With Azurite, only these tests of the binary run, and at night all of them in their usual size.
# It has one thread, which six brokers with ten rounds a second overload.
AZURITE_TESTS = TestTieredVolumeLostUnderLoad|TestWrongSetupGivesOneMessage|TestArchivedBlobIsNotGivenUp
azurite:
	e2e/s3/fetch azurite
	KAAS_NIGHTLY= $(BUCKET_TEST) -tags objectstorage -parallel 2 \
	  -run '$(if $(filter 1,$(KAAS_NIGHTLY)),.,$(AZURITE_TESTS))' $(PROFILED) ./e2e/objectstorage -server=azurite

tiering-as-kafka:
	e2e/s3/fetch minio
	$(BUCKET_TEST) -tags e2e,objectstorage -parallel 8 -run '^Test(TieringAsKafka|ExamplesOfTheProductionGuide)$$' $(PROFILED) ./e2e
