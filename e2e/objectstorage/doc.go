// Package objectstorage tests the built binary with a real S3 server behind a proxy that injects faults.
// With -server=azurite, the same tests use Azure's emulator.
// It imports no package of the broker. `make object-storage` runs it.
package objectstorage
