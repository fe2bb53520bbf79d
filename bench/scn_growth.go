package bench

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/bench/driver"
)

// The scenario "growth" does each job with 1,000 and with 10,000 topics or ACLs and compares
// the broker's processor time.

const growthScenario = "growth"

// growthJob is the processor time of a job in ms, at the smaller and at the larger size.
type growthJob struct {
	name, unit string // unit: of the size
	costs      [2]float64
}

// growthRun is one size of the scenario.
type growthRun struct {
	size, n  int
	sizeText string
	jobs     *[]*growthJob
	figures  []figure
	out      io.Writer
	s        *subject
	c        *driver.Caller
}

func growth(o options, out io.Writer) (figures []figure, err error) {
	var jobs []*growthJob
	for size, text := range []string{"1,000", "10,000"} {
		r := &growthRun{size: size, n: []int{1000, 10_000}[size], sizeText: text, jobs: &jobs, out: out}
		err := r.withBroker(o, r.topics)
		if err == nil {
			err = r.withBroker(o, r.acls, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS")
		}
		if figures = append(figures, r.figures...); err != nil {
			return figures, err
		}
	}
	for _, job := range jobs {
		name := fmt.Sprintf("CPU of %s, 10,000 against 1,000 %s", job.name, job.unit)
		figures = append(figures, newFigure(growthScenario, "kaas", name, "1", "", []float64{job.costs[1] / job.costs[0]}))
	}
	return figures, nil
}

func (r *growthRun) withBroker(o options, run func() error, settings ...string) (err error) {
	if r.s, err = startBroker(o, driver.CostOfAByte(1), settings...); err != nil {
		return err
	}
	defer func() { err = errors.Join(r.s.explain(err), r.s.close()) }()
	if _, err := awaitReady(r.s); err != nil {
		return err
	}
	if r.c, err = driver.Dial(r.s.address); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.c.Close()) }()
	return run()
}

// record adds the row of a job at this size.
func (r *growthRun) record(job growthJob, cpuMs float64) {
	f := newFigure(growthScenario, "kaas", fmt.Sprintf("CPU of %s, %s %s", job.name, r.sizeText, job.unit), "ms", "", []float64{cpuMs})
	fmt.Fprintf(r.out, "%-24s %s: %.2f ms\n", growthScenario, f.Name, f.Median)
	r.figures = append(r.figures, f)
	if r.size == 0 {
		*r.jobs = append(*r.jobs, &job)
	}
	for _, known := range *r.jobs {
		if known.name == job.name {
			known.costs[r.size] = f.Median
		}
	}
}

// measure runs a job several times and records the mean. What the broker does behind its
// answers, such as writing a status, counts too.
func (r *growthRun) measure(job growthJob, times int, work func(i int) error) error {
	if err := r.awaitIdle(); err != nil {
		return err
	}
	cpu, err := cpuOf(r.s, func() error {
		for i := range times {
			if err := work(i); err != nil {
				return fmt.Errorf("%s: %w", job.name, err)
			}
		}
		return r.awaitIdle()
	})
	if err == nil {
		r.record(job, 1000*cpu/float64(times))
	}
	return err
}

// awaitIdle returns when the broker has used less than a fiftieth of a processor for a
// while. That while is longer than the broker waits before it looks at changed files.
func (r *growthRun) awaitIdle() error {
	for began := time.Now(); time.Since(began) < 2*driver.Patience; {
		if share, err := idleCPU(r.s, 200*time.Millisecond); err != nil || share < 2 {
			return err
		}
	}
	return errors.New("the broker does not become idle")
}

func (r *growthRun) resources() string { return filepath.Join(r.s.dir, "data", "resources") }

// addFiles makes all the files appear at once, in a new directory of resources.
func (r *growthRun) addFiles(dir string, names []string, textOf func(name string) string) error {
	staged := filepath.Join(r.s.dir, dir)
	if err := os.Mkdir(staged, 0o755); err != nil {
		return err
	}
	for _, name := range names {
		if err := os.WriteFile(filepath.Join(staged, name+".yaml"), []byte(textOf(name)), 0o644); err != nil {
			return err
		}
	}
	return os.Rename(staged, filepath.Join(r.resources(), dir))
}

func numbered(prefix string, n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf("%s-%05d", prefix, i)
	}
	return names
}

