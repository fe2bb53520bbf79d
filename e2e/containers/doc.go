// Package containers tests both images in a Docker engine: their health checks, the Compose file,
// and the Kafka modules of Testcontainers. make containers runs the tests inside the script engine.
package containers
