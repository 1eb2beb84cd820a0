package changes

import (
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/klamm/klamm/internal/process/audit"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// ofStore returns the changes of a query about the store. Those travel in the tags of AlterPartitionReassignments.
func ofStore(tags *wire.Tags, emit func(Change)) (isQuery bool) {
	if _, asked := tags.Field(tagged.Store); asked {
		return true
	}

	var q points.Query
	text, asked := tags.Field(tagged.Points)
	if !asked || json.Unmarshal(text, &q) != nil {
		return asked
	}

	if q.Create != nil && q.Create.Ticket == nil {
		emit(change("restore-point", "(new)", "create").whole())
	}
	for _, id := range q.Delete {
		emit(change("restore-point", fmt.Sprint(id), "delete").whole())
	}
	for _, id := range q.Release {
		emit(change("restore-point", fmt.Sprint(id), "release").whole())
	}

	switch r := q.Restore; {
	case r == nil || !r.Begin:
	case r.Topic == "":
		emit(change("cluster", "*", "restore").whole())
	case r.Replace:
		emit(change("topic", r.Topic, "replace from a restore point").whole())
	default:
		emit(change("topic", cmp.Or(r.As, r.Topic), "restore "+r.Topic).whole())
	}

	return true
}

// addStoreAnswer adds what the answer to such a query says beyond its error code.
func addStoreAnswer(e *audit.Entry, tags *wire.Tags) {
	var answer points.Answer
	if text, ok := tags.Field(tagged.Points); !ok || json.Unmarshal(text, &answer) != nil {
		return
	}

	switch plan := answer.Plan; {
	case answer.Creation != nil:
		e.Outcome = audit.Submitted
	case plan == nil:
	case !plan.Begun:
		e.Outcome, e.Error = audit.Failed, "the plan has an obstacle"
	default:
		e.Outcome = audit.Submitted
		if plan.Point != nil {
			e.Detail += fmt.Sprint(" from point ", plan.Point.ID)
		}
	}
}
