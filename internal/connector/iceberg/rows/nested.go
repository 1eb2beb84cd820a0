package rows

import (
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/storage/format"
	"github.com/klamm/klamm/internal/data/values"
)

// maxPlans is how many of Connect's schemas a struct column remembers.
const maxPlans = 256

// levels says where a cell belongs in its row. definition is the level that a null gets there.
type levels struct{ repetition, definition byte }

// slot is the value that a record has for a column.
type slot struct {
	schema  *connect.Schema // may be nil
	value   any
	present bool // the record has the field, which may be null
	gap     bool
}

// entry is an entry of a map. A Go map's key stays a string, because an interface would allocate for it.
type entry struct {
	name       string
	key, value any
	hasKey     bool // and no name
}

// skipped names the fields of a record whose values are not stored.
type skipped struct {
	ignore      string
	unavailable []string
}

func (s skipped) ignores(name string) bool { return s.ignore != "" && name == s.ignore }

// plan matches the fields of one of Connect's struct schemas with a struct column's fields.
type plan struct {
	schema  *connect.Schema
	targets []int  // the column's index for each field, or -1
	wider   []bool // the field's type is wider than its column's
}

// put appends the cells of a value, whose schema may be nil.
func (e *Encoder) put(c *column, s *connect.Schema, v any, at levels) error {
	if v == nil && s != nil && !s.Optional {
		v = s.Default
	}

	switch {
	case v == nil && c.field.Required:
		return c.errorf("%w: the value is null or missing, and the column is required", ErrEvolve)
	case v == nil:
		e.putNulls(c, at)
		return nil
	case c.isLeaf():
		return e.putLeaf(c, s, v, at)
	}

	at.definition = c.definition
	switch c.kind {
	case kindStruct:
		return e.putStruct(c, s, v, at)
	case kindList:
		return e.putList(c, s, v, at)
	}
	return e.putMap(c, s, v, at)
}

func (e *Encoder) putNulls(c *column, at levels) { e.data = appendNulls(e.data, c, at) }

func appendNulls(data []byte, c *column, at levels) []byte {
	for leaf := c.firstLeaf; leaf < c.endLeaf; leaf++ {
		data = format.AppendNull(data, leaf, at.repetition, at.definition)
	}
	return data
}

func (e *Encoder) putStruct(c *column, s *connect.Schema, v any, at levels) error {
	if !hasFields(v) {
		return errMismatch(c, s, v)
	}

	outer := len(e.slots)
	slots := e.pushSlots(len(c.children))
	if err := e.gather(c, s, v, slots, skipped{}); err != nil {
		return err
	}

	for i, child := range c.children {
		if err := e.put(child, slots[i].schema, slots[i].value, at); err != nil {
			return err
		}
	}
	e.slots = e.slots[:outer]
	return nil
}

func (e *Encoder) putList(c *column, s *connect.Schema, v any, at levels) error {
	elements, ok := v.([]any)
	if !ok {
		return errMismatch(c, s, v)
	}
	if len(elements) == 0 {
		e.putNulls(c, at)
		return nil
	}

	_, elementSchema := values.Children(s)
	at.definition++
	for _, element := range elements {
		if err := e.put(c.children[0], elementSchema, element, at); err != nil {
			return err
		}
		at.repetition = c.depth + 1
	}
	return nil
}

func (e *Encoder) putMap(c *column, s *connect.Schema, v any, at levels) error {
	if values.TypeOf(v) != connect.TypeMap {
		return errMismatch(c, s, v)
	}
	outer := len(e.entries)
	entries := e.pushEntries(v)
	if len(entries) == 0 {
		e.putNulls(c, at)
		return nil
	}

	keySchema, valueSchema := values.Children(s)
	at.definition++
	for _, each := range entries {
		if err := e.putMapKey(c.children[0], keySchema, each, at); err != nil {
			return err
		}
		if err := e.put(c.children[1], valueSchema, each.value, at); err != nil {
			return err
		}
		at.repetition = c.depth + 1
	}
	e.entries = e.entries[:outer]
	return nil
}

// pushEntries returns the entries of a map. It sorts a Go map's entries, so that equal values give equal rows.
func (e *Encoder) pushEntries(v any) []entry {
	outer := len(e.entries)
	switch v := v.(type) {
	case connect.Map:
		for _, each := range v {
			e.entries = append(e.entries, entry{key: each.Key, value: each.Value, hasKey: true})
		}
	case map[string]any:
		for name, value := range v {
			e.entries = append(e.entries, entry{name: name, value: value})
		}
		slices.SortFunc(e.entries[outer:], func(a, b entry) int { return strings.Compare(a.name, b.name) })
	}
	return e.entries[outer:]
}

func (e *Encoder) putMapKey(c *column, s *connect.Schema, each entry, at levels) error {
	switch {
	case !each.hasKey && c.kind == kindString:
		return e.putText(c, each.name, at)
	case !each.hasKey:
		return e.put(c, s, each.name, at)
	case each.key == nil:
		return c.errorf("Iceberg's maps cannot have null as a key; remove the entry")
	}
	return e.put(c, s, each.key, at)
}

