package validate

import (
	"path/filepath"

	"kaas/cmd/kaas/validate/schemafiles"
	"kaas/meta"
)

// inlineSchemaFiles gives each KafkaSchema the text of its file, and adds those that its imports
// need. It leaves out the ones that it reports.
func (c *checker) inlineSchemaFiles() {
	var sources []schemafiles.Source
	for _, r := range c.resources {
		if schema, ok := r.object.(*meta.KafkaSchema); ok {
			sources = append(sources, schemafiles.Source{Schema: schema, Dir: filepath.Dir(r.file), Base: r.base})
		}
	}
	results := schemafiles.Inline(sources)
	var resources []resource
	isSchemaFile := map[string]bool{}
	for _, r := range c.resources {
		result := results[r.object]
		for _, imported := range result.Imports {
			resources = append(resources, resource{object: imported.Schema, document: r.document, schemaFile: imported.File, isImport: true})
			isSchemaFile[imported.File] = true
		}
		if result.Err != nil {
			c.add(r.file, r.locate("schemaFile"), severityError, nameOf(r.object)+": spec.schemaFile: "+result.Err.Error())
			continue
		}
		r.schemaFile, isSchemaFile[result.File] = result.File, true
		resources = append(resources, r)
	}
	c.resources = resources
	findings := c.Findings
	c.Findings, c.Errors, c.Warnings = []Finding{}, 0, 0
	for _, f := range findings {
		if path, err := schemafiles.RealPath(f.File); err != nil || !isSchemaFile[path] { // a schema in YAML is no manifest
			c.addFinding(f)
		}
	}
}

// checkSharedFiles finds old manifests that were copied without their schema files, and so have the
// new text. An import may be a file of others that nobody changes.
func (c *checker) checkSharedFiles(old []resource) {
	inOld := map[string]bool{}
	for _, r := range old {
		inOld[r.schemaFile] = true
	}
	for _, r := range c.resources {
		if r.schemaFile == "" || !inOld[r.schemaFile] {
			continue
		}
		severity := severityError
		if r.isImport {
			severity = severityWarning
		}
		c.add(r.file, r.locate("schemaFile"), severity, nameOf(r.object)+": the old manifests read the same file "+
			filepath.Base(r.schemaFile)+", so no change of it can be seen; compare with a whole checkout, as git worktree add makes")
	}
}
