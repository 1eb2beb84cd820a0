package bounded

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/types"
)

// hashJoin keeps one input, the build side, in a joinTable, and looks up each row of the other, the probe side. If the
// build side does not fit, it divides both by their keys. What keys cannot divide is joined block by block.
//
// Its rows end with the values of their keys, sorted by their rules for NULL. The columns that nobody reads are NULL in the
// rows that it keeps.
type hashJoin struct {
	*matcher
	space     *spill.Space
	buildLeft bool
	// keys is the number of keys. The first strict of them have NullsDiffer, and the first definite lack NullsUnknown.
	keys, strict, definite int
	key                    []byte
	// buildWidth is the width of the build side without its keys, and kept has the columns of it that anyone reads.
	buildWidth int
	kept       []int

	buildPreviews, probePreviews previewTarget
}

func (c *compiler) join(op *plan.Join, left, right *plan.Step, wanted columnSet) source {
	j := &hashJoin{
		matcher:   c.newMatcher(op, left.Width, right.Width),
		space:     c.space,
		buildLeft: op.BuildLeft,
		keys:      len(op.Keys),
	}

	var leftKeys, rightKeys []*check.Expr
	byRule := func(a, b plan.JoinKey) int { return int(a.Nulls - b.Nulls) }
	for _, key := range slices.SortedStableFunc(slices.Values(op.Keys), byRule) {
		leftKeys = append(leftKeys, key.Left)
		rightKeys = append(rightKeys, key.Right)
		if key.Nulls == plan.NullsDiffer {
			j.strict++
		}
		if key.Nulls != plan.NullsUnknown {
			j.definite++
		}
	}

	wanted = wanted.with(op.Condition, op.Test)
	leftColumns, rightColumns := wanted.between(0, left.Width), wanted.between(left.Width, left.Width+right.Width)

	leftPreviews, rightPreviews := &j.probePreviews, &j.buildPreviews
	if op.BuildLeft {
		leftPreviews, rightPreviews = rightPreviews, leftPreviews
	}

	probe := c.joinInput(left, leftColumns, leftKeys, leftPreviews)
	build := c.joinInput(right, rightColumns, rightKeys, rightPreviews)
	j.buildWidth, j.kept = right.Width, rightColumns
	if op.BuildLeft {
		probe, build = build, probe
		j.buildWidth, j.kept = left.Width, leftColumns
	}
	return func(next Consumer) error { return j.run(build, probe, next) }
}

// joinInput returns the rows of one side with their keys.
func (c *compiler) joinInput(input *plan.Step, columns []int, keys []*check.Expr, previews *previewTarget) source {
	return compute(input.Width, c.columns(keys), c.compileFor(input, setOf(columns).with(keys...), previews.of(keys)...))
}

func (j *hashJoin) keysOf(row types.Row) types.Row { return row[len(row)-j.keys:] }

// cannotMatch reports whether a row has NULL in a key that must be equal.
func (j *hashJoin) cannotMatch(row types.Row) bool { return hasNull(j.keysOf(row)[:j.strict]) }

func hasNull(values types.Row) bool {
	for _, v := range values {
		if v == nil {
			return true
		}
	}
	return false
}

// encode returns the first n keys of a row. The result is valid until its next call.
func (j *hashJoin) encode(row types.Row, n int) []byte {
	j.key = appendKey(j.key[:0], j.keysOf(row)[:n])
	return j.key
}

func (j *hashJoin) run(build, probe source, next Consumer) error {
	table := j.newTable()
	defer table.clear()

	build = j.buildPreviews.during(build, func(p Preview) { table.exact.previewColumns(p, j.keys) })
	probe = j.probePreviews.finding(j.probePreviews.during(probe, table.preview), table.exact.newFinder)

	var builds *spill.Partitions
	defer func() { builds.Close() }()

	err := build(func(row types.Row) error {
		if builds == nil && table.memory.IsFull() {
			builds = j.space.NewPartitions()
			if err := table.moveTo(j.divider(builds)); err != nil {
				return err
			}
		}
		if builds != nil {
			return builds.Add(j.encode(row, j.definite), row)
		}
		return table.add(row)
	})
	if err != nil {
		return err
	}
	if builds != nil {
		return j.runDivided(builds, probe, next)
	}

	var state matchState
	err = probe(func(row types.Row) error {
		state = unmatched
		if err := table.probe(row, &state, next); err != nil {
			return err
		}
		return j.finishProbe(row, state, next)
	})
	if err != nil {
		return err
	}
	return table.finish(next)
}

func (j *hashJoin) divider(p *spill.Partitions) Consumer {
	return func(row types.Row) error { return p.Add(j.encode(row, j.definite), row) }
}

// runDivided joins each partition of the build side with the same partition of the probe side.
func (j *hashJoin) runDivided(builds *spill.Partitions, probe source, next Consumer) error {
	if err := builds.Finish(); err != nil {
		return err
	}

	probes := builds.Twin()
	defer probes.Close()

	if err := probe(j.divider(probes)); err != nil {
		return err
	}
	if err := probes.Finish(); err != nil {
		return err
	}

	total := 0
	for _, run := range builds.Runs {
		total += run.Len()
	}

	for i, run := range builds.Runs {
		var err error
		if run.Len() > total/2 { // most rows have one key, so dividing again would gain little
			err = j.runBlocks(run, probes.Runs[i], next)
		} else {
			err = j.run(run.Each, probes.Runs[i].Each, next)
		}
		if err != nil {
			return err
		}

		run.Close()
		probes.Runs[i].Close()
	}
	return nil
}

// runBlocks reads the probe side once for each block of the build side that fits in memory.
func (j *hashJoin) runBlocks(build, probe *spill.Run, next Consumer) error {
	table := j.newTable()
	defer table.clear()

	memory := j.space.NewHolder()
	defer memory.Release()
	if err := memory.Add(probe.Len()); err != nil {
		return err
	}
	states := make([]matchState, probe.Len())

	left := build.Len()
	return build.Each(func(row types.Row) error {
		left--
		if err := table.add(row); err != nil || left > 0 && !table.memory.IsFull() {
			return err
		}

		i := -1
		err := probe.Each(func(row types.Row) error {
			i++
			if err := table.probe(row, &states[i], next); err != nil || left > 0 {
				return err
			}
			return j.finishProbe(row, states[i], next)
		})
		if err != nil {
			return err
		}
		return table.finish(next)
	})
}

func (j *hashJoin) finishProbe(row types.Row, state matchState, next Consumer) error {
	if j.buildLeft {
		return j.finishRight(row, state, next)
	}
	return j.finishLeft(row, state, next)
}

// finishesBuild reports whether finishBuild can give a row.
func (j *hashJoin) finishesBuild() bool {
	if j.buildLeft {
		return j.kind != plan.InnerJoin && j.kind != plan.RightJoin
	}
	return j.kind == plan.RightJoin || j.kind == plan.FullJoin
}

func (j *hashJoin) finishBuild(row types.Row, state matchState, next Consumer) error {
	if j.buildLeft {
		return j.finishLeft(row, state, next)
	}
	return j.finishRight(row, state, next)
}
