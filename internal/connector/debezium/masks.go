package debezium

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/connect"
)

// maxMaskLength keeps a mistyped key from filling the memory.
const maxMaskLength = 1 << 20

// mask hides or shortens the values of some columns.
type mask struct {
	key      string
	columns  patterns
	length   int
	truncate bool
}

// parseMasks returns the masks in the order of their precedence: as in Debezium, truncation comes first.
func parseMasks(config connect.Config) (masks []mask, err error) {
	form := regexp.MustCompile(`^(?:truncate\.to|mask\.with)\.(\d+)\.chars$`)
	names := slices.Sorted(maps.Keys(config.Prefixed("column.")))

	for _, name := range slices.Backward(names) {
		key := "column." + name
		m := mask{key: key, truncate: strings.HasPrefix(name, "truncate.")}
		if !m.truncate && !strings.HasPrefix(name, "mask.") || config.String(key) == "" {
			continue
		}

		match := form.FindStringSubmatch(name)
		if match != nil {
			m.length, _ = strconv.Atoi(match[1])
		}
		if match == nil || m.length > maxMaskLength {
			reason := "not supported: use column.mask.with.N.chars, column.truncate.to.N.chars or column.exclude.list"
			err = errors.Join(err, &connect.KeyError{Key: key, Reason: reason})
		}

		for _, text := range config.List(key) {
			pattern, problem := compilePattern(text)
			if problem != nil {
				err = errors.Join(err, &connect.KeyError{Key: key, Reason: fmt.Sprintf("%q is not a valid pattern", text)})
			}
			m.columns = append(m.columns, pattern)
		}
		masks = append(masks, m)
	}
	return masks, err
}

// maskOf returns the mask for a column's whole name, or nil.
func (f *Filters) maskOf(name string) *mask {
	if i := slices.IndexFunc(f.masks, func(m mask) bool { return m.columns.match(name) }); i >= 0 {
		return &f.masks[i]
	}

	return nil
}

// appliesTo reports whether the mask changes the values of a schema.
func (m mask) appliesTo(s *connect.Schema) bool {
	return s.Type == connect.TypeString || m.truncate && s.Type == connect.TypeBytes && s.Name == ""
}

// applyMasks changes the fields of a table's values that a mask names.
func (e *Events) applyMasks(table TableName, columns []connect.Field, p *projection) error {
	for i, column := range p.columns {
		m, schema := e.maskOf(table.String()+"."+columns[column].Name), *p.schema.Fields[i].Schema
		switch {
		case m == nil, m.truncate && !m.appliesTo(&schema):
			continue
		case !m.appliesTo(&schema):
			return fmt.Errorf("the column %q is not text, so it cannot be masked; add it to column.exclude.list", columns[column].Name)
		}

		schema.Parameters = maps.Clone(schema.Parameters)
		if schema.Parameters == nil {
			schema.Parameters = map[string]string{}
		}
		if m.truncate {
			schema.Parameters["truncateLength"] = strconv.Itoa(m.length)
		} else {
			schema.Parameters["masked"] = "true"
		}
		p.schema.Fields[i].Schema = &schema
		p.masks = append(p.masks, fieldMask{field: i, apply: m.function(e.config.String(KeyPlaceholder))})
	}
	return nil
}

// fieldMask is a mask for one field of a projection.
type fieldMask struct {
	field int
	apply func(any) any
}

// function keeps the placeholder whole, because a sink would store a part of it.
func (m mask) function(placeholder string) func(any) any {
	if !m.truncate {
		var stars any = strings.Repeat("*", m.length)
		return func(any) any { return stars }
	}

	return func(value any) any {
		switch v := value.(type) {
		case []byte:
			if string(v) != placeholder {
				return v[:min(len(v), m.length)]
			}
		case string:
			if v != placeholder {
				return firstCharacters(v, m.length)
			}
		}
		return value
	}
}

func firstCharacters(text string, n int) string {
	for i := range text {
		if n == 0 {
			return text[:i]
		}
		n--
	}
	return text
}
