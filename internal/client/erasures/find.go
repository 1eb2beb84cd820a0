package erasures

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/keys"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/erasure"
)

// previewed is how many records a plan shows.
const previewed = 10

// Selection says which records of a topic to erase. It has Keys, Positions or Filter. All of them select the records of aborted
// and open transactions too.
type Selection struct {
	// Keys are as the user has typed them, and Encoding says how.
	Keys     []string
	Encoding keys.EncoderOptions
	// Positions name single records.
	Positions []records.Position
	// Filter is called by several goroutines. It gets records with a schema as JSON, from the registry of Encoding.
	Filter func(*records.Decoded) bool

	// AllVersions extends a selection in a compacted topic or a table to all records of its keys.
	AllVersions bool
	// Progress gets how many offsets have been searched, and how many there are. It may be nil.
	Progress func(searched, total int64)

	// lettersOf limits a selection in a dead letter topic to the jobs of this queue.
	lettersOf string
}

// Plan is what an erasure is going to do in one topic.
type Plan struct {
	Topic string `json:"topic"`
	// Queue is the queue that the topic is a part of, if FindAll has covered all its parts.
	Queue string `json:"queue,omitempty"`
	// Records is how many records go, and Deletes how many deletes are appended for their keys.
	Records int `json:"records"`
	Deletes int `json:"deletes"`
	// Former counts the entries for selected keys in partitions that no longer have a record of them, but may have had one.
	Former int `json:"-"`
	// Notes name the copies that the erasure does not reach, and that only the user can remove.
	Notes []string `json:"notes,omitempty"`
	// Unsearched says which records a filter got as bytes although they seem to have a schema, or is empty.
	Unsearched string `json:"unsearched,omitempty"`
	// Request is set once ApplyAll has applied the plan.
	Request string `json:"request"`
	// Preview has the first few records, ordered by partition and offset.
	Preview []*kgo.Record `json:"-"`

	target    target
	selection Selection
	found     map[int32]map[int64]foundRecord
	whole     map[keyIn]*wholeKey
	former    map[int32][]erasure.Key
}

// IsEmpty reports whether there is nothing to apply.
func (p *Plan) IsEmpty() bool { return p.Records+p.Former == 0 }

// size is the number of records and keys, for the limits.
func (p *Plan) size() int { return p.Records + len(p.whole) + p.Former }

// keyIn is a key in one partition.
type keyIn struct {
	partition int32
	key       string
}

type foundRecord struct {
	epoch  int32
	key    string // only where the topic has versions, or the selection has keys
	hasKey bool
}

// Find returns the plan for a selection in a topic. It changes nothing.
func Find(ctx context.Context, cl *client.Client, topic kadm.TopicDetail, s Selection) (*Plan, error) {
	d := newDecoder(s.Encoding.Registry)
	events := newEventCodec(d)
	t, err := targetOf(ctx, cl, topic, events)
	if err != nil {
		return nil, err
	}

	p := &Plan{
		Topic:     topic.Topic,
		target:    t,
		selection: s,
		found:     map[int32]map[int64]foundRecord{},
		whole:     map[keyIn]*wholeKey{},
		former:    map[int32][]erasure.Key{},
	}
	f := &finder{Plan: p, cl: cl, events: events}
	if f.logs, err = records.Resolve(ctx, cl, []string{p.Topic}, nil, records.Whole(), false); err != nil {
		return nil, err
	}

	switch {
	case len(s.Keys) > 0:
		err = f.findKeys(ctx)
	case len(s.Positions) > 0:
		err = f.findPositions(ctx)
	default:
		err = f.findMatches(ctx)
	}
	if err == nil && t.hasVersions && len(s.Keys) == 0 {
		err = f.checkVersions(ctx)
	}
	if err == nil {
		err = f.checkViewRows(ctx)
	}
	if err != nil {
		return nil, err
	}

	for i, r := range p.Preview {
		p.Preview[i] = &d.decode(ctx, r).Record
	}
	f.addNotes(ctx)

	if err := p.checkSize(); err != nil {
		return nil, err
	}
	return p, t.checkDeletes(p.Deletes)
}

