package keys

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
)

// defaultMaxKeys take about 150 MiB.
const defaultMaxKeys = 3_500_000

// LatestOptions configure Latest.
type LatestOptions struct {
	Options
	// Range limits the records that count. Without an end, it reaches to the end of each partition.
	Range records.Range
	// Uncommitted also counts the records of transactions that are open or aborted.
	Uncommitted bool
	// Identity returns the bytes by which keys are compared, for a record that has one. Nil means the key itself.
	Identity func(*kgo.Record) ([]byte, error)
	// MaxKeys is how many keys are in memory at a time. 0 means a few million.
	MaxKeys int
}

// Latest passes the last record of every key in each partition of a topic to each, unless it is a tombstone. It leaves out
// records without a key, and says how many. A records.ErrStop from each ends it, and is returned.
//
// It keeps no record in memory. It reads the topic once to note each key's last offset, and again to pass those records on,
// in the order of their offsets. A partition with more than MaxKeys keys takes several such rounds, each for a part of the keys.
func Latest(ctx context.Context, cl *client.Client, topic string, o LatestOptions, each func(*kgo.Record) error) error {
	if _, err := records.Readable(ctx, []records.Span{{Topic: topic}}); err != nil {
		return err
	}

	l := &latest{cl: cl, topic: topic, o: o, each: each, seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}}
	l.o.MaxKeys = cmp.Or(o.MaxKeys, defaultMaxKeys)

	whole := o.Range
	whole.To = cmp.Or(whole.To, records.Whole().To)
	spans, offline, err := records.ResolveOnline(ctx, cl, []string{topic}, o.Partitions, whole, !o.Uncommitted)
	if err != nil {
		return err
	}

	records.NoteHeld(spans, o.Note)
	for i := range spans {
		spans[i].Held = 0 // or each read would repeat the note
	}
	l.total = 2 * records.Total(spans)

	for len(spans) > 0 {
		n := 1
		for offsets := spans[0].Len(); n < len(spans) && offsets+spans[n].Len() <= int64(l.o.MaxKeys); n++ {
			offsets += spans[n].Len()
		}

		if err := l.passAll(ctx, spans[:n]); err != nil {
			return err
		}
		spans = spans[n:]
	}

	if l.keyless > 0 && o.Note != nil {
		o.Note("left out %s of topic %s without a key", humanize.Count(l.keyless, "record"), topic)
	}
	return offline.Failure()
}

// latest is one call of Latest.
type latest struct {
	cl    *client.Client
	topic string
	o     LatestOptions
	each  func(*kgo.Record) error
	seeds [2]maphash.Seed

	keyless     int64
	read, total int64 // offsets, for Progress
}

// keyID is a hash of a key and its partition. It is too long for two keys to share it.
type keyID [2]uint64

// round is the keys whose ids begin with a number from first to last, both included.
type round struct {
	first, last uint64
	// offsets has the last record of each key that is not deleted, until that has been passed on.
	offsets map[keyID]int64
	// only limits the round to some keys, unless it is nil.
	only map[keyID]int64
}

// passAll passes on the records of some spans, in as many rounds as their keys need.
func (l *latest) passAll(ctx context.Context, spans []records.Span) error {
	for r := (&round{last: math.MaxUint64}); ; {
		if err := l.passRound(ctx, spans, r); err != nil || r.last == math.MaxUint64 {
			return err
		}

		l.total += 2 * records.Total(spans)
		r = &round{first: r.last + 1, last: r.last + min(r.last-r.first+1, math.MaxUint64-r.last)}
	}
}

// passRound passes on the records of a round's keys. It may narrow the round.
func (l *latest) passRound(ctx context.Context, spans []records.Span, r *round) error {
	for {
		r.offsets = map[keyID]int64{}

		var err error
		if spans, err = l.collect(ctx, spans, r); err != nil {
			return err
		}
		if err := l.pass(ctx, spans, r); err != nil || len(r.offsets) == 0 {
			return err
		}

		// Some records have gone between the two reads. If compaction has removed them, their keys have newer ones.
		if l.o.Range.To != nil {
			return &failure.Error{
				Code: failure.CodePartly,
				What: humanize.Count(len(r.offsets), "key") + " of topic " + l.topic + " could not be read",
				Why:  "compaction or retention removed their records from the range during the read",
				Try:  "the same command again, or a range without an end",
			}
		}

		if spans, err = l.appended(ctx, spans); err != nil {
			return err
		}
		r.only = r.offsets
	}
}

