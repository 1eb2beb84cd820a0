package streams

import (
	"bytes"
	"context"
	"iter"
	"math"
	"strconv"
	"time"

	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

// Versioned makes a table keep the versions of each key for the duration of history. The latest value is then the one with the
// highest time, not the one that arrived last, and a stream joins the version that was valid at the time of its record. Updates
// that are older than history are dropped. Filter and MapTable keep a table versioned.
func Versioned(history time.Duration) Option {
	return Option{"Versioned", func(o *options) { o.history = o.millis("Versioned", history) }}
}

// versionLayout has an entry for each version. Its key is the escaped key and the inverted time, so the latest comes first. Its
// value is empty for a deletion, and otherwise a byte and the value. Pruning is not logged, because compaction does the same.
func versionLayout() state.Layout {
	return state.Layout{
		ID:       "versions",
		Versions: true,
		ToLocal: func(e state.Entry) (state.Entry, bool) {
			return state.Entry{Key: versionKey(e.Key, e.Timestamp), Value: versionValue(e.Value), Timestamp: e.Timestamp}, true
		},
		ToChangelog: func(e state.Entry) (state.Entry, bool) {
			record := state.Entry{Key: keyOfVersion(e.Key), Timestamp: e.Timestamp}
			if len(e.Value) > 0 {
				record.Value = e.Value[1:]
			}
			return record, e.Value != nil
		},
	}
}

func versionKey(key []byte, time int64) []byte { return appendInt64(appendEscaped(nil, key), ^time) }

func keyOfVersion(local []byte) []byte { return appendUnescaped([]byte{}, local[:len(local)-8]) }

func versionValue(value []byte) []byte {
	if value == nil {
		return []byte{}
	}
	return append([]byte{1}, value...)
}

// versions is a task's partition of a versioned table.
type versions struct {
	*openStore
	clock   *task.Clock
	history int64
}

func versionedTable(s stream, name string, history int64) *table {
	store := addStore(s.b, name, versionLayout(), s.keys, s.values)
	store.ChangelogConfigs = map[string]string{"min.compaction.lag.ms": strconv.FormatInt(history+changelogSlack, 10)}
	store.Query, store.Format = store.withTextKeys(store.queryVersions), keyValueFormat
	out := newEdge[change](s.b, "versioned-table", s.node)
	open := func(t *task.Task) *versions {
		clock := task.Operator(t, store, func() *task.Clock { return t.NewClock(out.node, name, task.EventTime, func(int64) {}) })
		return &versions{newOpenStore(t, store), clock, history}
	}
	sendOld := new(bool)
	connect(s.edge, out, func(t *task.Task, next func(change)) func(record) {
		v := open(t)
		return func(r record) {
			if v.clock.Observe(r.time); r.time < v.clock.Now-history {
				t.Late(v.clock, r.time)
				return
			}
			key := v.keys.encode(r.key)
			latest := v.at(key, math.MaxInt64)
			v.Put(versionKey(key, r.time), versionValue(v.values.encodeUnless(r.noValue, r.value)), r.time)
			if interval := expiryInterval(history); r.time/interval > latest.time/interval {
				v.prune(key)
			}
			next(change{
				key: r.key, value: r.value, old: latest.value, time: r.time,
				noValue: r.noValue, noOld: !latest.found || !*sendOld, outdated: r.time < latest.time,
			})
		}
	})
	tb := storedTable(out, store, sendOld, s.watermarks)
	tb.history, tb.keyValues = &history, nil
	tb.lookup = func(t *task.Task) func(ref) timestamped {
		v := open(t)
		return func(key ref) timestamped { return v.at(v.keys.encode(key), math.MaxInt64) }
	}
	tb.lookupAt = func(t *task.Task) func(ref, int64) timestamped { return open(t).lookupAt }
	return tb
}

// lookupAt returns the value of a key as of a time. Before the history, it only finds the latest version.
func (v *versions) lookupAt(key ref, time int64) timestamped {
	if time >= v.clock.Now-v.history {
		return v.at(v.keys.encode(key), time)
	}
	if latest := v.at(v.keys.encode(key), math.MaxInt64); latest.time <= time {
		return latest
	}
	return timestamped{}
}

// at returns the version of an encoded key that was valid at a time. A deletion has its time too.
func (v *versions) at(key []byte, time int64) timestamped {
	for e := range v.since(key, time) {
		if len(e.Value) == 0 {
			return timestamped{time: e.Timestamp}
		}
		return timestamped{v.values.decode(e.Value[1:]), e.Timestamp, true}
	}
	return timestamped{}
}

// since iterates over the versions of a key from a time backward.
func (v *versions) since(key []byte, time int64) iter.Seq[state.Entry] {
	return v.Scan(versionKey(key, time), append(versionKey(key, 0), 0))
}

// prune deletes the versions that were replaced before the history begins.
func (v *versions) prune(key []byte) {
	replaced := false
	for e := range v.since(key, max(v.clock.Now-v.history, 0)) {
		if replaced {
			v.Delete(e.Key, e.Timestamp)
		}
		replaced = true
	}
}

// queryVersions implements task.QueryFunc for a versioned table. It returns the latest version of each key.
func (s *typedStore) queryVersions(ctx context.Context, topic string, r state.Reader, q task.Query) iter.Seq2[task.Row, error] {
	return func(yield func(task.Row, error) bool) {
		from, to := q.FromBytes, q.ToBytes
		if to != nil {
			to = appendEscaped(nil, to)
		}
		var previous []byte
		if q.After != nil {
			previous = keyOfVersion(q.After)
		}
		for e := range r.Scan(q.Start(appendEscaped(nil, from)), to) {
			key := keyOfVersion(e.Key)
			isLatest := previous == nil || !bytes.Equal(key, previous)
			if previous = key; !isLatest || len(e.Value) == 0 {
				continue
			}
			e.Value = e.Value[1:]
			if row, err := s.row(ctx, topic, key, e); !yield(row, err) || err != nil {
				return
			}
		}
	}
}
