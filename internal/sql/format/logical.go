package format

import (
	"encoding/hex"
	"errors"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/sql/types"
)

const uuidBytes = 16

// timeUnit says what the integers of a schema mean. The zero value is for those that are no timestamps or times of day.
type timeUnit struct {
	kind     types.Kind
	perMilli int64
}

// timeUnitOf knows Avro's logical types and Debezium's names for times that Connect passes on as plain integers.
func timeUnitOf(s *connect.Schema) timeUnit {
	name := s.Parameters[convert.LogicalTypeParameter]
	if name == "" {
		name = s.Name
	}

	switch name {
	case "local-timestamp-millis", "io.debezium.time.Timestamp":
		return timeUnit{types.KindTimestamp, 1}
	case "timestamp-micros", "local-timestamp-micros", "io.debezium.time.MicroTimestamp":
		return timeUnit{types.KindTimestamp, 1e3}
	case "timestamp-nanos", "local-timestamp-nanos", "io.debezium.time.NanoTimestamp":
		return timeUnit{types.KindTimestamp, 1e6}
	case "time-micros", "io.debezium.time.MicroTime":
		return timeUnit{types.KindTime, 1e3}
	case "time-nanos", "io.debezium.time.NanoTime":
		return timeUnit{types.KindTime, 1e6}
	}
	return timeUnit{}
}

// millis rounds down, also before 1970.
func (u timeUnit) millis(n int64) int64 { return types.FloorDiv(n, u.perMilli) }

// read returns an integer in this unit as a DATE, a TIME or a TIMESTAMP.
func (u timeUnit) read(n int64, t *types.Type) (any, error) {
	ms := u.millis(n)
	switch {
	case u.kind == types.KindTimestamp && t.Kind == types.KindDate:
		return types.Timestamp(ms).Date(), nil
	case u.kind == types.KindTimestamp && t.Kind == types.KindTime:
		day := types.DayMillis * u.perMilli
		return timeUnit{types.KindTime, u.perMilli}.read((n%day+day)%day, t)
	case t.Micro && u.perMilli > 1:
		return fromMicros(types.FloorDiv(n, u.perMilli/1000), t)
	case t.Kind == types.KindDate:
		return nil, errors.New("the schema has a time of day, which is no DATE; declare the column as TIME")
	}
	return fromInteger(ms, t)
}

// write returns a DATE, a TIME or a TIMESTAMP as an integer in this unit.
func (u timeUnit) write(v any) (any, error) {
	if moment, ok := v.(types.Timestamp); ok && u.kind == types.KindTime {
		v = moment.Time()
	} else if moment, ok := v.(types.MicroTimestamp); ok && u.kind == types.KindTime {
		v = moment.Time()
	}
	if u.perMilli == 1000 {
		micros, err := types.Micros(v)
		return int64(micros), err
	}

	ms := types.Millis(v)
	n := ms * u.perMilli
	if n/u.perMilli != ms {
		return nil, errors.New("the time is too far from 1970 for the unit of the schema")
	}
	return n + int64(types.GoTime(v).Nanosecond())%1e6*u.perMilli/1e6, nil
}

// Millis returns a BIGINT that a codec has just decoded for a column as milliseconds. That changes it only if the record's schema
// says that it counts smaller units.
func Millis(c Codec, column int, n int64) int64 {
	codec, ok := c.(*schemaCodec)
	if !ok || codec.decoded == nil {
		return n
	}

	s := codec.decoded
	if !codec.Unwrapped {
		source := codec.fields[typeAndSchema{codec.json.read.t, s}][column]
		if source.index >= 0 {
			s = s.Fields[source.index].Schema
		} else if source.fallback != nil {
			s = source.fallback
		}
	}

	if unit := timeUnitOf(s); unit.perMilli > 0 {
		return unit.millis(n)
	}
	return n
}

// isBinaryUUID reports whether a schema is Avro's uuid in a fixed type.
func isBinaryUUID(s *connect.Schema) bool {
	return s.Type == connect.TypeBytes && s.Parameters[convert.LogicalTypeParameter] == "uuid"
}

func parseUUID(text string) ([]byte, error) {
	id, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	if err != nil || len(id) != uuidBytes {
		return nil, errors.New("the text is not a UUID")
	}
	return id, nil
}
