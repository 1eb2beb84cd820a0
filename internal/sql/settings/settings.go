// Package settings has the properties that SET, a request or a server's file can give to statements.
package settings

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// The names of the settings.
const (
	OffsetReset           = "auto.offset.reset"
	Guarantee             = "processing.guarantee"
	CommitInterval        = "commit.interval.ms"
	BacklogCommitInterval = "klamm.commit.interval.backlog.ms"
	MergeUpdates          = "klamm.merge.updates"
	KeepVersions          = "klamm.keep.versions"
	Threads               = "num.stream.threads"
	Standbys              = "num.standby.replicas"
	KeyFormat             = "ksql.persistence.default.format.key"
	ValueFormat           = "ksql.persistence.default.format.value"
	WrapSingleValues      = "ksql.persistence.wrap.single.values"
	TopicPrefix           = "ksql.output.topic.name.prefix"
	CollectListLimit      = "ksql.functions.collect_list.limit"
	CollectSetLimit       = "ksql.functions.collect_set.limit"
	FailOnBadRecord       = "ksql.fail.on.deserialization.error"
	FailOnBadTimestamp    = "ksql.timestamp.throw.on.invalid"
	FailOnBadResult       = "ksql.fail.on.production.error"
	SkipDeletedRecords    = "klamm.skip.deleted.records"
	FailOnLateRow         = "klamm.fail.on.late.row"
	FailOnStaleRows       = "klamm.fail.on.stale.rows"
	MaxTimeAhead          = "klamm.max.time.ahead.ms"
	Repartition           = "klamm.repartition"
	TableScans            = "ksql.query.pull.table.scan.enabled"
	RangeScans            = "ksql.query.pull.range.scan.enabled"
	SampleRecords         = "klamm.sample.records"
	Dialect               = "klamm.dialect"
	TimeZone              = "klamm.time.zone"
	RemovedRows           = "klamm.view.removed.rows"
)

// The values of Dialect.
const (
	Standard = "standard" // statements mean what they do in Postgres
	KsqlDB   = "ksql"     // statements mean what they do in ksqlDB
)

// maxValueBytes limits the value of a setting.
const maxValueBytes = 1000

// Key describes a setting.
type Key struct {
	Name, Default, Doc string
	// Values lists what it may be, in any case. Otherwise it is a number from Lowest to Highest, or any text if these are 0.
	Values          []string
	Lowest, Highest int64
	// Since is the release that added it, or empty if it is as old as the SQL server.
	Since string
}

