package commit

import (
	"math"

	"kaas/logstore/groupcommit"
	"kaas/logstore/internal/policy"
)

// toWholeSync takes tasks[i] out of a round, for a log that has a new file.
func (v *Pipeline) toWholeSync(tasks []*groupcommit.Task, i int, estimate policy.Estimate) {
	if v.inWaves(estimate.GathersRolls(v.busyLogs())) {
		v.Committer.Pass(tasks, i, v.rolls)
		return
	}
	v.Committer.Direct(tasks, i)
}

// commitRolls syncs the files and directories of logs together, and then pauses. Logs with an even
// load roll at about the same time. One by one, they would keep the file system committing, and
// all appends waiting.
func (v *Pipeline) commitRolls(tasks []*groupcommit.Task) {
	each(len(tasks), waveWriters, func(i int) {
		log := tasks[i].Owner.(*Member).log
		v.writeOut(log, log.End(), math.MaxInt32)
	})
	began := v.Clock()
	each(len(tasks), v.Workers, func(i int) { v.syncAlone(tasks[i].Owner.(*Member)) })
	now := v.Clock()
	v.rollsDue = now + policy.RollRest(now-began, v.busyLogs())
}

func (v *Pipeline) beforeRolls() {
	if rest := v.rollsDue - v.Clock(); rest > 0 {
		v.rest(rest)
	}
}
