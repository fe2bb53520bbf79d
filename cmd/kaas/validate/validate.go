// Package validate checks manifests and broker configuration offline, for kaas validate.
// For kaas schemas check, it also compares KafkaSchema manifests with earlier versions.
// For kaas diff and kaas apply, it reads a directory as a Set.
//
// It has no rules of its own. Files go through the file store's parser and the broker's
// configuration loader, and resources through kube/rules.
package validate

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"kaas/admin/policy"
	"kaas/internal/limits"
	"kaas/kube/filestore"
	"kaas/kube/filestore/yamltext"
	"kaas/meta"
	"kaas/meta/config"
)

// resource is an object with its place.
type resource struct {
	object meta.Object
	document
	note string
	// base is the directory that the user named, or that of a named file. It is "" for standard input.
	base string
	// schemaFile is the real path of the file with a KafkaSchema's text. isImport is set if the
	// resource has no manifest, and stands for an import of the one at this place.
	schemaFile string
	isImport   bool
}

type checker struct {
	Report
	seen      map[string]bool // files, by their absolute path
	resources []resource
	configs   []*config.Broker
	// foreign are the objects of other programs, and unrelated the files that hold none and cannot be read.
	foreign, unrelated []string
	base               string // of the resources that are being read
	// refused has the places of the resources that would not become Ready.
	refused map[string]bool
	// isSet is for kaas apply, which may delete what is absent. Whatever may hide a manifest is then
	// an error, and what only the running broker can decide is not.
	isSet bool
	// onlySchemas skips server.properties, and resources other than KafkaSchema.
	onlySchemas bool
}

func newChecker() *checker {
	return &checker{Report: Report{Findings: []Finding{}}, seen: map[string]bool{}, refused: map[string]bool{}}
}

// Paths checks files and directories; "-" is stdin. What is wrong with them is in the report.
func Paths(paths []string, stdin io.Reader) *Report {
	c := newChecker()
	c.readAll(paths, stdin)
	c.inlineSchemaFiles()
	for _, resources := range byNamespace(c.resources) {
		c.check(c.withoutDuplicates(resources))
	}
	return c.Result()
}

// Result returns the findings in the order of the files.
func (c *checker) Result() *Report {
	slices.SortStableFunc(c.Findings, func(a, b Finding) int { return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line)) })
	return &c.Report
}

// readAll takes "-" for stdin.
func (c *checker) readAll(paths []string, stdin io.Reader) {
	for _, path := range paths {
		if path == "-" {
			c.base = ""
			c.readManifests("<stdin>", stdin)
		} else {
			c.readPath(path)
		}
	}
}

func (c *checker) readPath(path string) {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		c.base = path
		c.readDirectory(path)
	} else {
		c.base = filepath.Dir(path)
		c.readFile(path)
	}
}

// readDirectory skips hidden names and links to directories, as the broker does.
func (c *checker) readDirectory(dir string) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		c.unreadable(dir, err)
	} else if c.isSet && len(entries) == 0 && isSubmodule(dir) {
		c.add(dir, 0, severityError, "this git submodule is not checked out; run git submodule update --init")
	}
	for _, entry := range entries {
		if !entry.IsDir() && c.refusesKustomization(filepath.Join(dir, entry.Name())) {
			return
		}
	}
	for _, entry := range entries {
		name, path := entry.Name(), filepath.Join(dir, entry.Name())
		isConfig := strings.EqualFold(name, "server.properties") && !c.onlySchemas
		switch {
		case strings.HasPrefix(name, "."):
		case entry.IsDir():
			c.readDirectory(path)
		case hasExtension(name, ".yaml", ".yml") || isConfig:
			if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() { // opening a named pipe would block
				c.add(path, 0, severityError, "it is not a regular file")
			} else {
				c.readFile(path)
			}
		case c.isSet:
			c.checkSkipped(path)
		}
	}
}

func hasExtension(name string, extensions ...string) bool {
	return slices.Contains(extensions, strings.ToLower(filepath.Ext(name)))
}

func (c *checker) unreadable(path string, err error) {
	if pathError, ok := errors.AsType[*fs.PathError](err); ok {
		err = pathError.Err
	}
	c.add(path, 0, severityError, "cannot read it: "+err.Error())
}

// refusesKustomization reports the file by which Kustomize builds a directory. Its patches look like
// whole manifests, and would replace each spec with a part of it.
func (c *checker) refusesKustomization(path string) bool {
	if !c.isSet || !slices.Contains([]string{"kustomization.yaml", "kustomization.yml", "Kustomization"}, filepath.Base(path)) {
		return false
	}
	c.add(path, 0, severityError, fmt.Sprintf("Kustomize has to build this directory first; run kustomize build %s | kaas apply -", filepath.Dir(path)))
	return true
}

func (c *checker) readFile(path string) {
	if c.refusesKustomization(path) {
		return
	}
	if absolute, err := filepath.Abs(path); err == nil {
		if c.seen[absolute] {
			return
		}
		c.seen[absolute] = true
	}
	f, err := os.Open(filepath.Clean(path))
	if err != nil {
		c.unreadable(path, err)
		return
	}
	defer func() { _ = f.Close() }() // it was only read
	if hasExtension(path, ".properties") {
		c.readProperties(path, f)
	} else {
		c.readManifests(path, f)
	}
}

