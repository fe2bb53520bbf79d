// Package strimzi converts the manifests of the Strimzi operator to those of kaas, and reports
// what kaas cannot honour.
//
// It reads manifests with the file store's code and checks them with the broker's, so a broker
// accepts what it writes. It starts no goroutine and contacts no server.
package strimzi
