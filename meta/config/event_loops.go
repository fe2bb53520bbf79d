package config

import (
	"cmp"
	"math"
)

const ioThreadsKey = "num.io.threads"

// addIOThreads turns NumNetworkThreads into the number of event loops that the settings ask for.
//
// Kafka reads sockets on num.network.threads and runs requests on num.io.threads. An event loop does
// both, so a configuration that was written for Kafka gets the sum. It is recognized by
// num.io.threads, or by one of the keys without which Kafka does not start. In any other
// configuration, num.network.threads is the number of event loops.
func (b *Broker) addIOThreads(in *input) {
	const kafkaNetworkThreads = 3
	isForKafka := in.has(rolesKey) || in.has(zooKeeperKey)
	if !in.has(ioThreadsKey) && (!isForKafka || b.NumNetworkThreads == 0) {
		return
	}
	networkThreads := int64(b.NumNetworkThreads)
	networkThreads = cmp.Or(networkThreads, kafkaNetworkThreads)
	b.NumNetworkThreads = int32(min(networkThreads+b.integer(ioThreadsKey), math.MaxInt32))
}
