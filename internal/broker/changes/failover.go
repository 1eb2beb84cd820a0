package changes

import (
	"encoding/json"
	"fmt"

	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// ofFailover returns the changes of a step of a failover. Those travel in the tags of AlterPartitionReassignments.
func ofFailover(tags *wire.Tags, emit func(Change)) (isQuery bool) {
	var q mirroring.Query
	text, asked := tags.Field(tagged.Standby)
	if !asked || json.Unmarshal(text, &q) != nil {
		return asked
	}

	for _, t := range q.Truncate {
		if t.Inspection != nil {
			emit(change("topic", t.Topic, fmt.Sprintf("truncate partition %d at offset %d", t.Partition, t.End)).whole())
		}
	}
	if q.Incarnation != "" {
		emit(change("cluster", "*", "begin an incarnation").whole())
	}
	return true
}
