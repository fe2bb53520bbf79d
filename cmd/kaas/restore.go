//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"kaas/archive/backup"
	"kaas/archive/httpstore"
	"kaas/archive/kuberestore"
	"kaas/cmd/kaas/doctor"
	"kaas/internal/clock"
	"kaas/internal/objstore"
	"kaas/internal/vfs"
	"kaas/kube/client"
	"kaas/logstore/volume"
	"kaas/meta/config"
)

type restoreFlags struct {
	backupFlags
	verify, list, copy, force, skipDamaged, kubernetes bool
	topic                                              string
	retryTime                                          time.Duration
	connection                                         client.Options
}

func restoreCommand() *cobra.Command {
	f := restoreFlags{connection: client.Options{Component: "restore"}}
	cmd := f.register(&cobra.Command{
		Use:   "restore DIR|s3://BUCKET/PREFIX|azblob://CONTAINER/PREFIX",
		Short: "Restore a backup into empty log directories",
		Long: `Writes a backup into log.dirs and checks every checksum. The log directories must be empty.
No broker starts on them until the restore has finished, and an interrupted restore resumes
when it is run again. A standalone broker or a cluster can start on the result. For a cluster,
add --kubernetes, which also creates the resources that Kubernetes lacks.

From a bucket it restores the newest cut, or that of --at. If the configuration names that
bucket in object.storage.url, the restored volume takes the old one's place and owns the
prefix. Otherwise, or with --copy, it is a copy: everything is downloaded, and the bucket
stays as it is.

With --topic it puts one topic into the trash of an existing broker or cluster, which may
run meanwhile. kaas trash restore then brings it back with its records, configuration and
committed offsets. Run it as the broker's user, where log.dirs are mounted.

log.dirs comes from --config, KAFKA_ environment variables and --override; the default is
./kaas-data.

` + bucketAccessHelp,
		Example: `  kaas restore /mnt/backup/kaas --config server.properties
  kaas restore /mnt/backup/kaas --verify-only
  kaas restore s3://backups/kaas --list
  kaas restore s3://backups/kaas --at 2026-01-31T12:00:00Z --config server.properties
  kaas restore s3://backups/kaas --topic orders --at 30m --config server.properties
  kaas restore s3://backups/kaas --override log.dirs=/tmp/drill`,
		RunE: f.run,
	})
	flags := cmd.Flags()
	flags.BoolVar(&f.verify, "verify-only", false, "check the backup's checksums and write nothing")
	flags.BoolVar(&f.list, "list", false, "list the times to which a bucket can be restored")
	flags.String("at", "", "use the bucket's newest cut at or before this `time`, such as 2026-01-31T12:00:00Z, or an age such as 90m")
	flags.Var(onceName(&f.topic), "topic", "put only the topic with this `name` or id into the trash of an existing broker or cluster")
	flags.BoolVar(&f.copy, "copy", false, "download everything and leave the bucket to its cluster; a broker on the copy cannot back up there")
	flags.BoolVar(&f.force, "force", false, "take the prefix even if a cluster still archives to it, or the configuration does not name it")
	flags.BoolVar(&f.skipDamaged, "skip-damaged", false, "give up the records that are missing or corrupt in the backup, and restore all others")
	flags.DurationVar(&f.retryTime, "retry-for", 10*time.Minute, "repeat a request for this `duration` while the bucket throttles, fails or is away")
	flags.BoolVar(&f.kubernetes, "kubernetes", false, "also create the topics, users and configuration that Kubernetes lacks; all brokers must be stopped")
	flags.StringVar(&f.connection.Kubeconfig, "kubeconfig", "", "with --kubernetes, the kubeconfig `file` (default: the pod's service account)")
	flags.StringVar(&f.connection.Namespace, "namespace", "", "with --kubernetes, the cluster's `namespace` (default: that of the kubeconfig's context or of the pod)")
	return cmd
}

