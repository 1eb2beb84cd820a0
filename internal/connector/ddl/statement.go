// Package ddl reads the statements in the binary log of MySQL and MariaDB: what they do to which tables, and how they change the
// definitions of tables. The server has accepted each statement, so the package skips what it does not know, and returns no errors.
package ddl

import (
	"slices"
	"strings"
)

// Name names a table. Schema is its database.
type Name struct{ Schema, Table string }

// Kind is what a statement does.
type Kind int

// The kinds of statements.
const (
	Other Kind = iota
	// Write is a statement that the log has in place of the rows that it has changed.
	Write
	Savepoint
	Rollback
	EndXA
	Truncate
	// The remaining kinds change definitions. CREATE INDEX and DROP INDEX are an AlterTable.
	CreateTable
	AlterTable
	RenameTable
	DropTable
	CreateDatabase
	AlterDatabase
	DropDatabase
	View
)

// Statement describes a statement.
type Statement struct {
	Kind Kind
	// Targets are the tables that the statement changes, in its order. The target of a statement about a database has no Table.
	Targets []Target
	// Label is the name of a savepoint, or the id of an XA transaction.
	Label string
	// Unlogged names the part of a CreateTable or an AlterTable that changes rows which the log lacks, such as "DROP PARTITION".
	Unlogged string
	// Exchanged is the other table of an EXCHANGE PARTITION or a CONVERT.
	Exchanged Name
	// Like is the table whose definition a CreateTable copies.
	Like Name
	// Conditional is set by IF EXISTS and IF NOT EXISTS.
	Conditional bool
	// Reshapes is set for an AlterTable that may give the existing rows other values, or other names for them.
	Reshapes bool
	// Rekeys is set for an AlterTable that drops or adds the primary key.
	Rekeys bool
	// Dropped and Added are the columns that an AlterTable drops and adds.
	Dropped, Added []string
	// Changed are the columns that an AlterTable renames or redefines.
	Changed []ColumnChange
	// Index is set for CREATE INDEX and DROP INDEX.
	Index bool
	// Replaces is set by OR REPLACE.
	Replaces bool

	// definition follows the name in CREATE TABLE or ALTER TABLE.
	definition tokens
}

// Target is a table that a statement changes.
type Target struct {
	Name
	// NewName is set if the statement renames the table.
	NewName Name
	// Clause is the part of a RENAME TABLE about this table.
	Clause string
}

// ColumnChange is a column of an AlterTable, with its name before and after.
type ColumnChange struct {
	Name, NewName string
	// Redefined is set unless only the name changes.
	Redefined bool
}

// Parse reads a statement of a session whose default database is database.
func Parse(sql, database string) Statement {
	p := parser{tokens: tokenize(sql), sql: sql, database: database}
	if p.accept("SET", "STATEMENT") {
		p.tokens = p.tokens[p.index("FOR"):]
		p.next()
	}
	if p.accept("WITH") {
		p.tokens = p.tokens[p.index("UPDATE", "DELETE"):]
	}

	p.parse()
	return p.Statement
}

// Names reports whether the statement changes a table, under its old or its new name.
func (s Statement) Names(table Name) bool {
	return slices.ContainsFunc(s.Targets, func(t Target) bool {
		return t.Name == table || t.NewName == table || s.Kind == DropDatabase && t.Schema == table.Schema
	})
}

// Mentions reports whether a CreateTable or an AlterTable has a word, such as the name of a column.
func (s Statement) Mentions(word string) bool {
	return slices.ContainsFunc(s.definition, func(t token) bool { return strings.EqualFold(t.text, word) })
}

// Lowercase changes the names of tables as a server with lower_case_table_names=1 does.
func (s *Statement) Lowercase() {
	names := []*Name{&s.Exchanged, &s.Like}
	for i := range s.Targets {
		names = append(names, &s.Targets[i].Name, &s.Targets[i].NewName)
	}

	for _, name := range names {
		*name = Name{Schema: strings.ToLower(name.Schema), Table: strings.ToLower(name.Table)}
	}
}

type parser struct {
	tokens
	Statement
	sql, database string
}

