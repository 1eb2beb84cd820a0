package rows

import (
	"strconv"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert"
)

const precisionParameter = "connect.decimal.precision"

// logical is what the values of a Connect schema mean, beyond their Go type.
type logical struct {
	kind    kind          // kindUnknown if they mean nothing more
	unit    time.Duration // of a time or a timestamp that is a number
	anyZone bool          // the timestamp may be local too, because Connect has only one type for both
}

// logicalOf knows the logical types of Connect, Debezium and Avro. s may be nil.
func logicalOf(s *connect.Schema) logical {
	if s == nil || s.Name == "" && s.Parameters == nil {
		return logical{}
	}

	name := s.Name
	if name == "" || s.Type == connect.TypeBytes && name != connect.DecimalName {
		name = s.Parameters[convert.LogicalTypeParameter]
	}

	switch s.Type {
	case connect.TypeInt32:
		return logicalOfInt32(name)
	case connect.TypeInt64:
		return logicalOfInt64(name)
	case connect.TypeString:
		return logicalOfString(name)
	case connect.TypeBytes:
		switch name {
		case connect.DecimalName:
			return logical{kind: kindDecimal}
		case "uuid":
			return logical{kind: kindUUID}
		}
	case connect.TypeStruct:
		if name == "io.debezium.data.VariableScaleDecimal" {
			return logical{kind: kindDecimal}
		}
	}
	return logical{}
}

func logicalOfInt32(name string) logical {
	switch name {
	case connect.DateName, "io.debezium.time.Date":
		return logical{kind: kindDate}
	case connect.TimeName, "io.debezium.time.Time":
		return logical{kind: kindTime, unit: time.Millisecond}
	}
	return logical{}
}

func logicalOfInt64(name string) logical {
	switch name {
	case connect.TimestampName:
		return logical{kind: kindTimestampTz, unit: time.Millisecond, anyZone: true}
	case "timestamp-micros":
		return logical{kind: kindTimestampTz, unit: time.Microsecond}
	case "timestamp-nanos":
		return logical{kind: kindTimestampTz, unit: time.Nanosecond}
	case "io.debezium.time.Timestamp", "local-timestamp-millis":
		return logical{kind: kindTimestamp, unit: time.Millisecond}
	case "io.debezium.time.MicroTimestamp", "local-timestamp-micros":
		return logical{kind: kindTimestamp, unit: time.Microsecond}
	case "io.debezium.time.NanoTimestamp", "local-timestamp-nanos":
		return logical{kind: kindTimestamp, unit: time.Nanosecond}
	case "io.debezium.time.MicroTime", "time-micros":
		return logical{kind: kindTime, unit: time.Microsecond}
	case "io.debezium.time.NanoTime":
		return logical{kind: kindTime, unit: time.Nanosecond}
	}
	return logical{}
}

// logicalOfString leaves out Debezium's ZonedTime, because Iceberg has no time of day with an offset.
func logicalOfString(name string) logical {
	switch name {
	case "io.debezium.time.IsoDate":
		return logical{kind: kindDate}
	case "io.debezium.time.IsoTime":
		return logical{kind: kindTime}
	case "io.debezium.time.IsoTimestamp":
		return logical{kind: kindTimestamp}
	case "io.debezium.time.ZonedTimestamp":
		return logical{kind: kindTimestampTz}
	}
	return logical{}
}

// declaredDecimal returns the precision and the scale that hold the values of a decimal's schema. The precision is 0 if
// the schema does not limit it, and may exceed Iceberg's.
func declaredDecimal(s *connect.Schema) (precision, scale int) {
	scale, _ = strconv.Atoi(s.Parameters["scale"])
	precision, _ = strconv.Atoi(s.Parameters[precisionParameter])

	switch {
	case precision <= 0 && scale <= maxDigits:
		return 0, max(scale, 0)
	case scale < 0:
		return precision - scale, 0
	}
	return max(precision, scale), scale
}
