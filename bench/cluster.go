package bench

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"kaas/bench/driver"
)

// clusterSize is the number of brokers in the cluster scenario.
const clusterSize = 3

// brokerSet is brokers on one directory, indexed by node id.
type brokerSet struct {
	*driver.Router
	brokers   []*subject
	operator  *subject // nil for standalone brokers
	volume    string
	namespace string
}

// withBrokers runs use with a new cluster.
func withBrokers(o options, k *controlPlane, use func(*brokerSet) error) (err error) {
	s := &brokerSet{}
	parent := o.DataParent
	if o.network != nil {
		parent = o.network.export
	}
	if s.volume, err = os.MkdirTemp(parent, "kaas-bench-volume-"); err != nil {
		return err
	}
	defer func() { err = s.close(err) }()
	if s.namespace, err = k.Namespace(k.ctx); err != nil {
		return err
	}
	if s.operator, err = k.startOperator(o, s.namespace); err != nil {
		return err
	}
	o.brokerFlags = []string{"--kubeconfig", k.Kubeconfig, "--namespace", s.namespace}
	for node := range clusterSize {
		dir := s.volume
		if o.network != nil {
			dir = filepath.Join(o.network.mounts[node], filepath.Base(dir))
		}
		// The first broker gets the internal topics. Small ones are spread before anything is measured.
		broker, err := startBroker(o, driver.CostOfAByte(1), fmt.Sprint("node.id=", node), "log.dirs="+dir,
			"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3")
		if err != nil {
			return err
		}
		s.brokers = append(s.brokers, broker)
		if _, err := awaitReady(broker); err != nil {
			return err
		}
	}
	if s.Router, err = driver.NewRouter(s.addresses()); err != nil {
		return err
	}
	return use(s)
}

func (s *brokerSet) addresses() (addresses []string) {
	for _, broker := range s.brokers {
		addresses = append(addresses, broker.address)
	}
	return addresses
}

// close kills the brokers, since nothing needs a hand-over. It adds their output to a failure.
func (s *brokerSet) close(failure error) error {
	var errs []error
	if s.Router != nil {
		errs = append(errs, s.Router.Close())
	}
	for _, broker := range s.brokers {
		broker.Kill()
		failure, errs = broker.explain(failure), append(errs, broker.close())
	}
	if s.operator != nil {
		errs = append(errs, s.operator.close())
	}
	return errors.Join(failure, errors.Join(errs...), os.RemoveAll(s.volume))
}

// createOn creates a topic whose partitions are all on one node.
func (s *brokerSet) createOn(node int, topic string, partitions int) error {
	if err := s.CreateTopic(topic, partitions); err != nil {
		return err
	}
	return s.Reassign(topic, partitions, int32(node))
}

// segments returns the sizes of a topic's .log files by inode.
func (s *brokerSet) segments(topic string) (map[uint64]int64, error) {
	sizes := map[uint64]int64{}
	err := filepath.WalkDir(s.volume, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && filepath.Ext(path) == ".log" && strings.HasPrefix(filepath.Base(filepath.Dir(path)), topic+"-") {
			var info fs.FileInfo
			if info, err = entry.Info(); err == nil {
				sizes[info.Sys().(*syscall.Stat_t).Ino] = info.Size()
			}
		}
		if errors.Is(err, fs.ErrNotExist) { // a dead broker's directory is being removed
			return nil
		}
		return err
	})
	if err == nil && len(sizes) == 0 {
		err = fmt.Errorf("no segment of %s is below %s", topic, s.volume)
	}
	return sizes, err
}

// copiedBy returns the bytes in segments that move has created. A rename or a link keeps the inode.
func (s *brokerSet) copiedBy(topic string, move func() error) (copied float64, err error) {
	before, err := s.segments(topic)
	if err != nil {
		return 0, err
	}
	if err := move(); err != nil {
		return 0, err
	}
	after, err := s.segments(topic)
	for inode, size := range after {
		if _, old := before[inode]; !old {
			copied += float64(size)
		}
	}
	return copied, err
}
