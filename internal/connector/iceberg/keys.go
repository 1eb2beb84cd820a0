package iceberg

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/rows"
	"github.com/klamm/klamm/internal/connector/iceberg/snapshot"
	"github.com/klamm/klamm/internal/foundation/config"
)

const (
	keyTables      = "iceberg.tables"
	keyNamespace   = "klamm.iceberg.namespace"
	keyCreate      = "iceberg.tables.auto-create-enabled"
	keyEvolve      = "iceberg.tables.evolve-schema-enabled"
	keyPartitionBy = "iceberg.tables.default-partition-by"
	keyIDColumns   = "iceberg.tables.default-id-columns"
	keyUpserts     = "iceberg.tables.upsert-mode-enabled"
	keyOperation   = "iceberg.tables.cdc-field"
	keyInterval    = "iceberg.control.commit.interval-ms"
	keyMaintenance = "klamm.iceberg.maintenance"
	keyTypes       = rows.KeyTypes

	prefixCatalog    = "iceberg.catalog."
	prefixProperties = "iceberg.tables.auto-create-props."
	// prefixTable comes before a table's name and one of the suffixes, which then replace the keys for all tables.
	prefixTable       = "iceberg.table."
	suffixPartitionBy = ".partition-by"
	suffixIDColumns   = ".id-columns"
)

func keys() []connect.Key {
	flag := func(name, value, doc string) connect.Key {
		return connect.Key{Name: name, Type: connect.KeyBoolean, Default: value, Doc: doc}
	}
	onlyInJava := func(name, usual, remedy string) connect.Key {
		return connect.Key{
			Name:       name,
			Importance: connect.Low,
			Doc:        "Only for Apache's sink.",
			Validate: func(value string) error {
				if strings.EqualFold(value, usual) {
					return nil
				}
				return notBuiltIn(remedy)
			},
		}
	}

	const routing = "leave out " + keyTables + ", so that each topic has its own table"
	return slices.Concat([]connect.Key{
		{
			Name: keyTables, Importance: connect.High, Validate: checkTables,
			Doc: "The table for all topics, as NAMESPACE.TABLE. Without it, each topic has a table with its name.",
		},
		{
			Name:     keyNamespace,
			Default:  "default",
			Validate: checkLevels,
			Doc:      "The namespace of the tables that are named after topics.",
		},
		{
			Name: prefixCatalog + "type", Default: "klamm", Importance: connect.High, Validate: checkCatalogType,
			Doc: "klamm keeps the catalog beside the tables, and rest uses another one.",
		},
		flag(keyCreate, "true", "Whether a missing table is created."),
		flag(keyEvolve, "true", "Whether columns are added and widened. Otherwise a record that needs that is a bad one."),
		flag(keyUpserts, "",
			"Whether a table has one row for each key. By default, those of compacted topics and change events do."),
		{
			Name: keyIDColumns,
			Type: connect.KeyList,
			Doc:  "The fields that identify a row in upserts, instead of the record's key.",
		},
		{Name: keyOperation, Doc: "A field with I, U or D for each record's operation. It turns upserts on, and is not stored."},
		{
			Name: keyPartitionBy, Validate: checkPartitionBy,
			Doc: "How a new table is partitioned, such as day(placed),region, or none. " +
				"By default, appends go by the record's day.",
		},
		{
			Name:     keyTypes,
			Validate: checkTypes,
			Doc:      "The types of new columns, such as price:double, instead of the inferred ones.",
		},
		{
			Name: rows.KeyRounding, Default: "fail", Values: []string{"fail", "warn"},
			Doc: "What to do with a time that has nanoseconds: treat its record as a bad one, or cut them off and warn.",
		},
		{Name: prefixProperties + "*", Importance: connect.Low, Doc: "The properties of a new table."},
		{
			Name: keyInterval, Type: connect.KeyLong, Default: "60000", Validate: checkCommitInterval,
			Doc: "The least time between two commits of a task, unless its memory is full.",
		},
		flag(keyMaintenance, "true", "Whether the sink merges files, expires snapshots and deletes unused files."),
		{
			Name: rows.KeyVariableScale, Type: connect.KeyInt, Default: "9", Importance: connect.Low, Validate: checkScale,
			Doc: "The scale of a column for Debezium's decimals that each have their own.",
		},
		{
			Name: keyControlTopic, Default: defaultControlTopic, Importance: connect.Low,
			Doc: "The control topic of Apache's sink, which is read before a table of that sink is continued.",
		},

		onlyInJava(prefixCatalog+"catalog-impl", "", "set "+prefixCatalog+"type=rest, with the catalog's REST endpoint"),
		onlyInJava("iceberg.tables.dynamic-enabled", "false", routing),
		onlyInJava("iceberg.tables.route-field", "", routing),
		onlyInJava("iceberg.tables.default-commit-branch", "main", "write to the main branch"),
		onlyInJava("iceberg.tables.schema-case-insensitive", "false", "rename the fields with a transform"),
		onlyInJava("iceberg.hadoop-conf-dir", "", "use the keys after "+prefixCatalog),
	}, connect.NoEffect(
		// New columns are always optional, and there is no coordinator.
		"iceberg.tables.schema-force-optional", "iceberg.catalog", "iceberg.kafka.*",
		"iceberg.control.group-id-prefix", "iceberg.control.commit.timeout-ms", "iceberg.control.commit.threads",
		"iceberg.coordinator.transactional.prefix",
	))
}

