package engine

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/sql/exec"
)

// tablePartition is what is known to be left of a partition that a push query joins.
type tablePartition struct {
	records.Span
	// gaps reaches from the first to the last missing offset that has not been checked. Those may be compacted or aborted.
	gaps records.Span
	// replacedBelow is an offset below which all records lie that have replaced a compacted update.
	replacedBelow int64
}

// noteOffset moves a partition behind a record. It checks the gaps at the end of the backlog, so that many cost one check.
func (j *joinedTables) noteOffset(r *kgo.Record) error {
	p := &j.tables[r.Topic][r.Partition]
	if r.Offset > p.Start {
		if p.gaps.End == 0 {
			p.gaps = p.Span
		}
		p.gaps.End = r.Offset
	}

	if p.Start = r.Offset + 1; p.Start < p.End {
		return nil
	}
	return j.checkGaps(p)
}

// checkGaps tells the gate if a partition's gaps are the work of compaction.
//
// Compaction goes on while the query reads. So only a check that follows the reading proves that a gap was aborted. And the
// record that has replaced an update may be newer than the query: only an end that was asked for after the reading covers it.
func (j *joinedTables) checkGaps(p *tablePartition) error {
	if p.gaps.End == 0 {
		return nil
	}

	isCompacted, err := j.cluster.IsCompacted(j.ctx, p.gaps)
	if err != nil {
		return err
	}
	spans, err := retry(j.ctx, func() ([]records.Span, error) { return j.cluster.Spans(j.ctx, p.Topic, exec.Everything()) })
	if err != nil {
		return err
	}

	p.gaps = records.Span{}
	for _, s := range spans {
		if s.Partition == p.Partition {
			p.End = s.End
		}
	}

	if isCompacted {
		p.replacedBelow = p.End
		j.gate.NoteGap(p.Topic, p.Partition, p.End)
	}
	return nil
}

// checkVersions reports a row that may need an update that its table lacks. lacksUntil is what the gate has said of it.
func (j *joinedTables) checkVersions(r *kgo.Record, lacksUntil time.Time) error {
	if r.Value == nil {
		return nil
	}

	for _, partitions := range j.tables {
		for i := range partitions {
			p := &partitions[i]
			known := p.replacedBelow
			if err := j.checkGaps(p); err != nil {
				return err
			}

			// The gate has answered without the times of some records that may have replaced an update.
			if p.replacedBelow > known || p.Start < p.replacedBelow {
				lacksUntil = time.Now()
			}
		}
	}

	if !lacksUntil.IsZero() {
		j.warn(r, fmt.Errorf("the row may not meet the table's row of its time, because the table lacks updates from before %s: "+
			"compaction has removed them, or a query has merged them or applied them out of time order; "+
			"give its topic a min.compaction.lag.ms, and its query %s", lacksUntil.UTC().Format(time.RFC3339Nano), keepVersions))
	}
	return nil
}
