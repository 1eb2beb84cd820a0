package materialize

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"math"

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
}

// inputTopic is a topic that the program reads.
type inputTopic struct {
	name       string
	isTable    bool
	partitions []*input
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
func (in *input) fetch(c Cluster, hasCut bool) error {
	err := in.fill(c)
	for !hasCut && in.After == 0 && in.skipTrimmed(err) {
		err = in.fill(c)
	}

	_, isTrimmed := errors.AsType[*fetch.TrimmedError](err)
	_, isTruncated := errors.AsType[*fetch.TruncatedError](err)
	if isTrimmed || isTruncated || errors.Is(err, fetch.ErrRecreated) {
		return lost("%v", err)
	}

	must(err)
	return nil
}

// backlog returns how many offsets are unread before some ends.
func (t *inputTopic) backlog(ends map[Partition]int64) (offsets int64) {
	for _, in := range t.partitions {
		offsets += max(ends[in.Partition]-in.Next, 0)
	}

	return offsets
}