func (r *growthRun) topics() error {
	names := numbered("topic", r.n)
	err := r.measure(growthJob{name: "new manifests", unit: "topics"}, 1, func(int) error {
		err := r.addFiles("topics", names, func(name string) string {
			return "apiVersion: kaas.io/v1alpha1\nkind: KafkaTopic\nmetadata:\n  name: " + name + "\nspec:\n  partitions: 1\n"
		})
		for i := 0; i < len(names) && err == nil; i += 100 {
			err = driver.AwaitPartitions(r.c, names[i+99], 1)
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := r.restart("a restart", func() error { return nil }); err != nil {
		return err
	}
	if err := r.edits("one edit", filepath.Join(r.resources(), "topics", names[0]+".yaml"), names[0], 1); err != nil {
		return err
	}
	all := filepath.Join(r.resources(), "all.yaml")
	if err := r.restart("a restart with one file", func() error { return joinFiles(filepath.Join(r.resources(), "topics"), all) }); err != nil {
		return err
	}
	if err := r.edits("one edit in one file", all, names[0], 1+growthEdits); err != nil {
		return err
	}
	err = r.measure(growthJob{name: "the first write to each topic", unit: "topics"}, 1, func(int) error { return driver.ProduceToEach(r.c, names) })
	if err != nil {
		return err
	}
	defer r.s.Kill() // a clean stop would sync each of the logs
	return r.measure(growthJob{name: "a first write that creates its topic", unit: "topics"}, 100, func(i int) error {
		return driver.FirstProduce(r.s.address, driver.Load{Topic: fmt.Sprint("new-", i), Partitions: 1, BatchBytes: 200, ValueBytes: 100, Acks: 1})
	})
}

// restart stops the broker, lets the files be changed, and measures the start.
func (r *growthRun) restart(name string, meanwhile func() error) error {
	r.s.Stop()
	if err := errors.Join(meanwhile(), r.s.again()); err != nil {
		return err
	}
	ready, err := awaitReady(r.s)
	if err != nil {
		return err
	}
	used, err := r.s.CPU()
	if err != nil {
		return err
	}
	r.record(growthJob{name: name, unit: "topics"}, milliseconds(used.Total))
	r.figures = append(r.figures, newFigure(growthScenario, "kaas", fmt.Sprintf("exec to ready of %s, %s topics", name, r.sizeText), "s", "", []float64{ready.Seconds()}))
	c, err := driver.Dial(r.s.address)
	if err != nil {
		return err
	}
	r.c, c = c, r.c
	return c.Close()
}

// joinFiles replaces a directory of manifests by one file.
func joinFiles(dir, path string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	var all []byte
	for _, entry := range entries {
		content, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		if err != nil {
			return err
		}
		all = append(append(all, "---\n"...), content...)
	}
	return errors.Join(os.WriteFile(path, all, 0o644), os.RemoveAll(dir))
}

const growthEdits = 5

// edits gives the first topic of a file one more partition, again and again.
func (r *growthRun) edits(name, path, topic string, partitions int) error {
	return r.measure(growthJob{name: name, unit: "topics"}, growthEdits, func(i int) error {
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		next := partitions + i + 1
		text := strings.Replace(string(content), fmt.Sprintf("partitions: %d\n", next-1), fmt.Sprintf("partitions: %d\n", next), 1)
		if err := errors.Join(os.WriteFile(path+".new", []byte(text), 0o644), os.Rename(path+".new", path)); err != nil {
			return err
		}
		return driver.AwaitPartitions(r.c, topic, next)
	})
}

// acls gives ten ACLs to each of a tenth as many users, and then as many to a single user.
func (r *growthRun) acls() error {
	const singles = 5
	users := numbered("user", r.n/10)
	err := r.addFiles("users", append([]string{"wide"}, users...), func(name string) string {
		return "apiVersion: kaas.io/v1alpha1\nkind: KafkaUser\nmetadata:\n  name: " + name + "\nspec:\n  authorization:\n    type: simple\n    acls:\n" +
			"      - resource: {type: topic, name: first}\n        operations: [Write]\n"
	})
	if err == nil {
		_, err = driver.AwaitACLs(r.c, "first", kmsg.ACLOperationWrite, len(users)+1)
	}
	if err != nil {
		return err
	}
	var spread, wide []driver.Grant
	for i, topic := range numbered("topic", r.n) {
		spread = append(spread, driver.Grant{User: users[i%len(users)], Topic: topic})
		wide = append(wide, driver.Grant{User: "wide", Topic: topic})
	}
	wide = wide[:r.n-singles-1] // a user has at most 10,000
	for _, step := range []struct {
		name   string
		times  int
		grants func(i int) []driver.Grant
	}{
		{"one CreateAcls of all", 1, func(int) []driver.Grant { return spread }},
		{"a CreateAcls of one", 100, func(i int) []driver.Grant { return []driver.Grant{{User: users[i], Topic: "more"}} }},
		{"one CreateAcls of all for one user", 1, func(int) []driver.Grant { return wide }},
		{"a CreateAcls of one for that user", singles, func(i int) []driver.Grant { return []driver.Grant{{User: "wide", Topic: fmt.Sprint("more-", i)}} }},
	} {
		job := growthJob{name: step.name, unit: "ACLs"}
		if err := r.measure(job, step.times, func(i int) error { return driver.CreateACLs(r.c, step.grants(i)) }); err != nil {
			return err
		}
	}
	return nil
}
