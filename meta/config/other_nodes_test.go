package config

import (
	"slices"
	"strings"
	"testing"
)

// spellings returns the same settings as a file, and as the variables of each family of images.
func spellings(settings string) (file string, envs [][]string) {
	for _, prefix := range []string{"KAFKA_", bitnamiPrefix} {
		var env []string
		for setting := range strings.FieldsSeq(settings) {
			key, value, _ := strings.Cut(setting, "=")
			env = append(env, prefix+strings.ToUpper(strings.ReplaceAll(key, ".", "_"))+"="+value)
		}
		envs = append(envs, env)
	}
	return strings.Join(strings.Fields(settings), "\n"), envs
}

func TestOtherNodesStopTheStart(t *testing.T) {
	t.Parallel()
	const (
		combined = "process.roles=broker,controller listeners=PLAINTEXT://:9092,CONTROLLER://:9093 "
		named    = combined + "advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://kafka-2:9093 "
		voters   = votersKey + "="
		servers  = quorumBootstrapKey + "="
	)
	for settings, key := range map[string]string{ // "" starts
		combined + "node.id=1 " + voters + "1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093": votersKey,
		combined + "node.id=1 " + voters + `"1@kafka-1:9093,2@kafka-2:9093"`:              votersKey,
		combined + "node.id=2 " + voters + "1@kafka-1:9093":                               votersKey,
		"process.roles=broker broker.id=4 " + voters + "1@controller:9093":                votersKey,
		"process.roles=broker " + voters + "3000@controller:9093":                         votersKey,
		"process.roles=controller listeners=CONTROLLER://:9093 " + voters + "1@c:9093":    rolesKey,
		"process.roles=broker " + servers + "controller:9093":                             quorumBootstrapKey,
		combined + servers + "kafka-1:9093,kafka-2:9093":                                  quorumBootstrapKey,
		combined + servers + "localhost:19093":                                            quorumBootstrapKey,
		servers + "localhost:9093,localhost:9094":                                         quorumBootstrapKey,
		named + servers + "kafka-1:9093":                                                  quorumBootstrapKey,
		"zookeeper.connect=zk1:2181,zk2:2181,zk3:2181/kafka":                              zooKeeperKey,
		"zookeeper.connect=zk:2181 offsets.topic.replication.factor=3":                    zooKeeperKey,
		"zookeeper.connect=zk:2181 default.replication.factor=2":                          zooKeeperKey,

		combined + "node.id=0 " + voters + "0@kafka:9093":                        "",
		combined + "broker.id=7 " + voters + "'7@kafka:9093',":                   "",
		combined + voters + "0@kafka:9093":                                       "",
		combined + voters + " " + servers:                                        "",
		combined + servers + "kafka:9093 offsets.topic.replication.factor=3":     "",
		combined + servers + "localhost:9093,127.0.0.1:9093":                     "",
		named + servers + "kafka-2.example.test:9093":                            "",
		named + servers + "localhost:9093":                                       "",
		"zookeeper.connect=zk:2181 broker.id=2":                                  "",
		"zookeeper.connect=zk1:2181,zk2:2181 offsets.topic.replication.factor=1": "",
	} {
		file, envs := spellings(settings)
		check := func(file string, env []string) {
			_, _, err := load(t, file, env)
			if key == "" && err != nil || key != "" && (err == nil || !strings.Contains(err.Error(), "configuration "+key+" (") || !strings.Contains(err.Error(), "docs/brokers.md")) {
				t.Errorf("%q %q: got %v, want an error about %q", file, env, err, key)
			}
		}
		check(file, nil)
		for _, env := range envs {
			check("", env)
		}
	}
}

func TestInitialControllersOfBitnami(t *testing.T) {
	t.Parallel()
	const first = "KAFKA_INITIAL_CONTROLLERS=0@kafka-0:9093:bcdefghijklmnopqrstuvw"
	mustLoad(t, "node.id=0", first)
	if _, _, err := load(t, "node.id=0", []string{first + ",1@kafka-1:9093:cdefghijklmnopqrstuvwx"}); err == nil || !strings.Contains(err.Error(), "KAFKA_INITIAL_CONTROLLERS names 2 voters") {
		t.Errorf("two controllers: %v", err)
	}
}

func TestZooKeeperGetsAWarningOfItsOwn(t *testing.T) {
	t.Parallel()
	_, warnings, err := load(t, "zookeeper.connect=zk:2181", nil)
	if err != nil || !slices.ContainsFunc(warnings, func(w Warning) bool { return strings.Contains(w.Message, "a cluster of its own") }) {
		t.Errorf("%v, %v", warnings, err)
	}
}
