.PHONY: gosec

# Rules that do not run:
#   G103  unsafe: the data path is built on views over mapped files and buffers.
#   G104  unchecked errors: it flags the deliberate ones, such as Close after a failure.
#   G115  integer conversions: the wire and disk formats consist of them.
#   G304, G703  file names from variables: the operator of a broker names its files.
GOSEC_EXCLUDE = G103 G104 G115 G304 G703

# Findings that are accepted, as RULE:PATH.
# Benchmarks and the test cluster start programs, write reports and connect to their own servers.
GOSEC_ALLOW = $(addsuffix :bench/,G122 G204 G301 G302 G306 G404)
GOSEC_ALLOW += $(addsuffix :internal/testkit/kubeenv/,G112 G204 G404)
GOSEC_ALLOW += $(addsuffix :internal/testkit/s3env/,G112 G204 G404)
GOSEC_ALLOW += G204:internal/testkit/clouddisk/ G204:internal/testkit/delaylink/
# Random numbers that protect nothing, such as jitter.
GOSEC_ALLOW += G404:admin/remote.go G404:internal/loopback/ G404:logstore/ G404:cluster/assignment/ G404:archive/httpstore/backoff.go G404:console/page_produce.go
GOSEC_ALLOW += G404:registry/schemaids/
# Content-MD5 is the checksum that all S3 servers and Azure verify.
GOSEC_ALLOW += G401:archive/httpstore/checksum.go G501:archive/httpstore/checksum.go
# Confluent's clients know a schema by its MD5. Ids rely on SHA-256.
GOSEC_ALLOW += G401:registry/state/guid.go G501:registry/state/guid.go
# The broker's group may use its files. Those with credentials have the mode 0600.
GOSEC_ALLOW += G302:internal/vfs/ G302:cluster/sharedvolume/start.go
# A deposed broker executes its own binary with its own arguments.
GOSEC_ALLOW += G204:cmd/kaas/cluster.go G702:cmd/kaas/cluster.go
# kaas bench executes kaas-bench with its own arguments.
GOSEC_ALLOW += G204:cmd/kaas/bench.go G702:cmd/kaas/bench.go
# gomponents has escaped the page, and the index is checked on the line before.
GOSEC_ALLOW += G705:console/transfer.go G602:cmd/kaas/kafkaimport/kraft/records.go
# The cancel functions are kept in a struct.
GOSEC_ALLOW += G118:coord/shard.go G118:logstore/partition/retrier.go
# A download outlives the caller that began it, because others wait for it too.
GOSEC_ALLOW += G118:registry/serde/registry.go
# Names of keys and messages that look like credentials.
GOSEC_ALLOW += $(addprefix G101:,auth/sasl/oauthbearer.go auth/clientconfig/keys.go kube/userkeys/key_secrets.go meta/config/image_security.go meta/config/safeguards.go internal/objstore/url.go)
# net/http/pprof adds itself to the default mux, which no server of kaas uses.
GOSEC_ALLOW += G108:server/profiling.go
# The TLS versions come from ssl.enabled.protocols.
GOSEC_ALLOW += G402:auth/tlsconfig/options.go
# A client verifies the chain and the host name itself, by the rules of Java.
GOSEC_ALLOW += G402:auth/tlsconfig/client.go

# Checks the packages of this module that kaas and kaas-bench are built from.
## Checks: gosec on the packages of the binaries
gosec: bin/gosec
	bin/gosec -pgo '$(PGO)' -exclude '$(GOSEC_EXCLUDE)' -allow '$(GOSEC_ALLOW)' \
		$$($(GO) list -deps -f '{{with .Module}}{{if .Main}}{{$$.Dir}}{{end}}{{end}}' ./cmd/kaas ./cmd/kaas-bench)

bin/gosec: $(wildcard tools/gosec/*)
	$(GO) -C tools/gosec build -o $(abspath $@) .
