package iceberg

import (
	"cmp"
	"context"
	"slices"
	"time"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/internal/connector/iceberg/rows"
	"github.com/klamm/klamm/internal/connector/iceberg/snapshot"
)

const (
	// mergeFiles is how many small files a partition collects before they are merged.
	mergeFiles = 8
	// maxInputs is the most files in one merge.
	maxInputs = 1000
	// deletedShare divides the rows of a file, and gives how many may be deleted before it is rewritten.
	deletedShare = 5
	// idleTime is how long a partition has had no new file when it is merged as far as that is worth it.
	idleTime = time.Hour
	// maxJobFiles is how many times the size of a full file one job reads, after which it takes no further partition.
	maxJobFiles = 4
)

// candidate is a file, with the bytes of it that still count.
type candidate struct {
	*snapshot.File
	liveBytes int64
}

// planRewrite returns the files to rewrite, or nil.
func planRewrite(ctx context.Context, t *table, now time.Time) (*rewrite, error) {
	if err := t.view.Sync(ctx, t.Table); err != nil || !t.view.KnowsDeletes() {
		return nil, err
	}

	encoder, err := rows.NewEncoder(t.layout.schema, t.layout.spec, t.rowOptions(t.mode))
	if err != nil {
		return nil, err
	}
	r := &rewrite{table: t, base: t.Table, encoder: encoder, began: now}

	r.planRows(lastIdleSequence(t, now))
	r.planDeletes()

	if len(r.merges) == 0 && len(r.deleteMerges) == 0 {
		return nil, nil
	}
	return r, nil
}

// lastIdleSequence returns the sequence number up to which files are at least idleTime old.
func lastIdleSequence(t *table, now time.Time) int64 {
	sequence := t.Metadata.LastSequenceNumber
	for s := range snapshot.Ancestors(t.Metadata, t.Metadata.Current()) {
		if now.Sub(time.UnixMilli(s.TimestampMs)) >= idleTime {
			break
		}
		sequence = s.SequenceNumber - 1
	}
	return sequence
}

func (r *rewrite) planRows(idleSequence int64) {
	t := r.table
	partitions := map[*snapshot.Partition][]candidate{}
	newest := map[*snapshot.Partition]int64{}

	for _, f := range t.view.Files(ice.EntryContentData) {
		newest[f.Partition] = f.Sequence
		if f.Format == ice.ParquetFile && !t.upkeep.unreadable[f.Location] {
			partitions[f.Partition] = append(partitions[f.Partition], newCandidate(f, f.Rows-f.Deleted().Count()))
		}
	}

	budget := maxJobFiles * t.limits.fileBytes
	for partition, all := range partitions {
		groups := [][]candidate{t.limits.pickSmall(all, newest[partition] <= idleSequence)}
		for _, c := range all {
			if c.Deleted().Count()*deletedShare >= c.Rows && !slices.Contains(groups[0], c) {
				groups = addToGroups(groups, c, t.limits.fileBytes)
			}
		}

		for _, group := range groups {
			if len(group) == 0 || budget <= 0 {
				continue
			}

			m := newMerge(group)
			r.merges = append(r.merges, m)
			for _, in := range m.inputs {
				budget -= max(in.Size, t.limits.tinyBytes/8) // each file costs a request
			}
		}
	}
}

// addToGroups adds a file to the last group if the result is not too large, and otherwise to a new one.
func addToGroups(groups [][]candidate, c candidate, fileBytes int64) [][]candidate {
	last := groups[len(groups)-1]

	total := c.liveBytes
	for _, other := range last {
		total += other.liveBytes
	}

	if total > fileBytes || len(last) >= maxInputs {
		return append(groups, []candidate{c})
	}
	groups[len(groups)-1] = append(last, c)
	return groups
}

// planDeletes merges delete files the same way as data files.
// It also rewrites a delete file that mostly refers to removed files.
func (r *rewrite) planDeletes() {
	t := r.table
	partitions := map[*snapshot.Partition][]candidate{}
	for _, f := range t.view.Files(ice.EntryContentPosDeletes) {
		partitions[f.Partition] = append(partitions[f.Partition], newCandidate(f, t.view.LiveDeletes(f)))
	}

	for _, all := range partitions {
		inputs := t.limits.pickSmall(all, false)
		for _, c := range all {
			if c.liveBytes*2 < c.Size && len(inputs) < maxInputs && !slices.Contains(inputs, c) {
				inputs = append(inputs, c)
			}
		}

		if len(inputs) > 0 {
			r.deleteMerges = append(r.deleteMerges, newMerge(inputs))
		}
	}

	if len(r.deleteMerges) == 0 {
		return
	}

	r.remaining = map[string]*snapshot.File{}
	for _, f := range t.view.Files(ice.EntryContentData) {
		r.remaining[f.Location] = f
	}
	for _, m := range r.merges {
		for _, in := range m.inputs {
			delete(r.remaining, in.Location)
		}
	}
}

func newCandidate(f *snapshot.File, liveRows int64) candidate {
	return candidate{File: f, liveBytes: int64(float64(f.Size) * float64(liveRows) / float64(max(f.Rows, 1)))}
}

// pickSmall returns the smallest files of a partition if it is time to merge them, and otherwise nil. A merge makes each row's
// file at least three times as large, or full, so a row is rewritten only a few times. An idle partition gets no more files
// to wait for, so it accepts less.
func (l limits) pickSmall(all []candidate, isIdle bool) []candidate {
	small := slices.DeleteFunc(slices.Clone(all), func(c candidate) bool { return c.liveBytes >= l.fileBytes*3/4 })
	slices.SortStableFunc(small, func(a, b candidate) int { return cmp.Compare(a.liveBytes, b.liveBytes) })

	count, total := 0, int64(0)
	for i, c := range small {
		total += c.liveBytes
		isTiny := c.liveBytes <= l.tinyBytes

		switch n := i + 1; {
		case total >= l.fileBytes || n == maxInputs:
			return small[:n]
		case n >= mergeFiles && (isTiny || c.liveBytes*3 <= total),
			n >= 2 && isIdle && (isTiny || c.liveBytes*5 <= total*4):
			count = n
		}
	}
	return small[:count]
}
