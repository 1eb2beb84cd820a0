package ddl

import (
	"cmp"
	"slices"
	"strings"
)

// Table is the definition of a table.
type Table struct {
	Columns []Column
	// Key is the primary key, or else the first unique one.
	Key []string
	// Charset is the default character set.
	Charset string
}

// Create returns the table that a CreateTable defines. charset is the default of its database.
func (s Statement) Create(charset string) *Table {
	t := &Table{Charset: charset}
	options := s.definition
	elements := options.group()

	t.readOptions(options)
	for _, element := range elements.split() {
		t.add(element)
	}
	return t
}

// Alter returns a table as it is after an AlterTable, and leaves the argument as it was.
func (s Statement) Alter(before *Table) *Table {
	t := *before
	t.Columns = slices.Clone(t.Columns)
	t.Key = slices.Clone(t.Key)

	for _, clause := range s.definition.split() {
		t.alter(clause)
	}
	return &t
}

func (t *Table) find(column string) int {
	return slices.IndexFunc(t.Columns, func(c Column) bool { return strings.EqualFold(c.Name, column) })
}

func (t *Table) readOptions(options tokens) {
	options = options[:options.index("PARTITION")]
	for len(options) > 0 {
		if charset, ok := options.charset(); ok {
			t.Charset = charset
		} else {
			options.next()
		}
	}
}

// charset consumes a character set or a collation, and returns the character set.
func (ts *tokens) charset() (string, bool) {
	if !ts.accept("CHARACTER", "SET") && !ts.accept("CHAR", "SET") && !ts.accept("CHARSET") && !ts.accept("COLLATE") {
		return "", false
	}

	ts.accept("=")
	charset, _, _ := strings.Cut(ts.next().text, "_")
	return charset, !strings.HasPrefix(charset, "uca") // MariaDB has collations for all of Unicode's sets
}

func (ts tokens) isConstraint() bool {
	if len(ts) > 1 && (ts[0].is("PERIOD") && ts[1].is("FOR") || ts[0].is("SYSTEM") && ts[1].is("VERSIONING")) {
		return true
	}
	if len(ts) > 1 && ts[0].is("VECTOR") && ts[1].is("INDEX", "KEY", "(") {
		return true
	}
	return ts.peek().is("CONSTRAINT", "PRIMARY", "UNIQUE", "KEY", "INDEX", "FULLTEXT", "SPATIAL", "FOREIGN", "CHECK", "PARTITION")
}

// add reads a column or a constraint.
func (t *Table) add(element tokens) {
	if element.isConstraint() {
		t.addKey(element[element.index("PRIMARY", "UNIQUE"):])
		return
	}

	element.acceptCondition()
	if t.find(element.peek().text) < 0 {
		t.insert(len(t.Columns), element)
	}
}

func (t *Table) addKey(constraint tokens) {
	primary := constraint.peek().is("PRIMARY")
	constraint = constraint[constraint.index("("):]

	var names []string
	for _, part := range constraint.group().split() {
		names = append(names, part.peek().text)
	}
	if primary {
		t.setPrimaryKey(names)
	} else if len(t.Key) == 0 && !slices.Contains(names, "(") { // a key with an expression names no columns
		t.Key = names
	}
}

func (t *Table) setPrimaryKey(names []string) {
	t.Key = names
	for i, name := range names {
		if column := t.find(name); column >= 0 {
			t.Columns[column].Nullable = false
			t.Key[i] = t.Columns[column].Name
		}
	}
}

// insert puts a column at a position, unless its definition names another.
func (t *Table) insert(position int, definition tokens) {
	c := parseColumn(definition)
	if c.IsText() {
		c.Charset = cmp.Or(c.Charset, t.Charset)
	}

	if c.first {
		position = 0
	} else if after := t.find(c.after); after >= 0 {
		position = after + 1
	}
	t.Columns = slices.Insert(t.Columns, position, c)

	if c.primary {
		t.setPrimaryKey([]string{c.Name})
	} else if c.unique && len(t.Key) == 0 {
		t.Key = []string{c.Name}
	}
}

