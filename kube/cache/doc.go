// Package cache stands between a broker in cluster mode and the Kubernetes API. It keeps the
// resources that the broker last saw on the volume, so that the broker can restart without an API
// server, and it decides what a change of a KafkaTopic means for the records on the volume.
//
// The rules for topics are:
//
//   - A topic is in the cache file before the broker sees it.
//   - A topic counts as deleted only after a Delete through [Cache.Live] has succeeded. Any other
//     disappearance is a removal, which sends the topic to the trash.
//   - Internal and protected topics stay when their resource disappears or gets another id. So do all
//     topics when Kubernetes has lost their resources (lost.go).
//   - A resource that names unclaimed data on the volume is held back until it has that data's id. The
//     cache asks the operator for the id with the annotation meta.TopicIDAnnotation.
//   - A topic stays, and keeps its name, while its resource cannot be seen (unseen.go).
//   - The recovery of a resource keeps the retention that was in force (retention.go).
//
// docs/dev/formats/kubernetes.md describes the file. ConfigSecret keeps the passwords of the
// dynamic configuration, which are in a Secret of their own.
//
// # Goroutines and locks
//
// Each kind has a watch.Loop on the upstream store, and one more goroutine writes annotations.
// Cache.writeMu serializes decisions and is held across writes of the file. Cache.mu guards what
// readers see and is never held across I/O.
package cache
