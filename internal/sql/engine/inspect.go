package engine

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// Listing is the result of SHOW, DESCRIBE, EXPLAIN, ASSERT and the statements about connectors. As JSON, it is ksqlDB's entity.
type Listing interface {
	Result
	json.Marshaler
	// Table returns it for people to read. The columns are STRING, INTEGER, BIGINT or BOOLEAN.
	Table() ([]types.Field, []types.Row)
	// Warnings returns what the user should know besides the table.
	Warnings() []string
}

// object is a JSON object.
type object = map[string]any

// listing implements Listing.
type listing struct {
	entity   object
	columns  []types.Field
	rows     []types.Row
	warnings []string
}

// newListing returns a listing without rows. Its columns are STRING, unless add finds another type.
func (x *attempt) newListing(entityType string, columns ...string) *listing {
	warnings := []object{}
	for _, w := range x.planner.Warnings {
		warnings = append(warnings, object{"message": w})
	}
	l := &listing{entity: object{"@type": entityType, "statementText": x.sql, "warnings": warnings}}
	l.warnings = x.planner.Warnings
	for _, name := range columns {
		l.columns = append(l.columns, types.Field{Name: name, Type: types.Of(types.KindString)})
	}
	return l
}

// IsResult implements Result.
func (*listing) IsResult() {}

// Table implements Listing.
func (l *listing) Table() ([]types.Field, []types.Row) { return l.columns, l.rows }

// Warnings implements Listing.
func (l *listing) Warnings() []string { return l.warnings }

// MarshalJSON implements Listing.
func (l *listing) MarshalJSON() ([]byte, error) { return json.Marshal(l.entity) }

func (l *listing) add(row ...any) {
	for i, v := range row {
		switch v.(type) {
		case bool:
			l.columns[i].Type = types.Of(types.KindBoolean)
		case int32:
			l.columns[i].Type = types.Of(types.KindInt)
		case int64:
			l.columns[i].Type = types.Of(types.KindBigInt)
		}
	}
	l.rows = append(l.rows, row)
}

// with sets a field of the entity.
func (l *listing) with(field string, value any) (Result, error) {
	l.entity[field] = value
	return l, nil
}

// inspector carries out SHOW, DESCRIBE, EXPLAIN, PRINT and ASSERT.
type inspector struct {
	*attempt
	guard      *guard
	names      *namespace
	resolver   *resolver
	views      *viewDefinitions
	connectors *connectorStatements
}

// inspect carries out the statements that change nothing in the catalog.
func (x *inspector) inspect(statement syntax.Statement) (Result, error) {
	switch s := statement.(type) {
	case *syntax.Show:
		return x.show(s)
	case *syntax.Describe:
		switch s.What {
		case "FUNCTION":
			return x.describeFunction(s.Name)
		case "CONNECTOR":
			return x.connectors.describeConnector(s.Name)
		}
		return x.describeSource(s)
	case *syntax.Explain:
		return x.explain(s)
	case *syntax.Print:
		return x.print(s)
	case *syntax.Assert:
		return x.assert(s)
	case *syntax.CreateConnector:
		return x.connectors.createConnector(s)
	case *syntax.DropConnector:
		return x.connectors.dropConnector(s)
	}
	return nil, fmt.Errorf("the engine cannot carry out a %T", statement)
}

// sorted returns the values of a map in the order of their keys.
func sorted[T any](m map[string]T) (values []T) {
	for _, key := range slices.Sorted(maps.Keys(m)) {
		values = append(values, m[key])
	}
	return values
}
