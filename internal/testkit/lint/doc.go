// Package lint has only tests. They check the repository as a whole: which package may import
// which, the sizes of files, banned calls, seeds, package comments, and the names and
// links in documents.
package lint
