package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"kaas/internal/limits"
)

// Confirm asks a question if in is a terminal, and returns an error unless the answer is yes.
func Confirm(in io.Reader, out io.Writer, question string) error {
	if !isTerminal(in) {
		return nil
	}
	prompt := Escape(question) + " [y/N] "
	fmt.Fprint(out, prompt)
	if terminal, ok := in.(io.Writer); ok && !isTerminal(out) { // or the command would seem to hang
		fmt.Fprint(terminal, prompt)
	}
	answer, err := newLineReader(in, limits.ClientSecretBytes, true).next()
	switch word := strings.ToLower(strings.TrimSpace(string(answer))); {
	case word == "y", word == "yes":
		return nil
	case err == io.EOF:
		fmt.Fprintln(out)
	case err != nil:
		return fmt.Errorf("nothing was deleted, because the answer cannot be read: %w; --yes skips the question", err)
	}
	return errors.New("nothing was deleted; answer y, or skip the question with --yes")
}

// ConfirmDeletion is Confirm for something in a cluster. It connects first, to name the cluster and to
// ask nothing in vain. The time that the user takes does not count against the timeout.
func ConfirmDeletion(ctx context.Context, o Options, what string) error {
	if !isTerminal(o.In) {
		return nil
	}
	o.NamesCluster = false // the question does
	return Run(ctx, o, func(_ context.Context, s *Session) error {
		return Confirm(o.In, o.Err, fmt.Sprintf("Delete %s on %s?", what, s.Bootstrap))
	})
}

// Named returns "topic a" or "2 topics (a, b)".
func Named(kind string, names []string) string {
	if names = distinct(names); len(names) == 1 {
		return kind + " " + names[0]
	}
	return fmt.Sprintf("%d %ss (%s)", len(names), kind, strings.Join(names, ", "))
}
