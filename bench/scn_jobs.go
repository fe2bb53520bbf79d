package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"kaas/bench/goals"
	"kaas/bench/jobs"
)

// oneJob resolves a name such as jobs/topics.
func oneJob(name string) ([]scenario, error) {
	for _, job := range jobs.All {
		if job.Name == name {
			s := jobsScenario(job)
			s.name += "/" + name
			return []scenario{s}, nil
		}
	}
	return nil, fmt.Errorf("--rows %s/%s: the jobs are %s", goals.Jobs, name, namesOf(jobs.All))
}

func namesOf(all []jobs.Job) string {
	var names []string
	for _, job := range all {
		names = append(names, job.Name)
	}
	return strings.Join(names, ", ")
}

func jobsScenario(chosen ...jobs.Job) scenario {
	run := func(h *headline, o options, out io.Writer) (figures []figure, err error) {
		for _, job := range chosen {
			rows, err := h.timeJob(o, job, out)
			if err != nil {
				return figures, naming(job.Name, err)
			}
			figures = append(figures, rows...)
		}
		return figures, nil
	}
	about := "everyday jobs beside Kafka, without syncs; jobs/NAME runs one: " + namesOf(chosen)
	return scenario{goals.Jobs, about, 50 * len(chosen), 0, besideKafka(run, jobs.Settings...)}
}

// timeJob runs a job at a tenth of its size, which also warms Kafka up, and then in full.
func (h *headline) timeJob(o options, job jobs.Job, out io.Writer) (figures []figure, err error) {
	scenario := goals.Jobs + ", " + job.Name
	sides := slices.Clone(present(h.sides))
	for round := range 1 + o.Rounds {
		for _, side := range sides {
			var small []reading
			if round == 0 || side.name != kafkaRival {
				if small, err = side.runJob(o.ctx, job, job.Size/10); err != nil {
					return nil, err
				}
			}
			readings, err := side.runJob(o.ctx, job, job.Size)
			if err != nil {
				return nil, err
			}
			for i, r := range readings {
				fmt.Fprintf(out, "%-6s %-70s %7.3f s\n", side.name, r.name, r.value)
				if side.name != kafkaRival && strings.HasSuffix(r.name, goals.JobCPU) {
					readings = append(readings, reading{r.name + goals.ToATenth, "1", r.value / small[i].value, ""})
				}
			}
			figures = withReadings(figures, scenario, side.name, readings)
		}
		slices.Reverse(sides)
	}
	return figures, nil
}

// jobStepBytes is more than any step writes.
const jobStepBytes = 512 << 20

// runJob returns the CPU time and the elapsed time of each step. The CPU time includes what the
// broker does after its last response, until it is idle.
func (c *contender) runJob(ctx context.Context, job jobs.Job, size int) (readings []reading, err error) {
	b := jobs.Broker{Address: c.address, LoginAddress: c.tls.Address, TLS: c.tls.Client}
	if c.httpAddress != "" {
		b.Metrics = func() (string, error) { return getPage(c.httpAddress, "/metrics") }
	}
	b.Time = func(step string, work func()) error {
		if err := errors.Join(c.rest(), c.memory.Warm(jobStepBytes)); err != nil {
			return err
		}
		var took time.Duration
		_, cpu, err := c.process.Compiling(func() error {
			began := time.Now()
			work()
			took = time.Since(began)
			return c.rest()
		})
		readings = append(readings,
			reading{step + goals.JobCPU, "s", cpu.Seconds(), ""},
			reading{step + goals.JobTime, "s", took.Seconds(), ""})
		return err
	}
	err = job.Run(ctx, b, size)
	return readings, naming(c.name, errors.Join(err, c.rest()))
}

// jobsGuardLimit is wide, because a small job takes only some milliseconds of CPU time.
const jobsGuardLimit = 1.3

// jobsGuardLoads has a load for each job with text in its name, at a twentieth of its size.
func jobsGuardLoads(text string, base, now guardOptions) (loads []timedLoad) {
	for _, job := range jobs.All {
		name := goals.Jobs + "/" + job.Name
		if strings.Contains(name, text) {
			rows := []*timedRow{{Name: "CPU, " + name, Unit: "s", Limit: jobsGuardLimit, Gated: true}}
			loads = append(loads, pairedLoad(name, rows, base, now, func(o options) ([]float64, error) {
				return cpuOfJob(o, job, job.Size/20)
			}))
		}
	}
	return loads
}

// cpuOfJob returns one value: the CPU time of all steps on a new broker.
func cpuOfJob(o options, job jobs.Job, size int) (_ []float64, err error) {
	o.settings = jobs.Settings
	if o.keyStore, err = newKeyStore(o.DataParent); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, o.keyStore.remove()) }()
	c, err := compareOptions{options: o}.startOurs()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(o.ctx, time.Minute)
	defer cancel()
	readings, err := c.runJob(ctx, job, size)
	seconds := 0.0
	for _, r := range readings {
		if strings.HasSuffix(r.name, goals.JobCPU) {
			seconds += r.value
		}
	}
	c.kill() // a clean stop would sync files that are about to be removed
	return []float64{seconds}, errors.Join(err, c.close())
}
