package validate

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"kaas/cmd/kaas/validate/schemafiles"
	"kaas/internal/limits"
	"kaas/kube/filestore"
	"kaas/kube/filestore/yamltext"
	"kaas/meta"
)

// A repository has YAML that is not for kaas, and much of it is no valid manifest either: mkdocs.yml,
// playbooks, Helm templates. The parser cannot tell these from a damaged manifest, so their text is
// searched. A file is skipped only if it shows a sign of being something else and none of kaas.

var (
	apiVersionField = regexp.MustCompile(`(?im)(?:^[ \t-]*|[{,]\s*)["']?apiVersion["']?\s*[:=]?\s*["']?([\w.-]+)`)
	// kindField leaves out deeper levels, where a patch or a role names a kind.
	kindField       = regexp.MustCompile(`(?im)(?:^[ \t-]{0,2}|^\{.*?)["']?kind["']?[ \t]*[:=]?[ \t]*["']?(\w+)`)
	bodyField       = regexp.MustCompile(`(?m)^(metadata|spec):`)
	topLevelContent = regexp.MustCompile(`(?m)^(?:["']?([^\s#:"'][^:"'\n]*)["']?:(?:\s|$)|-\s|[\[{])`)
	templateAction  = regexp.MustCompile(`\{\{[- .$/].*\}\}|\{%.*%\}`)
	conflictMarker  = regexp.MustCompile(`(?m)^(<{7}|>{7}|\|{7})( |\r?$)`)
)

// isUnrelated is true for a file that has errors only because it is not meant for kaas.
func isUnrelated(documents []filestore.InspectedDocument) bool {
	failed := false
	for _, d := range documents {
		if d.Object != nil || isKaasKind(string(d.Kind)) || d.Err != nil && !isForeignText(d.Text, d.Err) {
			return false
		}
		failed = failed || d.Err != nil
	}
	return failed
}

func isForeignText(text string, failure error) bool {
	// It is encrypted, or zeroed by a crash.
	if !utf8.ValidString(text) || strings.ContainsRune(text, 0) || errors.Is(failure, filestore.ErrSOPS) {
		return false
	}
	text = strings.TrimPrefix(text, "\ufeff")
	kaasGroup, _, _ := strings.Cut(meta.APIVersion, "/")
	for _, match := range apiVersionField.FindAllStringSubmatch(text, -1) {
		if meta.Nearest(match[1], kaasGroup) != "" && !strings.Contains(text, "kind: KafkaCluster") {
			return false
		}
	}
	isTemplate := templateAction.MatchString(text)
	kinds := kindField.FindAllStringSubmatch(text, -1)
	for _, match := range kinds {
		isChartSecret := isTemplate && match[1] == string(meta.KindSecret) // nearly every chart has one
		if match[1] == "List" || isKaasKind(match[1]) && !isChartSecret {
			return false
		}
	}
	hasType := len(kinds) > 0 && apiVersionField.MatchString(text)
	if _, isBroken := errors.AsType[yamltext.SyntaxError](failure); isBroken || bodyField.MatchString(text) {
		return hasType || isTemplate
	}
	return isTemplate || slices.ContainsFunc(topLevelContent.FindAllStringSubmatch(text, -1), func(match []string) bool {
		return meta.Nearest(match[1], "apiVersion", "kind", "metadata", "spec", "status", "stringData") == ""
	})
}

// isKaasKind also takes a misspelt kind.
func isKaasKind(kind string) bool {
	return slices.ContainsFunc(append(meta.AllKinds(), meta.KindSecret), func(known meta.Kind) bool {
		return meta.Nearest(kind, string(known)) != ""
	})
}

// hasConflict reports the markers of a merge conflict, some of which a parser takes for content.
func (c *checker) hasConflict(file, text string) bool {
	line := conflictLine(text)
	if line > 0 {
		c.add(file, line, severityError, "it has the marker of a merge conflict; resolve that first")
	}
	return line > 0
}

func conflictLine(text string) int {
	at := conflictMarker.FindStringIndex(text)
	if at == nil {
		return 0
	}
	return 1 + strings.Count(text[:at[0]], "\n")
}

// checkSkipped reports an entry of a directory that is not read, but may stand for manifests.
func (c *checker) checkSkipped(path string) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		c.unreadable(path, err)
	case info.IsDir():
		c.add(path, 0, severityError, "a link to a directory is not followed; move the directory here, or the link away")
	case hasExtension(path, ".json"):
		content, err := readRegular(path)
		if err != nil {
			c.unreadable(path, err)
		} else if holdsResource(content) {
			c.add(path, 0, severityError, "a manifest in a .json file is not read; rename it to .yaml")
		} else if strings.Contains(content, `"apiVersion"`) && strings.Contains(content, `"kind"`) {
			c.unrelated = append(c.unrelated, path)
		}
	}
}

// isSubmodule reports whether the .gitmodules of the work tree around a directory lists it.
func isSubmodule(dir string) bool {
	dir, err := schemafiles.RealPath(dir)
	if err != nil {
		return false
	}
	root := schemafiles.WorkTree(dir)
	relative, err := filepath.Rel(root, dir)
	if err != nil {
		return false
	}
	modules, err := readRegular(filepath.Join(root, ".gitmodules"))
	listed := regexp.MustCompile(`(?m)^\s*path\s*=\s*"?` + regexp.QuoteMeta(strings.ToValidUTF8(filepath.ToSlash(relative), "?")) + `"?\s*$`)
	return err == nil && listed.MatchString(modules)
}

// readRegular returns "" for a file that is too large for a manifest, or that is a pipe or a device.
func readRegular(path string) (string, error) {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() || info.Size() > limits.ResourceFileBytes {
		return "", err
	}
	content, err := os.ReadFile(filepath.Clean(path))
	return string(content), err
}

func holdsResource(content string) bool {
	if !strings.Contains(content, meta.APIVersion) {
		return false
	}
	documents, err := filestore.Inspect(content)
	return err == nil && slices.ContainsFunc(documents, func(d filestore.InspectedDocument) bool { return d.Object != nil })
}
