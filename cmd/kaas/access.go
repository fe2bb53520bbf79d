package main

import (
	"context"

	"github.com/spf13/cobra"

	"kaas/cmd/kaas/cli"
)

func usersCommand() *cobra.Command {
	cmd := commandGroup("users", "List and describe users, set their passwords and delete them", "  kaas users set alice --password-file alice.txt\n  kaas users list")
	f := addClientFlags(cmd)
	var file, mechanism string
	var iterations int32
	set := &cobra.Command{
		Use: "set USER", Aliases: []string{"create"}, Short: "Create a user or change its password",
		Long:    "Create a user or change its password. The password is one line of standard input or of\n--password-file. A terminal asks for it without showing it.",
		Example: "  kaas users set alice\n  kaas users set alice --mechanism SCRAM-SHA-256 < alice.txt",
		Args:    oneName("user"), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			password, err := cli.ReadPassword(f.options(cmd), file)
			if err != nil {
				return err
			}
			return cli.RunAdmin(cmd.Context(), f.options(cmd), func(ctx context.Context, s *cli.Session) error {
				return s.SetPassword(ctx, args[0], mechanism, password, iterations)
			})
		},
	}
	set.Flags().StringVar(&file, "password-file", "", "read the password from this `file`")
	set.Flags().StringVar(&mechanism, "mechanism", "SCRAM-SHA-512", "the `mechanism`: SCRAM-SHA-256 or SCRAM-SHA-512")
	set.Flags().Int32Var(&iterations, "iterations", 4096, "the `number` of SCRAM iterations, from 4096 to 16384")
	completeFlag(set, "mechanism", oneOf("SCRAM-SHA-256", "SCRAM-SHA-512"))
	export := f.admin(func(ctx context.Context, s *cli.Session, names []string) error { return s.ExportUsers(ctx, names) })
	list := &cobra.Command{
		Use: "list", Short: "List the users that have SCRAM credentials", Args: cobra.NoArgs,
		Long: `List the users that have SCRAM credentials. -o yaml prints every user as a KafkaUser with its
ACLs and quotas, also those without credentials. It prints no passwords.`,
		Example: "  kaas users list -o json\n  kaas users list -o yaml > users.yaml",
		RunE:    f.admin(func(ctx context.Context, s *cli.Session, _ []string) error { return s.ListUsers(ctx) }),
	}
	describe := &cobra.Command{
		Use: "describe USER", Short: "Show a user's mechanisms, ACLs and quotas", Example: "  kaas users describe alice",
		Args: oneName("user"), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: f.admin(func(ctx context.Context, s *cli.Session, args []string) error { return s.DescribeUser(ctx, args[0]) }),
	}
	cmd.AddCommand(set, f.withManifests(list, export), f.withManifests(describe, export), f.askFirst(&cobra.Command{
		Use: "delete USER...", Short: "Delete the SCRAM credentials of users; their ACLs stay", Example: "  kaas users delete alice",
		Args: someNames("user"), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: f.admin(func(ctx context.Context, s *cli.Session, names []string) error { return s.DeleteUsers(ctx, names) }),
	}, func(names []string) string { return "the credentials of " + cli.Named("user", names) }))
	return cmd
}

func aclsCommand() *cobra.Command {
	cmd := commandGroup("acls", "List, create and delete ACLs", "  kaas acls create --principal alice --operation read --topic orders --group billing\n  kaas acls list")
	f := addClientFlags(cmd)
	var filter cli.ACLs
	list := &cobra.Command{
		Use: "list", Short: "List ACLs: all, those of some principals, or those that apply to some resources", Args: cobra.NoArgs,
		Example: "  kaas acls list --principal alice\n  kaas acls list --topic orders",
		RunE:    f.admin(func(ctx context.Context, s *cli.Session, _ []string) error { return s.ListACLs(ctx, filter) }),
	}
	addACLFlags(list, f, &filter)
	f.withManifests(list, f.admin(func(ctx context.Context, s *cli.Session, _ []string) error { return s.ExportACLs(ctx, filter) }))
	cmd.AddCommand(list,
		aclChangeCommand(f, "create", "Create an ACL for each combination of principal, resource and operation", (*cli.Session).CreateACLs),
		aclChangeCommand(f, "delete", "Delete exactly the ACLs that the same flags would create", (*cli.Session).DeleteACLs))
	return cmd
}

func aclChangeCommand(f *clientFlags, verb, short string, change func(*cli.Session, context.Context, cli.ACLs) error) *cobra.Command {
	var acls cli.ACLs
	cmd := &cobra.Command{
		Use: verb, Short: short, Args: cobra.NoArgs,
		Example: "  kaas acls " + verb + " --principal alice --operation read,write --topic orders\n" +
			"  kaas acls " + verb + " --principal User:bob --operation all --topic audit- --prefixed --deny",
		PreRunE: func(*cobra.Command, []string) error { return acls.Check() },
		RunE:    f.admin(func(ctx context.Context, s *cli.Session, _ []string) error { return change(s, ctx, acls) }),
	}
	addACLFlags(cmd, f, &acls)
	cmd.Flags().StringSliceVar(&acls.Operations, "operation", nil, "`operations` such as read, write, describe or all, separated by commas")
	cmd.Flags().BoolVar(&acls.Prefixed, "prefixed", false, "the resource names are prefixes")
	cmd.Flags().BoolVar(&acls.Deny, "deny", false, "deny the operations instead of allowing them")
	cmd.Flags().StringVar(&acls.Host, "host", "*", "the client's IP `address`, or a subnet such as 192.0.2.0/24")
	if verb == "delete" {
		f.askFirst(cmd, func([]string) string { return acls.Summary() })
	}
	completeFlag(cmd, "operation", oneOf("all", "read", "write", "create", "delete", "alter", "describe", "describe-configs", "alter-configs", "cluster-action", "idempotent-write"))
	return cmd
}

func addACLFlags(cmd *cobra.Command, f *clientFlags, acls *cli.ACLs) {
	cmd.Flags().StringArrayVar(&acls.Principals, "principal", nil, "a `principal` such as User:alice, or only alice; may be repeated")
	cmd.Flags().StringArrayVar(&acls.Topics, "topic", nil, "a `topic`; may be repeated")
	cmd.Flags().StringArrayVar(&acls.Groups, "group", nil, "a `group`; may be repeated")
	cmd.Flags().StringArrayVar(&acls.TransactionalIDs, "transactional-id", nil, "a transactional `id`; may be repeated")
	cmd.Flags().BoolVar(&acls.Cluster, "cluster", false, "the cluster resource")
	completeFlag(cmd, "topic", f.complete((*cli.Session).TopicNames))
	completeFlag(cmd, "group", f.complete((*cli.Session).GroupNames))
}
