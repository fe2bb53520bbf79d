package gitops

import (
	"bufio"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"

	"kaas/cmd/kaas/cli"
	"kaas/cmd/kaas/gitops/loss"
	"kaas/cmd/kaas/validate"
	"kaas/internal/limits"
	"kaas/internal/linediff"
	"kaas/internal/text"
	"kaas/meta"
)

// markdownLineBytes keeps one long line from taking the room of many.
const markdownLineBytes = 2000

// section is a part of a plan. Its lines are not yet escaped.
type section struct {
	title string
	lines iter.Seq[string]
}

func (p *Plan) changesSection() section {
	return section{"Changes", func(yield func(string) bool) {
		for _, c := range p.Changes {
			for _, line := range c.lines() {
				if !yield(line) {
					return
				}
			}
		}
	}}
}

func (c *Change) lines() []string {
	mark := map[Action]string{Create: "+", Restore: "+", Update: "~", Prune: "-"}[c.Action]
	heading := fmt.Sprintf("%s %s %v", mark, c.Action, c.Name)
	if c.Action == Restore {
		heading += " from the trash"
	}
	if c.Action != Prune {
		heading += " (" + place(c.File, c.Line) + ")"
	}
	lines := []string{heading}
	for _, f := range c.Fields {
		lines = f.appendLines(lines)
	}
	for _, effect := range c.Effects {
		lines = append(lines, "*     "+effect)
	}
	return lines
}

func (f FieldChange) appendLines(lines []string) []string {
	switch {
	case f.Hidden:
		return append(lines, "~     "+f.Field+": (hidden)")
	case f.Field == schemaField:
		return appendTextLines(append(lines, "~     "+f.Field+":"), f.Before, f.After)
	}
	if f.Before != nil {
		lines = append(lines, "-     "+f.Field+": "+*f.Before)
	}
	if f.After != nil {
		lines = append(lines, "+     "+f.Field+": "+*f.After)
	}
	return lines
}

func appendTextLines(lines []string, before, after *string) []string {
	linesOf := func(source *string) []string {
		if source == nil {
			return nil
		}
		return linediff.Split(*source)
	}
	difference, _ := linediff.Compare(linesOf(before), linesOf(after))
	for line := range difference {
		if line.Kind == linediff.Skipped {
			lines = append(lines, fmt.Sprintf("      | (%d unchanged lines)", line.Count))
			continue
		}
		mark := [...]string{linediff.Same: " ", linediff.Removed: "-", linediff.Added: "+"}[line.Kind]
		lines = append(lines, mark+"     | "+strings.ReplaceAll(line.Text, "\t", "    "))
	}
	return lines
}

func place(file string, line int) string {
	if line > 0 {
		return fmt.Sprintf("%s:%d", file, line)
	}
	return file
}

func findingLine(f validate.Finding) string {
	return fmt.Sprintf("%s: %s: %s", place(f.File, f.Line), f.Severity, f.Message)
}

func (p *Plan) refusals() (lines []string) {
	for _, f := range p.Findings {
		if isError(f) {
			lines = append(lines, "! "+findingLine(f))
		}
	}
	for _, c := range p.Changes {
		if c.Refused != "" {
			lines = append(lines, fmt.Sprintf("! %s %v: %s", c.Action, c.Name, c.Refused))
		}
	}
	return lines
}

func (p *Plan) refusalsSection() section { return section{"Refused", slices.Values(p.refusals())} }

func (p *Plan) lossesSection() section {
	var lines []string
	for _, l := range p.Losses {
		lines = append(lines, "! "+lossLine(l))
	}
	return section{"Destroys data", slices.Values(lines)}
}

func lossLine(l loss.Loss) string {
	line := l.Reason
	if l.Topic != "" {
		line = "topic " + l.Topic + ": " + line
	}
	if l.Kind != meta.KindTopic {
		line += fmt.Sprintf(" (by %s %s)", l.Kind, l.Name)
	}
	var amounts []string
	if l.Records != nil {
		amounts = append(amounts, fmt.Sprintf("%d records", *l.Records))
	}
	if l.Bytes != nil {
		amounts = append(amounts, text.Size(*l.Bytes))
	}
	if len(amounts) > 0 {
		line += "; about " + strings.Join(amounts, ", ")
	}
	return line
}