func (p *parser) parse() {
	switch strings.ToUpper(p.next().source) {
	case "INSERT", "REPLACE", "SELECT": // the log has a SELECT for a function that writes
		p.skip("LOW_PRIORITY", "HIGH_PRIORITY", "DELAYED", "IGNORE", "INTO")
		p.Kind = Write
		p.target()
	case "LOAD":
		p.tokens = p.tokens[p.index("INTO"):]
		p.accept("INTO", "TABLE")
		p.Kind = Write
		p.target()
	case "UPDATE", "DELETE":
		p.parseJoin()
	case "TRUNCATE":
		p.accept("TABLE")
		p.Kind = Truncate
		p.target()
	case "SAVEPOINT":
		p.Kind = Savepoint
		p.Label = strings.ToLower(p.next().text)
	case "ROLLBACK":
		p.skip("TO", "SAVEPOINT")
		p.Kind = Rollback
		p.Label = strings.ToLower(p.next().text)
	case "XA":
		if p.accept("END") {
			p.Kind = EndXA
			p.Label = p.in(p.sql)
		}
	case "RENAME":
		p.parseRename()
	case "CREATE":
		p.parseCreate()
	case "ALTER":
		p.parseAlter()
	case "DROP":
		p.parseDrop()
	}
}

// target consumes the name of a table.
func (p *parser) target() {
	if name := p.name(p.database); name.Table != "" {
		p.Targets = append(p.Targets, Target{Name: name})
	}
}

// parseJoin takes each table of an UPDATE or a DELETE for a target, because aliases hide which of them change.
func (p *parser) parseJoin() {
	p.Kind = Write
	p.skip("LOW_PRIORITY", "QUICK", "IGNORE")
	p.tokens = p.tokens[:p.index("SET", "WHERE", "ORDER", "LIMIT", "RETURNING")]

	for len(p.tokens) > 0 {
		p.skip("FROM", "(")
		p.target()
		for len(p.tokens) > 0 && !p.next().is(",", "FROM", "USING", "JOIN", "STRAIGHT_JOIN") {
		}
	}
}

func (p *parser) parseRename() {
	if !p.accept("TABLE") && !p.accept("TABLES") {
		return
	}

	p.Kind = RenameTable
	p.Conditional = p.acceptCondition()
	for _, clause := range p.split() {
		t := Target{Clause: clause.in(p.sql)}
		t.Name = clause.name(p.database)
		clause = clause[clause.index("TO"):]
		clause.next()
		t.NewName = clause.name(p.database)
		p.Targets = append(p.Targets, t)
	}
}

// parseOther reads a statement about a database, an index or a view. The first gets the given kind.
func (p *parser) parseOther(databaseKind Kind) {
	unique := p.peek().is("UNIQUE")
	p.skip("UNIQUE", "FULLTEXT", "SPATIAL", "VECTOR", "ONLINE")
	switch {
	case p.accept("DATABASE"), p.accept("SCHEMA"):
		p.Kind = databaseKind
		p.Conditional = p.acceptCondition()
		name := Name{Schema: p.peek().text}
		if p.peek().is("DEFAULT", "CHARACTER", "CHARSET", "COLLATE") {
			name.Schema = p.database
		}
		p.Targets = []Target{{Name: name}}
	case p.accept("INDEX"):
		p.acceptCondition()
		p.Rekeys = strings.EqualFold(p.peek().text, "PRIMARY")
		p.tokens = p.tokens[p.index("ON"):]
		p.next()
		p.Kind = AlterTable
		p.Index = true
		p.target()
		if unique {
			p.definition = append(tokenize("ADD UNIQUE"), p.tokens...)
		}
	default:
		p.tokens = p.tokens[p.index("VIEW", "TRIGGER", "PROCEDURE", "FUNCTION", "EVENT", "USER", "TABLE"):]
		if p.accept("VIEW") {
			p.Kind = View
			p.Conditional = p.acceptCondition()
			p.target()
		}
	}
}

func (p *parser) parseCreate() {
	p.Replaces = p.accept("OR", "REPLACE")
	if !p.accept("TABLE") {
		p.parseOther(CreateDatabase)
		return
	}

	p.Kind = CreateTable
	p.Conditional = p.acceptCondition()
	p.target()
	p.definition = p.tokens
	if slices.ContainsFunc(p.tokens, func(t token) bool { return t.is("SELECT") }) {
		p.Unlogged = "CREATE TABLE with SELECT and binlog_format=STATEMENT"
	}

	p.accept("(")
	if p.accept("LIKE") {
		p.Like = p.name(p.database)
	}
}