// Keys returns all settings.
func Keys() []Key {
	const trueInStandard = " In the standard dialect, the default is true."

	flag := []string{"true", "false"}
	return []Key{
		{Name: OffsetReset, Default: "latest", Values: []string{"earliest", "latest"},
			Doc: "Where a push or persistent query starts. In the standard dialect, the default of CREATE … AS is earliest."},
		{Name: Guarantee, Default: "exactly_once_v2", Values: []string{"exactly_once_v2", "exactly_once", "at_least_once"},
			Doc: "Whether a persistent query uses transactions."},
		{Name: CommitInterval, Default: "100", Lowest: 1, Highest: 30_000, Doc: "How often a persistent query commits its results."},
		{Name: BacklogCommitInterval, Default: "1000", Lowest: 1, Highest: 30_000,
			Doc: "How often a persistent query commits while it has a backlog, if that is longer than usual."},
		{Name: MergeUpdates, Default: "true", Values: flag, Doc: "Whether a persistent aggregation may merge the updates of a key within a commit."},
		{Name: KeepVersions, Default: "false", Values: flag, Since: "0.6",
			Doc: "Whether a table's query writes every update, in time order. Joining a stream with the table turns this on."},
		{Name: Threads, Default: "1", Lowest: 1, Highest: 16, Doc: "The threads of a persistent query on each server."},
		{Name: Standbys, Default: "0", Highest: 8, Doc: "How many other servers keep a copy of a persistent query's state."},
		{Name: KeyFormat, Default: "KAFKA", Doc: "The format of keys, if a statement names none."},
		{Name: ValueFormat, Doc: "The format of values, if a statement names none."},
		{Name: WrapSingleValues, Default: "true", Values: flag, Doc: "The default of WRAP_SINGLE_VALUE."},
		{Name: TopicPrefix, Doc: "What the topic of a new stream or table begins with, unless the statement names it."},
		{Name: CollectListLimit, Default: "1000", Lowest: 1, Highest: 1_000_000,
			Doc: "The most values in a COLLECT_LIST. Unless it is set, the standard dialect keeps all or fails."},
		{Name: CollectSetLimit, Default: "1000", Lowest: 1, Highest: 100_000,
			Doc: "The most values in a COLLECT_SET. Unless it is set, the standard dialect keeps all or fails."},
		{Name: FailOnBadRecord, Default: "false", Values: flag,
			Doc: "Whether an unreadable record fails the query, instead of being skipped." + trueInStandard},
		{Name: FailOnBadTimestamp, Default: "false", Values: flag,
			Doc: "Whether a record without a valid time in its TIMESTAMP column fails the query." + trueInStandard},
		{Name: FailOnBadResult, Default: "false", Values: flag, Since: "0.5",
			Doc: "Whether a row that cannot be written or stored fails a persistent query." + trueInStandard},
		{Name: SkipDeletedRecords, Default: "false", Values: flag, Since: "0.8",
			Doc: "Whether a persistent query continues when records were deleted before it read them, instead of stopping."},
		{Name: FailOnLateRow, Default: "false", Values: flag, Since: "0.8",
			Doc: "Whether a late row fails the query. In the standard dialect, the default is true without GRACE PERIOD."},
		{Name: FailOnStaleRows, Default: "true", Values: flag, Since: "0.8",
			Doc: "Whether a query fails if a view or a connector below it has failed, instead of reading their last rows."},
		{Name: MaxTimeAhead, Default: "3600000", Highest: 1 << 42, Since: "0.5",
			Doc: "How far ahead of the wall clock a row may move a query's time. 0 means no limit, as in a push query " +
				"that does not set it."},
		{Name: Repartition, Default: "auto", Values: []string{"auto", "always"}, Since: "0.5",
			Doc: "Whether a new query repartitions its sources by their keys even if a sample finds every key in its place."},
		{Name: TableScans, Default: "true", Values: flag, Doc: "Whether a pull query may read a table without naming keys."},
		{Name: RangeScans, Default: "true", Values: flag,
			Doc: "Whether a pull query with one bound on a STRING key may run although table scans are off."},
		{Name: SampleRecords, Default: "1000", Lowest: 1, Highest: 100_000, Doc: "How many records decide the columns of an undeclared topic."},
		{Name: Dialect, Default: Standard, Values: []string{KsqlDB, Standard}, Since: "0.5",
			Doc: "Whether statements follow Postgres or ksqlDB. The default of ksqlDB's REST API is ksql."},
		{Name: TimeZone, Default: "UTC", Since: "0.6",
			Doc: "The time zone of the standard dialect, such as Europe/Berlin."},
		{Name: RemovedRows, Default: "auto", Values: []string{"auto", "warn", "refuse"}, Since: "0.7",
			Doc: "What happens if a materialized view would lose rows that retention has removed. With auto, REBUILD and " +
				"CREATE OR REPLACE refuse, except to rebuild a view that has stopped at a loss."},
	}
}

// Settings holds the values that differ from the defaults. The zero value has none, and cannot be changed.
type Settings map[string]string

// Canonical returns the name of a setting without the prefixes that ksqlDB allows.
func Canonical(name string) string {
	if isCacheSize(name) {
		return MergeUpdates
	}
	return withoutPrefixes(name)
}

func withoutPrefixes(name string) string {
	return strings.TrimPrefix(strings.TrimPrefix(strings.ToLower(name), "ksql.streams."), "consumer.")
}

// isCacheSize reports whether a setting is the size of ksqlDB's record cache, which users set to 0 to get every update.
func isCacheSize(name string) bool {
	name = withoutPrefixes(name)
	return name == "cache.max.bytes.buffering" || name == "statestore.cache.max.bytes"
}

