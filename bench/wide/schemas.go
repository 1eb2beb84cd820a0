package main

import (
	"fmt"
	"strings"
)

// avroSchema returns the type of a column in Avro.
func avroSchema(c column) string {
	schema := fmt.Sprintf("%q", c.kind)

	switch c.kind {
	case record:
		field := func(f column) string { return fmt.Sprintf(`{"name":%q,"type":%s}`, f.name, avroSchema(f)) }
		schema = fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, c.name, joinColumns(c.fields, field))
	case array:
		schema = fmt.Sprintf(`{"type":"array","items":%s}`, avroSchema(c.fields[0]))
	}

	if c.isOptional {
		return `["null",` + schema + "]"
	}
	return schema
}

// connectSchema returns the type of a column as JsonConverter writes it.
func connectSchema(c column) string {
	schema := fmt.Sprintf(`"type":%q`, c.kind)

	switch c.kind {
	case long:
		schema = `"type":"int64"`
	case record:
		schema = `"type":"struct","fields":[` + joinColumns(c.fields, connectSchema) + "]"
	case array:
		schema += `,"items":` + connectSchema(c.fields[0])
	}

	return fmt.Sprintf(`{"field":%q,"optional":%t,%s}`, c.name, c.isOptional, schema)
}

// sqlColumn returns the definition of a scalar column.
func sqlColumn(c column) string {
	return c.name + " " + map[kind]string{long: "bigint", double: "double precision", boolean: "boolean", text: "text"}[c.kind]
}

func columnName(c column) string { return c.name }

// joinColumns describes each column, with commas between them.
func joinColumns(columns []column, describe func(column) string) string {
	parts := make([]string, len(columns))
	for i, c := range columns {
		parts[i] = describe(c)
	}
	return strings.Join(parts, ",")
}
