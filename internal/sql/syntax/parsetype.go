package syntax

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/types"
)

// IsBuiltInType reports whether a name in upper case means a type without CREATE TYPE.
func IsBuiltInType(name string) bool { return kindOf(name) != "" }

// kindOf also knows PostgreSQL's names, which its clients send.
func kindOf(name string) types.Kind {
	switch name {
	case "INT", "INT4", "INT2", "SMALLINT":
		return types.KindInt
	case "INT8":
		return types.KindBigInt
	case "VARCHAR", "TEXT":
		return types.KindString
	case "BOOL":
		return types.KindBoolean
	case "FLOAT8":
		return types.KindDouble
	case "NUMERIC":
		return types.KindDecimal
	case "BYTEA":
		return types.KindBytes
	}
	if slices.Contains(typeNames(), name) {
		return types.Kind(name)
	}
	return ""
}

func typeNames() []string {
	return strings.Fields("BOOLEAN INTEGER BIGINT DOUBLE DECIMAL STRING BYTES DATE TIME TIMESTAMP ARRAY MAP STRUCT")
}

// standardType returns the type for a name from Postgres that CREATE TYPE may also give, or the zero Type.
func standardType(name string) types.Type {
	switch name {
	case "CHAR", "CHARACTER", "BPCHAR", "NAME", "UUID":
		return types.Of(types.KindString)
	case "FLOAT", "FLOAT4", "REAL":
		return types.Of(types.KindDouble)
	case "TIMESTAMPTZ":
		return types.Of(types.KindTimestamp)
	case "INTERVAL":
		return types.Of(types.KindInterval)
	case "JSON", "JSONB":
		return types.Of(types.KindJSON)
	}

	return types.Type{}
}

// typeUse says what a type is for.
type typeUse int

const (
	forColumn typeUse = iota // in ksqlDB's dialect, every timestamp is an instant
	forCast
)

// dataType reads the type of a column.
func (p *parser) dataType() types.Type {
	pos := p.peek().pos
	t := p.limitedType(forColumn)
	if err := t.CheckStorable(); err != nil && !p.Standard {
		p.fail(pos, "%v", err)
	}

	return t
}

// castType reads the type of a cast or a literal.
func (p *parser) castType() types.Type { return p.limitedType(forCast) }

func (p *parser) limitedType(use typeUse) types.Type {
	pos := p.peek().pos
	t, nodes := p.typeAt(use), 0
	if t.Contains(func(types.Type) bool { nodes++; return nodes > MaxTypeNodes }) {
		p.fail(pos, "the type has more than %d parts; declare only the fields that you need", MaxTypeNodes)
	}
	if depthOf(t) > MaxDepth {
		p.tooDeep(pos)
	}

	p.typeBytes += t.Size()
	if p.typeBytes > MaxTypeBytes {
		p.fail(pos, "written out, the types of the statement exceed the limit of %d MiB; "+
			"declare only the fields that you need", MaxTypeBytes>>20)
	}

	return t
}

func depthOf(t types.Type) (depth int) {
	for _, inner := range []*types.Type{t.Key, t.Elem} {
		if inner != nil {
			depth = max(depth, depthOf(*inner))
		}
	}
	for _, f := range t.Fields {
		depth = max(depth, depthOf(f.Type))
	}
	return depth + 1
}

func (p *parser) typeAt(use typeUse) types.Type {
	defer p.nested()()

	t := p.namedType(use)
	for dimensions := 0; dimensions <= MaxDepth && p.accept("[", "]"); dimensions++ {
		t = types.ArrayOf(t)
	}
	return t
}

func (p *parser) namedType(use typeUse) types.Type {
	p.accept("PG_CATALOG", ".")
	name := p.name("a type")
	if t, ok := p.Types[name.Value]; ok {
		return t
	}
	word := strings.ToUpper(name.Value)
	if t := catalogType(word); p.Catalog && t.Kind != "" {
		return t
	}

	if word == "UUID" && p.Standard {
		return types.Of(types.KindUUID)
	}

	kind := cmp.Or(kindOf(word), standardType(word).Kind)
	switch kind {
	case "":
		known := slices.AppendSeq(typeNames(), maps.Keys(p.Types))
		p.refuse(name.Pos, sqlstate.UndefinedObject,
			"the type %s is unknown; %s",
			name.Value, Suggest(name.Value, known, "SHOW TYPES lists the ones you have created"))
	case types.KindDecimal:
		return p.decimalType(word)
	case types.KindTime, types.KindTimestamp:
		return p.timeType(word, kind, use)
	case types.KindArray:
		p.expect("<")
		elem := p.typeAt(use)
		p.expect(">")
		return types.ArrayOf(elem)
	case types.KindMap:
		p.expect("<")
		key := p.typeAt(use)
		p.expect(",")
		value := p.typeAt(use)
		p.expect(">")
		return types.MapOf(key, value)
	case types.KindStruct:
		return p.structType(use)
	case types.KindString:
		p.accept("VARYING")
		if p.accept("(") { // a column's length has no effect
			if !p.accept("STRING") {
				p.count("a length", 0, 1<<31)
			}
			p.expect(")")
		}
	case types.KindDouble:
		p.accept("PRECISION")
	}
	return types.Of(kind)
}

// decimalType reads the digits of a DECIMAL. Only ksqlDB's name in its own dialect has to have them.
func (p *parser) decimalType(word string) types.Type {
	mayOmit := p.Standard || word == "NUMERIC"
	if mayOmit && p.peek().upper != "(" {
		return types.Numeric()
	}

	p.expect("(")
	precision := p.count("the precision", 1, types.MaxPrecision)
	scale := int64(0)
	if !mayOmit || p.peek().upper == "," {
		p.expect(",")
		scale = p.count("the scale", 0, precision)
	}
	p.expect(")")

	return types.DecimalOf(int(precision), int(scale))
}

// timeType reads what follows TIME or TIMESTAMP.
func (p *parser) timeType(word string, kind types.Kind, use typeUse) types.Type {
	fewest, digits := int64(3), int64(6)
	if p.Standard && use == forCast { // which rounds
		fewest = 0
	}
	if p.ahead(1).kind == numberToken && p.accept("(") {
		digits = p.count("the precision of a time", fewest, 6)
		p.expect(")")
	}

	isLocal := p.Standard && word == "TIMESTAMP"
	if pos := p.peek().pos; p.accept("WITH", "TIME", "ZONE") {
		if kind == types.KindTime {
			p.refuse(pos, sqlstate.FeatureNotSupported, "TIME WITH TIME ZONE is not supported; use TIMESTAMPTZ")
		}
		isLocal = false
	} else if p.accept("WITHOUT", "TIME", "ZONE") {
		isLocal = kind == types.KindTimestamp
	}

	if p.Standard {
		return types.Type{Kind: kind, Local: isLocal, Micro: digits > 3 || use == forCast}
	}
	return types.Type{Kind: kind, Local: isLocal && use == forCast}
}

func (p *parser) structType(use typeUse) types.Type {
	if p.accept("<>") {
		return types.StructOf()
	}
	p.expect("<")
	seen := map[string]bool{}
	return types.StructOf(listUntil(p, ">", func() types.Field {
		name := p.name("the name of a field")
		if seen[name.Value] {
			p.refuse(name.Pos, sqlstate.DuplicateColumn,
				"the struct has two fields named %s; rename one", Spell(name.Value))
		}
		seen[name.Value] = true
		return types.Field{Name: name.Value, Type: p.typeAt(use)}
	})...)
}