// pushSlots returns empty slots. They stay valid when the stack grows, because they keep its old array.
func (e *Encoder) pushSlots(n int) []slot {
	outer := len(e.slots)
	e.slots = slices.Grow(e.slots, n)[:outer+n]

	slots := e.slots[outer:]
	clear(slots)
	return slots
}

// gather assigns the fields of a struct or an object to the slots of a struct column.
func (e *Encoder) gather(c *column, s *connect.Schema, v any, slots []slot, skip skipped) error {
	if record, ok := v.(*connect.Struct); ok {
		return e.gatherStruct(c, record, slots, skip)
	}

	_, memberSchema := values.Children(s)
	for name, member := range v.(map[string]any) {
		if skip.ignores(name) || slices.Contains(skip.unavailable, name) {
			continue
		}
		if err := e.assign(c, name, slot{schema: memberSchema, value: member}, slots); err != nil {
			return err
		}
	}
	return nil
}

func (e *Encoder) gatherStruct(c *column, record *connect.Struct, slots []slot, skip skipped) error {
	fields := record.Schema.Fields
	if len(record.Values) != len(fields) {
		return c.errorf("the struct has %d fields, and its schema has %d", len(record.Values), len(fields))
	}

	p := c.planFor(record.Schema)
	for i, target := range p.targets {
		f := &fields[i]
		switch {
		case skip.ignores(f.Name):
		case target < 0:
			field := slot{schema: f.Schema, value: record.Values[i]}
			if err := e.checkUnknown(c, f.Name, field); err != nil {
				return err
			}
		case p.wider[i] && !e.valuesOnly:
			return errWider(c.children[target])
		case slots[target].present:
			return errSameName(c.children[target])
		default:
			s := &slots[target]
			s.schema, s.value = f.Schema, record.Values[i]
			s.present = true
		}
	}
	return nil
}

// assign puts a field into the slot of the column that has its name.
func (e *Encoder) assign(c *column, name string, field slot, slots []slot) error {
	i := c.find(name)
	switch {
	case i < 0:
		return e.checkUnknown(c, name, field)
	case slots[i].present:
		return errSameName(c.children[i])
	}

	field.present = true
	slots[i] = field
	return nil
}

// checkUnknown returns ErrEvolve if a field without a column needs one.
func (e *Encoder) checkUnknown(c *column, name string, field slot) error {
	isDeclared := field.schema != nil && (!e.valuesOnly || field.value != nil)
	if isDeclared || showsType(field.value) {
		return fieldError(c.pathOf(name), "%w: the table has no such column", ErrEvolve)
	}
	return nil
}

// showsType reports whether a value without a schema contains more than nulls, and lists and objects of them.
func showsType(v any) bool {
	switch v := v.(type) {
	case nil:
		return false
	case []any:
		return slices.ContainsFunc(v, showsType)
	case map[string]any:
		for member := range maps.Values(v) {
			if showsType(member) {
				return true
			}
		}
		return false
	case connect.Map:
		return slices.ContainsFunc(v, func(each connect.MapEntry) bool { return showsType(each.Value) })
	}
	return true
}

func (c *column) planFor(s *connect.Schema) *plan {
	if c.lastPlan != nil && c.lastPlan.schema == s {
		return c.lastPlan
	}

	p := c.plans[s]
	if p == nil {
		p = &plan{schema: s}
		for _, f := range s.Fields {
			i := c.find(f.Name)
			p.targets = append(p.targets, i)
			p.wider = append(p.wider, i >= 0 && declaresWider(c.children[i], f.Schema))
		}

		if c.plans == nil || len(c.plans) >= maxPlans {
			c.plans = map[*connect.Schema]*plan{}
		}
		c.plans[s] = p
	}
	c.lastPlan = p
	return p
}

// declaresWider reports whether a schema's type is a promotion of a column's. Structs have their own plans.
func declaresWider(c *column, s *connect.Schema) bool {
	if s == nil || c.pinned {
		return false
	}

	switch c.kind {
	case kindInt:
		return s.Type == connect.TypeInt64 && logicalOf(s).kind == kindUnknown
	case kindFloat:
		return s.Type == connect.TypeFloat64
	case kindDecimal:
		return declaredPrecision(c, s) > c.precision
	case kindList:
		return s.Type == connect.TypeArray && declaresWider(c.children[0], s.Value)
	case kindMap:
		return s.Type == connect.TypeMap && declaresWider(c.children[1], s.Value)
	}
	return false
}

// declaredPrecision returns the precision that a decimal column needs for all values of a schema, as far as Iceberg
// allows, or 0 if the schema does not say.
func declaredPrecision(c *column, s *connect.Schema) int {
	if s.Name != connect.DecimalName {
		return 0
	}

	precision, scale := declaredDecimal(s)
	if precision == 0 {
		return 0
	}
	return min(precision-scale+c.scale, maxDigits)
}

func errWider(c *column) error {
	return c.errorf("%w: the column's type %s is too narrow", ErrEvolve, c.typeName())
}

func errSameName(c *column) error {
	return c.errorf("the record has two such fields, whose names differ only in case, and query engines cannot tell " +
		"them apart; rename one with the transform ReplaceField")
}
