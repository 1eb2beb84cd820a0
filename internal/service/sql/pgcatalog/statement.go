package pgcatalog

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// The schemas that hold the catalog.
const (
	catalogSchema     = "pg_catalog"
	informationSchema = "information_schema"
)

// Statement is a parsed query that needs the catalog.
type Statement struct {
	// Params is the highest number of a parameter.
	Params int

	query *syntax.Select
	sql   string
	// tables has the names in FROM that mean the catalog, by their places.
	tables map[syntax.Pos]*table
}

// Parse returns nil unless a text is a pull query that reads the catalog or needs its functions. Such a query is in the
// standard dialect, so in a session with the other one, functions alone count only if it reads no source.
func Parse(ctx context.Context, session *engine.Session, text syntax.Text, tokens []syntax.Token) (*Statement, error) {
	if !syntax.BeginsQuery(tokens[0].Word) || !slices.ContainsFunc(tokens, isCatalogWord) {
		return nil, nil
	}
	if err := budget.FromContext(ctx).Charge("the statement", syntax.ParseBytes(text)); err != nil {
		return nil, err
	}

	known, _ := session.Store.Current()
	options := syntax.Options{Variables: session.Variables, Types: known.Types, Standard: true, Catalog: true}
	tree, params, err := syntax.Parse(text, options)
	if err != nil && namesCatalogTable(tokens) {
		return nil, err
	}

	query, isSelect := tree.(*syntax.Select)
	if !isSelect || query.Emit != "" {
		return nil, nil
	}

	s := &Statement{Params: params, query: query, sql: text.SQL, tables: map[syntax.Pos]*table{}}
	readsSources, err := s.findTables(newSnapshot(ctx, Client{Session: session}), tokens)
	if err != nil {
		return nil, err
	}

	isStandard := session.SettingsIn(known).IsStandard()
	if len(s.tables) > 0 || (isStandard || !readsSources) && s.needsFunctions(tokens) {
		return s, nil
	}
	return nil, nil
}

// isCatalogWord reports whether a token could name a part of the catalog. It saves other queries a second parsing.
func isCatalogWord(t syntax.Token) bool {
	word := strings.ToLower(t.Text)
	return strings.HasPrefix(word, "pg_") || word == informationSchema || isFunction(t.Word) ||
		syntax.IsCatalogType(t.Word)
}

// namesCatalogTable reports whether some tokens have a name such as pg_catalog.pg_class.
func namesCatalogTable(tokens []syntax.Token) bool {
	for i := 2; i < len(tokens); i++ {
		if tokens[i-1].Word == "." && tables()[strings.ToLower(tokens[i-2].Text+"."+tokens[i].Text)] != nil {
			return true
		}
	}

	return false
}

// findTables fills s.tables, and reports whether the query has other names in FROM too.
func (s *Statement) findTables(known *snapshot, tokens []syntax.Token) (readsSources bool, err error) {
	words := map[string]bool{} // a name does not tell whether it had double quotes
	for _, t := range tokens {
		words[t.Word] = true
	}

	walk(reflect.ValueOf(s.query), func(node any) {
		from, isRelation := node.(*syntax.Relation)
		if isRelation {
			nameTableOfCall(from)
		}
		if !isRelation || from.Name.Value == "" || err != nil {
			return
		}

		name := cmp.Or(from.Local, from.Name)
		var t *table
		if t, err = known.tableFor(from.Schema, name, words[name.Value]); t != nil {
			s.tables[name.Pos] = t
		} else {
			readsSources = true
		}
	})

	return readsSources, err
}

// nameTableOfCall replaces a call in FROM with the table that has the function's rows, if there is one.
func nameTableOfCall(from *syntax.Relation) {
	if len(from.Functions) != 1 || len(from.Functions[0].Args) > 0 || from.Ordinality {
		return
	}

	name := from.Functions[0].Name
	if t := tables()[catalogSchema+"."+name.Label()]; t != nil && t.isFunction {
		from.Name, from.Functions = name, nil
		from.Lateral = false
	}
}

// tableFor returns the table of the catalog that a name means, or nil. A source hides one that is named without its
// schema, except for the few that drivers name so, as a word without quotes.
func (s *snapshot) tableFor(schema, name syntax.Name, isWord bool) (*table, error) {
	if label := schema.Label(); label != "" {
		t := tables()[label+"."+name.Label()]
		if t == nil && (label == catalogSchema || label == informationSchema) {
			return nil, name.Pos.Failf(sqlstate.UndefinedTable,
				"the relation %s.%s is not supported; pg_class, pg_attribute and "+
					"information_schema.columns describe the sources", label, syntax.Shorten(name.Spelling))
		}
		return t, nil
	}

	t := tables()[catalogSchema+"."+name.Label()]
	if t == nil || t.isReserved && isWord {
		return t, nil
	}

	relations, err := s.relations()
	hides := func(r *relation) bool { return strings.EqualFold(r.name, t.name) }
	if err != nil || slices.ContainsFunc(relations, hides) {
		return nil, err
	}
	return t, nil
}

// needsFunctions reports whether the query has a function, a keyword or a type that only the catalog has.
func (s *Statement) needsFunctions(tokens []syntax.Token) (needs bool) {
	hasType := slices.ContainsFunc(tokens, func(t syntax.Token) bool { return syntax.IsCatalogType(t.Word) })

	walk(reflect.ValueOf(s.query), func(node any) {
		switch node := node.(type) {
		case *syntax.Call:
			needs = needs || isFunction(node.Name.Value)
		case *syntax.Column:
			needs = needs || isFunction(node.Name.Value)
		case *syntax.Cast:
			needs = needs || hasType
		}
	})

	return needs
}

// walk passes a pointer to each struct in a part of a syntax tree to visit.
func walk(v reflect.Value, visit func(node any)) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		walk(v.Elem(), visit)
	case reflect.Slice:
		for i := range v.Len() {
			walk(v.Index(i), visit)
		}
	case reflect.Struct:
		if v.CanSet() {
			visit(v.Addr().Interface())
		}
		for i := range v.NumField() {
			walk(v.Field(i), visit)
		}
	}
}

// builtin returns the function that gives the planner the tables of the statement.
func (s *Statement) builtin(from *snapshot) func(schema, name syntax.Name) *plan.Builtin {
	return func(_, name syntax.Name) *plan.Builtin {
		t := s.tables[name.Pos]
		if t == nil {
			return nil
		}

		return &plan.Builtin{Name: t.qualifiedName(), Columns: t.columns, Load: from.loader(t)}
	}
}
