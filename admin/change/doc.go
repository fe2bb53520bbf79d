// Package change owns every write of a resource that a client causes.
//
// A handler turns its request into edits, and their results into its response. Writer.Write takes
// each edit through the same steps:
//
//  1. read the resource, and let the edit make the next one (judge.go);
//  2. check the caller's rights, ask rules.Decide and the policies, and claim memory;
//  3. store all that have passed, in batches, and begin again with those that met a conflict
//     (store.go);
//  4. wait until this broker has the changes in force, or a reconciler refuses them (await.go).
//
// A dry run ends after the second step. What differs between files, Kubernetes and dev mode is in
// the Backend.
//
// The package starts goroutines only for the writes of one batch, and holds no lock.
package change
