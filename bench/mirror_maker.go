package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"kaas/bench/driver"
	"kaas/bench/rig"
)

// mirrorMaker is a standalone Connect worker that produces to a kaas. A new connector copies the
// source's topic from its start, so one warm JVM can copy the same backlog many times.
type mirrorMaker struct {
	*rig.Process
	source   *mirrorSource
	receiver *subject
	url      string // of the REST API
	runs     int
}

// mirrorMakerScript is found from --launcher, which is e2e/kafka/broker in the repository.
func mirrorMakerScript(o options) string {
	return filepath.Join(filepath.Dir(o.Headline.Launcher), "..", "..", "bench", "mirrormaker", "worker")
}

// startMirrorMaker returns when the worker takes connectors. The caller stops it.
func startMirrorMaker(source *mirrorSource, receiver *subject) (*mirrorMaker, error) {
	script := mirrorMakerScript(source.o)
	fetch := exec.CommandContext(source.o.ctx, script, "--fetch")
	fetch.WaitDelay = time.Second // Maven may outlive the script
	if output, err := fetch.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("fetch MirrorMaker: %w: %s", err, output)
	}
	address, err := rig.FreeAddress()
	if err != nil {
		return nil, err
	}
	const converter = "org.apache.kafka.connect.converters.ByteArrayConverter"
	settings := []string{
		"bootstrap.servers=" + receiver.address,
		"listeners=http://" + address,
		"offset.storage.file.filename=" + filepath.Join(receiver.dir, "connect.offsets"),
		"plugin.discovery=service_load",
		"key.converter=" + converter,
		"value.converter=" + converter,
		"header.converter=" + converter,
		"producer.compression.type=zstd",
		"producer.batch.size=262144",
		"producer.linger.ms=50",
	}
	properties := filepath.Join(receiver.dir, "worker.properties")
	if err := os.WriteFile(properties, []byte(strings.Join(settings, "\n")), 0o600); err != nil {
		return nil, err
	}
	m := &mirrorMaker{source: source, receiver: receiver, url: "http://" + address}
	if m.Process, err = rig.StartProcess(script, properties); err != nil {
		return nil, err
	}
	source.o.Children.add(m.Process)
	if err := m.awaitReady(address); err != nil {
		m.Kill()
		return nil, m.explain(err)
	}
	return m, nil
}

// awaitReady waits for the REST API, which listens before it has its resources.
func (m *mirrorMaker) awaitReady(address string) error {
	if err := m.AwaitListening(address); err != nil {
		return err
	}
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		err := m.call(http.MethodGet, "/health", nil)
		if err == nil || time.Since(began) > driver.Patience || m.source.o.ctx.Err() != nil {
			return err
		}
	}
}

func (m *mirrorMaker) explain(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("MirrorMaker: %w\n%s", err, m.Output)
}

func (m *mirrorMaker) call(method, path string, body []byte) error {
	ctx, cancel := context.WithTimeout(m.source.o.ctx, driver.Patience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, m.url+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s %s: %s: %s", method, path, response.Status, text)
	}
	return err
}

// withConnector runs use while a new connector copies the source's topic into a new one.
// Then it checks the copy, and deletes it.
func (m *mirrorMaker) withConnector(use func(topic string) error) error {
	m.runs++
	name := fmt.Sprint("run", m.runs)
	load := m.source.driver.Load
	load.Topic = name + "." + mirrorTopic // as MirrorMaker names it
	// Otherwise the task's producer could create the topic first, with one partition.
	target := driver.NewDriver(load, m.receiver.address)
	if err := target.CreateTopic(nil); err != nil {
		return err
	}
	config, err := json.Marshal(map[string]string{
		"connector.class":                       "org.apache.kafka.connect.mirror.MirrorSourceConnector",
		"tasks.max":                             "1",
		"topics":                                mirrorTopic,
		"source.cluster.alias":                  name,
		"source.cluster.bootstrap.servers":      m.source.address,
		"target.cluster.alias":                  "kaas",
		"target.cluster.bootstrap.servers":      m.receiver.address,
		"replication.factor":                    "1",
		"offset-syncs.topic.replication.factor": "1",
		"sync.topic.acls.enabled":               "false",
	})
	if err != nil {
		return err
	}
	if err := m.call(http.MethodPut, "/connectors/"+name+"/config", config); err != nil {
		return m.explain(err)
	}
	if err := errors.Join(use(load.Topic), m.call(http.MethodDelete, "/connectors/"+name, nil)); err != nil {
		return m.explain(err)
	}
	err = m.source.contents.CheckCopy(m.source.o.ctx, m.receiver.address, load.Topic)
	return errors.Join(m.explain(err), target.DeleteTopic())
}
