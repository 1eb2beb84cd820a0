package tables

import (
	"cmp"
	"maps"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connectclient"
)

// Class is the connector that writes tables.
const Class = "org.apache.iceberg.connect.IcebergSinkConnector"

// The keys of that connector.
const (
	keyTopics      = "topics"
	keyTables      = "iceberg.tables"
	keyUpsert      = "iceberg.tables.upsert-mode-enabled"
	keyIDColumns   = "iceberg.tables.default-id-columns"
	keyPartitionBy = "iceberg.tables.default-partition-by"
	keyInterval    = "iceberg.control.commit.interval-ms"
	keyTypes       = "klamm.iceberg.column.types"
)

const defaultNamespace = "default"

// Mode says how records become rows.
type Mode string

// The modes. Without one, compacted topics and change events are upserted, and other topics appended.
const (
	Append Mode = "append"
	Upsert Mode = "upsert"
)

// Draft is what a user says about a table. Only Topic is required.
type Draft struct {
	// Topic may also name a materialized view.
	Topic string
	// Name is NAMESPACE.TABLE, or a table in the default namespace.
	Name string
	// Warehouse is a URL or an absolute path. With Catalog, it is that catalog's name for one.
	Warehouse string
	// Catalog is the URL of another REST catalog.
	Catalog string
	Mode    Mode
	// Key names the columns that identify a row, and so implies Upsert.
	Key []string
	// PartitionBy has expressions such as day(created), with commas between them.
	PartitionBy string
	// Interval is the time between commits.
	Interval time.Duration
	// Types has entries such as price:double.
	Types []string
	// Format is the format of the records' values.
	Format Format
	// Config has keys of the connector, which replace all others.
	Config map[string]string
}

// ConnectorOf returns the name of the connector that is created for a table.
func ConnectorOf(table string) string { return "table-" + table }

// DraftOf returns a draft that gives a connector's configuration, and reports whether that is one of a table that a draft can
// have made. A connector with another name or with several topics is not.
func DraftOf(config map[string]string) (d Draft, ok bool) {
	d = Draft{Topic: config[keyTopics], Name: config[keyTables]}
	isOwn := config[connectclient.KeyClass] == Class && config["name"] == ConnectorOf(d.Name) && strings.Contains(d.Name, ".")
	if !isOwn || spec.CheckTopic(d.Topic) != nil {
		return Draft{}, false
	}

	d.PartitionBy = config[keyPartitionBy]
	d.Mode = map[string]Mode{"true": Upsert, "false": Append}[config[keyUpsert]]

	// Only under Config can a hidden password be restored.
	if warehouse := config[spec.KeyCatalogWarehouse]; !strings.Contains(warehouse, spec.Hidden) {
		d.Warehouse = warehouse
	}
	if uri := config[spec.KeyCatalogURI]; config[spec.KeyCatalogType] == "rest" && !strings.Contains(uri, spec.Hidden) {
		d.Catalog = uri
	}

	implied := d.settings()
	d.Config = maps.Clone(config)
	maps.DeleteFunc(d.Config, func(key, _ string) bool { return implied[key] != "" })
	return d, true
}

// FullName returns the table's name with its namespace. By default, the name is the topic's, in a form that all engines take.
func (d Draft) FullName() string {
	name := cmp.Or(d.Name, strings.NewReplacer(".", "_", "-", "_", " ", "_").Replace(strings.ToLower(d.Topic)))
	if !strings.Contains(name, ".") {
		return defaultNamespace + "." + name
	}
	return name
}

// Check returns the mistakes that need no cluster to be found.
func (d Draft) Check() error {
	switch {
	case d.Topic == "":
		return failure.Invalid("a table needs a topic")
	case d.Mode != "" && d.Mode != Append && d.Mode != Upsert:
		return failure.Invalid("the mode %q is neither %s nor %s", d.Mode, Append, Upsert)
	case d.Mode == Append && len(d.Key) > 0:
		return failure.Invalid("a table that appends has no key; leave out one of the two")
	case d.Catalog == "" && d.Warehouse != "" && !strings.Contains(d.Warehouse, ":/") && !filepath.IsAbs(d.Warehouse):
		return failure.Invalid("the warehouse %q is neither a URL such as s3://lake/tables nor an absolute path", d.Warehouse)
	case d.Interval != 0 && d.Interval < time.Millisecond:
		return failure.Invalid("the interval must be at least 1ms")
	}

	for _, entry := range d.Types {
		if column, kind, _ := strings.Cut(entry, ":"); column == "" || kind == "" {
			return failure.Invalid("the type %q is not COLUMN:TYPE, such as price:double", entry)
		}
	}

	// These decide which table it is, which is checked before the configuration is complete.
	for _, key := range []string{"name", connectclient.KeyClass, keyTopics, "topics.regex", keyTables} {
		if _, isSet := d.Config[key]; isSet {
			return failure.Invalid("the key %s follows from the topic and the name; "+
				"klamm connect create takes any connector", key)
		}
	}

	return d.Format.check()
}

func (d Draft) namesCatalog() bool {
	return cmp.Or(d.Warehouse, d.Catalog, d.Config[spec.KeyCatalogWarehouse], d.Config[spec.KeyCatalogURI]) != ""
}

// settings returns the connector keys that follow from the draft, except the ones in Config.
func (d Draft) settings() map[string]string {
	config := map[string]string{
		"name":                   ConnectorOf(d.FullName()),
		connectclient.KeyClass:   Class,
		keyTopics:                d.Topic,
		keyTables:                d.FullName(),
		spec.KeyCatalogWarehouse: d.Warehouse,
		spec.KeyCatalogURI:       d.Catalog,
		keyIDColumns:             strings.Join(d.Key, ","),
		keyPartitionBy:           d.PartitionBy,
		keyTypes:                 strings.Join(d.Types, ","),
	}

	if d.Catalog != "" {
		config[spec.KeyCatalogType] = "rest"
	}
	if d.Mode != "" || len(d.Key) > 0 {
		config[keyUpsert] = strconv.FormatBool(d.Mode != Append)
	}
	if d.Interval != 0 {
		config[keyInterval] = strconv.FormatInt(d.Interval.Milliseconds(), 10)
	}

	maps.DeleteFunc(config, func(_, value string) bool { return value == "" })
	return config
}
