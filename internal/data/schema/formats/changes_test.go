package formats_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/data/schema"
)

type ruleCase struct {
	format   schema.Type
	old, new string
	rules    []string
}

// expand replaces the shorthand of testdata/rules.txt.
func expand(format schema.Type, text string) string {
	first, last := strings.Index(text, "<"), strings.LastIndex(text, ">")
	if first >= 0 && format == schema.Avro {
		return text[:first] + `{"type":"record","name":"R","fields":[` + text[first+1:last] + "]}" + text[last+1:]
	}
	if first >= 0 && format == schema.Protobuf {
		text = text[:first] + "message M { " + text[first+1:last] + " }" + text[last+1:]
	}
	if format == schema.Protobuf && !strings.HasPrefix(text, "syntax") {
		text = `syntax = "proto3"; ` + text
	}
	return text
}

func ruleCases(t testing.TB) (cases []ruleCase) {
	var format schema.Type
	for line := range strings.SplitSeq(string(read(t, "testdata/rules.txt")), "\n") {
		switch parts := strings.Split(line, " =>"); {
		case line == "" || line[0] == '#':
		case len(parts) == 1:
			format = schema.Type(line)
		default:
			cases = append(cases, ruleCase{format, expand(format, parts[0]), expand(format, parts[1][1:]), strings.Fields(parts[2])})
		}
	}
	return cases
}

func TestEachChangeGetsItsRuleAndVerdict(t *testing.T) {
	sentence := regexp.MustCompile(`^[^%]+\.$`)
	for _, c := range ruleCases(t) {
		old, updated := parse(t, c.format, c.old), parse(t, c.format, c.new)
		lenient := updated.Changes(old, schema.Options{Lenient: true})
		var got []string
		for i, change := range updated.Changes(old, schema.Options{}) {
			mark := ""
			if lenient[i].Breaking {
				mark = "!"
			} else if change.Breaking {
				mark = "~"
			}
			got = append(got, mark+change.Rule)
			if !sentence.MatchString(change.Message) || change.Path == "" || change.Breaking && !strings.Contains(change.Message, ". ") {
				t.Errorf("%+v lacks a path, a sentence or a remedy", change)
			}
		}
		if !slices.Equal(got, c.rules) {
			t.Errorf("%s => %s\ngot  %v\nwant %v", c.old, c.new, got, c.rules)
		}
		if same := updated.Changes(parse(t, c.format, c.new), schema.Options{}); len(same) > 0 {
			t.Errorf("%s differs from itself: %v", c.new, same)
		}
	}
}

func TestTheDocsListEveryBreakingRule(t *testing.T) {
	var listed []string
	page := string(read(t, "../../../../docs/reference/schema-formats.md"))
	for _, name := range regexp.MustCompile("`([A-Z_*]*_[A-Z_*]*)`").FindAllStringSubmatch(page, -1) {
		listed = append(listed, strings.ReplaceAll(name[1], "*", ".*"))
	}
	documented := regexp.MustCompile("^[!~](" + strings.Join(listed, "|") + ")$")
	for _, c := range ruleCases(t) {
		for _, rule := range c.rules {
			if strings.ContainsAny(rule, "!~") && !documented.MatchString(rule) {
				t.Errorf("docs/reference/schema-formats.md lacks %s", rule)
			}
		}
	}
}

func TestABreakingChangeNamesTheField(t *testing.T) {
	for _, c := range []struct {
		format        schema.Type
		text, a, b    string
		path, message string
	}{
		{schema.Avro, `<{"name":"lines","type":{"type":"array","items":"?"}}>`, "long", "int", "R.lines[]", "long"},
		{schema.Protobuf, `<message Line { ? price = 3; }>`, "int64", "string", "#/M/Line/3", "price"},
		{schema.JSON, `{"properties":{"price":{"type":"?"}}}`, "number", "string", "#/properties/price", "number"},
		{schema.JSON, `{"type":["null","object"],"properties":{"price":{"type":"?"}}}`, "number", "string", "#/", "properties/price"},
	} {
		version := func(typ string) schema.Schema {
			return parse(t, c.format, expand(c.format, strings.Replace(c.text, "?", typ, 1)))
		}
		got := schema.Breaking(version(c.b).Changes(version(c.a), schema.Options{}))
		if len(got) != 1 || got[0].Path != c.path || !strings.Contains(got[0].Message, c.message) {
			t.Errorf("%s: %+v", c.text, got)
		}
	}
}

func TestReservedNamesAndOtherFormatsAreBreaking(t *testing.T) {
	schemas := []schema.Schema{
		parse(t, schema.Avro, expand(schema.Avro, `<{"name":"cost","type":"int"}>`)),
		parse(t, schema.Protobuf, expand(schema.Protobuf, `<int32 cost = 1;>`)),
		parse(t, schema.JSON, `{"properties":{"cost":{}}}`),
	}
	o := schema.Options{
		OldMetadata: map[string]string{schema.ReservedProperty: "tax, fee"},
		Metadata:    map[string]string{schema.ReservedProperty: "fee,cost"},
	}
	for i, s := range schemas {
		want := []string{"RESERVED_PROPERTY_CONFLICTS_WITH_PROPERTY cost", "RESERVED_PROPERTY_REMOVED tax"}
		if got := summary(schema.Breaking(s.Changes(s, o))); !slices.Equal(got, want) {
			t.Errorf("%s: %v", s.Type(), got)
		}
		if got := schema.Breaking(s.Changes(schemas[(i+1)%3], schema.Options{})); len(got) != 1 || got[0].Rule != schema.RuleTypeChanged {
			t.Errorf("%s: %v", s.Type(), got)
		}
	}
}

func TestChangesInAReferencedSchemaCount(t *testing.T) {
	for format, c := range map[schema.Type]struct{ text, name, imported, a, b string }{
		schema.Avro:     {`["null","R"]`, "R", `<{"name":"a","type":"?"}>`, "long", "int"},
		schema.Protobuf: {`import "m.proto"; message N { M m = 1; }`, "m.proto", `<? a = 1;>`, "int64", "string"},
		schema.JSON: {`{"$id":"http://shop.invalid/n.json","items":{"$ref":"m.json#/$defs/a"}}`, "m.json",
			`{"$defs":{"a":{"type":"?"}}}`, "null", "array"},
	} {
		version := func(typ string) schema.Schema {
			imported := expand(format, strings.Replace(c.imported, "?", typ, 1))
			return parse(t, format, expand(format, c.text), schema.Import{Name: c.name, Text: imported})
		}
		if !compatible(version(c.a), version(c.a), schema.Options{}) || compatible(version(c.a), version(c.b), schema.Options{}) {
			t.Errorf("%s: the verdict ignores the reference", format)
		}
	}
}