// finder fills in a plan.
type finder struct {
	*Plan
	cl     *client.Client
	events *eventCodec
	// logs are the partitions from before the search.
	logs []records.Span
}

// add notes a record, which may have been noted before.
func (f *finder) add(ctx context.Context, r *kgo.Record) error {
	if f.selection.isOthers(r) {
		return nil
	}
	if f.found[r.Partition] == nil {
		f.found[r.Partition] = map[int64]foundRecord{}
	}
	if _, known := f.found[r.Partition][r.Offset]; known {
		return nil
	}

	found := foundRecord{epoch: r.LeaderEpoch}
	if r.Key != nil && (f.target.hasVersions || len(f.selection.Keys) > 0) {
		found.key, found.hasKey = string(r.Key), true
	}

	const entryBytes = 64
	if err := budget.FromContext(ctx).Charge("the records to erase", int64(entryBytes+len(found.key))); err != nil {
		return err
	}
	f.found[r.Partition][r.Offset] = found
	f.Records++
	f.show(r)
	return f.checkSize()
}

// show adds a record to the preview if it is among the first.
func (f *finder) show(r *kgo.Record) {
	i, _ := slices.BinarySearchFunc(f.Preview, r, func(a, b *kgo.Record) int {
		return slices.Compare([]int64{int64(a.Partition), a.Offset}, []int64{int64(b.Partition), b.Offset})
	})
	if i < previewed {
		f.Preview = slices.Insert(f.Preview, i, records.Detach(r))
		f.Preview = f.Preview[:min(len(f.Preview), previewed)]
	}
}

func (p *Plan) checkSize() error {
	if p.size() <= erasing.MaxListedRecords {
		return nil
	}

	f := failure.Invalid("more than %s of topic %s are selected, which is too many for one erasure",
		humanize.Count(erasing.MaxListedRecords, "record"), p.Topic)
	f.Try = "erase them in steps, each with --wait, or delete the oldest ones with klamm topic trim"
	return f
}

func (f *finder) findKeys(ctx context.Context) error {
	parsed, err := keys.Parse(ctx, f.cl, f.Topic, f.selection.Keys, f.selection.Encoding)
	if err != nil {
		return err
	}

	o := keys.Options{NoSecrets: true, Progress: f.selection.Progress}
	if f.selection.lettersOf != "" { // the key's digest would also cover the letters of other queues
		return keys.Each(ctx, f.cl, f.Topic, parsed, o, func(_ int, r *kgo.Record) error { return f.add(ctx, r) })
	}

	add := func(_ int, r *kgo.Record) error { return f.addWhole(ctx, r) }
	if err := keys.Each(ctx, f.cl, f.Topic, parsed, o, add); err != nil {
		return err
	}
	f.addFormer(parsed)
	return nil
}

func (f *finder) findPositions(ctx context.Context) error {
	o := records.ReadOptions{NoSecrets: true}
	return readPositions(ctx, f.cl, f.Topic, f.selection.Positions, o, func(r *kgo.Record) error { return f.add(ctx, r) })
}

// readPositions passes the records at some positions to each, as far as they exist.
func readPositions(
	ctx context.Context, cl *client.Client, topic string, positions []records.Position, o records.ReadOptions,
	each func(*kgo.Record) error,
) error {
	if len(positions) == 0 {
		return nil
	}

	logs, err := records.Resolve(ctx, cl, []string{topic}, nil, records.Whole(), false)
	if err != nil {
		return err
	}

	positions = slices.Clone(positions)
	slices.SortFunc(positions, func(a, b records.Position) int {
		return slices.Compare([]int64{int64(a.Partition), a.Offset}, []int64{int64(b.Partition), b.Offset})
	})

	var spans []records.Span
	for _, at := range slices.Compact(positions) {
		i := slices.IndexFunc(logs, func(s records.Span) bool { return s.Partition == at.Partition })
		if i < 0 {
			return failure.MissingPartition(topic, at.Partition, len(logs))
		}

		s := logs[i]
		if at.Offset >= s.End {
			return failure.Invalid("partition %d of topic %s ends before offset %d", at.Partition, topic, at.Offset)
		}
		if at.Offset >= s.Start {
			s.Start, s.End = at.Offset, at.Offset+1
			spans = append(spans, s)
		}
	}

	o.SkipDeleted, o.PartitionBytes = true, 1
	return records.Read(ctx, cl, spans, o, each)
}

