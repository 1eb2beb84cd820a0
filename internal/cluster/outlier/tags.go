package outlier

import (
	"encoding/json"
	"fmt"

	"github.com/klamm/klamm/internal/protocol/slowdisk"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Field is the value of tagged.SlowDisks in a heartbeat or its response.
type Field interface {
	slowdisk.Report | slowdisk.List
}

// Attach adds a value to the tagged fields of a message, which may be nil, and returns them. Call it last, because fields are
// ordered by their ids.
func Attach[T Field](tags *wire.Tags, value T) *wire.Tags {
	data, err := json.Marshal(value)
	if err != nil {
		panic(fmt.Sprintf("outlier: %T has no JSON: %v", value, err))
	}

	if tags == nil {
		tags = new(wire.Tags)
	}
	tags.Fields = append(tags.Fields, wire.Tag{ID: tagged.SlowDisks, Data: data})
	return tags
}

// Read returns the value in the tagged fields of a message. It is empty if it is missing or malformed, which sets no disk aside.
func Read[T Field](tags *wire.Tags) (empty T) {
	data, ok := tags.Field(tagged.SlowDisks)
	if !ok {
		return empty
	}

	var value T
	if json.Unmarshal(data, &value) != nil {
		return empty
	}
	return value
}