func (c *checker) readManifests(name string, in io.Reader) {
	c.Files++
	content, err := io.ReadAll(io.LimitReader(in, limits.ResourceFileBytes+1))
	if err == nil && len(content) > limits.ResourceFileBytes {
		err = fmt.Errorf("it is larger than %d bytes; split it", limits.ResourceFileBytes)
	}
	var documents []filestore.InspectedDocument
	if err == nil {
		documents, err = filestore.Inspect(string(content))
	}
	if err != nil {
		c.unreadable(name, err)
		return
	}
	text := yamltext.Decoded(string(content))
	if c.hasConflict(name, text) {
		return
	}
	if isUnrelated(documents) {
		c.unrelated = append(c.unrelated, name)
		return
	}
	if c.isSet && strings.TrimSpace(strings.TrimPrefix(text, "\ufeff")) == "" {
		c.add(name, 0, severityError, "it is empty, as after a write that failed; remove it, or put a comment in it")
	}
	line := 1
	for _, d := range documents {
		place := document{name, line, d.Text}
		line += strings.Count(d.Text, "\n")
		if d.Object == nil && d.Err == nil && d.Kind != "" {
			c.foreign = append(c.foreign, d.Text)
		}
		switch {
		case c.onlySchemas && d.Object != nil && d.Object.ResourceKind() != meta.KindSchema:
		case c.onlySchemas && d.Object == nil && d.Err == nil:
			// A KafkaSchema with a slip in its apiVersion must not escape the check.
			if strings.Contains(d.Note, "kind "+string(meta.KindSchema)) {
				c.add(name, place.firstLine(), severityError, "skipped: "+d.Note)
			}
		case d.Err != nil:
			at, message := place.locateSyntax(d.Err.Error())
			c.add(name, at, severityError, message)
		case d.Object != nil:
			c.Resources++
			c.resources = append(c.resources, resource{object: d.Object, document: place, note: d.Note, base: c.base})
		case c.isSet && (d.Kind == "List" || isKaasKind(string(d.Kind))):
			why := cmp.Or(d.Note, fmt.Sprintf("kind %s is not read; check apiVersion and kind", d.Kind))
			c.add(name, place.firstLine(), severityError, "it would be skipped: "+why)
		case d.Note != "":
			c.add(name, place.firstLine(), severityWarning, "skipped: "+d.Note)
		}
	}
}

// readProperties leaves out KAFKA_ variables, so that the file alone is judged.
func (c *checker) readProperties(path string, in io.Reader) {
	c.Files++
	c.Configurations++
	content, err := io.ReadAll(io.LimitReader(in, limits.ConfigFileBytes))
	if err != nil {
		c.unreadable(path, err)
		return
	}
	place := document{path, 1, string(content)}
	if c.hasConflict(path, place.text) {
		return
	}
	for _, key := range config.RepeatedKeys(content) {
		c.add(path, key.Line, severityError, key.Message)
	}
	env := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "KAFKA_") })
	cfg, warnings, err := config.LoadBroker([]string{path}, env, nil)
	if err != nil {
		c.addConfigError(place, err)
		return
	}
	c.configs = append(c.configs, cfg)
	for _, w := range warnings {
		c.add(path, place.locateProperty(w.Message), severityWarning, w.Message)
	}
	_, problems := policy.CompileAll(cfg)
	for _, err := range append(problems, config.CheckInitialTopics(cfg.InitialTopics)) {
		if err != nil {
			c.add(path, place.locateProperty(err.Error()), severityError, err.Error())
		}
	}
}

// addConfigError gives each of several joined errors its own finding.
func (c *checker) addConfigError(place document, err error) {
	if joined, ok := err.(interface{ Unwrap() []error }); ok && errors.Join(joined.Unwrap()...).Error() == err.Error() {
		for _, one := range joined.Unwrap() {
			c.addConfigError(place, one)
		}
		return
	}
	severity, message := severityError, err.Error()
	if c.isSet && strings.Contains(message, `cannot resolve "${`) { // the variable or file is on the broker's machine
		severity, message = severityWarning, "its defaults and policies are not used: "+message
	}
	c.add(place.file, place.locateProperty(message), severity, message)
}

// byNamespace separates resources only if they name several namespaces. A manifest without one
// usually goes into the same namespace as the others.
func byNamespace(resources []resource) map[string][]resource {
	groups := map[string][]resource{}
	for _, r := range resources {
		groups[r.object.Meta().Namespace] = append(groups[r.object.Meta().Namespace], r)
	}
	if len(groups) == 2 && groups[""] != nil {
		return map[string][]resource{"": resources}
	}
	return groups
}

func (c *checker) withoutDuplicates(resources []resource) (unique []resource) {
	first := map[string]resource{}
	for _, r := range resources {
		name := nameOf(r.object)
		if other, twice := first[name]; twice {
			c.add(r.file, r.firstLine(), severityError, fmt.Sprintf("%s is also defined at %s:%d; remove or rename one", name, other.file, other.firstLine()))
			continue
		}
		first[name], unique = r, append(unique, r)
	}
	return unique
}

func nameOf(object meta.Object) string {
	return string(object.ResourceKind()) + " " + object.Meta().Name
}
