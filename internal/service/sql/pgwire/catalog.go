package pgwire

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service/sql/check"
	"github.com/klamm/klamm/internal/service/sql/syntax"
	"github.com/klamm/klamm/internal/service/sql/types"
)

// view is a kind of query on Postgres's catalog that is answered.
type view struct {
	// signature matches the words of its FROM clause.
	signature *regexp.Regexp
	// entries lists what it is about. It is nil for things that Klamm never has.
	entries func(c *conn, ctx context.Context, keep filter) ([]entry, error)
	// columns are all that a view has which people query themselves. Whatever else such a query has is refused. A client's own query has
	// far more SQL, so the parts that are not recognized are NULL or true.
	columns []string
}

// signature compiles a pattern in which @ is the pg_ of a name in the catalog.
func signature(pattern string) *regexp.Regexp {
	return regexp.MustCompile("^(" + strings.ReplaceAll(pattern, "@", `(PG_CATALOG \. )?PG_`) + ")")
}

func views() []view {
	return []view{
		{signature(`INFORMATION_SCHEMA \. TABLES( \w+)?$`), (*conn).relations, []string{"table_catalog", "table_schema", "table_name", "table_type"}},
		{signature(`INFORMATION_SCHEMA \. COLUMNS( \w+)?$`), (*conn).attributes, []string{
			"table_catalog", "table_schema", "table_name", "column_name", "ordinal_position", "column_default", "is_nullable", "data_type",
		}},
		{signature(`INFORMATION_SCHEMA \. SCHEMATA( \w+)?$`), (*conn).schemas, []string{"catalog_name", "schema_name"}},
		{signature(`@TABLES( \w+)?$`), (*conn).relations, []string{"schemaname", "tablename", "tableowner"}},
		{signature(`@ATTRIBUTE A$|@NAMESPACE N JOIN @CLASS C .* JOIN @ATTRIBUTE A .* @ATTRDEF `), (*conn).attributes, nil},
		{signature(`@CLASS C LEFT JOIN @(NAMESPACE N|CLASS TC) |@NAMESPACE N , @CLASS C LEFT JOIN @DESCRIPTION `), (*conn).relations, nil},
		{signature(`@NAMESPACE( N)?( LEFT JOIN .*)?$`), (*conn).schemas, nil},
		{signature(`@DATABASE( D)?$`), (*conn).schemas, nil},
		{signature(`@TYPE T$|.*\b@(POLICY|STATISTIC_EXT|PUBLICATION|INHERITS|CONSTRAINT|INDEX|TRIGGER|EXTENSION)\b`), nil, nil},
	}
}

var (
	knownViews = sync.OnceValue(views)
	// catalogName matches the words of a FROM clause that may be on the catalog. A topic may have such a name too.
	catalogName = lazyRegexp(`\b(PG_CATALOG|INFORMATION_SCHEMA) \. |^PG_(TABLES|TYPE|NAMESPACE|DATABASE|EXTENSION|CLASS)\b`)
)

// prepareCatalogQuery returns nil unless the statement is a query about the server or its catalog.
func (c *conn) prepareCatalogQuery(tokens []syntax.Token) (*statement, error) {
	if tokens[0].Word != "SELECT" {
		return nil, nil
	}
	s := shapeOf(tokens).unwrapped()
	if len(s.items) > 0 && s.from == nil {
		return c.prepareSessionQuery(s), nil
	}
	from := wordsOf(slices.DeleteFunc(slices.Clone(s.from), isConstant))
	if len(s.items) == 0 || !catalogName().MatchString(from) {
		return nil, nil
	}
	for _, v := range knownViews() {
		if v.signature.MatchString(from) {
			if q, ok := newCatalogQuery(v, s); ok {
				prepared := &statement{open: func(ctx context.Context, params []check.Param) (*result, error) { return q.open(ctx, c, params) }}
				for _, t := range tokens {
					prepared.params = max(prepared.params, paramNumber(t))
				}
				return prepared, nil
			}
		}
	}
	return nil, errorf(featureNotSupported, "this server answers only the usual queries of clients on the catalog of Postgres, and simple ones on "+
		"information_schema.tables and columns; use SHOW TOPICS, SHOW STREAMS, SHOW TABLES and DESCRIBE")
}

// prepareSessionQuery returns nil unless all items are functions such as version().
func (c *conn) prepareSessionQuery(s shape) *statement {
	var names []string
	var values []func() string
	for _, item := range s.items {
		call, name := aliased(item)
		value, ok := map[string]string{
			"VERSION ( )": "PostgreSQL " + serverVersion, "CURRENT_SCHEMA": schemaName, "CURRENT_SCHEMA ( )": schemaName,
			"CURRENT_CATALOG": c.database, "CURRENT_DATABASE ( )": c.database, "CURRENT_USER": c.user, "SESSION_USER": c.user,
		}[wordsOf(call)]
		switch {
		case ok:
			values = append(values, func() string { return value })
		case len(call) == 4 && call[0].Word == "CURRENT_SETTING" && c.parameters[parameterName(call[2:3])] != "":
			values = append(values, func() string { return c.parameters[parameterName(call[2:3])] })
		default:
			return nil
		}
		names = append(names, name)
	}
	return &statement{open: func(context.Context, []check.Param) (*result, error) {
		var row types.Row
		for _, value := range values {
			row = append(row, value())
		}
		return textResult(names, []types.Row{row}), nil
	}}
}

