package materialize

import (
	"encoding/binary"
	"encoding/json"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// input is a partition that the program reads.
type input struct {
	Partition
	topic           *inputTopic
	current, stored inputHead
	// settled is an offset before which no record is left to read, if another view of the pool writes the partition.
	settled int64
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
		t.partitions = append(t.partitions, &input{Partition: Partition{name, number}, topic: t})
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

// reached returns its offset in the next cut.
func (in *input) reached() int64 { return max(in.current.Next, in.settled) }

func (in *input) noteGap(v *View) {
	t := in.topic
	if !t.hadGap {
		t.hadGap = true
		t.tombstoneLife = v.TombstoneLife(t.name)
	}

	if in.current.Records > 0 && v.Now().Sub(time.UnixMilli(v.CaughtUp)) > t.tombstoneLife {
		in.current.InDoubt = true
	}
}

// checkTombstones reads a partition that is in doubt again. Compaction removes a row before its tombstone, so none is
// missing if all records that were read still exist.
func (in *input) checkTombstones(h Host) error {
	again := reader{Partition: in.Partition, position: &position{}}

	var count int64
	must(again.readAll(h, in.current.After, func(records []*kgo.Record) { count += int64(len(records)) }))
	if count != in.current.Records {
		return lost("topic %s was compacted while it was unread for longer than its delete.retention.ms, so deletions may be "+
			"missing", in.Topic)
	}

	in.current.InDoubt = false
	return nil
}