func (p *Plan) notesSection() section {
	var lines []string
	for _, f := range p.Findings {
		if !isError(f) {
			lines = append(lines, "* "+findingLine(f))
		}
	}
	for _, note := range p.Notes {
		lines = append(lines, "* "+note)
	}
	for _, name := range p.Prunable {
		lines = append(lines, fmt.Sprintf("* %v has no manifest; --prune would delete it", name))
	}
	return section{"Notes", slices.Values(lines)}
}

// Summary counts the changes. It has no text of a user.
func (p *Plan) Summary() string {
	counts := map[Action]int{}
	for _, c := range p.Changes {
		counts[c.Action]++
	}
	return fmt.Sprintf("create: %d, update: %d, prune: %d, unchanged: %d, refused: %d, losses: %d",
		counts[Create]+counts[Restore], counts[Update], counts[Prune], p.Unchanged, len(p.refusals()), len(p.Losses))
}

// WriteText puts what matters most at the end, where a terminal shows it.
func (p *Plan) WriteText(to io.Writer) error {
	out := bufio.NewWriter(to)
	for _, s := range []section{p.changesSection(), p.notesSection(), p.lossesSection(), p.refusalsSection()} {
		empty := true
		for line := range s.lines {
			if empty {
				fmt.Fprintf(out, "%s:\n", s.title)
			}
			empty = false
			fmt.Fprintln(out, cli.Escape(line))
		}
		if !empty {
			fmt.Fprintln(out)
		}
	}
	if p.Cluster != "" {
		fmt.Fprintln(out, "Cluster:", cli.Escape(p.Cluster))
	}
	fmt.Fprintln(out, p.Summary())
	return out.Flush()
}

// WriteMarkdown writes a comment for a pull request. All text of users is in code blocks, where it has
// no meaning. A section takes at most half of the room that is left, so a long one hides no other.
func (p *Plan) WriteMarkdown(to io.Writer) error {
	var out strings.Builder
	fmt.Fprintf(&out, "### kaas diff\n\n%s\n", p.Summary())
	if p.Cluster != "" {
		section{"Cluster", slices.Values([]string{"  " + p.Cluster})}.writeMarkdown(&out, limits.ClientMarkdownBytes/4)
	}
	var failure []string
	if p.Error != "" {
		failure = []string{"! " + p.Error}
	}
	for _, s := range []section{{"Cannot be applied", slices.Values(failure)}, p.refusalsSection(), p.lossesSection()} {
		s.writeMarkdown(&out, (limits.ClientMarkdownBytes-out.Len())/2)
	}
	var notes strings.Builder
	p.notesSection().writeMarkdown(&notes, (limits.ClientMarkdownBytes-out.Len())/4)
	p.changesSection().writeMarkdown(&out, limits.ClientMarkdownBytes-out.Len()-notes.Len())
	_, err := io.WriteString(to, out.String()+notes.String())
	return err
}

// writeMarkdown relies on the mark or the indentation at the start of each line: only a line of nothing
// but backticks ends a code block.
func (s section) writeMarkdown(out *strings.Builder, roomBytes int) {
	const frameBytes = 200 // the title, the fences and the count of the lines that are left out
	var block strings.Builder
	leftOut := 0
	for line := range s.lines {
		if leftOut > 0 {
			leftOut++
			continue
		}
		line = cli.Escape(line)
		if len(line) > markdownLineBytes {
			line = strings.ToValidUTF8(line[:markdownLineBytes], "") + "..."
		}
		// For a program that embeds the comment, or reads it less strictly.
		line = strings.ReplaceAll(line, "```", `\x60\x60\x60`)
		if block.Len()+len(line) >= roomBytes-frameBytes {
			leftOut++
			continue
		}
		block.WriteString(line + "\n")
	}
	if block.Len() > 0 || leftOut > 0 {
		fmt.Fprintf(out, "\n#### %s\n\n```diff\n%s```\n", s.title, &block)
	}
	if leftOut > 0 {
		fmt.Fprintf(out, "\nLines left out: %d. `kaas diff -o text` shows all.\n", leftOut)
	}
}
