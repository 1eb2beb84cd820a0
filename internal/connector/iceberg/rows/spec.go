package rows

import (
	"fmt"
	"strconv"
	"strings"

	ice "github.com/apache/iceberg-go"
)

// term is one item of a partitioning.
type term struct {
	source    string
	transform ice.Transform
	suffix    string // of the partition field's name, as Java's library chooses it
}

// CheckSpec checks the syntax of a partitioning; see [ParseSpec].
func CheckSpec(text string) error {
	_, err := parseTerms(text)
	return err
}

// ParseSpec returns the first partition spec of a table, from a text such as "day(ts),bucket(id, 16),region".
func ParseSpec(text string, schema *ice.Schema) (ice.PartitionSpec, error) {
	terms, err := parseTerms(text)
	if err != nil {
		return ice.PartitionSpec{}, err
	}
	l, err := newLayout(schema, nil)
	if err != nil {
		return ice.PartitionSpec{}, err
	}

	var options []ice.PartitionOption
	for i, t := range terms {
		source := l.partitionSource(t.source)
		if source == nil {
			return ice.PartitionSpec{}, fieldError(t.source, "the table cannot be partitioned by it, because the record "+
				"has no such field with a simple type outside lists and maps; choose another, or give a field that is null "+
				"its type in %s", KeyTypes)
		}
		if !t.transform.CanTransform(source.icebergType()) {
			return ice.PartitionSpec{}, source.errorf("the partition transform %s does not take the type %s; choose "+
				"another, or give the column a type in %s", t.transform, source.icebergType(), KeyTypes)
		}

		// Only an identity may have the name of a column.
		name := source.path + t.suffix
		for t.suffix != "" && l.root.find(name) >= 0 {
			name += "_"
		}
		id := ice.PartitionDataIDStart + i
		options = append(options, ice.AddPartitionFieldBySourceID(source.field.ID, name, t.transform, schema, &id))
	}
	return ice.NewPartitionSpecOpts(options...)
}

func (l *layout) partitionSource(path string) *column {
	for _, leaf := range l.leaves {
		if leaf.depth == 0 && strings.EqualFold(leaf.path, path) {
			return leaf
		}
	}
	return nil
}

func parseTerms(text string) ([]term, error) {
	var terms []term
	seen := map[string]bool{}
	for _, item := range splitList(text) {
		t, ok := parseTerm(item)
		if !ok {
			return nil, fmt.Errorf("%q is not a way to partition; use COLUMN, year(COLUMN), month(COLUMN), day(COLUMN), "+
				"hour(COLUMN), bucket(COLUMN, N) or truncate(COLUMN, N)", item)
		}

		use := strings.ToLower(t.source) + "(" + t.suffix
		if _, isTime := t.transform.(ice.TimeTransform); isTime {
			use = strings.ToLower(t.source) + "(time"
		}
		if seen[use] {
			return nil, fmt.Errorf("%q partitions by the same column as an earlier item; remove one of them", item)
		}
		seen[use] = true
		terms = append(terms, t)
	}
	return terms, nil
}

func parseTerm(text string) (_ term, ok bool) {
	name, rest, isCall := strings.Cut(text, "(")
	if !isCall {
		return term{source: text, transform: ice.IdentityTransform{}}, text != "" && !strings.ContainsAny(text, "),")
	}

	rest, closed := strings.CutSuffix(rest, ")")
	arguments := splitList(rest)
	if !closed || len(arguments) == 0 || arguments[0] == "" || strings.ContainsAny(rest, "()") {
		return term{}, false
	}
	t := term{source: arguments[0]}

	switch name = strings.TrimSuffix(strings.ToLower(strings.TrimSpace(name)), "s"); name {
	case "year", "month", "day", "hour":
		t.transform, _ = ice.ParseTransform(name)
		t.suffix = "_" + name
		return t, len(arguments) == 1
	case "bucket":
		n, err := strconv.ParseInt(arguments[len(arguments)-1], 10, 32)
		t.transform, t.suffix = ice.BucketTransform{NumBuckets: int(n)}, "_bucket"
		return t, len(arguments) == 2 && err == nil && n > 0
	case "truncate":
		n, err := strconv.ParseInt(arguments[len(arguments)-1], 10, 32)
		t.transform, t.suffix = ice.TruncateTransform{Width: int(n)}, "_trunc"
		return t, len(arguments) == 2 && err == nil && n > 0
	}
	return term{}, false
}
