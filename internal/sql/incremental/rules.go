package incremental

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// functionsVersion must rise when a release changes the result or the error of an expression, because a view could no longer
// take its old rows back.
const functionsVersion = 1

// Rules returns a text that changes if this process would compute other results for a plan than another one has.
func Rules(p *plan.Plan) string {
	zones := map[string]bool{}
	p.Root.Walk(func(s *plan.Step) {
		if op, ok := s.Op.(*plan.Aggregate); ok && op.Window != nil {
			zones[op.Window.Zone] = true
		}

		for _, root := range s.Exprs() {
			root.Walk(func(e *check.Expr) {
				zones[e.Zone] = true
				if text, ok := e.Value.V.(string); ok && strings.Contains(text, "/") {
					zones[text] = true
				}
			})
		}
	})

	rules := fmt.Sprint("functions ", functionsVersion)
	for _, name := range slices.Sorted(maps.Keys(zones)) {
		if zone, err := types.FindZone(name); err == nil && !zone.IsUTC() {
			rules += fmt.Sprintf(", %s %08x", name, offsetsOf(zone))
		}
	}

	return rules
}

// offsetsOf returns a checksum of a zone's offset on each day from 1970 to 2100.
func offsetsOf(zone *types.Zone) uint32 {
	end := time.Date(2100, time.January, 1, 0, 0, 0, 0, time.UTC).UnixMicro()

	sum, before := crc32.NewIEEE(), 0
	for day := int64(0); day < end; day += types.DayMicros {
		if _, east := zone.At(types.MicroTimestamp(day)); east != before {
			fmt.Fprintln(sum, day, east)
			before = east
		}
	}

	return sum.Sum32()
}
