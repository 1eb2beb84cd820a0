package tables

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/service/connect/rest"
)

// The names of Iceberg's jars for the release of Spark that is tested.
const (
	icebergVersion = "1.12.0"
	sparkRuntime   = "org.apache.iceberg:iceberg-spark-runtime-4.1_2.13:" + icebergVersion
)

// Description is a table with the lines that read it.
type Description struct {
	herder.TableInfo
	// Readers is empty until the table exists.
	Readers []Reader `json:"readers"`
}

// Reader has the lines with which one program reads a table. USER, PASSWORD and the like stand for the user's own credentials.
type Reader struct {
	// Program is DuckDB, PyIceberg or Spark.
	Program string `json:"program"`
	// Via is "catalog" or "path".
	Via  string `json:"via"`
	Text string `json:"text"`
}

// Describe adds the readers to a table. workerURL is where they reach the worker.
func Describe(t herder.TableInfo, workerURL string) Description {
	d := Description{TableInfo: t, Readers: []Reader{}}
	if t.Stored == nil {
		return d
	}

	r := route{
		StoredTable: t.Stored,
		name:        strings.Split(t.Name, "."),
		uri:         cmp.Or(t.Stored.CatalogURI, workerURL+rest.CatalogPath),
		warehouse:   t.Stored.CatalogWarehouse,
		login:       t.Login || t.Stored.CatalogURI != "",
	}
	if t.Stored.CatalogURI == "" && t.Shared {
		r.warehouse = t.Connector
	}

	d.Readers = []Reader{
		{"DuckDB", "catalog", r.duckDB()},
		{"PyIceberg", "catalog", r.pyIceberg()},
		{"Spark", "catalog", r.spark()},
	}
	if t.Stored.CatalogURI == "" {
		d.Readers = append(d.Readers,
			Reader{"DuckDB", "path", r.duckDBByPath()}, Reader{"PyIceberg", "path", r.pyIcebergByPath()})
	}
	return d
}

// route is how readers reach a table.
type route struct {
	*herder.StoredTable
	// name has the levels of the namespace, and the table's name.
	name           []string
	uri, warehouse string
	login          bool
}

func (r route) duckDB() string {
	lines := r.duckDBSecret()
	options := "TYPE iceberg, ENDPOINT " + sqlString(r.uri)
	if r.login {
		options += ", CLIENT_ID 'USER', CLIENT_SECRET 'PASSWORD', OAUTH2_SERVER_URI " + sqlString(r.tokenURI())
	} else {
		options += ", AUTHORIZATION_TYPE 'none'"
	}

	warehouse := r.warehouse
	if r.CatalogURI == "" {
		warehouse = cmp.Or(warehouse, rest.AllWarehouses)
		if len(lines) > 0 { // the catalog lends no credentials for the store
			options += ", ACCESS_DELEGATION_MODE 'none'"
		}
	}

	// DuckDB has one level of schemas.
	last := len(r.name) - 1
	if last > 1 {
		options += ", SUPPORT_NESTED_NAMESPACES true"
	}

	return strings.Join(append(lines,
		fmt.Sprintf("ATTACH %s AS lake (%s);", sqlString(warehouse), options),
		fmt.Sprintf("SELECT * FROM lake.%s.%s;", quote(strings.Join(r.name[:last], "."), `"`), quote(r.name[last], `"`)),
	), "\n")
}

func (r route) duckDBByPath() string {
	return strings.Join(append(r.duckDBSecret(), fmt.Sprintf("SELECT * FROM iceberg_scan(%s);", sqlString(r.Location))), "\n")
}

