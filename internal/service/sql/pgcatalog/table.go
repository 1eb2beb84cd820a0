package pgcatalog

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

var (
	text   = types.Of(types.KindString)
	bigint = types.Of(types.KindBigInt)
)

// record has the values of a row that differ from the defaults, by the names of their columns.
type record map[string]any

// table is a relation of the catalog. Without any of the functions it is empty, because Klamm has no such things.
type table struct {
	schema, name string
	// oid is the number that Postgres gives it, where clients need that.
	oid int64
	// definition lists the columns. Each has a name, a type, and a default unless that is NULL.
	definition string
	// isReserved says that drivers name it without its schema, so that no source may hide it.
	isReserved bool
	// isFunction says that queries call it, without arguments.
	isFunction bool

	records func(*snapshot) []record
	// ofAll gives rows that involve several relations.
	ofAll func([]*relation) []record
	// only has the values of relkind for which ofRelation gives a row. Empty means all.
	only string
	// ofRelation gives the row for a relation. With ofAttribute, it gives what the rows for its columns have in common.
	ofRelation  func(*snapshot, *relation) record
	ofAttribute func(number int32, a attribute) record

	columns  []types.Field
	defaults types.Row
}

// tables has all tables by their qualified names.
var tables = sync.OnceValue(func() map[string]*table {
	all := map[string]*table{}
	for schema, list := range map[string][]*table{
		catalogSchema:     slices.Concat(catalogTables(), viewTables(), emptyCatalogTables()),
		informationSchema: informationTables(),
	} {
		for _, t := range list {
			t.schema = schema
			t.define()
			all[t.qualifiedName()] = t
		}
	}

	return all
})

func (t *table) qualifiedName() string { return t.schema + "." + t.name }

// define reads the definition.
func (t *table) define() {
	kinds := map[string]types.Kind{
		"oid": types.KindBigInt, "bigint": types.KindBigInt, "int": types.KindInt, "float": types.KindDouble,
		"bool": types.KindBoolean, "text": types.KindString, "time": types.KindTimestamp,
	}

	for column := range strings.SplitSeq(t.definition, ",") {
		words := strings.Fields(column)
		kind, isArray := strings.CutSuffix(words[1], "[]")
		typ := types.Type{Kind: kinds[kind], IsOID: kind == "oid"}
		if isArray {
			typ = types.ArrayOf(typ)
		}

		var value any
		if len(words) > 2 {
			value = defaultOf(typ.Kind, words[2])
		}

		t.columns = append(t.columns, types.Field{Name: words[0], Type: typ})
		t.defaults = append(t.defaults, value)
	}
}

func defaultOf(kind types.Kind, literal string) any {
	n, _ := strconv.Atoi(literal)

	switch kind {
	case types.KindBigInt:
		return int64(n)
	case types.KindInt:
		return int32(n)
	case types.KindDouble:
		return float64(n)
	case types.KindBoolean:
		return literal == "true"
	}

	return strings.Trim(literal, "'")
}

// row returns a copy of a row with the values of a record.
func (t *table) row(base types.Row, values record) types.Row {
	row := slices.Clone(base)
	for i, column := range t.columns {
		if value, ok := values[column.Name]; ok {
			row[i] = value
		}
	}

	return row
}

// loader returns the function that gives the rows of a table. It leaves out the relations that fail one of some tests,
// which get the row from ofRelation.
func (s *snapshot) loader(t *table) func(context.Context, *plan.Rows) ([]types.Row, error) {
	return func(ctx context.Context, wanted *plan.Rows) (rows []types.Row, err error) {
		err = s.eachRow(t, s.testsOf(t, wanted), func(row types.Row) error {
			rows = append(rows, row)
			return budget.FromContext(ctx).Charge("the rows of "+t.name, int64(types.Size([]any(row))))
		})

		return rows, err
	}
}

func (s *snapshot) eachRow(t *table, tests []rowTest, each func(types.Row) error) error {
	var records []record
	if t.records != nil {
		records = t.records(s)
	} else if t.ofAll != nil {
		relations, err := s.relations()
		if err != nil {
			return err
		}
		records = t.ofAll(relations)
	}

	for _, values := range records {
		if err := each(t.row(t.defaults, values)); err != nil {
			return err
		}
	}
	if t.ofRelation == nil {
		return nil
	}

	relations, err := s.relations()
	for i := 0; err == nil && i < len(relations); i++ {
		if t.only != "" && !strings.Contains(t.only, relations[i].relkind()) {
			continue
		}
		row := t.row(t.defaults, t.ofRelation(s, relations[i]))

		switch {
		case !passes(row, tests):
		case t.ofAttribute == nil:
			err = each(row)
		default:
			err = s.eachAttributeRow(t, relations[i], row, each)
		}
	}

	return err
}

func (s *snapshot) eachAttributeRow(t *table, r *relation, common types.Row, each func(types.Row) error) error {
	attributes, err := s.attributes(r)
	for i := 0; err == nil && i < len(attributes); i++ {
		err = each(t.row(common, t.ofAttribute(int32(i+1), attributes[i])))
	}

	return err
}
