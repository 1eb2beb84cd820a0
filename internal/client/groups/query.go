package groups

import (
	"strings"
	"unicode"
)

// QueryOf returns the id of the persistent SQL query that runs as a group, or "" for any other group. In an id that a user has
// chosen, characters other than ASCII letters and digits have become underscores.
func QueryOf(group string) string {
	if _, rest, _ := strings.Cut(group, "."); strings.HasPrefix(rest, "_klamm-sql-") {
		group = rest // the group of a team's view has its prefix
	}

	rest, isSQL := strings.CutPrefix(group, "_klamm-sql-")
	_, rest, isQuery := strings.Cut(rest, "query_")
	id, _, hasRevision := strings.Cut(rest, ".")
	if !isSQL || !isQuery || !hasRevision {
		return ""
	}

	return id
}

// OfQuery returns the group of a SQL query, or "" unless exactly one of some groups fits its id.
func OfQuery(all []Summary, id string) (group string) {
	plain := strings.Map(func(r rune) rune {
		if r > unicode.MaxASCII || !unicode.IsLetter(r) && !unicode.IsDigit(r) {
			return '_'
		}
		return r
	}, id)

	for _, g := range all {
		if g.Query == "" || !strings.EqualFold(g.Query, plain) {
			continue
		}
		if group != "" {
			return ""
		}
		group = g.Group
	}
	return group
}
