package engine

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// planWithRareTypes plans a query. A column that was NULL in the whole sample is text for want of a type, so that sum(n) or
// n > 9 does not fit it. If the query fails for a type, such columns get the types of their first values, and it tries again.
func (x *resolver) planWithRareTypes(s *syntax.Select) (*plan.Plan, error) {
	warnings := slices.Clone(x.planner.Warnings)
	p, err := x.planner.Query(s)
	if code := sqlstate.Of(err); err == nil || code != sqlstate.UndefinedFunction && code != sqlstate.DatatypeMismatch {
		return p, err
	}

	hasChanged := false
	for topic, source := range x.inferred {
		for name := range strings.SplitSeq(string(source.Value.Untyped), "\n") {
			if name == "" || !strings.Contains(strings.ToUpper(x.sql), name) {
				continue
			}

			wider, readErr := x.withTypeOf(x.inferred[topic], name)
			if readErr != nil {
				return nil, readErr
			}
			if wider != nil {
				x.inferred[topic] = wider
				hasChanged = true
			}
		}
	}
	if !hasChanged {
		return nil, err
	}

	x.planner.Warnings = warnings
	return x.planner.Query(s)
}

// withTypeOf returns a source in which a member of JSON has the type of its first value that is not null, or nil if that changes
// nothing. It reads the topic up to that value, which is no more than the query would read.
func (x *resolver) withTypeOf(source *plan.Source, member string) (wider *plan.Source, err error) {
	whole, err := x.Cluster.Spans(x.ctx, source.Topic, exec.Everything())
	if err != nil {
		return nil, err
	}

	hasValue, err := regexp.Compile(`(?i)"` + regexp.QuoteMeta(member) + `"\s*:\s*[^\sn]`)
	if err != nil {
		return nil, err
	}

	err = x.Cluster.Read(x.ctx, whole, func(r *kgo.Record) error {
		if !hasValue.Match(r.Value) {
			return nil
		}

		found, err := typeOfValue(x.ctx, x.Cluster, r)
		if err != nil {
			return err
		}

		wider = widenSource(source, found)
		return exec.ErrLimit
	})
	if err != nil && !errors.Is(err, exec.ErrLimit) {
		return nil, err
	}
	return wider, nil
}
