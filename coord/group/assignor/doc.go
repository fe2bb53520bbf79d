// Package assignor computes the target assignments of groups: Uniform and Range for consumer groups
// (KIP-848), Simple for share groups, and Sticky for the tasks of streams groups. All are
// deterministic, and neither keep nor change their arguments.
//
// Like Kafka's, the assignments are balanced and let a member keep what it has where balance
// allows. Uniform and Range make the same choices as Kafka, with two exceptions: they visit members
// and topics in sorted order, and Uniform differs for members with different subscriptions.
package assignor