// catalogQuery is a query on a view.
type catalogQuery struct {
	view
	names      []string
	keys       [][]string // for each column, the keys of an entry that may have its value, the best first
	conditions []condition
	empty      bool // it asks for another kind of relation
}

var (
	// naturalOrder matches the orders in which entries come anyway.
	naturalOrder   = lazyRegexp(`^(ORDER BY( (1|TABLE_?SCHEMA|SCHEMA_?NAME|TABLE_?NAME)( ASC)?( ,)?)*( ORDINAL_POSITION)?)?$`)
	ordinaryTables = lazyRegexp(`RELKIND = 'r' AND N \. NSPNAME (OPERATOR \( PG_CATALOG \. )?! ~`)
	aggregate      = lazyRegexp(`^(COUNT|MIN|MAX|SUM|DISTINCT)$`)
)

func isNameColumn(t syntax.Token) bool {
	return t.Word == "RELNAME" || t.Word == "ATTNAME" || t.Word == "NSPNAME"
}

func newCatalogQuery(v view, s shape) (q catalogQuery, ok bool) {
	q.view = v
	strict := v.columns != nil
	for _, item := range s.items {
		expression, name := aliased(item)
		keys := []string{strings.ToLower(name)}
		switch first := nameOf(expression[0]); {
		case strict && wordsOf(expression) == "*":
			for _, column := range v.columns {
				q.names, q.keys = append(q.names, column), append(q.keys, []string{column})
			}
			continue
		case strict && (len(expression) > 1 || !slices.Contains(v.columns, first)), first == "*", aggregate().MatchString(expression[0].Word):
			return q, false
		case strict:
			keys = []string{first}
		case first != "(": // the subqueries are about defaults and collations
			keys = append(keys, first)
		}
		q.names, q.keys = append(q.names, name), append(q.keys, keys)
	}
	for _, conjunct := range s.conjuncts {
		switch c, ok := conditionOf(conjunct); {
		case ok && (!strict || slices.Contains(v.columns, c.column)):
			q.conditions = append(q.conditions, c)
		case strict, v.entries != nil && isNameColumn(unqualified(conjunct)[0]): // to ignore it would give rows that nobody has asked for
			return q, false
		case strings.HasPrefix(wordsOf(conjunct), "( FALSE"): // pgJDBC's list of table types
			q.empty = !ordinaryTables().MatchString(wordsOf(conjunct))
		}
	}
	if v.entries == nil && wordsOf(s.from) == "PG_TYPE T" { // psycopg looks for the types of extensions
		return q, len(s.conjuncts) == 1 && indexOf(s.conjuncts[0], "TO_REGTYPE") >= 0
	}
	return q, !strict || naturalOrder().MatchString(wordsOf(s.rest))
}

func (q catalogQuery) open(ctx context.Context, c *conn, params []check.Param) (*result, error) {
	r := textResult(q.names, nil)
	if q.entries == nil || q.empty {
		return r, nil
	}
	account := budget.FromContext(ctx)
	matchers := make([]func(string) bool, len(q.conditions))
	for i, condition := range q.conditions {
		var err error
		if matchers[i], err = condition.matcher(account, params); err != nil {
			return nil, err
		}
	}
	entries, err := q.entries(c, ctx, func(e entry) bool {
		for i, condition := range q.conditions {
			if value, ok := e[condition.column]; ok && !matchers[i](value) {
				return false
			}
		}
		return true
	})
	if err == nil {
		err = account.Charge("the result", int64(len(entries)*len(q.keys)*types.Size("")))
	}
	if err != nil {
		return nil, err
	}

	rows := make([]types.Row, len(entries))
	for n, e := range entries {
		rows[n] = make(types.Row, len(q.keys))
		for i, keys := range q.keys {
			if at := slices.IndexFunc(keys, func(key string) bool { return e[key] != "" }); at >= 0 {
				rows[n][i] = e[keys[at]]
			}
		}
		if at := slices.Index(q.names, "TABLE_TYPE"); at >= 0 && q.columns == nil {
			rows[n][at] = "TABLE" // JDBC's word for the standard's BASE TABLE
		}
	}
	return textResult(q.names, rows), nil
}

// lazyRegexp compiles a pattern when it is first used, so that other commands do not pay for it at startup.
func lazyRegexp(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}
