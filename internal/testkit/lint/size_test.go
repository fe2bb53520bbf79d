package lint

import (
	"go/scanner"
	"go/token"
	"os"
	"testing"
)

const maxFileLines = 800 // tests too

func TestFileSizes(t *testing.T) {
	t.Parallel()
	for _, f := range sources(t) {
		if lines := codeLines(t, f.path); lines > maxFileLines {
			t.Errorf("%s has %d code lines, the limit is %d: split it", f.path, lines, maxFileLines)
		}
	}
}

// codeLines counts the lines of a file that hold a token other than a comment.
// A raw string counts with every line that it spans.
func codeLines(t *testing.T, path string) int {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	set := token.NewFileSet()
	file := set.AddFile(path, -1, len(text))
	var s scanner.Scanner
	s.Init(file, text, nil, 0)
	lines := map[int]bool{}
	for {
		pos, tok, literal := s.Scan()
		if tok == token.EOF {
			return len(lines)
		}
		if tok == token.SEMICOLON && literal == "\n" {
			continue
		}
		from := file.Line(pos)
		to := from
		for i := range len(literal) {
			if literal[i] == '\n' {
				to++
			}
		}
		for line := from; line <= to; line++ {
			lines[line] = true
		}
	}
}
