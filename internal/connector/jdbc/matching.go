package jdbc

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/klamm/klamm/connect"
)

const keyMatching = "klamm.key.matching"

// The values of keyMatching.
const (
	matchCollation = "collation"
	matchExact     = "exact"
	matchTable     = "table"
)

func matchingKey() connect.Key {
	return connect.Key{
		Name:    keyMatching,
		Default: matchExact,
		Values:  []string{matchExact, matchCollation, matchTable},
		Doc: "Which row a record changes: only the one with exactly its key; the one whose key is equal by its collation, " +
			"with a warning if it is spelled differently; or any that one of the table's unique keys finds.",
	}
}

// checksKeys reports whether the sink notices when a record meets the row of another key.
func (o *sinkOptions) checksKeys() bool { return o.matching != matchTable }

// followsCollation reports whether a record may change a row whose key is spelled differently, with a warning.
func (l *layout) followsCollation() bool { return l.options.matching == matchCollation && l.fit.loose }

// inAnySpelling returns copies of rows with one layout, whose statements leave it to the collation to compare keys.
func inAnySpelling(rows ...row) []row {
	l := *rows[0].layout
	l.anySpelling = true

	rows = slices.Clone(rows)
	for i := range rows {
		rows[i].layout = &l
	}
	return rows
}

// changeRow calls change, which returns how many rows it has found. If no row has exactly the record's key, it tries
// again by the collation. The exact key comes first, because a table without a unique key can have both spellings.
func (w *writer) changeRow(r row, change func(row) (int64, error)) (int64, error) {
	found, err := change(r)
	if err != nil || found > 0 || !r.followsCollation() {
		return found, err
	}

	found, err = change(inAnySpelling(r)[0])
	w.note(r.layout, similarRowChanged, min(found, 1))
	return found, err
}

// withOldSpellingsFirst moves changes behind the delete of another spelling of their key in another partition. A source
// that respells a key deletes the old one and writes the new one. Partitions have no order among them, and if the delete
// came last, the collation would let it remove the new row.
func withOldSpellingsFirst(rows []row) []row {
	lastDelete := map[string]int{}
	for i, r := range rows {
		if r.refusal == nil && r.operation == opDelete && r.followsCollation() {
			lastDelete[r.foldedIdentity()] = i
		}
	}
	if len(lastDelete) == 0 || !mayReorder(rows) {
		return rows
	}

	ordered := make([]row, 0, len(rows))
	behind := map[int][]row{} // by the index of the delete
	for i, r := range rows {
		last := 0
		if r.refusal == nil {
			last = lastDelete[r.foldedIdentity()]
		}

		// Once one change has moved, the later ones follow it, so that each partition keeps its order within a key.
		isUnordered := i < last && r.record.Origin.TopicPartition != rows[last].record.Origin.TopicPartition
		if isUnordered && (len(behind[last]) > 0 || r.identity() != rows[last].identity()) {
			behind[last] = append(behind[last], r)
			continue
		}

		ordered = append(ordered, r)
		ordered = append(ordered, behind[i]...)
	}
	return ordered
}

// foldedIdentity is the same for changes that may share a row under the usual collations, which ignore letter case,
// accents and trailing spaces. Only the database knows whether they do, so it only serves to keep them in order.
func (r row) foldedIdentity() string {
	if !r.followsCollation() {
		return r.identity()
	}

	key := slices.Clone(r.args[:r.keys])
	for i, arg := range key {
		if text, ok := arg.(string); ok && r.fields[i].Loose {
			key[i] = strings.Map(foldRune, norm.NFKD.String(strings.TrimRight(text, " ")))
		}
	}
	return fmt.Sprintf("%q %#v", r.table, key)
}

func foldRune(r rune) rune {
	if unicode.Is(unicode.Mn, r) {
		return -1
	}
	return unicode.ToLower(r)
}
