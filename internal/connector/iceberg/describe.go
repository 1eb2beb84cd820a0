package iceberg

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/catalog"
	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
	"github.com/klamm/klamm/internal/connector/iceberg/snapshot"
)

// LoadTable implements connect.TableKeeper.
func (s Sink) LoadTable(ctx context.Context, env connect.Env, name connect.TableName) (*connect.Table, error) {
	tables, err := s.open(env)
	if err != nil {
		return nil, err
	}
	defer tables.Close()

	t, err := tables.Load(ctx, name)
	if err != nil {
		return nil, err
	}

	described := &connect.Table{
		Location:         t.Metadata.Location,
		MetadataLocation: t.MetadataLocation,
		ReaderProperties: t.Files.ReaderProperties(),
		Snapshots:        len(t.Metadata.Snapshots),
	}
	if usesREST(env.Config) {
		described.CatalogURI = env.Config.String(prefixCatalog + "uri")
		described.CatalogWarehouse = env.Config.String(prefixCatalog + "warehouse")
	}
	if described.Metadata, err = t.Metadata.MarshalJSON(); err != nil {
		return nil, err
	}

	describeColumns(t.Metadata, described)
	if err := errors.Join(describeProgress(t.Metadata, described), describeControlOffsets(t.Metadata, described)); err != nil {
		return nil, fmt.Errorf("table %s: %w", name, err)
	}
	return described, describeFiles(ctx, t, described)
}

// DropTable implements connect.TableKeeper.
func (s Sink) DropTable(ctx context.Context, env connect.Env, name connect.TableName) error {
	tables, err := s.open(env)
	if err != nil {
		return err
	}
	defer tables.Close()

	return tables.Drop(ctx, name)
}

func describeColumns(t *metadata.Table, described *connect.Table) {
	for _, column := range t.Schema().Fields() {
		described.Columns = append(described.Columns, connect.TableColumn{Name: column.Name, Type: typeName(column.Type)})
	}

	spec := t.Spec()
	for _, field := range spec.Fields() {
		column, _ := t.Schema().FindColumnName(field.SourceID())

		name, width, hasWidth := strings.Cut(strings.TrimSuffix(field.Transform.String(), "]"), "[")
		switch {
		case name == "void":
			continue
		case hasWidth:
			column = fmt.Sprintf("%s(%s, %s)", name, column, width)
		case name != "identity":
			column = fmt.Sprintf("%s(%s)", name, column)
		}
		described.PartitionBy = append(described.PartitionBy, column)
	}
}

// typeName leaves out the field ids, which the library's names have.
func typeName(t ice.Type) string {
	switch t := t.(type) {
	case *ice.ListType:
		return "list<" + typeName(t.Element) + ">"
	case *ice.MapType:
		return "map<" + typeName(t.KeyType) + ", " + typeName(t.ValueType) + ">"
	case *ice.StructType:
		var fields []string
		for _, field := range t.FieldList {
			fields = append(fields, field.Name+": "+typeName(field.Type))
		}
		return "struct<" + strings.Join(fields, ", ") + ">"
	}
	return t.String()
}

func describeProgress(t *metadata.Table, described *connect.Table) error {
	described.Next = map[connect.TopicPartition]int64{}

	p, _, err := progressOf(t)
	if p == nil {
		return err
	}

	for partition, at := range p.positions {
		described.Next[partition] = at.next
	}
	for _, column := range p.key {
		described.Key = append(described.Key, column.Name)
	}
	return nil
}

// describeFiles takes the totals from the summary of the current snapshot. Only if that lacks one does it read the manifests.
func describeFiles(ctx context.Context, t *catalog.Table, described *connect.Table) error {
	current := t.Metadata.Current()
	if current != nil {
		described.Committed = time.UnixMilli(current.TimestampMs)
	}

	isKnown := true
	total := func(key string) int64 {
		n, known := snapshot.Total(current, key)
		isKnown = isKnown && known
		return n
	}

	described.DataFiles = total(snapshot.TotalDataFiles)
	described.DeleteFiles = total(snapshot.TotalDeleteFiles)
	described.Bytes = total(snapshot.TotalBytes)
	described.Rows = total(snapshot.TotalRecords)
	if described.DeleteFiles > 0 {
		described.Rows = total(snapshot.LiveRecords)
	}
	if isKnown {
		return nil
	}

	var view snapshot.View
	if err := view.Sync(ctx, t); err != nil {
		return err
	}

	data := view.Files(ice.EntryContentData)
	deletes := append(view.Files(ice.EntryContentPosDeletes), view.Files(ice.EntryContentEqDeletes)...)

	described.Rows, described.Bytes = view.Rows(), 0
	described.DataFiles, described.DeleteFiles = int64(len(data)), int64(len(deletes))
	for _, f := range append(data, deletes...) {
		described.Bytes += f.Size
	}
	return nil
}
