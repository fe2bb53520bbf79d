// Package manifests registers the schemas of KafkaSchema resources, and writes their status.
//
// Every broker watches the resources, so that its REST API knows which subjects have a manifest. One
// broker is in charge of applying them. That only saves work and conflicts: applying a manifest twice
// changes nothing, and the registry's log alone decides ids and versions.
//
// A status is a report and never an input. A broker that takes charge applies every manifest again,
// because the log may have been restored or replaced since the status was written. Nothing here
// deletes a version.
//
// # Goroutines and locks
//
// A watch.Loop publishes an immutable plan after each change of the resources. A second goroutine
// applies the latest plan, so a registry that is slow or has no leader never delays Subjects. There
// are no locks.
package manifests
