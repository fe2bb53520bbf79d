package generator

// BenchSummary is the summary of `kaas bench`.
const BenchSummary = "Benchmark the broker against Apache Kafka and this machine's limits"

// BrokerVariable is the environment variable in which kaas passes its own path to kaas-bench, as the default of --broker.
const BrokerVariable = "KAAS_BENCH_BROKER"
