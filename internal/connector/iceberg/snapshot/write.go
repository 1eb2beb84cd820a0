package snapshot

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"math/bits"
	"math/rand/v2"
	"slices"
	"time"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/internal/connector/iceberg/catalog"
	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
)

const (
	// mergeCount is how many manifests of a similar size are merged. It is a power of two.
	mergeCount = 8
	// maxEntries is the most files in a new manifest, which then has a few megabytes.
	maxEntries = 4096
)

// Update is the difference between a table's current snapshot and the next one.
type Update struct {
	// Add has new files. Unless KeepsRows is set, its deletes name each row once, and none that is deleted already.
	Add []ice.DataFile
	// View has the current snapshot, and Remove has some of its files. Both may be nil if the update only adds rows.
	View   *View
	Remove []*File
	// KeepsRows says that the table's rows stay the same, and only move to other files.
	KeepsRows bool
	// MergeManifests keeps the number of manifests from growing with the commits.
	MergeManifests bool
}

// Draft is a snapshot whose manifests are stored, and that is not committed yet.
type Draft struct {
	*metadata.Snapshot

	table   *catalog.Table
	written []string
}

// Write stores the manifests of the snapshot that follows the table's current one.
func Write(ctx context.Context, t *catalog.Table, u Update) (*Draft, error) {
	parent := t.Metadata.Current()
	d := &Draft{table: t, Snapshot: &metadata.Snapshot{
		ID:             1 + rand.Int64N(math.MaxInt64),
		SequenceNumber: t.Metadata.LastSequenceNumber + 1,
		TimestampMs:    time.Now().UnixMilli(),
		ManifestList:   newManifestLocation(t.Metadata),
		SchemaID:       new(t.Metadata.Schema().ID),
	}}
	if parent != nil {
		d.ParentID = &parent.ID
		d.TimestampMs = max(d.TimestampMs, parent.TimestampMs) // Java refuses a history in which time goes back
	}

	before, err := Manifests(ctx, t.Files, parent)
	if err != nil {
		return nil, err
	}

	after, err := d.writeManifests(ctx, before, u)
	if err != nil {
		return nil, err
	}

	for i, m := range after {
		after[i] = keepEmptyBounds(m)
	}

	var list bytes.Buffer
	if err := ice.WriteManifestList(formatVersion, &list, d.ID, d.ParentID, &d.SequenceNumber, 0, after); err != nil {
		return nil, fmt.Errorf("write a manifest list: %w", err)
	}

	d.Summary = summaryOf(parent, after, u)
	return d, d.put(ctx, d.ManifestList, list.Bytes())
}

// Discard tries to delete the manifests of a draft whose commit can never land. What remains is for [Sweep].
func (d *Draft) Discard(ctx context.Context) {
	for _, location := range d.written {
		_ = d.table.Files.Delete(ctx, location)
	}
}

func (d *Draft) put(ctx context.Context, location string, data []byte) error {
	d.written = append(d.written, location)
	return d.table.Files.Put(ctx, location, bytes.NewReader(data), int64(len(data)))
}

// manifestKind is what the files of one manifest have in common.
type manifestKind struct {
	specID  int32
	content ice.ManifestContent
}

// manifestPlan has what goes into the new manifests of one kind.
type manifestPlan struct {
	added     []ice.DataFile
	rewritten []ice.ManifestFile
	kept      []ice.ManifestFile
}

// writeManifests returns all manifests of the new snapshot.
func (d *Draft) writeManifests(ctx context.Context, before []ice.ManifestFile, u Update) (after []ice.ManifestFile, _ error) {
	removed, affected := map[string]bool{}, map[string]bool{}
	for _, f := range u.Remove {
		removed[f.Location], affected[f.manifest] = true, true
	}

	plans := map[manifestKind]*manifestPlan{}
	planOf := func(kind manifestKind) *manifestPlan {
		if plans[kind] == nil {
			plans[kind] = new(manifestPlan)
		}
		return plans[kind]
	}

	for _, f := range u.Add {
		p := planOf(manifestKind{specID: f.SpecID(), content: manifestContent(f.ContentType())})
		p.added = append(p.added, f)
	}
	for _, m := range before {
		switch p := planOf(manifestKind{specID: m.PartitionSpecID(), content: m.ManifestContent()}); {
		case affected[m.FilePath()]:
			p.rewritten = append(p.rewritten, m)
		case m.HasAddedFiles() || m.HasExistingFiles():
			p.kept = append(p.kept, m)
		}
	}

	for _, kind := range slices.SortedFunc(maps.Keys(plans), compareKinds) {
		p := plans[kind]
		if u.MergeManifests {
			p.merge()
		}

		written, err := d.writePlan(ctx, kind, p, removed)
		if err != nil {
			return nil, err
		}
		after = slices.Concat(after, written, p.kept)
	}

	if len(removed) > 0 {
		return nil, fmt.Errorf("%d files that are to be removed are not in the manifests of the current snapshot", len(removed))
	}
	return after, nil
}

// merge also rewrites the manifests of each size class that has many. An entry is so rewritten once for each class.
func (p *manifestPlan) merge() {
	classOf := func(m ice.ManifestFile) int {
		entries := int(m.AddedDataFiles()) + int(m.ExistingDataFiles())
		if entries < 0 || entries >= maxEntries/2 {
			return -1
		}
		return (bits.Len(uint(entries)) - 1) / bits.TrailingZeros(mergeCount)
	}

	counts := map[int]int{}
	for _, m := range p.kept {
		counts[classOf(m)]++
	}

	merged := 0
	p.kept = slices.DeleteFunc(p.kept, func(m ice.ManifestFile) bool {
		// A table that was never maintained can have thousands, which must not all hold up one commit.
		class := classOf(m)
		if class < 0 || counts[class] < mergeCount || merged >= mergeCount*mergeCount {
			return false
		}

		p.rewritten = append(p.rewritten, m)
		merged++
		return true
	})
}

// writePlan writes the new manifests of one kind, and takes the files that it has marked as removed out of removed.
func (d *Draft) writePlan(
	ctx context.Context, kind manifestKind, p *manifestPlan, removed map[string]bool,
) ([]ice.ManifestFile, error) {
	w := &manifestWriter{draft: d, kind: kind}

	for _, f := range p.added {
		entry := ice.NewManifestEntry(ice.EntryStatusADDED, &d.ID, nil, nil, f)
		if err := w.write(ctx, (*ice.ManifestWriter).Add, entry); err != nil {
			return nil, err
		}
	}

	for _, m := range p.rewritten {
		err := VisitEntries(ctx, d.table.Files, m, func(entry ice.ManifestEntry) error {
			location := entry.DataFile().FilePath()
			if !removed[location] {
				return w.write(ctx, (*ice.ManifestWriter).Existing, entry)
			}

			delete(removed, location)
			return w.write(ctx, (*ice.ManifestWriter).Delete, entry)
		})
		if err != nil {
			return nil, err
		}
	}

	err := w.finish(ctx)
	return w.finished, err
}

func manifestContent(content ice.ManifestEntryContent) ice.ManifestContent {
	if content == ice.EntryContentData {
		return ice.ManifestContentData
	}
	return ice.ManifestContentDeletes
}

func compareKinds(a, b manifestKind) int {
	return cmp.Or(cmp.Compare(a.content, b.content), cmp.Compare(a.specID, b.specID))
}