func (f *finder) findMatches(ctx context.Context) error {
	if f.selection.Filter == nil {
		return failure.Invalid("no records of topic %s are selected; give a key, an offset or an expression", f.Topic)
	}

	d := newDecoder(f.selection.Encoding.Registry)
	o := records.ReadOptions{NoSecrets: true, SkipDeleted: true}
	o.Filter = func(r *kgo.Record) bool { return f.selection.Filter(d.decode(ctx, r)) || d.err() != nil }
	if report := f.selection.Progress; report != nil {
		var searched atomic.Int64
		total := records.Total(f.logs)
		o.Progress = func(n, _ int64) { report(searched.Add(n), total) }
	}

	err := records.Read(ctx, f.cl, f.logs, o, func(r *kgo.Record) error { return cmp.Or(d.err(), f.add(ctx, r)) })
	f.Unsearched = d.undecoded.Note("searched")
	return err
}

// checkVersions looks at the other records of the selected keys. A key either keeps its last committed record, or loses all:
// otherwise an older one would become the last, while the readers that have seen the erased one keep that.
func (f *finder) checkVersions(ctx context.Context) error {
	selected := f.lastSelected()
	if len(selected) == 0 {
		return nil
	}

	if !f.selection.AllVersions {
		results, err := keys.Last(ctx, f.cl, f.Topic, keysOf(selected), keys.Options{Progress: f.selection.Progress})
		if err != nil {
			return err
		}
		for _, result := range results {
			for _, last := range result.Records {
				k := keyIn{last.Partition, string(last.Key)}
				if selected[k] < last.Offset {
					delete(selected, k)
				}
			}
		}
	}

	o := keys.Options{NoSecrets: true, Progress: f.selection.Progress}
	return keys.Each(ctx, f.cl, f.Topic, keysOf(selected), o, func(_ int, r *kgo.Record) error {
		last, losesLast := selected[keyIn{r.Partition, string(r.Key)}]
		_, isSelected := f.found[r.Partition][r.Offset]
		switch {
		case !losesLast && !f.selection.AllVersions:
			return nil
		case isSelected || f.selection.AllVersions:
			return f.addWhole(ctx, r)
		}

		return &failure.Error{
			Code: failure.CodeUsage,
			What: fmt.Sprintf("nothing was erased from topic %s", f.Topic),
			Why: fmt.Sprintf("the record at %d:%d is the current one of its key, and the one at %d:%d would take its place",
				r.Partition, last, r.Partition, r.Offset),
			Try: "--all-versions, which erases all records of the selected keys; or write a corrected record first",
		}
	})
}

// checkViewRows refuses to erase a key that a view still has, because the view would write its row again.
func (f *finder) checkViewRows(ctx context.Context) error {
	if f.target.view == "" || len(f.whole) == 0 {
		return nil
	}

	results, err := keys.Last(ctx, f.cl, f.Topic, keysOf(f.whole), keys.Options{})
	if err != nil || !slices.ContainsFunc(results, func(r keys.Result) bool { return len(r.Live()) > 0 }) {
		return err
	}

	return &failure.Error{
		Code: failure.CodeUsage,
		What: fmt.Sprintf("nothing was erased from topic %s", f.Topic),
		Why:  fmt.Sprintf("%s still has a selected row, and would write it again", f.target.view),
		Try:  "erase the records in the view's input first; if that is a stream, also rebuild the view",
	}
}

// lastSelected returns the greatest selected offset of each key.
func (f *finder) lastSelected() map[keyIn]int64 {
	selected := map[keyIn]int64{}
	for partition, all := range f.found {
		for offset, r := range all {
			if r.hasKey {
				k := keyIn{partition, r.key}
				selected[k] = max(selected[k], offset)
			}
		}
	}
	return selected
}

func keysOf[T any](selected map[keyIn]T) []keys.Key {
	distinct := map[string]bool{}
	for k := range selected {
		distinct[k.key] = true
	}
	return client.Map(slices.Sorted(maps.Keys(distinct)), func(key string) keys.Key { return keys.Exactly([]byte(key)) })
}
