package pgwire

import (
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/service/sql/pgcatalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// schemaName is the one schema that clients see.
const schemaName = pgcatalog.Schema

// shown returns a name as clients see it. Postgres folds names to lower case, and ksqlDB to upper case.
func shown(name string) string { return syntax.Lowered(name) }

// foldNames undoes shown for clients that quote every name: in a query or in INSERT, "id" means the same as id. Backticks stay exact.
func (c *conn) foldNames(s *engine.Statement) {
	folded := map[string]bool{}
	for _, t := range syntax.Tokens(s.SQL) {
		folded[t.Text] = folded[t.Text] || t.Raw[0] == '"' && t.Text == strings.ToLower(t.Text)
	}
	fold := func(name *syntax.Name) {
		if name.Quoted && folded[name.Value] {
			name.Value, name.Quoted = strings.ToUpper(name.Value), false
		}
	}
	switch tree := s.Statement.(type) {
	case *syntax.Select:
		eachName(reflect.ValueOf(tree), fold)
	case *syntax.Insert:
		eachName(reflect.ValueOf(tree.Columns), fold)
		if known, _ := c.session.Store.Current(); known.Sources[tree.Target.Value] == nil {
			fold(&tree.Target)
		}
	}
}

// eachName calls f for the names in a part of a syntax tree.
func eachName(v reflect.Value, f func(*syntax.Name)) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		eachName(v.Elem(), f)
	case reflect.Slice:
		for i := range v.Len() {
			eachName(v.Index(i), f)
		}
	case reflect.Struct:
		if v.Type() == reflect.TypeFor[syntax.Name]() && v.CanSet() {
			f(v.Addr().Interface().(*syntax.Name))
			return
		}
		for i := range v.NumField() {
			eachName(v.Field(i), f)
		}
	}
}

// withoutSchema blanks the schema in public.orders, unless the name alone could mean a query of WITH.
func withoutSchema(sql string, tokens []syntax.Token) string {
	defined := map[string]bool{}
	for i := indexOf(tokens, "WITH") + 1; i > 0 && i+1 < len(tokens); i++ {
		before, after := tokens[i-1].Word, tokens[i+1].Word
		if (before == "WITH" || before == "RECURSIVE" || before == ",") && (after == "AS" || after == "(") {
			defined[strings.ToLower(tokens[i].Text)] = true
		}
	}

	var out strings.Builder
	done := 0
	for i := 1; i+2 < len(tokens); i++ {
		if tokens[i-1].Word != "INTO" && defined[strings.ToLower(tokens[i+2].Text)] {
			continue
		}
		if slices.Contains([]string{"FROM", "JOIN", "INTO"}, tokens[i-1].Word) && nameOf(tokens[i]) == schemaName && tokens[i+1].Word == "." {
			out.WriteString(sql[done:tokens[i].Offset])
			done = tokens[i+2].Offset
			out.WriteString(blank(sql[tokens[i].Offset:done]))
		}
	}
	return out.String() + sql[done:]
}

// withoutDatabase blanks the connection's database in "shop"."public"."orders". Without any quotes, such a name is a
// topic's.
func (c *conn) withoutDatabase(sql string, tokens []syntax.Token) string {
	schemas := []string{schemaName, "pg_catalog", "information_schema"}

	var out strings.Builder
	done := 0
	for i := 0; i+4 < len(tokens); i++ {
		database, schema := tokens[i], tokens[i+2]
		hasThreeParts := tokens[i+1].Word == "." && tokens[i+3].Word == "."
		hasQuotes := database.Raw[0] == '"' || schema.Raw[0] == '"'

		if hasThreeParts && hasQuotes && nameOf(database) == c.database && slices.Contains(schemas, nameOf(schema)) {
			out.WriteString(sql[done:database.Offset])
			out.WriteString(blank(sql[database.Offset:schema.Offset]))
			done = schema.Offset
		}
	}

	return out.String() + sql[done:]
}

// blank returns white space with the lines and columns of a text, so that the places of errors behind it stay right.
func blank(text string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		lines[i] = strings.Repeat(" ", utf8.RuneCountInString(line))
	}
	return strings.Join(lines, "\n")
}

// nameOf returns the name that a token is to Postgres.
func nameOf(t syntax.Token) string {
	if t.Word != "" {
		return strings.ToLower(t.Text)
	}
	return t.Text
}
