package exec

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/sql/current"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/streams"
)

// originHeader carries an origin through a repartition topic: the partition in 4 bytes, and the timestamp in 8.
const (
	originHeader = "klamm.origin"
	originBytes  = 12
)

// origin orders the records of a table's key. Within a partition their offsets do that, and between partitions their timestamps.
type origin struct {
	partition int32
	timestamp int64
}

func originOf(r *kgo.Record) origin { return origin{r.Partition, r.Timestamp.UnixMilli()} }

// isBefore compares the last records of two partitions.
func (o origin) isBefore(other origin) bool { return current.Compare(o.version(), other.version()) < 0 }

func (o origin) version() current.Version {
	return current.Version{Partition: o.partition, Timestamp: o.timestamp}
}

// withOrigins gives each record of a source a header with its origin.
func (b *builder) withOrigins(in pipeline) pipeline {
	return in.apply(func(r *record) bool {
		o := originOf(b.current)
		value := binary.BigEndian.AppendUint32(make([]byte, 0, originBytes), uint32(o.partition))
		value = binary.BigEndian.AppendUint64(value, uint64(o.timestamp))

		r.Headers = append(slices.Clip(r.Headers), streams.Header{Key: originHeader, Value: value})
		return true
	})
}

// inOrder removes those headers after the repartition topic, and drops the records that another partition has overtaken.
func (b *builder) inOrder(s *plan.Step, in stream) stream {
	store := streams.NewStore[Key, types.Row](b.b, s.Name+"-origins", streams.Keys(keysOf(s.Keys)), streams.Values(rowsOf(2)))

	return streams.ProcessValues(in, func(c *taskContext) streams.Processor[Key, types.Row] {
		origins := store.In(c)
		return func(r record) error {
			value := LastHeader(r.Headers, originHeader)
			if len(value) != originBytes {
				return errors.New("the record of an internal topic lacks the header " + originHeader)
			}
			o := origin{int32(binary.BigEndian.Uint32(value)), int64(binary.BigEndian.Uint64(value[4:]))}

			if row, found := origins.Get(r.Key); found {
				last := origin{row[0].(int32), row[1].(int64)}
				if o.partition != last.partition && o.isBefore(last) {
					c.MissedUpdate(time.UnixMilli(last.timestamp))
					return nil
				}
			}

			origins.Put(r.Key, types.Row{o.partition, o.timestamp})
			r.Headers = r.Headers[:len(r.Headers)-1]
			c.Forward(r)
			return nil
		}
	}, streams.Stores(store))
}
