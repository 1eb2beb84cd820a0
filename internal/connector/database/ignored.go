package database

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/klamm/klamm/connect"
)

// ignoredParameter is a parameter that has an effect in Java's driver, and none here.
type ignoredParameter struct {
	parameter
	rule
	warned bool
}

// effect says whether a parameter would give a column other values in Java.
type effect int

const (
	keeps effect = iota
	mayChange
	changes
)

// columnEffect returns a parameter's effect on a column. The arguments are those of [DB.CheckParameters].
type columnEffect func(c Column, written *connect.Schema) effect

// timeTypes matches the types of dates and times.
const timeTypes = `(date|time).*`

// IgnoresParameters reports whether CheckParameters has anything to check.
func (db *DB) IgnoresParameters() bool { return len(db.ignored) > 0 }

// CheckParameters refuses a parameter that cannot take effect, and would change the values of a column in Java. If that
// is uncertain, it warns. written is the schema of the values that a sink writes, and nil in a source.
func (db *DB) CheckParameters(c Column, written *connect.Schema) error {
	for _, p := range db.ignored {
		if p.effect == nil {
			continue
		}

		switch p.effect(c, written) {
		case changes:
			return p.refusal(fmt.Sprintf("cannot take effect, and column %s would differ without it; %s", c.Name, p.remedy))
		case mayChange:
			db.warnOf(p, "has no effect, so column "+c.Name+" may differ from what Java's driver gives")
		}
	}
	return nil
}

// warnOfParameters warns of the ignored parameters that are not about columns.
func (db *DB) warnOfParameters() {
	for _, p := range db.ignored {
		if p.effect == nil {
			db.warnOf(p, "has no effect")
		}
	}
}

func (db *DB) warnOf(p *ignoredParameter, problem string) {
	if p.warned {
		return
	}

	p.warned = true
	db.env.Warn("a parameter of the connection "+problem+"; "+p.remedy,
		"event", "connect_parameter_ignored", "parameter", cmp.Or(p.inURL, p.key))
}

func (c Column) hasType(pattern string) bool {
	return matchesWhole(pattern, cmp.Or(c.Declared, c.Type))
}

// onTypes gives an effect to the columns whose type matches a pattern.
func onTypes(pattern string, e effect) columnEffect {
	return func(c Column, _ *connect.Schema) effect {
		if c.hasType(pattern) {
			return e
		}
		return keeps
	}
}

// onBooleans is the effect on MySQL's TINYINT(1). The result of a query does not show the width.
func onBooleans(c Column, _ *connect.Schema) effect {
	switch {
	case c.hasType(`tinyint\(1\).*`):
		return changes
	case c.Declared == "" && c.hasType(`.*tinyint`):
		return mayChange
	}
	return keeps
}

// onWrittenTimes is the effect on dates and times that go into columns whose type matches a pattern.
func onWrittenTimes(pattern string) columnEffect {
	const timeSchemas = `org\.apache\.kafka\.connect\.data\.` + timeTypes

	return func(c Column, written *connect.Schema) effect {
		switch {
		case !c.hasType(pattern):
			return keeps
		case matchesWhole(timeSchemas, written.Name):
			return changes
		case c.hasType(timeTypes) && strings.HasPrefix(written.Name, "io.debezium.time."):
			return mayChange
		}
		return keeps
	}
}
