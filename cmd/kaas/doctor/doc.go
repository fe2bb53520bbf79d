// Package doctor checks and repairs log directories and the volumes of a cluster, for kaas doctor.
//
// A check reads through a file system that refuses writes. A repair writes through one that keeps
// the original of every file that is changed. docs/repair.md is the manual, and
// docs/dev/formats/repair.md has the steps of a repair.
package doctor
