// Package benchcmd is the part of `kaas bench` that the programs kaas and kaas-bench share.
package benchcmd

// Short is the summary of `kaas bench`.
const Short = "Benchmark the broker against Apache Kafka and this machine's limits"

// BrokerVariable is the environment variable in which kaas passes its own path to kaas-bench, as the default of --broker.
const BrokerVariable = "KAAS_BENCH_BROKER"
