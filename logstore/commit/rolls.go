package commit

// toWholeSync takes tasks[i] out of a round, for a log that has a new file. One with large commits
// stays with its neighbours. Alone it would miss their wave, and since responses keep their order,
// the producers would stall and the next waves would be small.
func (v *Pipeline) toWholeSync(tasks []*Task, i int, estimate Estimate) {
	switch {
	case tasks[i].Owner.(*Member).route.UsuallyOwnFiles():
		v.toOwnFiles(tasks, i, estimate)
	case v.inWaves(estimate.GathersRolls(v.busyLogs())):
		v.Committer.Pass(tasks, i, v.rolls.group)
	default:
		v.Committer.Direct(tasks, i)
	}
}

// commitRolls syncs the files and directories of logs together, and then pauses. Logs with an even
// load roll at about the same time. One by one, they would keep the file system committing, and
// all appends waiting.
func (w *waves) commitRolls(tasks []*Task) {
	v := w.pipeline
	w.write(tasks)
	began := v.Clock()
	w.sync()
	now := v.Clock()
	w.rollsDue = now + RollRest(now-began, v.busyLogs())
}

func (w *waves) beforeRolls() {
	v := w.pipeline
	if rest := w.rollsDue - v.Clock(); rest > 0 {
		v.rest(rest)
	}
}
