// Package yamltext reads the YAML of manifests within fixed limits, and edits it so that the rest of
// its author's text stays. It works on strings and knows no file and no store.
package yamltext
