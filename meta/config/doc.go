// Package config knows every configuration key: the names, types, defaults,
// units and limits of Apache Kafka 4.4, and what kaas does with each of them.
//
// It parses server.properties, the KAFKA_ environment variables of the common
// container images and --override flags into one typed [Broker], and topic
// overrides into one typed [Topic]. A setting that it cannot apply is a warning,
// or an error if the broker would be less protected without it (safeguards.go).
// The same tables answer DescribeConfigs and
// generate docs/reference/configuration.md, so what the program does and what it says
// about itself cannot drift apart.
//
// Other packages read typed fields and do not look keys up by name. The package returns its
// warnings to the caller, which logs them. In a container it also finds the mounted volumes and
// configuration file (container.go).
//
// Goroutines and locks: none. Tables are immutable after package
// initialisation; a *Broker is immutable after LoadBroker has returned it.
package config
