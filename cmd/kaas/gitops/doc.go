// Package gitops implements kaas diff and kaas apply, which compare a directory of manifests with what
// runs, and make it so.
//
// A plan is made in the same way for both commands, and for an old directory in place of a broker:
//
//   - fields.go turns a resource into what it means, whatever its spelling;
//   - compare.go pairs manifests with resources by their names in Kafka, and compares their fields;
//   - online.go asks the broker, in a dry run, what it would store or refuse, and with which effects;
//   - package loss says which changes destroy data;
//   - order.go puts the writes into steps, after each of which an interruption does no harm.
//
// apply.go writes the steps and waits for them, and print.go shows a plan.
package gitops