// collect notes the last offsets of a round's keys. It returns the spans that it has read, which may have grown.
//
// While it reads, a key can get a record after the end of its span, and compaction can remove the old one. So it goes on
// with what was appended meanwhile, as a search does.
func (l *latest) collect(ctx context.Context, spans []records.Span, r *round) ([]records.Span, error) {
	spans = slices.Clone(spans)
	next := spans

	for isFirst := true; ; isFirst = false {
		began := time.Now()
		if err := l.readKeys(ctx, next, func(rec *kgo.Record, id keyID) error { return l.note(r, rec, id) }); err != nil {
			return nil, err
		}

		for i := range spans {
			spans[i].End = next[i].End
		}
		if l.o.Range.To != nil || !isFirst && time.Since(began) <= quickScan {
			return spans, nil
		}

		var err error
		if next, err = l.appended(ctx, spans); err != nil {
			return nil, err
		}
	}
}

// note makes a record the last one of its key.
func (l *latest) note(r *round, rec *kgo.Record, id keyID) error {
	if rec.Key == nil {
		if r.first == 0 && r.only == nil {
			l.keyless++
		}
		return nil
	}

	if _, isWanted := r.only[id]; id[0] < r.first || id[0] > r.last || r.only != nil && !isWanted {
		return nil
	}
	if rec.Value == nil {
		delete(r.offsets, id)
		return nil
	}

	r.offsets[id] = rec.Offset
	for len(r.offsets) > l.o.MaxKeys {
		r.last = r.first + (r.last-r.first)/4*3
		maps.DeleteFunc(r.offsets, func(id keyID, _ int64) bool { return id[0] > r.last })
	}
	return nil
}

// pass passes on the records whose offsets a round has.
func (l *latest) pass(ctx context.Context, spans []records.Span, r *round) error {
	var stop error
	err := l.readKeys(ctx, spans, func(rec *kgo.Record, id keyID) error {
		if offset, ok := r.offsets[id]; !ok || offset != rec.Offset || rec.Key == nil {
			return nil
		}
		delete(r.offsets, id)

		if l.o.NoSecrets {
			if err := records.RefuseSecrets(rec); err != nil {
				return err
			}
		}

		err := l.each(rec)
		if errors.Is(err, records.ErrStop) { // the read ends without an error then
			stop = err
		}
		return err
	})
	return cmp.Or(err, stop)
}

// readKeys passes the records of some spans to each, with the ids of their keys.
func (l *latest) readKeys(ctx context.Context, spans []records.Span, each func(*kgo.Record, keyID) error) error {
	o := records.ReadOptions{Committed: !l.o.Uncommitted, SkipDeleted: true}
	began := l.read
	if l.o.Progress != nil {
		o.Progress = func(read, _ int64) {
			l.read += read
			l.o.Progress(l.read, max(l.total, l.read))
		}
	}

	err := records.Read(ctx, l.cl, spans, o, func(r *kgo.Record) (err error) {
		key := r.Key
		if key != nil && l.o.Identity != nil {
			if key, err = l.o.Identity(r); err != nil {
				return err
			}
		}
		return each(r, keyID{maphash.Bytes(l.seeds[0], key), maphash.Bytes(l.seeds[1], key) + uint64(r.Partition)})
	})

	l.read = began + records.Total(spans)
	return err
}

// appended returns for each span what follows it in its partition now.
func (l *latest) appended(ctx context.Context, spans []records.Span) ([]records.Span, error) {
	partitions := client.Map(spans, func(s records.Span) int32 { return s.Partition })
	now, err := records.Resolve(ctx, l.cl, []string{l.topic}, partitions, records.Whole(), !l.o.Uncommitted)
	if err != nil {
		return nil, err
	}

	for i, s := range spans { // both are ordered by partition
		now[i].Start, now[i].End = max(s.Start, s.End), max(now[i].End, s.Start, s.End)
		now[i].Held = 0
	}
	return now, nil
}
