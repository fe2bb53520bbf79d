// Package kafkaimport takes over the log directories of a stopped single-node Apache Kafka in
// place. It turns the KRaft metadata into resources and leaves every partition as it is.
// docs/dev/formats/import.md has the steps and what a crash between them leaves.
package kafkaimport

import (
	"errors"
	"fmt"
	"path/filepath"

	"kaas/cmd/kaas/kafkaimport/kraft"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/meta/config"
)

// Options says what to import.
type Options struct {
	// Dirs are all of Kafka's log.dirs, and its metadata.log.dir if that is another one.
	Dirs []string
	// Config is the path of Kafka's server.properties. Without it, retention by time is turned off.
	Config string
	DryRun bool
}

// Result is what an import did, or would do.
type Result struct {
	NodeID  int32
	LogDirs []string
	// ResourcesDir is where the resources are.
	ResourcesDir string
	// Resources describes each resource in one line.
	Resources []string
	Warnings  []string
	// Repeated is true if an earlier import had written the resources already.
	Repeated bool
}

// Run imports the directories. It changes nothing unless all checks pass.
func Run(options Options) (result *Result, err error) {
	// Taking a lock writes its file, so the checks run once without the locks and once with them.
	p, err := newPlan(options, true)
	if err != nil {
		return nil, fmt.Errorf("%w. Nothing was changed", err)
	}
	if options.DryRun {
		return &p.Result, nil
	}
	for _, dir := range p.node.dirs {
		lock, lockErr := vfs.OS.Lock(filepath.Join(dir.path, layout.LockName))
		if lockErr != nil {
			return nil, lockErr
		}
		defer func() { err = errors.Join(err, lock.Unlock()) }()
	}
	if p, err = newPlan(options, false); err != nil {
		return nil, err
	}
	for _, step := range p.steps() {
		if err := step(); err != nil {
			return nil, fmt.Errorf("%w; remove the cause and repeat the command", err)
		}
	}
	return &p.Result, nil
}

// plan is an import that has been checked and not yet written.
type plan struct {
	Result
	node      *node
	image     *kraft.Image
	config    *config.Broker
	hasConfig bool
	files     []manifest
}

func newPlan(options Options, checkLocks bool) (*plan, error) {
	n, err := openNode(options.Dirs, checkLocks)
	if err != nil {
		return nil, err
	}
	p := &plan{node: n, config: config.DefaultBroker(), hasConfig: options.Config != ""}
	p.NodeID, p.ResourcesDir, p.Repeated = n.id, filepath.Join(n.home.path, layout.ResourcesName), n.imported
	for _, dir := range n.logDirs {
		p.LogDirs = append(p.LogDirs, dir.path)
	}
	if n.imported {
		return p, nil
	}
	if p.hasConfig {
		if p.config, _, err = config.LoadBroker([]string{options.Config}, nil, nil); err != nil {
			return nil, fmt.Errorf("kaas would not start with %s: %w", options.Config, err)
		}
		if p.config.IsSet("node.id") && p.config.NodeID != n.id {
			return nil, fmt.Errorf("%s is for node.id %d, but the directory belongs to node.id %d", options.Config, p.config.NodeID, n.id)
		}
	}
	if p.image, err = kraft.Read(filepath.Join(n.metadata.path, layout.KafkaMetadataName)); err != nil {
		return nil, fmt.Errorf("the metadata log cannot be read: %w", err)
	}
	for _, ignored := range p.image.Ignored {
		p.warn("ignoring %s, as Kafka would", ignored)
	}
	for _, step := range []func() error{p.checkSingleNode, p.addBrokerConfigs, p.addTopics, p.checkPartitions, p.addNamedConfigs, p.addUsersAndQuotas} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return p, nil
}

func (p *plan) warn(format string, arguments ...any) {
	p.Warnings = append(p.Warnings, fmt.Sprintf(format, arguments...))
}

const useMirroring = "only a single node that is both broker and controller can be imported; mirror a larger cluster (docs/mirroring.md)"

func (p *plan) checkSingleNode() error {
	if p.image.Migrating {
		return errors.New("the migration from ZooKeeper is not finalized; finalize it with Kafka first")
	}
	for id := range p.image.Brokers {
		if id != p.NodeID {
			return fmt.Errorf("the cluster also has broker %d: %s", id, useMirroring)
		}
	}
	for id := range p.image.Controllers {
		if id != p.NodeID {
			return fmt.Errorf("the cluster also has controller %d: %s", id, useMirroring)
		}
	}
	if !p.image.Brokers[p.NodeID] {
		return fmt.Errorf("the metadata log does not show that node %d ever ran as a broker: %s", p.NodeID, useMirroring)
	}
	for _, topic := range p.image.Topics {
		for partition, replicas := range topic.Replicas {
			if len(replicas) != 1 || replicas[0] != p.NodeID {
				return fmt.Errorf("partition %d of topic %q has the replicas %v: %s", partition, topic.Name, replicas, useMirroring)
			}
		}
	}
	return nil
}
