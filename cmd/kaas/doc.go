// Command kaas is a Kafka-compatible broker.
//
//	kaas broker [server.properties] [--override key=value …] [--dev]
//	kaas trash list|restore|purge
//	kaas doctor volume PATH
//	kaas bench
//	kaas version
//
// This package handles flags, signals and exit codes. Package server runs the broker.
package main
