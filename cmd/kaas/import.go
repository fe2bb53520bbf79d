//go:build linux

package main

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"kaas/kube/strimzi"
)

func importCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "import",
		Short: "Take over the data or the manifests of another system",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(importKafkaCommand(), importStrimziCommand())
	return cmd
}

func importStrimziCommand() *cobra.Command {
	var paths []string
	var options strimzi.Options
	cmd := &cobra.Command{
		Use:   "strimzi -f FILE...",
		Short: "Convert Strimzi's topics, users and broker settings",
		Long: `Convert Strimzi's KafkaTopic, KafkaUser and Kafka resources, and print manifests for
kubectl apply or for the resources directory of a standalone broker. Secrets in the
input that hold the passwords of these users are printed too. No records are moved.

Whatever cannot be carried over is listed on stderr, by resource and field:

  note      has no effect in kaas
  warning   affects data, access or clients, and needs your decision
  error     cannot be converted

The exit status is 0 if the manifests were printed. It is 1, and nothing is printed
to stdout, after an error or, with --strict, after a warning.`,
		Example: `  kubectl get -o yaml kafkas.kafka.strimzi.io,kafkatopics.kafka.strimzi.io,kafkausers.kafka.strimzi.io,secrets |
    kaas import strimzi -f - > kaas.yaml

  kaas import strimzi --strict -f topics/ users.yaml | kubectl apply -f -`,
		RunE: func(cmd *cobra.Command, more []string) error {
			if len(paths) == 0 {
				return errors.New("name the manifests with -f FILE, or -f - for stdin")
			}
			result, err := strimzi.Convert(append(paths, more...), cmd.InOrStdin(), options)
			for _, finding := range result.Findings {
				fmt.Fprintln(cmd.ErrOrStderr(), finding)
			}
			if err != nil {
				return err
			}
			if _, err := io.WriteString(cmd.OutOrStdout(), result.Manifests); err != nil {
				return err
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "resources: %d, warnings: %d, notes: %d\n", result.Resources, result.Count(strimzi.Warning), result.Count(strimzi.Note))
			return nil
		},
	}
	flags := cmd.Flags()
	flags.StringArrayVarP(&paths, "filename", "f", nil, "a YAML or JSON `file`, a directory tree of them, or - for stdin; may be repeated")
	flags.StringVar(&options.Cluster, "cluster", "", "convert only the resources of the Strimzi cluster with this `name`")
	flags.BoolVar(&options.ClusterLabel, "cluster-label", false, "turn the label strimzi.io/cluster into kaas.io/cluster instead of dropping it")
	flags.StringVarP(&options.Namespace, "namespace", "n", "", "put all resources into this `namespace`")
	flags.BoolVar(&options.Strict, "strict", false, "fail after a warning")
	return cmd
}
