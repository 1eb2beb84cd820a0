package schema

// Kinds is a set of kinds of JSON values.
type Kinds uint16

// The kinds.
const (
	Null Kinds = 1 << iota
	Boolean
	Number
	String
	// EmptyString is for types in which "" is a value, unlike in an enum or a date.
	EmptyString
	// Structure is an object or an array.
	Structure
	// Decimal marks a Number whose type would take a string for its bytes.
	Decimal

	// Date is a string such as 2030-12-31.
	Date
	// DateParts is an object with a year, a month and a day.
	DateParts
	// TimeOfDay is a string such as 23:59:00.5.
	TimeOfDay
	// Timestamp is a string in RFC 3339.
	Timestamp
	// LocalTimestamp is a Timestamp without a zone.
	LocalTimestamp

	// Millis is a number of milliseconds in place of a time.
	Millis
	// Micros is the same for microseconds.
	Micros
	// Nanos is the same for nanoseconds.
	Nanos
)

// Has reports whether the set has a kind.
func (k Kinds) Has(kind Kinds) bool { return k&kind != 0 }

// PerSecond returns how many units of a time make a second, or 0 if the set has no unit.
func (k Kinds) PerSecond() int64 {
	switch {
	case k.Has(Millis):
		return 1e3
	case k.Has(Micros):
		return 1e6
	case k.Has(Nanos):
		return 1e9
	}
	return 0
}

// Basic returns the set with the kinds of JSON in which its times are written.
func (k Kinds) Basic() Kinds {
	if k.Has(Date | TimeOfDay | Timestamp | LocalTimestamp) {
		k |= String
	}
	if k.PerSecond() > 0 {
		k |= Number
	}
	return k
}