// check refuses flags that would have no effect.
func (f *restoreFlags) check(cmd *cobra.Command, isBucket bool) error {
	given := func(name string) bool {
		return cmd.Flags().Changed(name) && (name == "topic" || cmd.Flag(name).Value.String() != "false")
	}
	for _, name := range []string{"list", "at", "copy", "force", "retry-for"} {
		if given(name) && !isBucket {
			return fmt.Errorf("--%s needs %s; a directory holds one backup, and a restore never changes it", name, objstore.Forms)
		}
	}
	for _, excluded := range [][]string{
		{"list", "at", "verify-only", "copy", "force", "skip-damaged", "kubernetes"},
		{"verify-only", "copy", "force", "skip-damaged", "kubernetes"},
		{"topic", "list", "verify-only", "copy", "force", "skip-damaged", "kubernetes"},
		{"copy", "force"},
	} {
		for _, other := range excluded[1:] {
			if given(excluded[0]) && given(other) {
				return fmt.Errorf("--%s and --%s exclude each other", excluded[0], other)
			}
		}
	}
	if f.retryTime < 0 {
		return fmt.Errorf("--retry-for is %v; give a duration such as 30m, or 0", f.retryTime)
	}
	if !f.kubernetes && (given("kubeconfig") || given("namespace")) {
		return errors.New("--kubeconfig and --namespace need --kubernetes")
	}
	return nil
}

func (f *restoreFlags) run(cmd *cobra.Command, args []string) error {
	o, cfg, err := f.options(cmd, args[0])
	if err == nil {
		err = f.check(cmd, o.Bucket != nil)
	}
	if err != nil {
		return err
	}
	if at, err := timeFlag(cmd, "at"); err != nil {
		return err
	} else if at != nil {
		o.At = at.Add(time.Nanosecond) // the zero time would mean the newest cut
	}
	if cfg.ObjectStorageURL != "" {
		url, err := objstore.ParseURL(cfg.ObjectStorageURL)
		if err != nil {
			return err
		}
		o.BrokerURL = url.String()
	}
	if o.Bucket != nil {
		o.Bucket = httpstore.Retrying(o.Bucket, f.retryTime, o.Progress)
	}
	ctx, stop := untilSignal(cmd)
	defer stop()
	switch {
	case f.list:
		return backup.List(ctx, o.Bucket, cmd.OutOrStdout())
	case cmd.Flags().Changed("topic"):
		return restoreTopic(ctx, cmd.OutOrStdout(), o, cfg, f.topic, f.forShell(cfg))
	case f.verify:
		s, err := backup.Verify(ctx, o)
		if err == nil {
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s; intact\n", describeBackup(o, s))
		}
		return err
	}
	return f.restore(ctx, cmd, o, cfg)
}

func (f *restoreFlags) restore(ctx context.Context, cmd *cobra.Command, o backup.Options, cfg *config.Broker) error {
	o.NodeID, o.ForceNodeID = cfg.NodeID, cfg.IsSet("node.id")
	o.Copy, o.Force, o.SkipDamaged = f.copy, f.force, f.skipDamaged
	if o.Bucket != nil && o.BrokerURL == "" && !o.Copy && !o.Force {
		o.Copy = true
		fmt.Fprintf(o.Progress, "the configuration names no bucket, so this is a copy and leaves %s alone; "+
			"to continue that backup, restore with object.storage.url=%[1]s\n", o.Bucket)
	}
	o.Interval = clock.FromMillis(cfg.ObjectStorageIntervalMs)
	if f.kubernetes {
		client, err := client.Connect(f.connection)
		if err != nil {
			return err
		}
		o.Resources = &kuberestore.Target{Client: client, Config: cfg, GoBack: !o.At.IsZero(), Out: o.Progress}
		if !o.ForceNodeID { // the first pod then resumes the partitions instead of taking them over
			o.NodeID, o.ForceNodeID = 0, true
		}
	}
	s, err := backup.Restore(ctx, o)
	if err != nil {
		return err
	}
	if o.Bucket == nil { // the next backup into that directory must learn of deleted topics
		if err := volume.AbsencesAt(vfs.OS, o.LogDirs[0]).Enable(); err != nil {
			return err
		}
	}
	result := fmt.Sprintf("restored into %s for node.id %d", strings.Join(o.LogDirs, ","), s.NodeID)
	if s.Damaged > 0 {
		if err := runDoctor(cmd, doctor.Options{Dirs: o.LogDirs}, true, false); err != nil {
			return fmt.Errorf("the backup is %s, but its damaged segments are not repaired: %v. Run kaas doctor --repair", result, err)
		}
		result += fmt.Sprintf(", without the lost records of %d damaged segments", s.Damaged)
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s; %s\n", describeBackup(o, s), result)
	return err
}