// duckDBSecret returns the statement that lets DuckDB reach an object store. It does not take Iceberg's properties.
func (r route) duckDBSecret() []string {
	location, err := url.Parse(r.Location)
	if err != nil {
		return nil
	}

	var options string
	switch r.store() {
	case "aws":
		options = "TYPE s3, KEY_ID 'ACCESS_KEY', SECRET 'SECRET_KEY'"
		if region := cmp.Or(r.ReaderProperties["s3.region"], r.ReaderProperties["client.region"]); region != "" {
			options += ", REGION " + sqlString(region)
		}
		if endpoint, err := url.Parse(r.ReaderProperties["s3.endpoint"]); err == nil && endpoint.Host != "" {
			options += fmt.Sprintf(", ENDPOINT %s, USE_SSL %t", sqlString(endpoint.Host), endpoint.Scheme == "https")
		}
		if r.ReaderProperties["s3.path-style-access"] == "true" {
			options += ", URL_STYLE 'path'"
		}
	case "gcp":
		options = "TYPE gcs, KEY_ID 'HMAC_KEY', SECRET 'HMAC_SECRET'"
	case "azure":
		account, _, _ := strings.Cut(location.Hostname(), ".")
		options = "TYPE azure, PROVIDER credential_chain, ACCOUNT_NAME " + sqlString(account)
	default:
		return nil
	}

	return []string{"CREATE OR REPLACE SECRET lake (" + options + ");"}
}

func (r route) pyIceberg() string {
	return strings.Join([]string{
		"from pyiceberg.catalog import load_catalog",
		fmt.Sprintf(`table = load_catalog("lake", **%s).load_table(%s)`,
			pythonDict(r.catalogProperties()), strconv.QuoteToASCII(strings.Join(r.name, "."))),
		"print(table.scan().to_arrow())",
	}, "\n")
}

func (r route) pyIcebergByPath() string {
	arguments := strconv.QuoteToASCII(r.Location)
	if len(r.ReaderProperties) > 0 {
		arguments += ", " + pythonDict(r.ReaderProperties)
	}

	return strings.Join([]string{
		"from pyiceberg.table import StaticTable",
		"print(StaticTable.from_metadata(" + arguments + ").scan().to_arrow())",
	}, "\n")
}

func (r route) spark() string {
	const catalog = "spark.sql.catalog.lake"
	packages := sparkRuntime
	if store := r.store(); store != "" {
		packages += ",org.apache.iceberg:iceberg-" + store + "-bundle:" + icebergVersion
	}

	lines := []string{"spark-sql --packages " + packages, "--conf " + catalog + "=org.apache.iceberg.spark.SparkCatalog"}
	properties := r.catalogProperties()
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		lines = append(lines, "--conf "+humanize.Quote(catalog+"."+key+"="+properties[key]))
	}

	name := strings.Join(client.Map(r.name, func(level string) string { return quote(level, "`") }), ".")
	return strings.Join(append(lines, "-e "+humanize.Quote("SELECT * FROM lake."+name)), " \\\n  ")
}

// catalogProperties returns Iceberg's properties for the catalog. The worker's own catalog sends those for the store itself.
func (r route) catalogProperties() map[string]string {
	properties := map[string]string{"type": "rest", "uri": r.uri}
	if r.CatalogURI != "" {
		maps.Copy(properties, r.ReaderProperties)
	}
	if r.warehouse != "" {
		properties["warehouse"] = r.warehouse
	}
	if r.login {
		properties["credential"] = "USER:PASSWORD"
		properties["oauth2-server-uri"] = r.tokenURI()
	}
	return properties
}

func (r route) tokenURI() string { return strings.TrimRight(r.uri, "/") + "/v1/oauth/tokens" }

// store returns Iceberg's name for the cloud of the table's files, or "" for a directory.
func (r route) store() string {
	switch scheme, _, _ := strings.Cut(r.Location, "://"); scheme {
	case "s3", "s3a", "s3n":
		return "aws"
	case "gs":
		return "gcp"
	case "abfs", "abfss", "wasb", "wasbs":
		return "azure"
	}
	return ""
}

func sqlString(s string) string { return quote(s, "'") }

func quote(s, mark string) string { return mark + strings.ReplaceAll(s, mark, mark+mark) + mark }

// pythonDict relies on Python having all the escapes of Go's strings.
func pythonDict(entries map[string]string) string {
	pairs := client.Map(slices.Sorted(maps.Keys(entries)), func(key string) string {
		return strconv.QuoteToASCII(key) + ": " + strconv.QuoteToASCII(entries[key])
	})
	return "{" + strings.Join(pairs, ", ") + "}"
}
