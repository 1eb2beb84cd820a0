package connect

import (
	"context"
	"encoding/json"
	"strings"
	"time"
)

// TableKeeper is a sink that writes topics into Iceberg tables. The worker describes them to "klamm table" and the
// console, and serves those that are in no other catalog through Iceberg's REST protocol. Its converters keep what
// Java's would lose, such as the nanoseconds of a time.Time from Protobuf.
type TableKeeper interface {
	// TableOf names the table that gets the records of a topic, which is named as in [Record.Origin]. It does no I/O.
	TableOf(config Config, topic string) TableName
	// LoadTable reads a table. Its error wraps fs.ErrNotExist if there is none yet. It must work while tasks run.
	LoadTable(ctx context.Context, env Env, name TableName) (*Table, error)
	// DropTable deletes a table with its files. No task of the connector may run. A missing table is no error.
	DropTable(ctx context.Context, env Env, name TableName) error
}

// TableName names a table in a catalog.
type TableName struct {
	// Namespace has at least one level.
	Namespace []string
	Name      string
}

// String joins the namespace and the name with periods.
func (n TableName) String() string { return strings.Join(n.Namespace, ".") + "." + n.Name }

// Table is the current state of a table. It has no secret.
type Table struct {
	// Location is the URL of the table's directory.
	Location string
	// Metadata is the content of the file at MetadataLocation.
	Metadata         json.RawMessage
	MetadataLocation string
	// CatalogURI and CatalogWarehouse identify the table's catalog if it is another REST catalog. Otherwise both are empty.
	CatalogURI, CatalogWarehouse string
	// ReaderProperties say how to reach the store, under Iceberg's keys, such as s3.endpoint.
	ReaderProperties map[string]string

	Columns []TableColumn
	// Key names the columns that identify a row. It is empty if each record is appended.
	Key []string
	// PartitionBy has an expression for each partition field, such as day(_timestamp).
	PartitionBy []string
	// Next has the first offset that the table lacks, for each partition that it has a record of or has passed.
	Next map[TopicPartition]int64
	// ControlOffsets says how far Apache's sink had read the partitions of its control topic at its last commit. A key is that
	// topic and the sink's group, with a period between them.
	ControlOffsets map[string]map[int32]int64

	// Rows is the number of rows, without the deleted ones.
	Rows                   int64
	DataFiles, DeleteFiles int64
	// Bytes is the size of those files.
	Bytes     int64
	Snapshots int
	// Committed is the time of the current snapshot. It is zero if there is none.
	Committed time.Time
}

// TableColumn is a column at the top level of a table.
type TableColumn struct {
	Name string
	// Type is Iceberg's name of the type, such as decimal(10, 2).
	Type string
}
