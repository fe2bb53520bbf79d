package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

func TestNoFlagShowsAnErrorOfGo(t *testing.T) {
	t.Parallel()
	ofGo := regexp.MustCompile(`strconv|time: |parse error|invalid syntax|value out of range`)
	refused := 0
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		flags := cmd.LocalFlags()
		flags.VisitAll(func(flag *pflag.Flag) {
			for _, value := range []string{"", "ten", "1,5x", "1.5", "-1", "7d", "99999999999999999999", `a"b`} {
				err := flags.Set(flag.Name, value)
				if err == nil {
					continue
				}
				refused++
				text := cmd.FlagErrorFunc()(cmd, err).Error()
				if ofGo.MatchString(text) || !strings.Contains(text, "--"+flag.Name) {
					t.Errorf("%s: %s", cmd.CommandPath(), text)
				}
			}
		})
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
	}
	visit(rootCommand())
	if refused == 0 {
		t.Error("no flag has refused a value")
	}
}
