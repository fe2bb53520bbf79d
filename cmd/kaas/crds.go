package main

import (
	"github.com/spf13/cobra"

	"kaas/kube/crd"
)

func crdsCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "crds",
		Short: "Print the CustomResourceDefinitions",
		Long: `Print the CustomResourceDefinitions of this version as YAML documents. Apply them before
the first start in Kubernetes, and before each upgrade: Helm installs them but does not
upgrade them.`,
		Example: "  kaas crds | kubectl apply --server-side --force-conflicts -f -",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := cmd.OutOrStdout().Write(crd.Stream())
			return err
		},
	}
}
