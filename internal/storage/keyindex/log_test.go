package keyindex

import (
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/protocol/lookup"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/disk"
)

const partitionDir = "data/t-0"

// testLog is a log with its indexes, and a list of the records that it should have.
type testLog struct {
	*commitlog.Log
	t       testing.TB
	mem     *disk.Mem
	dir     *commitlog.Dir
	options commitlog.Options
	set     *Set
	memory  int64
	codecs  *record.Codecs
	epoch   int32

	records []written
}

// written is a record of the model.
type written struct {
	offset     int64
	epoch      int32
	key, value []byte
	producer   int64 // of a transaction, or 0
}

func (w written) String() string {
	return fmt.Sprintf("%d: %q=%.12q %t", w.offset, w.key, w.value, w.value == nil)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newTestLog(t testing.TB, seed uint64, o commitlog.Options) *testLog {
	l := &testLog{t: t, mem: disk.NewMem(seed), options: o, codecs: record.NewCodecs(1)}
	must(0, commitlog.InitDir(l.mem, "data", commitlog.Meta{ClusterID: "c", NodeID: 1}))

	l.open()
	t.Cleanup(func() { l.dir.Close() })
	return l
}

// open starts the log and its indexes, as a new process does.
func (l *testLog) open() {
	o := commitlog.DirOptions{ClusterID: "c", NodeID: 1, BallastBytes: -1, WALFileBytes: 16 << 10, NoPreallocation: true}
	o.Logger = slog.New(slog.DiscardHandler)
	l.dir = must(commitlog.OpenDir(l.mem, "data", o))
	l.Log = must(l.dir.Open(commitlog.ID{Topic: "t", TopicID: [16]byte{1}}, l.options, nil))
	l.SetHighWatermark(l.Bounds().End)

	l.set = New(Options{
		Codecs:      l.codecs,
		Logs:        func(yield func(*commitlog.Log, bool) bool) { yield(l.Log, true) },
		IsWanted:    func(l *commitlog.Log) bool { return l.Options().Compact },
		MemoryBytes: l.memory,
		Logger:      slog.New(slog.NewTextHandler(failOnWrite{l.t}, nil)),
		Registerer:  prometheus.NewRegistry(),
	})
}

type failOnWrite struct{ t testing.TB }

func (w failOnWrite) Write(line []byte) (int, error) {
	w.t.Errorf("logged %s", line)
	return len(line), nil
}

// write appends one batch, and commits it.
func (l *testLog) write(o record.BuilderOptions, all ...written) {
	o.BaseOffset, o.LeaderEpoch = l.Bounds().End, l.epoch
	b := record.NewBuilder(l.codecs, o)
	for i, w := range all {
		b.Append(time.Now().UnixMilli(), w.key, w.value)

		w.offset, w.epoch = o.BaseOffset+int64(i), l.epoch
		if o.Transactional {
			w.producer = o.Producer.ID
		}
		l.records = append(l.records, w)
	}
	l.append(b)
}

// endTransaction appends a marker.
func (l *testLog) endTransaction(producer int64, outcome record.ControlType) {
	b := record.NewBuilder(nil, record.BuilderOptions{
		BaseOffset:    l.Bounds().End,
		LeaderEpoch:   l.epoch,
		Producer:      &record.Producer{ID: producer, Sequence: record.NoSequence},
		Transactional: true,
		Control:       true,
	})
	b.AppendEndTxn(time.Now().UnixMilli(), outcome, 0)
	l.append(b)
}

func (l *testLog) append(b *record.Builder) {
	must(0, l.AppendAsFollower(must(b.Finish())))
	l.SetHighWatermark(l.Bounds().End)
}

// fill writes records with the keys from first on, and values of some bytes.
func (l *testLog) fill(first, count, valueBytes int) {
	const batchBytes = 64 << 10

	value := make([]byte, valueBytes)
	all := make([]written, count)
	for i := range all {
		all[i] = written{key: fmt.Append(nil, "key-", first+i), value: value}
	}
	for batch := range slices.Chunk(all, max(batchBytes/(valueBytes+16), 1)) {
		l.write(record.BuilderOptions{}, batch...)
	}
}

// build lets the background do all that it has been asked for.
func (l *testLog) build() {
	for l.set.background.pending() > 0 {
		l.set.background.step(l.t.Context())
	}
}

// unlimited is a budget that no test spends.
func unlimited() Budget {
	return Budget{ReadBytes: math.MaxInt64, AnswerBytes: math.MaxInt64, Deadline: time.Now().Add(time.Hour)}
}

// find searches as a client does, with a budget for each request. It returns the records, the last one first, and how many
// bytes it has read.
func (l *testLog) find(all bool, budget Budget, keys ...string) (found []written, read int64) {
	q := &lookup.Query{All: all}
	for _, key := range keys {
		q.Keys = append(q.Keys, []lookup.Form{{Bytes: []byte(key)}})
	}

	b := l.Bounds()
	before := b.HighWatermark
	if !all && b.FirstUnstable >= 0 {
		before = b.FirstUnstable
	}

	for before > b.Start && (all || len(found) < len(keys)) {
		request := l.set.NewRequest(q, budget)
		result := must(request.Search(l.t.Context(), l.Log, 0, before))
		if result.Reached >= before {
			l.t.Fatalf("the search before %d has reached %d", before, result.Reached)
		}
		before = result.Reached
		read += request.ReadBytes()

		for _, batch := range result.Batches {
			must(0, record.Batch(batch).Each(nil, 0, func(r record.Record) error {
				if all || !slices.ContainsFunc(found, func(w written) bool { return string(w.key) == string(r.Key) }) {
					found = append(found, written{offset: r.Offset, key: r.Key, value: r.Value})
				}
				return nil
			}))
		}
	}
	return found, read
}

// keyFiles returns the paths of the key files, and their size together. It fails the test if one has no segment.
func (l *testLog) keyFiles() (paths []string, bytes int64) {
	list, _ := l.mem.List(partitionDir)
	for _, e := range list {
		path := partitionDir + "/" + e.Name()
		stem, isKeys := strings.CutSuffix(path, layout.KeysExtension)
		if !isKeys {
			continue
		}

		if !slices.ContainsFunc(l.Segments(), func(s commitlog.SegmentInfo) bool { return s.Path == stem+".log" }) {
			l.t.Errorf("%s has outlived its segment", path)
		}
		paths = append(paths, path)
		bytes += must(e.Info()).Size()
	}
	return paths, bytes
}
