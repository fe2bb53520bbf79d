package validate

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"kaas/cmd/kaas/cli"
	"kaas/kube/filestore"
	"kaas/kube/filestore/yamltext"
)

// keptMetadata are the fields that an author may write for Kubernetes, and that kaas does not read.
var keptMetadata = []string{"finalizers", "ownerReferences"}

// Render writes manifests for kubectl, and names the files that it leaves out on warnings. A tool that
// prunes would delete what is missing, so it also writes the objects of other programs, and nothing for
// a set with errors.
func (s *Set) Render(out, warnings io.Writer) error {
	if s.checker.Errors > 0 {
		return errors.New("nothing was rendered, because the manifests have errors")
	}
	var text strings.Builder
	for _, r := range s.checker.resources {
		document, err := r.render()
		if err != nil {
			return fmt.Errorf("%s: %w", r.place(), err)
		}
		text.WriteString("---\n" + document)
	}
	unchanged := slices.Clone(s.checker.foreign)
	for _, r := range s.others {
		unchanged = append(unchanged, r.text)
	}
	for _, document := range unchanged {
		document = strings.TrimPrefix(yamltext.Decoded(document), "\ufeff")
		if !strings.HasPrefix(document, "---") {
			text.WriteString("---\n")
		}
		text.WriteString(strings.TrimSuffix(document, "\n") + "\n")
	}
	for _, file := range s.checker.unrelated {
		fmt.Fprintln(warnings, cli.Escape("kaas: "+file+" is left out, because it has no manifest in plain YAML"))
	}
	_, err := io.WriteString(out, text.String())
	return err
}

func (r resource) render() (string, error) {
	document, err := filestore.EncodeReadable(r.object)
	if err != nil || r.isImport {
		return document, err
	}
	written, err := new(yamltext.Reader).Read(r.text)
	if err != nil {
		return "", err
	}
	kept := map[string]any{}
	for _, field := range keptMetadata {
		if value := yamltext.TreeAt(written.Tree, "metadata")[field]; value != nil {
			kept[field] = value
		}
	}
	if len(kept) == 0 {
		return document, nil
	}
	patched, err := yamltext.Patch(document, []yamltext.Change{{Key: "metadata", Merge: kept}})
	return patched.Text, err
}
