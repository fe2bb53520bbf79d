package validate

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"kaas/cmd/kaas/cli"
)

const (
	severityError   = "error"
	severityWarning = "warning"
	// severityNote never fails a check.
	severityNote = "note"
)

// Finding is one problem. Line counts from 1, and is 0 for the file as a whole.
type Finding struct {
	File     string `json:"file"`
	Line     int    `json:"line"`
	Severity string `json:"severity"`
	Message  string `json:"message"`
	// Subject is that of a KafkaSchema.
	Subject string `json:"subject,omitempty"`
}

// Report is the result of a check.
type Report struct {
	Files          int       `json:"files"`
	Resources      int       `json:"resources"`
	Configurations int       `json:"configurations"`
	Errors         int       `json:"errors"`
	Warnings       int       `json:"warnings"`
	Findings       []Finding `json:"findings"`
	// Changed counts the schemas that would become new versions. It is nil for kaas validate.
	Changed *int `json:"newVersions,omitempty"`
}

func (r *Report) add(file string, line int, severity, message string) {
	r.addFinding(Finding{File: file, Line: line, Severity: severity, Message: oneLine(message)})
}

// oneLine joins the errors of a message, and drops the excerpts that CEL prints below its own.
func oneLine(message string) string {
	lines := strings.Split(strings.TrimRight(message, "\n"), "\n")
	lines = slices.DeleteFunc(lines, func(line string) bool { return line == "" || strings.HasPrefix(line, " | ") })
	return strings.Join(lines, "; ")
}

func (r *Report) addFinding(f Finding) {
	r.Findings = append(r.Findings, f)
	switch f.Severity {
	case severityError:
		r.Errors++
	case severityWarning:
		r.Warnings++
	}
}

// Write prints a line for each finding and a summary, or the report as JSON.
func (r *Report) Write(out io.Writer, asJSON bool) error {
	if asJSON {
		encoder := json.NewEncoder(out)
		encoder.SetEscapeHTML(false)
		encoder.SetIndent("", "  ")
		return encoder.Encode(r)
	}
	var text strings.Builder
	for _, f := range r.Findings {
		place := f.File
		if f.Line > 0 {
			place += ":" + strconv.Itoa(f.Line)
		}
		text.WriteString(cli.Escape(place+": "+f.Severity+": "+f.Message) + "\n")
	}
	fmt.Fprintf(&text, "files: %d, resources: %d, ", r.Files, r.Resources)
	if r.Changed != nil {
		fmt.Fprintf(&text, "new versions: %d, ", *r.Changed)
	}
	_, err := fmt.Fprintf(out, "%serrors: %d, warnings: %d\n", &text, r.Errors, r.Warnings)
	return err
}

// Err returns nil if the check has passed. A check of nothing fails, because its path is likely wrong.
func (r *Report) Err(strict bool) error {
	switch {
	case r.Errors > 0:
		return errors.New("validation failed; correct the errors that are listed")
	case strict && r.Warnings > 0:
		return errors.New("validation failed; with --strict, warnings count as errors")
	case r.Resources+r.Configurations == 0:
		return errors.New("found no resource of kaas and no server.properties; check the paths")
	}
	return nil
}

// document is a part of a file.
type document struct {
	file  string
	start int // its first line in the file
	text  string
}

func (d document) place() string { return fmt.Sprintf("%s:%d", d.file, d.firstLine()) }

// firstLine is the first line with content.
func (d document) firstLine() int {
	for i, line := range strings.Split(d.text, "\n") {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' && !strings.HasPrefix(line, "---") {
			return d.start + i
		}
	}
	return d.start
}

// locateSyntax turns the line numbers in a parser's message, which count from the start of the
// document, into those of the file.
func (d document) locateSyntax(message string) (line int, corrected string) {
	corrected = regexp.MustCompile(`\bline \d{1,9}\b`).ReplaceAllStringFunc(message, func(match string) string {
		n, _ := strconv.Atoi(match[len("line "):]) // nine digits always parse
		if n += d.start - 1; line == 0 {
			line = n
		}
		return "line " + strconv.Itoa(n)
	})
	if line == 0 {
		line = d.locate(message)
	}
	return line, corrected
}

// locate returns the line of the field that a message is about. The checks know no positions, so it
// takes the line whose key and value the message quotes best, or else the document's first.
func (d document) locate(message string) int {
	words := map[string]bool{}
	for _, word := range strings.FieldsFunc(message, func(r rune) bool { return strings.ContainsRune(" \t\"',;:=()[]", r) }) {
		for more := true; more; _, word, more = strings.Cut(word, ".") { // spec.config.retention.ms names retention.ms
			words[word] = true
		}
	}
	best, bestScore := d.firstLine(), 0
	for i, line := range strings.Split(d.text, "\n") {
		key, value, isField := strings.Cut(strings.TrimLeft(line, " -"), ":")
		if !isField {
			key, value = "", key
		}
		score := 0
		for _, part := range []string{key, value} {
			if part = strings.Trim(part, " \r\"'[]"); words[part] && part != "spec" && key != "kind" {
				score += len(part)
			}
		}
		if score > bestScore {
			best, bestScore = d.start+i, score
		}
	}
	return best
}

// locateProperty returns the line that a message names, or that of the first key in it, or 0.
func (d document) locateProperty(message string) int {
	if match := regexp.MustCompile(regexp.QuoteMeta(d.file) + `:? line (\d{1,9})`).FindStringSubmatch(message); match != nil {
		line, _ := strconv.Atoi(match[1]) // nine digits always parse
		return line
	}
	best, earliest := 0, len(message)
	for i, line := range strings.Split(d.text, "\n") {
		key, _, found := strings.Cut(line, "=")
		if key = strings.TrimSpace(key); found && key != "" {
			if at := strings.Index(message, key); at >= 0 && at <= earliest {
				best, earliest = i+1, at
			}
		}
	}
	return best
}
