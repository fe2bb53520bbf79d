# The fault harness of several brokers on one volume, e2e/faults. The Makefile includes this file.
# RUN, BINARY and the FAULTS_ variables change a run; docs/dev/testing.md describes them.

.PHONY: faults cephfs gluster faults-nfs

# The groups of make nightly set it, so that none removes the logs of another.
FAULTS_NAME = faults
FAULTS_TEST = bin="$$(e2e/kubernetes/build)" && KUBERNETES_BIN="$$bin" KAAS_BIN=$(abspath $(or $(BINARY),kaas)) FAULTS_LOGS=$(abspath bin/$(FAULTS_NAME)-logs) \
  KAAS_NOFENCE_BIN=$(abspath bin/kaas-nofence) KAAS_RELEASED_BIN=$(abspath bin/base/kaas) \
  $(SUITE) -tags faults -timeout $(if $(FAULTS_DURATION)$(KAAS_NIGHTLY),0,15m)

CEPHFS_TESTS = ^Test(DeadNode|VolumeOperations|Ceph)

# Needs root, micromamba, curl, sshfs and openssh-sftp-server. The sandbox has no network, so MinIO is installed first.
## Cluster mode tests: three brokers on one volume under load and faults
faults: $(if $(BINARY),,build) $(if $(KAAS_NIGHTLY),bin/kaas-nofence bench-base)
	e2e/s3/fetch minio
	rm -rf bin/$(FAULTS_NAME)-logs
	$(FAULTS_TEST) -exec $(abspath e2e/faults/sandbox) -run '$(value RUN)' -skip '$(CEPHFS_TESTS)' $(PROFILED) ./e2e/faults

# Dead nodes and Ceph's own faults on a real CephFS. Needs root, micromamba, ceph-mon, ceph-mgr,
# ceph-osd, ceph-mds and ceph-fuse.
## Cluster mode tests: dead nodes on a real CephFS
cephfs: export FAULTS_VOLUME = cephfs
cephfs: $(if $(BINARY),,build)
	rm -rf bin/$(FAULTS_NAME)-logs
	$(FAULTS_TEST) -exec $(abspath e2e/faults/sandbox) -run '$(CEPHFS_TESTS)' $(CHOSEN_TESTS) $(PROFILED) ./e2e/faults

# A real GlusterFS that fills again and again. Needs root, micromamba, loop devices and glusterfs-server.
## Cluster mode tests: a full volume on a real GlusterFS
gluster: export FAULTS_VOLUME = gluster
gluster: export FAULTS_KINDS ?= full-volume
gluster: export FAULTS_DURATION ?= 2m
gluster: $(if $(BINARY),,build)
	rm -rf bin/$(FAULTS_NAME)-logs
	$(FAULTS_TEST) -exec $(abspath e2e/faults/sandbox) -run '^TestFaults$$' $(PROFILED) ./e2e/faults

# One test on Linux's NFS server and client in a QEMU guest, which has one volume in its life.
# Needs root, micromamba and what e2e/faults/nfs-guest names.
## Cluster mode tests: one fault test on NFS, in QEMU: RUN=TestName
faults-nfs: export FAULTS_DURATION ?= 3m
faults-nfs: $(if $(BINARY),,build)
	rm -rf bin/$(FAULTS_NAME)-logs
	FAULTS_KERNEL="$${FAULTS_KERNEL:-$$(e2e/power/fetch-kernel 6.12)}" && export FAULTS_KERNEL && \
	  $(FAULTS_TEST) -exec '$(abspath e2e/faults/sandbox) $(abspath e2e/faults/nfs-guest)' \
	  -run '$(or $(value RUN),^TestFaults$$)' $(PROFILED) ./e2e/faults

# Built with the flags of make test, so that only the packages that depend on the tag are compiled again.
bin/kaas-nofence: FORCE
	$(GO) build -tags nofence -o $@ ./cmd/kaas
