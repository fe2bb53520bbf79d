//go:build containers

package containers

import (
	"slices"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

func TestKafkaModulesOfTestcontainers(t *testing.T) {
	t.Parallel()
	const olderImage, stores = "kaas-test:7.6.0", "../../auth/tlsconfig/testdata"
	run(t, "docker", "tag", testImage, olderImage)
	for _, c := range []struct {
		language string
		command  []string
		variants []string
	}{
		{
			"Java", []string{"java", "-XX:TieredStopAtLevel=1", "-cp", client("jars/*"), "java/Modules.java", testImage},
			[]string{"apache", "confluent", "network", "older-zookeeper", "older-kraft"},
		},
		{"Go", []string{client("go/testcontainers"), testImage}, []string{"kraft"}},
		{"Python", []string{client("venv/bin/python"), "python/modules.py", testImage}, []string{"zookeeper", "kraft"}},
		{
			"Node", []string{client("env/bin/node"), "--no-warnings", "node/modules.js", testImage, olderImage, stores},
			[]string{"kraft", "zookeeper", "sasl"},
		},
		{"Rust", []string{client("rust/debug/modules"), testImage}, []string{"apache", "confluent"}},
	} {
		t.Run(c.language, func(t *testing.T) {
			t.Parallel()
			if c.language == "Rust" {
				testutil.Nightly(t, "the library takes minutes to build")
			}
			output := run(t, c.command...)
			var passed []string
			for line := range strings.SplitSeq(output, "\n") {
				if variant, ok := strings.CutPrefix(line, "ok "); ok {
					passed = append(passed, variant)
				}
			}
			if !slices.Equal(passed, c.variants) {
				t.Errorf("the variants %v passed, want %v:\n%s", passed, c.variants, output)
			}
		})
	}
}

// These are the steps of the modules for Rust, which only make nightly runs themselves.
func TestStepsOfTheModulesForRust(t *testing.T) {
	t.Parallel()
	const script, listeners = "/opt/kafka/testcontainers_start.sh", "PLAINTEXT://127.0.0.2:9092"
	apache := start(t, "--entrypoint=bash", testImage, "-c", "until [ -s $0 ]; do sleep 0.1; done; bash $0", script)
	apache.run(t, "sh", "-c", "echo KAFKA_ADVERTISED_LISTENERS="+listeners+" /etc/kafka/docker/run >"+script)
	apache.awaitLog(t, "Kafka Server started")

	confluent := start(t, "--env=KAFKA_ZOOKEEPER_CONNECT=localhost:2181", testImage, "/etc/confluent/docker/launch")
	confluent.awaitLog(t, "Creating new log file")
	confluent.stop(t)
	run(t, "docker", "start", string(confluent))
	confluent.run(t, "kaas", "health", "--wait", "1m")
	confluent.run(t, "kafka-configs", "--alter", "--bootstrap-server", "0.0.0.0:9092", "--entity-type", "brokers",
		"--entity-name", "1", "--add-config", "advertised.listeners=["+listeners+"]")
	confluent.awaitLog(t, "Checking need to trigger auto leader balancing")

	for _, c := range []container{apache, confluent} {
		mustContain(t, c.run(t, "kaas", "cluster"), "127.0.0.2")
	}
	confluent.stop(t)
}

// The modules' commands wait only until their start script exists. Here its text comes late.
func TestStartScriptRunsOnlyWhenItIsWritten(t *testing.T) {
	t.Parallel()
	const (
		loop     = "while [ ! -f SCRIPT ]; do sleep 0.1; done; "
		inPieces = `echo '#!/bin/bash'; sleep 0.5; echo 'echo whole script'`
		atOnce   = `echo 'echo whole script'`
	)
	for _, c := range []struct{ module, shell, script, command, writer string }{
		{"Java and Node", "sh", "/tmp/testcontainers_start.sh", "echo waiting; " + loop + "SCRIPT", inPieces},
		{"NET", "/bin/sh", "/testcontainers.sh", loop + "SCRIPT", inPieces},
		{"Go", "sh", "/usr/sbin/testcontainers_start.sh", loop + "bash SCRIPT", atOnce},
		{"Python", "sh", "/tc-start.sh", loop + "sh SCRIPT", atOnce},
		{
			"Rust", "bash", "/opt/kafka/testcontainers_start.sh",
			"while [ ! -f SCRIPT  ]; do sleep 0.1; done; chmod 755 SCRIPT && SCRIPT", inPieces,
		},
	} {
		t.Run(c.module, func(t *testing.T) {
			t.Parallel()
			command := strings.ReplaceAll(c.command, "SCRIPT", c.script)
			waiting := start(t, "--user=0", "--entrypoint="+c.shell, testImage, "-c", command)
			run(t, "docker", "exec", "--detach", string(waiting), "sh", "-c",
				"exec >$0; chmod 755 $0; sleep 0.5; "+c.writer, c.script)
			if status := run(t, "docker", "wait", string(waiting)); status != "0" {
				t.Errorf("the container ends with the status %s", status)
			}
			mustContain(t, waiting.log(t), "whole script")
		})
	}
}

func TestOtherLoopsEndAtAnEmptyFile(t *testing.T) {
	t.Parallel()
	const command = `touch /tmp/ready; while [ ! -f /tmp/ready ]; do sleep 0.1; done; echo "$0 $1"`
	for _, shell := range []string{"sh", "bash"} {
		output := run(t, "docker", "run", "--rm", testImage, shell, "-c", command, "two  words", "more")
		if output != "two  words more" {
			t.Errorf("%s prints %q", shell, output)
		}
	}
}
