package main

import "testing"

func TestBootstrapServerStandsForBootstrap(t *testing.T) {
	t.Parallel()
	for _, cmd := range visibleCommands(rootCommand()) {
		flag := cmd.Flag("bootstrap")
		if flag == nil {
			continue
		}
		flag.Changed = false // commands share their parent's flag
		err := cmd.ParseFlags([]string{"--bootstrap-server", "kafka:1"})
		if got := flag.Value.String(); err != nil || !flag.Changed || got != "kafka:1" && got != "[kafka:1]" {
			t.Errorf("%s: --bootstrap is %s: %v", cmd.CommandPath(), got, err)
		}
	}
}
