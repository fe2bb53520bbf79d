// Package limits holds two kinds of fixed bounds, each with its reason:
//
//   - Limits that a user can meet. docs/reference/limits.md is generated from their comments, and
//     limitSections in internal/testkit/docs lists them.
//   - Bounds on which several packages, or their tests, must agree.
//
// Any other constant, such as the size of a buffer, a number of workers or a retry interval, is
// unexported and stands beside the code that uses it. Most packages import this one, so each edit
// here rebuilds them and runs their tests again.
//
// What an operator may change is a key in meta/config.
package limits
