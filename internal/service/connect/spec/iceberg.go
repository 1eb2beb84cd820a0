package spec

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/service/connect/store"
)

// icebergSink is the class of two sinks: the built-in one, and Apache's in Java. They keep their positions in different places,
// and have other defaults, so a connector changes between them only if KeyRuntime says so.
const icebergSink = "org.apache.iceberg.connect.IcebergSinkConnector"

const (
	// KeyControlTopic names the topic in which the tasks of Apache's sink announce their files.
	KeyControlTopic = "iceberg.control.topic"

	keyTables       = "iceberg.tables"
	keyCreateTables = "iceberg.tables.auto-create-enabled"
	keyEvolveTables = "iceberg.tables.evolve-schema-enabled"
	keyControlReset = "iceberg.kafka.auto.offset.reset"
	keyAllowCasts   = "klamm.iceberg.java.allow.casts"
)

const castProblem = "without a schema, Apache's sink gives a column the type of its first value, " +
	"so after 10 it stores 10.99 as 10"

// IsIcebergSink reports whether a configuration has the class of the two Iceberg sinks.
func IsIcebergSink(raw map[string]string) bool {
	return Names(strings.TrimSpace(raw[keyClass]), icebergSink)
}

// AsksFor reports whether a configuration names a runtime.
func AsksFor(raw map[string]string, runtime string) bool { return hasValue(raw, KeyRuntime, runtime) }

func hasValue(raw map[string]string, key, value string) bool {
	return strings.EqualFold(strings.TrimSpace(raw[key]), value)
}

// SuitsApacheSink reports whether Apache's sink is installed, and a configuration could have been written for it.
func (w *Worker) SuitsApacheSink(raw map[string]string) bool {
	return isForApacheSink(raw) && w.hasApacheSink()
}

func (w *Worker) hasApacheSink() bool {
	installed, err := w.Installation()
	return err == nil && installed.Index.Has(icebergSink)
}

// isForApacheSink reports whether a configuration has what Apache's sink requires, and nothing that only the built-in one has.
func isForApacheSink(raw map[string]string) bool {
	hasTables := raw[keyTables] != "" || hasValue(raw, "iceberg.tables.dynamic-enabled", "true")

	// Without a type, Apache's sink uses Hive's metastore.
	hasCatalog := raw[KeyCatalogType] != "" || raw[CatalogPrefix+"catalog-impl"] != "" || hasHadoopKeys(raw) ||
		strings.HasPrefix(strings.TrimSpace(raw[KeyCatalogURI]), "thrift:")

	return IsIcebergSink(raw) && hasTables && hasCatalog && len(builtInKeys(raw)) == 0
}

func hasHadoopKeys(raw map[string]string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(raw)), func(key string) bool {
		return strings.HasPrefix(key, "iceberg.hadoop")
	})
}

// builtInKeys returns the sorted keys that ask for something that only the built-in sink does.
func builtInKeys(raw map[string]string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(raw)), func(key string) bool {
		switch key {
		case KeyCatalogType:
			return !hasValue(raw, key, "klamm")
		case "iceberg.tables.upsert-mode-enabled":
			return !hasValue(raw, key, "true")
		case "iceberg.tables.cdc-field":
			return hasValue(raw, key, "")
		}
		return key == keyAllowCasts || !strings.HasPrefix(key, "klamm.iceberg.")
	})
}

// keptRuntime returns the runtime that an Iceberg sink stays in when raw replaces its configuration, or "" if that is open.
func keptRuntime(stored store.Connector, raw map[string]string) string {
	switch {
	case !IsIcebergSink(stored.Config) || !IsIcebergSink(raw):
		return ""
	case AsksFor(raw, store.RuntimeJava) || AsksFor(raw, store.RuntimeKlamm):
		return ""
	case stored.Runtime.Name != "":
		return stored.Runtime.Name
	case hasValue(stored.Config, KeyCatalogType, "klamm"):
		return ""
	}

	// Java's worker has stored it, or a release without the built-in sink.
	return store.RuntimeJava
}

// findRefusedKey returns a key that the built-in sink refuses in a configuration for Apache's, or "". Apache's sink passes
// many keys on to libraries, so no list of them could be complete.
func findRefusedKey(plugin connect.Connector, values map[string]string) string {
	if !isForApacheSink(values) {
		return ""
	}

	_, err := plugin.Definition().Parse(values)
	for _, problem := range KeyErrors(err) {
		if strings.HasPrefix(problem.Key, "iceberg.") && values[problem.Key] != "" {
			return problem.Key
		}
	}

	return ""
}

// adjustForApacheSink changes a configuration into what Apache's sink gets.
func adjustForApacheSink(config map[string]string) {
	delete(config, keyAllowCasts)

	// A task commits its offsets when it announces its files in the control topic. By Apache's default, a coordinator without
	// an offset of its own begins at the end of that topic, and so never adds those files to the table.
	if hasValue(config, keyControlReset, "") {
		config[keyControlReset] = "earliest"
	}
}

