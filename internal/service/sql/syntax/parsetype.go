package syntax

import (
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/service/sql/types"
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

func (p *parser) dataType() types.Type {
	pos := p.peek().pos
	t, nodes := p.typeAt(), 0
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

func (p *parser) typeAt() types.Type {
	defer p.nested()()
	name := p.name("a type")
	if t, ok := p.Types[name.Value]; ok {
		return t
	}
	kind := kindOf(strings.ToUpper(name.Value))
	switch kind {
	case "":
		known := slices.AppendSeq(typeNames(), maps.Keys(p.Types))
		p.fail(name.Pos, "the type %s is unknown; %s", name.Value, Suggest(name.Value, known, "SHOW TYPES lists the ones you have created"))
	case types.KindDecimal:
		p.expect("(")
		precision := p.count("the precision", 1, types.MaxPrecision)
		p.expect(",")
		scale := p.count("the scale", 0, precision)
		p.expect(")")
		return types.DecimalOf(int(precision), int(scale))
	case types.KindArray:
		p.expect("<")
		elem := p.typeAt()
		p.expect(">")
		return types.ArrayOf(elem)
	case types.KindMap:
		p.expect("<")
		key := p.typeAt()
		p.expect(",")
		value := p.typeAt()
		p.expect(">")
		return types.MapOf(key, value)
	case types.KindStruct:
		return p.structType()
	case types.KindString:
		if p.accept("(") { // a length has no effect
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

func (p *parser) structType() types.Type {
	if p.accept("<>") {
		return types.StructOf()
	}
	p.expect("<")
	seen := map[string]bool{}
	return types.StructOf(listUntil(p, ">", func() types.Field {
		name := p.name("the name of a field")
		if seen[name.Value] {
			p.fail(name.Pos, "the struct has two fields named %s; rename one", Spell(name.Value))
		}
		seen[name.Value] = true
		return types.Field{Name: name.Value, Type: p.typeAt()}
	})...)
}
