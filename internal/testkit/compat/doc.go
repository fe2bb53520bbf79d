// Package compat has the tests of the two promises: a release keeps the interface of the
// releases before it, and it opens their data. make compat runs them against the built binary.
//
// Each directory of testdata is named after a released commit and holds data directories and buckets
// that this commit wrote. The newest also has the listing of its interface. To add a release, run
// make compat-release COMMIT=<hash>.
package compat