// CheckApacheSink joins a *connect.KeyError for each setting with which Apache's sink would store other rows than the user
// expects. What the connector's stored configuration has already stays allowed.
func (w *Worker) CheckApacheSink(stored store.Connector, raw map[string]string) error {
	if !IsIcebergSink(raw) {
		return nil
	}

	var before map[string]string
	if stored.Runtime.Name != store.RuntimeKlamm {
		before = stored.Config
	}

	var problems []error
	for _, key := range builtInKeys(raw) {
		if raw[key] != before[key] {
			reason := "the connector runs in Java, and only the built-in sink has this; " +
				"remove it, or set " + KeyRuntime + "=klamm"
			problems = append(problems, &connect.KeyError{Key: key, Reason: reason})
		}
	}

	if key := w.castingKey(raw); key != "" && w.castingKey(before) == "" {
		reason := castProblem + "; use the built-in sink with klamm table create, " +
			"or create the table yourself and turn this off, or accept that with " + keyAllowCasts + "=true"
		problems = append(problems, &connect.KeyError{Key: key, Reason: reason})
	}

	return errors.Join(problems...)
}

// JavaWarnings returns a warning for each setting that is known to make a Java connector change records.
func (w *Worker) JavaWarnings(raw map[string]string) []string {
	if w.castingKey(raw) == "" {
		return nil
	}

	return []string{castProblem + "; use the built-in sink, or create the table yourself, and turn off " + keyCreateTables +
		" and " + keyEvolveTables}
}

// castingKey returns the key that lets Apache's sink infer a column's type from one value, unless the user has accepted that.
func (w *Worker) castingKey(raw map[string]string) string {
	const keySchemas = "value.converter.schemas.enable"
	schemas := raw[keySchemas]
	if hasValue(raw, "value.converter", "") {
		schemas = cmp.Or(w.Config.String(keySchemas), schemas)
	}

	if !IsIcebergSink(raw) || !strings.EqualFold(strings.TrimSpace(schemas), "false") || hasValue(raw, keyAllowCasts, "true") {
		return ""
	}

	for _, key := range []string{keyCreateTables, keyEvolveTables} {
		if hasValue(raw, key, "true") {
			return key
		}
	}
	return ""
}

// ApacheSink says where a connector with Apache's Iceberg sink keeps its positions.
type ApacheSink struct {
	// ControlTopic has the announcements of its files, and Group is the group of its tasks.
	ControlTopic, Group string
	// Tables are its tables. They are unknown if records name them, or if the built-in sink cannot read their catalog.
	Tables []connect.TableName
	// Reader is a built-in sink with the same catalog. It is nil if Tables is empty.
	Reader *Connector
}

// ParseApacheSink describes a connector that runs in Java. It returns nil unless that is an Iceberg sink that reads the
// worker's own cluster.
func (w *Worker) ParseApacheSink(raw map[string]string) *ApacheSink {
	if !IsIcebergSink(raw) || raw["consumer.override.bootstrap.servers"] != "" {
		return nil
	}

	reader := w.newConnector(raw)
	values, _ := reader.resolve(raw) // CheckReferences reports the problems
	sink := &ApacheSink{
		ControlTopic: cmp.Or(strings.TrimSpace(values[KeyControlTopic]), "control-iceberg"),
		Group:        GroupOf(raw["name"], strings.TrimSpace(values["iceberg.connect.group-id"])),
	}
	if strings.Contains(sink.ControlTopic, "${") { // only Java has the provider
		return nil
	}

	if reader.parseCatalog(values) {
		for _, table := range config.SplitList(values[keyTables]) {
			levels := strings.Split(table, ".")
			sink.Tables = append(sink.Tables, connect.TableName{Namespace: levels[:len(levels)-1], Name: levels[len(levels)-1]})
			sink.Reader = reader
		}
	}
	return sink
}

// parseCatalog makes c a built-in sink with the catalog of Apache's, and reports whether that is possible.
func (c *Connector) parseCatalog(values map[string]string) bool {
	catalog := maps.Clone(values)
	maps.DeleteFunc(catalog, func(key, _ string) bool { return !strings.HasPrefix(key, CatalogPrefix) })

	switch {
	case hasValue(values, KeyCatalogType, "hadoop") && !hasHadoopKeys(values):
		delete(catalog, KeyCatalogType) // the default catalog reads those tables
	case !hasValue(values, KeyCatalogType, "rest"):
		return false
	}

	var err error
	if c.Plugin, err = c.Worker.Find(icebergSink); err != nil {
		return false
	}

	// Only administrators configure connectors in Java, and the worker's limits on paths do not apply there.
	c.trusted = true
	c.Name = values["name"]
	c.Config, err = c.Plugin.Definition().Parse(catalog)

	_, keepsTables := c.Plugin.(connect.TableKeeper)
	return keepsTables && err == nil
}
