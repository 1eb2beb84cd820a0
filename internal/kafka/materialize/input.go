package materialize

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/fetch"
)

// input is a partition that the program reads.
type input struct {
	reader
	current, stored inputHead
}

type inputHead struct {
	position
	// Cut is its offset in the last cut.
	Cut int64 `json:"cut"`
	// Records counts what was read. InDoubt says that a gap may have had a tombstone for some of that.
	Records int64 `json:"records,omitempty"`
	InDoubt bool  `json:"inDoubt,omitempty"`
}

// inputTopic is a topic that the program reads.
type inputTopic struct {
	name       string
	isTable    bool
	partitions []*input

	// hadGap is about the current round of reading, and tombstoneLife is only known with it.
	hadGap        bool
	tombstoneLife time.Duration
}

// loadTopic returns a topic with the positions that the store has.
func loadTopic(h Host, name string) (t *inputTopic, err error) {
	t = &inputTopic{name: name}
	for number := range h.Partitions(name) {
		in := &input{}
		in.reader = reader{Partition: Partition{name, number}, position: &in.current.position, hasTimes: true}
		t.partitions = append(t.partitions, in)
	}

	h.Scan(positionKey(Partition{name, 0}), positionKey(Partition{name, math.MaxInt32}), func(key, value []byte) bool {
		number := int(binary.BigEndian.Uint32(key[len(key)-4:]))
		if number >= len(t.partitions) {
			err = lost("topic %s no longer has partition %d", name, number)
			return false
		}

		in := t.partitions[number]
		err = json.Unmarshal(value, &in.stored)
		in.current = in.stored
		return err == nil
	})

	return t, err
}

func positionKey(p Partition) []byte {
	return binary.BigEndian.AppendUint32(keyIn(positionSpace, p.Topic+"/"), uint32(p.Number))
}

func (in *input) save(s Store) {
	if in.current == in.stored {
		return
	}

	text, _ := json.Marshal(in.current) // plain data
	s.Set(positionKey(in.Partition), text)
	in.stored = in.current
}

// fetch is reader.fill for an input. Before the first cut, one begins at whatever its first record is by then.
func (in *input) fetch(r *run) error {
	err := in.fill(r)
	for r.Time == 0 && in.After == 0 && in.skipTrimmed(err) {
		err = in.fill(r)
	}

	_, isTrimmed := errors.AsType[*fetch.TrimmedError](err)
	_, isTruncated := errors.AsType[*fetch.TruncatedError](err)
	if isTrimmed || isTruncated || errors.Is(err, fetch.ErrRecreated) {
		return lost("%v", err)
	}

	must(err)
	return nil
}

// checkTombstones reads the partition again if it is in doubt. Compaction removes a row before its tombstone, so none is
// missing if all records that were read still exist.
func (in *input) checkTombstones(h Host) error {
	if !in.current.InDoubt {
		return nil
	}

	in.close() // a fetcher has one cursor for a partition
	again := reader{Partition: in.Partition, position: &position{}}

	var count int64
	must(again.readAll(h, in.After, func(records []*kgo.Record) { count += int64(len(records)) }))
	if count != in.current.Records {
		return lost("topic %s was compacted while it was unread for longer than its delete.retention.ms, so deletions may be "+
			"missing", in.Topic)
	}

	in.current.InDoubt = false
	return nil
}

// backlog returns how many offsets are unread before some ends.
func (t *inputTopic) backlog(ends map[Partition]int64) (offsets int64) {
	for _, in := range t.partitions {
		offsets += max(ends[in.Partition]-in.Next, 0)
	}

	return offsets
}
