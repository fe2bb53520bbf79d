package bench

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"kaas/bench/driver"
)

// idleLoad is for a broker whose driver is not used.
var idleLoad = driver.Load{Partitions: 1, BatchBytes: 100, ValueBytes: 10}

// applyToServed times kubectl apply until the broker leads every topic. The reference is the same
// apply in a namespace that nobody watches, so the operator's load does not lengthen it.
func applyToServed(o options, k *controlPlane, out io.Writer) ([]figure, error) {
	const scenario = "kubernetes-apply"
	var topics []string
	var manifests []byte
	for i := range o.Topics / 10 {
		topics = append(topics, fmt.Sprintf("topic-%05d", i))
		text, err := json.Marshal(newTopicObject(topics[i]))
		if err != nil {
			return nil, err
		}
		manifests = fmt.Appendf(manifests, "%s\n", text)
	}
	file := filepath.Join(k.dir, "topics.json")
	if err := os.WriteFile(file, manifests, 0o600); err != nil {
		return nil, err
	}
	apply := func(namespace string) error {
		_, err := k.Kubectl(k.ctx, "apply", "--namespace", namespace, "-f", file)
		return err
	}
	// Fills kubectl's discovery cache.
	if _, err := k.Kubectl(k.ctx, "get", "kafkatopics.kaas.io"); err != nil {
		return nil, err
	}
	var served, applied, alone []float64
	err := turns(o.Rounds, 2, func(side int) error {
		if side == 0 {
			toApplied, toServed, err := k.timeServed(o, topics, apply)
			applied, served = append(applied, toApplied), append(served, toServed)
			fmt.Fprintf(out, "%-24s applied after %.2f s, served after %.2f s\n", scenario, toApplied, toServed)
			return err
		}
		namespace, err := k.Namespace(k.ctx)
		if err != nil {
			return err
		}
		begin := time.Now()
		err = apply(namespace)
		alone = append(alone, time.Since(begin).Seconds())
		fmt.Fprintf(out, "%-24s the apply alone %.2f s\n", scenario, alone[len(alone)-1])
		return err
	})
	if err != nil {
		return nil, err
	}
	count := thousands(len(topics)) + " topics "
	return []figure{
		newFigure(scenario, "kubectl", count+"applied", "s", "in a namespace without an operator", alone),
		newFigure(scenario, "kaas", count+"applied", "s", "", applied),
		newFigure(scenario, "kaas", count+"served", "s", "", served),
		newFigure(scenario, "kaas", count+"served, ratio to their own apply", "1", "", ratios(served, applied)),
		newFigure(scenario, "kaas", count+"served, ratio to the apply alone", "1", "etcd does not sync", ratios(served, alone)),
	}, nil
}

// timeServed returns seconds from the start of apply on a new cluster.
func (k *controlPlane) timeServed(o options, topics []string, apply func(string) error) (applied, served float64, err error) {
	broker, namespace, err := k.startCluster(o, idleLoad)
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(broker.explain(err), broker.close()) }()
	caller, err := driver.Dial(broker.address)
	if err != nil {
		return 0, 0, err
	}
	defer caller.Close()
	begin := time.Now()
	if err := apply(namespace); err != nil {
		return 0, 0, err
	}
	applied = time.Since(begin).Seconds()
	if err := driver.AwaitLeaders(caller, topics); err != nil {
		return 0, 0, err
	}
	served = time.Since(begin).Seconds()
	return applied, served, driver.ProduceToEach(caller, topics) // checks what Metadata says
}

// operatorMemory measures an idle operator, one that has just reconciled many new topics, and
// one that has just listed them at its start.
func operatorMemory(o options, k *controlPlane, out io.Writer) (figures []figure, err error) {
	const scenario = "kubernetes-operator"
	record := func(operator *subject, state string) error {
		resident, anonymous, err := operator.Memory()
		fmt.Fprintf(out, "%-24s %s: resident %.1f MiB, anonymous %.1f MiB\n", scenario, state, float64(resident)/mib, float64(anonymous)/mib)
		if err == nil {
			figures = append(figures,
				newFigure(scenario, "kaas", "resident memory, "+state, "MiB", "includes the mapped pages of the executable", []float64{float64(resident) / mib}),
				newFigure(scenario, "kaas", "anonymous memory, "+state, "MiB", "", []float64{float64(anonymous) / mib}))
		}
		return err
	}
	namespace, err := k.Namespace(k.ctx)
	if err != nil {
		return nil, err
	}
	first, err := k.startOperator(o, namespace)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, first.close()) }()
	time.Sleep(3 * time.Second) // covers a renewal of its Lease
	if err := record(first, "idle"); err != nil {
		return figures, err
	}
	count := thousands(o.Topics) + " topics"
	begin := time.Now()
	cpu, err := cpuOf(first, func() error {
		if err := k.createTopics(namespace, o.Topics); err != nil {
			return err
		}
		return k.awaitAllReconciled(first, namespace)
	})
	if err != nil {
		return figures, err
	}
	figures = append(figures,
		newFigure(scenario, "kaas", "created and reconciled, "+count, "s", "", []float64{time.Since(begin).Seconds()}),
		newFigure(scenario, "kaas", "CPU, "+count, "s", "", []float64{cpu}))
	if err := record(first, count); err != nil {
		return figures, err
	}
	first.Stop()
	second, err := k.startOperator(o, namespace)
	if err != nil {
		return figures, err
	}
	err = errors.Join(record(second, count+", after a restart"), second.close())
	return figures, err
}

func (k *controlPlane) createTopics(namespace string, count int) error {
	var failures [4]error // one for each writer
	var writers sync.WaitGroup
	for w := range failures {
		writers.Go(func() {
			for i := w; i < count && failures[w] == nil; i += len(failures) {
				failures[w] = k.Do(k.ctx, http.MethodPost, topicsPath(namespace), newTopicObject(fmt.Sprintf("topic-%05d", i)), nil)
			}
		})
	}
	writers.Wait()
	return errors.Join(failures[:]...)
}