func notBuiltIn(remedy string) error {
	return fmt.Errorf("%w; %s", connect.ErrNotBuiltIn, remedy)
}

func checkCatalogType(value string) error {
	if strings.EqualFold(value, "klamm") || strings.EqualFold(value, "rest") {
		return nil
	}
	return notBuiltIn("use klamm or rest")
}

func checkTables(value string) error {
	switch {
	case strings.Contains(value, ","):
		return notBuiltIn("make a connector for each table")
	case !strings.Contains(value, "."):
		return errors.New("expected NAMESPACE.TABLE")
	}
	return checkLevels(value)
}

func checkLevels(value string) error {
	if slices.Contains(strings.Split(value, "."), "") {
		return errors.New("expected names with one period between them")
	}
	return nil
}

func checkPartitionBy(value string) error {
	if strings.EqualFold(value, unpartitioned) {
		return nil
	}
	return rows.CheckSpec(value)
}

func checkTypes(value string) error {
	_, err := rows.ParseTypes(value)
	return err
}

func checkCommitInterval(value string) error {
	most := (snapshot.MaxUncommitted / 2).Milliseconds()
	if n, _ := strconv.ParseInt(value, 10, 64); n < 0 || n > most {
		return fmt.Errorf("expected 0 to %d", most)
	}
	return nil
}

func checkScale(value string) error {
	if n, _ := strconv.Atoi(value); n < 0 || n > 38 {
		return errors.New("expected 0 to 38")
	}
	return nil
}

func isOwnTableKey(name string) bool {
	return strings.HasPrefix(name, prefixTable) &&
		(strings.HasSuffix(name, suffixPartitionBy) || strings.HasSuffix(name, suffixIDColumns))
}

func checkTableKey(name, value string) error {
	if value = strings.TrimSpace(value); value != "" && strings.HasSuffix(name, suffixPartitionBy) {
		return checkPartitionBy(value)
	}
	return nil
}

func validate(c connect.Config) error {
	if c.String(keyOperation) != "" && c.IsSet(keyUpserts) && !c.Bool(keyUpserts) {
		return &connect.KeyError{Key: keyOperation, Reason: "it needs upserts; remove it, or remove " + keyUpserts}
	}

	tables := map[string]string{}
	for _, topic := range c.List("topics") {
		name := Sink{}.TableOf(c, topic).String()
		if other, taken := tables[name]; taken && other != topic && !c.IsSet(keyTables) {
			return &connect.KeyError{Key: "topics", Reason: errSharedName(name, other, topic).Error()}
		}
		tables[name] = topic
	}
	return nil
}

func errSharedName(table, topic, other string) error {
	return fmt.Errorf("the topics %s and %s would share the table %s; "+
		"give one of them its own connector, with another name in %s", topic, other, table, keyTables)
}

// TableOf implements connect.TableKeeper. Engines take a period for the end of a namespace, and some only know lower case.
func (Sink) TableOf(c connect.Config, topic string) connect.TableName {
	if name := c.String(keyTables); name != "" {
		levels := strings.Split(name, ".")
		return connect.TableName{Namespace: levels[:len(levels)-1], Name: levels[len(levels)-1]}
	}

	return connect.TableName{
		Namespace: strings.Split(cmp.Or(c.String(keyNamespace), "default"), "."),
		Name:      strings.NewReplacer(".", "_", "-", "_").Replace(strings.ToLower(topic)),
	}
}

func usesREST(c connect.Config) bool {
	return strings.EqualFold(c.String(prefixCatalog+"type"), "rest")
}

// idColumnsOf returns the fields that the user has chosen as the key of a table.
func idColumnsOf(c connect.Config, name connect.TableName) []string {
	return config.SplitList(cmp.Or(c.String(prefixTable+name.String()+suffixIDColumns), c.String(keyIDColumns)))
}

// unpartitioned is the value of keyPartitionBy for a table without partitions.
const unpartitioned = "none"

// partitionByOf returns how a new table is partitioned, or "" for not at all.
func partitionByOf(c connect.Config, name connect.TableName, m mode) string {
	switch text := strings.TrimSpace(cmp.Or(c.String(prefixTable+name.String()+suffixPartitionBy), c.String(keyPartitionBy))); {
	case strings.EqualFold(text, unpartitioned):
		return ""
	case text == "" && !m.upserts():
		return "day(" + rows.ColumnTimestamp + ")"
	default:
		return text
	}
}
