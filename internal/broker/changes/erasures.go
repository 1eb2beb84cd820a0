package changes

import (
	"encoding/json"
	"fmt"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// ofErasure describes the query about erasures in a request's tags, and reports whether there is one. It names no key.
func (c Cluster) ofErasure(tags *wire.Tags, emit func(Change)) (isQuery bool) {
	var q erasing.Query
	text, asked := tags.Field(tagged.Erasures)
	if !asked || json.Unmarshal(text, &q) != nil || q.Erase == nil {
		return asked
	}

	r := q.Erase
	detail := fmt.Sprintf("erase %d of its records, as request %.64s", erasure.Count(r.Parts), r.Name)
	emit(change("topic", c.topicName("", wire.UUID(r.TopicID)), detail).whole())
	return true
}

// erasureFailure returns the error in the answer to such a query, or code.None.
func erasureFailure(response wire.Message) code.Error {
	a, ok := response.(*wire.DeleteRecordsResponse)
	if !ok {
		return code.None
	}

	var answer erasing.Answer
	if text, ok := a.Tags.Field(tagged.Erasures); ok {
		_ = json.Unmarshal(text, &answer) // this broker has encoded it
	}
	return code.Error(answer.ErrorCode)
}
