package incremental

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// baseRules is how the rules of every view begin. Its number must only rise with a change that concerns all views, such as
// another encoding of their results. Any other change has an entry in function.CurrentVersions.
const baseRules = "functions 1"

// Rules returns a text that changes if this process would compute other results for a plan than another one has.
func Rules(p *plan.Plan) string { return RulesWith(p, function.CurrentVersions()) }

// RulesWith is Rules for a process with some versions. It leaves out version 1, so that the text stays the same until
// an operation of the plan changes.
func RulesWith(p *plan.Plan, versions function.Versions) string {
	rules := baseRules
	for _, name := range zonesOf(p) {
		if zone, err := types.FindZone(name); err == nil && !zone.IsUTC() {
			rules += fmt.Sprintf(", %s %08x", name, offsetsOf(zone))
		}
	}

	for _, operation := range Operations(p) {
		if version := versions.Of(operation); version > 1 {
			rules += fmt.Sprintf(", %s version %d", operation, version)
		}
	}

	return rules
}

// Operations returns the sorted functions, operators and casts of a plan, as function.Versions names them.
func Operations(p *plan.Plan) []string {
	operations := map[string]bool{}
	add := func(e *check.Expr) {
		switch e.Op {
		case check.OpColumn, check.OpConstant:
		case check.OpCall, check.OpAggregate, check.OpExplode:
			operations[e.Name] = true
		case check.OpCast:
			operations["CAST AS "+string(e.Type.Kind)] = true
		default:
			operations[string(e.Op)] = true
		}
	}

	p.Root.Walk(func(s *plan.Step) {
		for _, root := range s.Exprs() {
			root.Walk(add)
		}

		if over, ok := s.Op.(*plan.Over); ok {
			for _, call := range over.Calls {
				operations[string(call.Function)] = true
			}
		}
	})

	delete(operations, "") // the Function of an aggregate with OVER
	return slices.Sorted(maps.Keys(operations))
}

// zonesOf returns the sorted names in a plan that may be time zones.
func zonesOf(p *plan.Plan) []string {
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

	return slices.Sorted(maps.Keys(zones))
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