func (t *Table) alter(clause tokens) {
	switch {
	case clause.accept("ADD"):
		clause.accept("COLUMN")
		if several := clause.group(); several != nil {
			for _, element := range several.split() {
				t.add(element)
			}
			return
		}
		t.add(clause)
	case clause.accept("DROP", "PRIMARY", "KEY"):
		t.Key = nil
	case clause.accept("DROP"):
		if clause.isConstraint() {
			return
		}
		if i := t.takeColumn(&clause); i >= 0 {
			name := t.Columns[i].Name
			t.Key = slices.DeleteFunc(t.Key, func(column string) bool { return strings.EqualFold(column, name) })
			t.Columns = slices.Delete(t.Columns, i, i+1)
		}
	case clause.accept("CHANGE"):
		i := t.takeColumn(&clause)
		t.replace(i, clause)
	case clause.accept("MODIFY"):
		clause.accept("COLUMN")
		clause.acceptCondition()
		t.replace(t.find(clause.peek().text), clause)
	case clause.accept("RENAME", "COLUMN"):
		if i := t.takeColumn(&clause); i >= 0 && clause.accept("TO") {
			t.rename(i, clause.next().text)
		}
	case clause.accept("ALTER"):
		t.alterDefault(clause)
	case clause.accept("CONVERT", "TO"):
		t.readOptions(clause)
		for i, c := range t.Columns {
			if c.IsText() {
				t.Columns[i].Charset = t.Charset
			}
		}
	default:
		t.readOptions(clause)
	}
}

// takeColumn consumes the name of a column, and returns its index or -1.
func (t *Table) takeColumn(clause *tokens) int {
	clause.accept("COLUMN")
	clause.acceptCondition()
	return t.find(clause.next().text)
}

func (t *Table) rename(i int, name string) {
	for k, column := range t.Key {
		if strings.EqualFold(column, t.Columns[i].Name) {
			t.Key[k] = name
		}
	}
	t.Columns[i].Name = name
}

func (t *Table) replace(i int, definition tokens) {
	if i < 0 {
		return
	}

	name := definition.peek().text
	wasRequired := !t.Columns[i].Nullable
	t.rename(i, name)
	t.Columns = slices.Delete(t.Columns, i, i+1)
	t.insert(i, definition)

	if wasRequired && slices.Contains(t.Key, name) {
		t.Columns[t.find(name)].Nullable = false
	}
}

func (t *Table) alterDefault(clause tokens) {
	i := t.takeColumn(&clause)
	switch {
	case i < 0:
	case clause.accept("SET", "DEFAULT"):
		t.Columns[i].Default = clause.literal()
	case clause.accept("DROP", "DEFAULT"):
		t.Columns[i].Default = nil
	}
}

// Cascade is a foreign key that updates or deletes its table's rows when the parent's rows change.
type Cascade struct {
	// Parent is the other table, and Columns are those that the key refers to.
	Parent  Name
	Columns []string
	// OnDelete and OnUpdate are set for CASCADE, SET NULL and SET DEFAULT.
	OnDelete, OnUpdate bool
}

// Cascades returns the cascading foreign keys of a CreateTable. It expects the output of SHOW CREATE TABLE.
func (s Statement) Cascades() (cascades []Cascade) {
	definition := s.definition
	for _, element := range definition.group().split() {
		if element = element[element.index("REFERENCES"):]; !element.accept("REFERENCES") {
			continue
		}

		c := Cascade{Parent: element.name(s.Targets[0].Schema)}
		for _, column := range element.group().split() {
			c.Columns = append(c.Columns, column.peek().text)
		}

		for len(element) > 0 {
			event := element.next()
			acts := element.peek().is("CASCADE", "SET")
			c.OnDelete = c.OnDelete || event.is("DELETE") && acts
			c.OnUpdate = c.OnUpdate || event.is("UPDATE") && acts
		}
		if c.OnDelete || c.OnUpdate {
			cascades = append(cascades, c)
		}
	}
	return cascades
}
