package bench

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"kaas/bench/driver"
	"kaas/bench/rig"
)

// withKafkaCluster runs use with three Apache Kafka nodes, each a broker and a controller. Topics have the given
// number of replicas. With o.network, each node has its logs on one mount.
func withKafkaCluster(o options, replicas int, settings []string, use func(*fleet, *driver.Router) error) (err error) {
	dir, err := os.MkdirTemp(o.DataParent, "kaas-bench-kafka-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	f := &fleet{name: kafkaRival}
	var controllers, voters []string
	for node := range clusterSize {
		broker, brokerErr := rig.FreeAddress()
		controller, controllerErr := rig.FreeAddress()
		if err := errors.Join(brokerErr, controllerErr); err != nil {
			return err
		}
		f.addresses, controllers = append(f.addresses, broker), append(controllers, controller)
		voters = append(voters, fmt.Sprintf("%d@%s", node, controller))
	}
	defer func() {
		for _, p := range f.processes {
			if p.Kill(); err != nil {
				err = fmt.Errorf("%w\n%.4000s", err, p.Output)
			}
		}
	}()
	for node := range clusterSize {
		own := filepath.Join(dir, fmt.Sprint(node))
		logs := own
		if o.network != nil {
			logs = filepath.Join(o.network.mounts[node], fmt.Sprint("kafka-", node))
		}
		text := strings.Join(append([]string{
			fmt.Sprint("node.id=", node), "controller.quorum.voters=" + strings.Join(voters, ","),
			"listeners=PLAINTEXT://" + f.addresses[node] + ",CONTROLLER://" + controllers[node],
			"log.dirs=" + logs, "metadata.log.dir=" + own + "-metadata", fmt.Sprint("default.replication.factor=", replicas), kafkaDeletesSoon,
		}, settings...), "\n")
		if err := os.WriteFile(own+"-node.properties", []byte(text+"\n"), 0o644); err != nil {
			return err
		}
		p, err := rig.StartProcess(o.Headline.Launcher, own+"-node.properties")
		if err != nil {
			return err
		}
		o.Children.add(p)
		f.processes = append(f.processes, p)
	}
	for node, p := range f.processes {
		if err := p.AwaitListening(f.addresses[node]); err != nil {
			return err
		}
	}
	router, err := driver.NewRouter(f.addresses)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, router.Close()) }()
	f.create = func(leader int, topic string, partitions int) error {
		var nodes []int32
		for i := range replicas {
			nodes = append(nodes, int32((leader+i)%clusterSize))
		}
		return router.CreateTopicOn(topic, partitions, nodes)
	}
	return use(f, router)
}
