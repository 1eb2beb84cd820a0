package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// Offsets has an offset for each partition of some topics. It leaves out 0.
type Offsets map[string]map[int32]int64

// Set sets the offset of a partition, unless it is 0. The map may be nil.
func (o *Offsets) Set(topic string, partition int32, offset int64) {
	if offset <= 0 {
		return
	}

	if *o == nil {
		*o = Offsets{}
	}
	if (*o)[topic] == nil {
		(*o)[topic] = map[int32]int64{}
	}
	(*o)[topic][partition] = offset
}

// Skip is the last SKIP ERRORS of a materialized view.
type Skip struct {
	// Revision tells it from earlier ones. A state applies each only once, to the errors that it has by then.
	Revision int64 `json:"revision"`
	// Before is the view's cut at that time. A later build skips the failing records before it too.
	Before Offsets `json:"before,omitempty"`
}

// WithView returns a copy of a materialized view's plan with a changed layout. The copy shares the steps.
func (p *Plan) WithView(change func(*ViewLayout)) *Plan {
	changed := *p
	changed.View = new(*p.View)
	change(changed.View)

	return &changed
}

// Expires reports whether a materialized view forgets all rows of a topic when a bound in time passes them.
func (p *Plan) Expires(topic string) bool {
	var keeps func(s *Step) bool
	keeps = func(s *Step) bool {
		if read, ok := s.Op.(*Read); ok {
			return read.Source.Topic == topic
		}

		return (s.State == nil || !s.State.Expires) && slices.ContainsFunc(s.Inputs, keeps)
	}

	return !keeps(p.Root)
}

// ChangeTo says how the table of a materialized view differs from a later one for a reader that knows only its columns, as in
// "drops the column A". It returns "" if the later one has the same key, and only adds columns at the end.
func (s *Source) ChangeTo(later *Source) string {
	key, _ := s.Part(KeyRole)
	laterKey, _ := later.Part(KeyRole)
	keyChange := fmt.Sprintf("changes the key from (%s) to (%s)", namesOf(key), namesOf(laterKey))

	switch change := s.ColumnChangeTo(later); {
	case change != "" && namesOf(key) != namesOf(laterKey):
		return change + " and " + keyChange
	case change == "" && !slices.EqualFunc(key, laterKey, isSameField):
		return keyChange
	default:
		return change
	}
}

// ColumnChangeTo is ChangeTo for a reader that does not depend on the key.
func (s *Source) ColumnChangeTo(later *Source) string {
	laterColumns := later.ShownColumns()
	for i, column := range s.ShownColumns() {
		j := slices.IndexFunc(laterColumns, func(c Column) bool { return c.Name == column.Name })

		switch name := syntax.Spell(column.Name); {
		case j < 0:
			return "drops the column " + name
		case j != i:
			return "moves the column " + name
		case !isSameField(column.Field, laterColumns[j].Field):
			return fmt.Sprintf("changes the type of the column %s from %s to %s", name, column.Type, laterColumns[j].Type)
		}
	}

	return ""
}

func isSameField(a, b types.Field) bool { return a.Name == b.Name && a.Type.Equal(b.Type) }

func namesOf(fields []types.Field) string {
	var names []string
	for _, f := range fields {
		names = append(names, f.Name)
	}

	return syntax.Shorten(strings.Join(names, ", "))
}
