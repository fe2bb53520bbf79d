// Package validate checks manifests and broker configuration offline, for kaas validate.
// For kaas schemas check, it also compares KafkaSchema manifests with earlier versions.
//
// It has no rules of its own. Files go through the file store's parser and the broker's
// configuration loader, and resources through the real reconcilers, on a store in memory.
package validate

import (
	"cmp"
	"context"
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
	"kaas/meta"
	"kaas/meta/config"
)

// resource is an object with its place.
type resource struct {
	object meta.Object
	document
	note string
}

type checker struct {
	Report
	seen      map[string]bool // files, by their absolute path
	resources []resource
	configs   []*config.Broker
	// onlySchemas skips server.properties, and resources other than KafkaSchema.
	onlySchemas bool
}

func newChecker() *checker {
	return &checker{Report: Report{Findings: []Finding{}}, seen: map[string]bool{}}
}

// Paths checks files and directories; "-" is stdin. What is wrong with them is in the report.
func Paths(ctx context.Context, paths []string, stdin io.Reader) (*Report, error) {
	c := newChecker()
	for _, path := range paths {
		if path == "-" {
			c.readManifests("<stdin>", stdin)
		} else if info, err := os.Stat(path); err == nil && info.IsDir() {
			c.readDirectory(path)
		} else {
			c.readFile(path)
		}
	}
	for _, resources := range byNamespace(c.resources) {
		if err := c.reconcile(ctx, c.withoutDuplicates(resources)); err != nil {
			return nil, err
		}
	}
	return c.Result(), nil
}

// Result returns the findings in the order of the files.
func (c *checker) Result() *Report {
	slices.SortStableFunc(c.Findings, func(a, b Finding) int { return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line)) })
	return &c.Report
}

// readDirectory skips hidden names and links to directories, as the broker does.
func (c *checker) readDirectory(dir string) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		c.unreadable(dir, err)
	}
	for _, entry := range entries {
		name, path := entry.Name(), filepath.Join(dir, entry.Name())
		switch extension := strings.ToLower(filepath.Ext(name)); {
		case strings.HasPrefix(name, "."):
		case entry.IsDir():
			c.readDirectory(path)
		case extension == ".yaml" || extension == ".yml" || name == "server.properties" && !c.onlySchemas:
			if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() { // opening a named pipe would block
				c.add(path, 0, severityError, "it is not a regular file")
			} else {
				c.readFile(path)
			}
		}
	}
}

func (c *checker) unreadable(path string, err error) {
	if pathError, ok := errors.AsType[*fs.PathError](err); ok {
		err = pathError.Err
	}
	c.add(path, 0, severityError, "cannot read it: "+err.Error())
}

func (c *checker) readFile(path string) {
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
	if strings.HasSuffix(path, ".properties") {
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
	}
	line := 1
	for _, d := range documents {
		place := document{name, line, d.Text}
		line += strings.Count(d.Text, "\n")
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
			c.resources = append(c.resources, resource{d.Object, place, d.Note})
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
	env := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "KAFKA_") })
	cfg, warnings, err := config.LoadBroker([]string{path}, env, nil)
	if err != nil {
		c.add(path, place.locateProperty(err.Error()), severityError, err.Error())
		return
	}
	c.configs = append(c.configs, cfg)
	for _, w := range warnings {
		c.add(path, place.locateProperty(w.Message), severityWarning, w.Message)
	}
	problems := []error{config.CheckInitialTopics(cfg.InitialTopics)}
	for kind, expression := range map[policy.Kind]string{policy.CreateTopic: cfg.CreateTopicPolicy, policy.AlterConfig: cfg.AlterConfigPolicy, policy.DeleteTopic: cfg.DeleteTopicPolicy} {
		_, err := policy.Compile(kind, expression)
		problems = append(problems, err)
	}
	for _, err := range problems {
		if err != nil {
			c.add(path, place.locateProperty(err.Error()), severityError, err.Error())
		}
	}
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
