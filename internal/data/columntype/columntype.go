// Package columntype names the SQL types that Connect's schemas cannot express, so that a sink can give a column the type that it
// had in a materialized view.
package columntype

// Parameter is the parameter of a schema that has one of the names below. Readers that do not know it go by the schema's own
// type.
const Parameter = "klamm.column.type"

// The types, with what holds their values.
const (
	Time        = "time"        // microseconds since midnight
	Timestamp   = "timestamp"   // milliseconds or microseconds since 1970 on a local clock, as the schema's name says
	TimestampTZ = "timestamptz" // microseconds since 1970 in UTC, or Connect's timestamp
	Interval    = "interval"    // text, as Postgres writes it
	Numeric     = "numeric"     // text, because each value has its own scale
	UUID        = "uuid"        // text
	JSON        = "json"        // text, or a nested value that no other column can hold
)
