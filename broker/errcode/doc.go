// Package errcode maps the errors of the log store, the coordinator runtime and the resource store
// to Kafka error codes. Kafka's counterpart is Errors.forException.
//
// There is one table. Each row names the kinds of request that it applies to, because an error that
// is expected in one kind is a bug in another and must surface there as UNKNOWN_SERVER_ERROR.
//
// The group and transaction state machines choose their COORDINATOR_* codes themselves: they do not
// import the log store.
package errcode
