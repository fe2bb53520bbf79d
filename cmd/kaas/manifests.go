package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"
)

// manifestOutput is the value of -o for a command that can also print manifests.
type manifestOutput struct {
	*outputFlag
	yaml bool
}

func (f *manifestOutput) String() string {
	if f.yaml {
		return "yaml"
	}
	return f.outputFlag.String()
}

func (f *manifestOutput) Set(value string) error {
	f.yaml = value == "yaml"
	if f.yaml {
		value = "text"
	}
	if f.outputFlag.Set(value) != nil {
		return errors.New("use text, json or yaml")
	}
	return nil
}

// withManifests gives a command -o yaml, which runs export instead. The command's flags that are
// named in refused ask for something that no manifest holds.
func (f *clientFlags) withManifests(cmd *cobra.Command, export func(*cobra.Command, []string) error, refused ...string) *cobra.Command {
	output, run := &manifestOutput{outputFlag: &f.output}, cmd.RunE
	cmd.Flags().VarP(output, "output", "o", "text, json, or yaml for manifests")
	completeFlag(cmd, "output", oneOf("text", "json", "yaml"))
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !output.yaml {
			return run(cmd, args)
		}
		for _, name := range refused {
			if flag := cmd.Flag(name); flag.Value.String() != flag.DefValue {
				return fmt.Errorf("--%s asks for what no manifest holds; leave out either that or -o yaml", name)
			}
		}
		return export(cmd, args)
	}
	return cmd
}
