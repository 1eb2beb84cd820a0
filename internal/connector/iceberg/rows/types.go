package rows

import (
	"fmt"
	"strconv"
	"strings"

	ice "github.com/apache/iceberg-go"
)

// ParseTypes parses a list of columns with their Iceberg types, such as "price:decimal(10,2),tags:list<string>". The
// result has the names in lower case.
func ParseTypes(text string) (map[string]string, error) {
	types := map[string]string{}
	for _, item := range splitList(text) {
		colon := strings.LastIndexByte(item, ':')
		if colon <= 0 {
			return nil, fmt.Errorf("%q is not a column with a type; write it as price:double", item)
		}

		name := strings.ToLower(strings.TrimSpace(item[:colon]))
		if types[name] != "" {
			return nil, fmt.Errorf("the column %q has two types; remove one", name)
		}

		types[name] = strings.ToLower(strings.TrimSpace(item[colon+1:]))
		typeName, _, isValid := cutEncoding(types[name])
		if !isValid {
			return nil, fmt.Errorf("the encoding of %q is not valid; "+
				"after the slash, a time takes days, seconds, millis, micros or nanos, and binary takes base64", item)
		}
		if parseType(typeName, 0) == nil {
			return nil, fmt.Errorf("the type of %q is not valid; use boolean, int, long, float, double, decimal(P,S) "+
				"with up to 38 digits, date, time, timestamp, timestamptz, string, uuid, binary, fixed[N], "+
				"list<T> or map<K,V>", item)
		}
	}
	return types, nil
}

// pinnedType returns the type that the user gave a column, or "". As in Iceberg, the fields of a list's elements have a
// short name too.
func pinnedType(types map[string]string, path string) string {
	if len(types) == 0 {
		return ""
	}

	for _, name := range []string{path, strings.ToLower(path)} {
		if t := types[name]; t != "" {
			return t
		}
		if t := types[strings.ReplaceAll(name, ".element.", ".")]; t != "" {
			return t
		}
	}
	return ""
}

// baseType returns the name of a type without its parameters.
func baseType(text string) string {
	if open := strings.IndexAny(text, "(<["); open >= 0 {
		return text[:open]
	}
	return text
}

// parseType returns a type without field ids, or nil if the text is not valid.
func parseType(text string, nesting int) ice.Type {
	for _, t := range simpleTypes {
		if t != nil && t.String() == text {
			return t
		}
	}

	open := strings.IndexAny(text, "(<[")
	if open < 0 || open == len(text)-1 || nesting > maxNesting {
		return nil
	}
	arguments := splitList(text[open+1 : len(text)-1])

	switch fmt.Sprint(text[:open+1], len(arguments), text[len(text)-1:]) {
	case "decimal(2)":
		precision, _ := strconv.Atoi(arguments[0])
		scale, err := strconv.Atoi(arguments[1])
		if err == nil && precision >= 1 && precision <= maxDigits && scale >= 0 && scale <= precision {
			return ice.DecimalTypeOf(precision, scale)
		}
	case "fixed[1]":
		if length, err := strconv.ParseInt(arguments[0], 10, 32); err == nil && length > 0 {
			return ice.FixedTypeOf(int(length))
		}
	case "list<1>":
		if element := parseType(arguments[0], nesting+1); element != nil {
			return &ice.ListType{Element: element}
		}
	case "map<2>":
		key, value := parseType(arguments[0], nesting+1), parseType(arguments[1], nesting+1)
		if key != nil && value != nil {
			return &ice.MapType{KeyType: key, ValueType: value}
		}
	}
	return nil
}

// splitList splits a text at the commas outside brackets, and trims the items.
func splitList(text string) []string {
	if strings.TrimSpace(text) == "" {
		return nil
	}

	var items []string
	start, depth := 0, 0
	for i, r := range text {
		switch r {
		case '(', '<', '[':
			depth++
		case ')', '>', ']':
			depth--
		case ',':
			if depth == 0 {
				items = append(items, strings.TrimSpace(text[start:i]))
				start = i + 1
			}
		}
	}
	return append(items, strings.TrimSpace(text[start:]))
}
