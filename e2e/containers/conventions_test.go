//go:build containers

package containers

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

const (
	saslListener = "--env=KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:9092"
	jaasFile     = `KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="plain"; };`
	initDir      = "/docker-entrypoint-initdb.d/"
)

// mounted returns the argument of docker run for a file. One with #! is executable.
func mounted(t *testing.T, path, contents string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "file")
	mode := os.FileMode(0o644)
	if strings.HasPrefix(contents, "#!") {
		mode = 0o755
	}
	testutil.Must(t, os.WriteFile(file, []byte(contents), mode))
	testutil.Must(t, os.Chmod(file, mode))
	return "--volume=" + file + ":" + path + ":ro"
}

// checkLogin expects that ann has this password and no other.
func (c container) checkLogin(t *testing.T, mechanism, password string) {
	t.Helper()
	const command = "kafka-topics --list --bootstrap-server localhost:9092 --command-config <(printf '%%s\\n' " +
		"security.protocol=SASL_PLAINTEXT sasl.username=ann sasl.mechanism=%s sasl.password=%s)"
	c.run(t, "bash", "-c", fmt.Sprintf(command, mechanism, password))
	output, err := c.try("bash", "-c", fmt.Sprintf(command, mechanism, "wrong"))
	if err == nil || !strings.Contains(output, "SASL_AUTHENTICATION_FAILED") {
		t.Errorf("a wrong password ends with %v: %s", err, output)
	}
}

func TestMountedJAASFileOfBitnami(t *testing.T) {
	t.Parallel()
	for _, dir := range []string{"/bitnami/kafka/config", "/opt/bitnami/kafka/config"} {
		start(t, saslListener, mounted(t, dir+"/kafka_jaas.conf", jaasFile), testImage).checkLogin(t, "PLAIN", "plain")
	}
}

func TestUsersAreWrittenBeforeTheStart(t *testing.T) {
	t.Parallel()
	c := start(t, saslListener, "--user=1001", "--entrypoint=bash", testImage, "-ec", `
		echo "$0" >/opt/bitnami/kafka/config/kafka_jaas.conf
		kafka-configs.sh --zookeeper zookeeper:2181 --alter --entity-type users --entity-name ann \
			--add-config 'SCRAM-SHA-256=[password=short],SCRAM-SHA-512=[password=long]'
		exec /entrypoint.sh /run.sh`, jaasFile)
	c.checkLogin(t, "PLAIN", "plain")
	c.checkLogin(t, "SCRAM-SHA-256", "short")
	c.checkLogin(t, "SCRAM-SHA-512", "long")
	c.run(t, "bash", "-ec", `cd /tmp
		echo 'KafkaClient { org.apache.kafka.common.security.plain.PlainLoginModule required
			username="ann" password="plain"; };' >jaas.conf
		printf '%s\n' security.protocol=SASL_PLAINTEXT sasl.mechanism=PLAIN >client.properties
		export KAFKA_OPTS=-Djava.security.auth.login.config=/tmp/jaas.conf
		cub kafka-ready -b localhost:9092 -c client.properties 1 60`)
}

func TestInitScriptsOfBitnami(t *testing.T) {
	t.Parallel()
	const topics = "kafka-topics.sh --bootstrap-server localhost:9092 --topic orders "
	c := start(t,
		mounted(t, initDir+"1.sh", "echo num.partitions=7 >>/opt/bitnami/kafka/config/server.properties; return"),
		mounted(t, initDir+"2.sh", "#!/bin/sh\n"+topics+"--create"),
		mounted(t, initDir+"3.txt", "exit 1"), testImage)
	c.awaitLog(t, "skipping "+initDir+"3.txt")
	mustContain(t, c.run(t, "sh", "-c", topics+"--describe"), "PartitionCount: 7")
	c.stop(t)
	run(t, "docker", "start", string(c))
	c.run(t, "kaas", "health", "--wait", "1m")
	if n := strings.Count(c.log(t), "running "+initDir+"1.sh"); n != 1 {
		t.Errorf("a script ran %d times in two starts", n)
	}

	output, err := try("docker", "run", "--rm", mounted(t, initDir+"1.sh", "exit 3"), testImage)
	if err == nil || !strings.Contains(output, "1.sh has failed with status 3") {
		t.Errorf("with a script that fails, the container ends with %v: %s", err, output)
	}
}

func TestToolsWithZooKeeperFindTheBroker(t *testing.T) {
	t.Parallel()
	const create = "kafka-topics --zookeeper zookeeper:2181 --create --topic orders"
	c := start(t, "--env=KAFKA_LISTENERS=PLAINTEXT://:29092", "--env=HOSTNAME_COMMAND=echo 127.0.0.2",
		"--env=KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://_{HOSTNAME_COMMAND}:29092",
		testImage, "sh", "-c", "$KAFKA_HOME/bin/kafka-server-start.sh $KAFKA_HOME/config/server.properties")
	output := run(t, "docker", "run", "--rm", "--network=container:"+string(c), testImage,
		"sh", "-c", "! "+create+" && cub kafka-ready -b localhost:29092 1 60 && "+create)
	mustContain(t, output, "--zookeeper cannot find kaas")
	mustContain(t, c.run(t, "kafka-topics", "--list", "--zookeeper=zookeeper:2181"), "orders")
	mustContain(t, c.run(t, "kaas", "cluster", "--bootstrap-server", "localhost:29092"), "127.0.0.2")
}

const addUserInZooKeeper = "kafka-configs --zookeeper zookeeper:2181 --alter --user ann " +
	"--add-config SCRAM-SHA-512=[password=long]"

func TestScriptsOfTheBrokersContainerAddUsers(t *testing.T) {
	t.Parallel()
	script := mounted(t, "/start", "#!/bin/sh\n"+addUserInZooKeeper+"\nexec /run.sh")
	for _, arguments := range [][]string{
		{saslListener, "--env=CUSTOM_INIT_SCRIPT=" + addUserInZooKeeper, testImage},
		{saslListener, script, testImage, "/start"},
	} {
		start(t, arguments...).checkLogin(t, "SCRAM-SHA-512", "long")
	}
}

func TestInitContainerWithTheVariablesOfTheBroker(t *testing.T) {
	t.Parallel()
	const advertised = "--env=KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://"
	c := start(t, advertised+"127.0.0.2:9092", testImage)
	addUser := func(address string) (string, error) {
		arguments := []string{"docker", "run", "--rm", "--network=container:" + string(c), advertised + address}
		return try(append(arguments, testImage, "sh", "-c", addUserInZooKeeper)...)
	}
	if output, err := addUser("localhost:9092"); err == nil || !strings.Contains(output, "KAAS_BOOTSTRAP") {
		t.Errorf("without an address, the tool ends with %v: %s", err, output)
	}
	if output, err := addUser("127.0.0.2:9092"); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	mustContain(t, c.run(t, "kaas", "users", "list"), "ann")
}