func find(name string) (Key, bool) {
	keys := Keys()
	if i := slices.IndexFunc(keys, func(k Key) bool { return k.Name == name }); i >= 0 {
		return keys[i], true
	}
	return Key{}, false
}

// Set checks and sets a value. For another setting of ksqlDB or Kafka Streams, it returns a warning that it has no effect.
func (s Settings) Set(name, value string) (warning string, err error) {
	key, ok := find(Canonical(name))
	if !ok {
		return unknown(name)
	}
	if len(value) > maxValueBytes {
		return "", fmt.Errorf("%s cannot be %q; the limit for a value is %d bytes", name, syntax.Shorten(value), maxValueBytes)
	}
	if isCacheSize(name) && value != key.Default {
		size, err := strconv.ParseUint(strings.TrimSpace(value), 10, 63)
		if err != nil {
			return "", fmt.Errorf("%s cannot be %q; use a number of bytes, or 0 to get every update", name, syntax.Shorten(value))
		}
		value = strconv.FormatBool(size > 0)
	}
	if key.Name == TimeZone {
		zone, err := types.FindSessionZone(value)
		if err != nil {
			return "", fmt.Errorf("%s cannot be %q: %w", name, syntax.Shorten(value), err)
		}
		value = zone.Name
	}
	if key.Values != nil {
		if value = strings.ToLower(strings.TrimSpace(value)); !slices.Contains(key.Values, value) {
			return "", fmt.Errorf("%s cannot be %q; use %s", name, syntax.Shorten(value), syntax.Alternatives(key.Values))
		}
	} else if key.Highest > 0 {
		value = strings.TrimSpace(value)
		if n, err := strconv.ParseInt(value, 10, 64); err != nil || n < key.Lowest || n > key.Highest {
			return "", fmt.Errorf("%s cannot be %q; use a whole number from %d to %d", name, syntax.Shorten(value), key.Lowest, key.Highest)
		}
	}
	s[key.Name] = strings.Clone(value) // it may be a part of a long script
	return "", nil
}

func unknown(name string) (warning string, err error) {
	var known []string
	for _, k := range Keys() {
		known = append(known, k.Name)
	}
	for _, prefix := range []string{"ksql.", "cache.", "statestore.", "producer.", "consumer.", "max.", "fetch.", "topology."} {
		if strings.HasPrefix(strings.ToLower(name), prefix) {
			return fmt.Sprintf("the setting %s has no effect; SHOW PROPERTIES lists the ones that have", syntax.Shorten(name)), nil
		}
	}
	advice := strings.ReplaceAll(syntax.Suggest(name, known, "SHOW PROPERTIES lists them"), "`", "'")
	return "", fmt.Errorf("the setting %s is unknown; %s", syntax.Shorten(name), advice)
}

// With returns new settings in which each layer overrides the ones before it.
func (s Settings) With(layers ...Settings) Settings {
	out := Settings{}
	for _, layer := range append([]Settings{s}, layers...) {
		maps.Copy(out, layer)
	}
	return out
}

// String returns a value or its default.
func (s Settings) String(name string) string {
	if value, ok := s[name]; ok {
		return value
	}
	key, _ := find(name)
	return key.Default
}

// Int is String for a number.
func (s Settings) Int(name string) int {
	n, _ := strconv.Atoi(s.String(name)) // Set has checked it
	return n
}

// Bool is String for true or false.
func (s Settings) Bool(name string) bool { return s.String(name) == "true" }

// Has reports whether somebody has chosen a value.
func (s Settings) Has(name string) bool {
	_, has := s[name]
	return has
}

// IsStandard reports whether statements are in the standard dialect.
func (s Settings) IsStandard() bool { return s[Dialect] != KsqlDB }

// Zone returns the time zone of the standard dialect.
func (s Settings) Zone() (*types.Zone, error) {
	if s[TimeZone] == "" {
		return types.UTC(), nil
	}

	return types.FindZone(s[TimeZone])
}