func (p *parser) parseDrop() {
	if !p.accept("TABLE") && !p.accept("TABLES") {
		p.parseOther(DropDatabase)
		return
	}

	p.Kind = DropTable
	p.Conditional = p.acceptCondition()
	for _, part := range p.split() {
		p.Targets = append(p.Targets, Target{Name: part.name(p.database)})
	}
}

func (p *parser) parseAlter() {
	p.accept("ONLINE")
	ignore := p.accept("IGNORE")
	if !p.accept("TABLE") {
		p.parseOther(AlterDatabase)
		return
	}

	p.Kind = AlterTable
	p.Conditional = p.acceptCondition()
	p.Targets = []Target{{Name: p.name(p.database)}}
	if p.accept("WAIT") {
		p.next()
	}
	p.accept("NOWAIT")

	p.definition = p.tokens
	if ignore && (p.Mentions("UNIQUE") || p.Mentions("PRIMARY")) {
		p.Unlogged = "ALTER IGNORE TABLE"
	}
	for _, clause := range p.split() {
		p.parseClause(clause)
		p.parseColumns(clause)
		p.Reshapes = p.Reshapes || reshapes(clause)
	}
}

// parseColumns finds the clauses of ALTER TABLE that drop, add or change a column or the primary key.
func (p *parser) parseColumns(clause tokens) {
	isPrimary := func(t token) bool { return t.is("PRIMARY") }

	switch {
	case clause.accept("DROP"):
		if clause.isConstraint() { // the index of the primary key has that name
			clause.skip("INDEX", "KEY", "CONSTRAINT")
			clause.acceptCondition()
			p.Rekeys = p.Rekeys || strings.EqualFold(clause.peek().text, "PRIMARY")
			return
		}

		clause.accept("COLUMN")
		clause.acceptCondition()
		p.Dropped = append(p.Dropped, clause.peek().text)
	case clause.accept("ADD"):
		p.Rekeys = p.Rekeys || slices.ContainsFunc(clause, isPrimary)
		clause.accept("COLUMN")
		clause.acceptCondition()

		elements := []tokens{clause}
		if several := clause.group(); several != nil {
			elements = several.split()
		}
		for _, element := range elements {
			if !element.isConstraint() {
				p.Added = append(p.Added, element.peek().text)
			}
		}
	case clause.peek().is("MODIFY", "CHANGE"):
		p.Rekeys = p.Rekeys || slices.ContainsFunc(clause, isPrimary)
		renames := clause.next().is("CHANGE")
		clause.accept("COLUMN")
		clause.acceptCondition()

		c := ColumnChange{Name: clause.peek().text, Redefined: true}
		if renames {
			clause.next()
		}
		c.NewName = clause.peek().text
		p.Changed = append(p.Changed, c)
	case clause.accept("RENAME", "COLUMN"):
		clause.acceptCondition()
		name := clause.next().text
		clause.accept("TO")
		p.Changed = append(p.Changed, ColumnChange{Name: name, NewName: clause.peek().text})
	}
}

func reshapes(clause tokens) bool {
	if !clause.accept("ADD") {
		return clause.peek().is("MODIFY", "CHANGE") || clause.accept("RENAME", "COLUMN") || clause.accept("CONVERT", "TO")
	}

	// A new column has null in each row, unless something fills it.
	clause.accept("COLUMN")
	clause.acceptCondition()
	if clause.isConstraint() {
		return false
	}

	for len(clause) > 0 {
		if !clause.accept("DEFAULT", "NULL") && clause.next().is("DEFAULT", "NOT", "AS", "AUTO_INCREMENT", "SERIAL", "KEY") {
			return true
		}
	}
	return false
}

// parseClause finds the clauses of ALTER TABLE that move rows.
func (p *parser) parseClause(clause tokens) {
	if clause.accept("RENAME") {
		if !clause.peek().is("COLUMN", "INDEX", "KEY") {
			clause.skip("TO", "AS", "=")
			p.Targets[0].NewName = clause.name(p.database)
		}
		return
	}

	for _, words := range []string{
		"DROP PARTITION", "TRUNCATE PARTITION", "EXCHANGE PARTITION", "CONVERT PARTITION", "CONVERT TABLE",
		"DISCARD PARTITION", "IMPORT PARTITION", "DISCARD TABLESPACE", "IMPORT TABLESPACE",
	} {
		if rest := clause; rest.accept(strings.Fields(words)...) {
			p.Unlogged = words
			rest = clause[clause.index("TABLE"):]
			rest.next()
			p.Exchanged = rest.name(p.database)
		}
	}
}
