package pgcatalog

import (
	"fmt"
	"slices"
	"strings"
	"sync"
)

// dataType is a type of Postgres.
type dataType struct {
	oid, arrayOID int64
	// name is the one in pg_type, and sqlName the one in statements.
	name, sqlName string
	size          int32 // or -1 if it varies
	category      string
	element       *dataType // nil unless it is an array
}

// dataTypes lists the types that columns and parameters can have.
var dataTypes = sync.OnceValue(func() []*dataType {
	all := []*dataType{
		{16, 1000, "bool", "boolean", 1, "B", nil},
		{17, 1001, "bytea", "bytea", -1, "U", nil},
		{19, 1003, "name", "name", 64, "S", nil},
		{20, 1016, "int8", "bigint", 8, "N", nil},
		{21, 1005, "int2", "smallint", 2, "N", nil},
		{23, 1007, "int4", "integer", 4, "N", nil},
		{25, 1009, "text", "text", -1, "S", nil},
		{26, 1028, "oid", "oid", 4, "N", nil},
		{114, 199, "json", "json", -1, "U", nil},
		{700, 1021, "float4", "real", 4, "N", nil},
		{701, 1022, "float8", "double precision", 8, "N", nil},
		{1042, 1014, "bpchar", "character", -1, "S", nil},
		{1043, 1015, "varchar", "character varying", -1, "S", nil},
		{1082, 1182, "date", "date", 4, "D", nil},
		{1083, 1183, "time", "time without time zone", 8, "D", nil},
		{1114, 1115, "timestamp", "timestamp without time zone", 8, "D", nil},
		{1184, 1185, "timestamptz", "timestamp with time zone", 8, "D", nil},
		{1186, 1187, "interval", "interval", 16, "T", nil},
		{1700, 1231, "numeric", "numeric", -1, "N", nil},
		{2950, 2951, "uuid", "uuid", 16, "U", nil},
		{3802, 3807, "jsonb", "jsonb", -1, "U", nil},
	}
	for _, t := range all {
		all = append(all, &dataType{t.arrayOID, 0, "_" + t.name, t.sqlName + "[]", -1, "A", t})
	}

	// Clients name this one when they leave out the functions of triggers.
	return append(all, &dataType{2279, 0, "trigger", "trigger", 4, "P", nil})
})

func findType(matches func(*dataType) bool) *dataType {
	if i := slices.IndexFunc(dataTypes(), matches); i >= 0 {
		return dataTypes()[i]
	}

	return nil
}

// typeByOID returns nil for an unknown type.
func typeByOID(oid int64) *dataType {
	return findType(func(t *dataType) bool { return t.oid == oid })
}

// typeByName returns nil for an unknown type.
func typeByName(name string) *dataType {
	name, isArray := strings.CutSuffix(name, "[]")
	if other, ok := map[string]string{"int": "int4", "decimal": "numeric", "float": "float8"}[name]; ok {
		name = other
	}

	t := findType(func(t *dataType) bool { return t.name == name || t.sqlName == name })
	if t != nil && isArray {
		return typeByOID(t.arrayOID)
	}
	return t
}

// format returns the type as a statement writes it.
func (t *dataType) format(modifier int32) string {
	if t.element != nil {
		return t.element.format(modifier) + "[]"
	}

	precision, scale, ok := digitsOf(modifier)
	switch {
	case ok && t.name == "numeric":
		return fmt.Sprintf("numeric(%d,%d)", precision, scale)
	case ok && (t.name == "varchar" || t.name == "bpchar"):
		return fmt.Sprintf("%s(%d)", t.sqlName, modifier-modifierOffset)
	}

	return t.sqlName
}

// modifierOffset is what Postgres adds to the digits or the length in the modifier of a type.
const modifierOffset = 4

// digitsOf reads the modifier of a numeric, and reports whether there is one.
func digitsOf(modifier int32) (precision, scale int32, ok bool) {
	digits := modifier - modifierOffset
	return digits >> 16, digits & 0xffff, modifier >= modifierOffset
}

func (t *dataType) isByValue() bool { return t.size > 0 && t.size <= 8 }

// storage returns the letter for plain or for extended.
func (t *dataType) storage() string {
	if t.size < 0 {
		return "x"
	}

	return "p"
}

func typeRecords(*snapshot) (records []record) {
	for _, t := range dataTypes() {
		values := record{
			"oid": t.oid, "typname": t.name, "typlen": t.size, "typbyval": t.isByValue(), "typcategory": t.category,
			"typdelim": ",", "typarray": t.arrayOID, "typstorage": t.storage(),
		}

		// Drivers recognize an array by the names of its functions.
		prefix := t.name
		if t.element != nil {
			prefix, values["typelem"] = "array_", t.element.oid
		}
		values["typinput"], values["typoutput"] = prefix+"in", prefix+"out"
		values["typreceive"], values["typsend"] = prefix+"recv", prefix+"send"

		if t.category == "P" {
			values["typtype"] = "p"
		}
		records = append(records, values)
	}

	return records
}
