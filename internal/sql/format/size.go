package format

import (
	"fmt"

	"github.com/klamm/klamm/internal/sql/types"
)

// maxDecodedFields limits the fields in the structs of one record. A missing field takes memory too, so a small record can have
// very many.
const maxDecodedFields = 2_000_000

var errTooManyFields = fmt.Errorf("its structs have more than %d fields together; declare only the fields that you need",
	maxDecodedFields)

// Expansion bounds the memory that decoding a record takes.
type Expansion struct {
	perByte      int
	widestStruct int // fields, of those inside a collection
}

// ExpansionOf returns the Expansion for some columns in a format.
func ExpansionOf(f Format, columns []types.Field) Expansion {
	const (
		textCost    = 3  // a copy, and a buffer for escapes
		elementCost = 48 // one byte can be an element of an array that grows
	)

	e := Expansion{perByte: textCost}
	if f.UsesRegistry() && f != JSONSchema || f.IsProtobuf() || f == Debezium { // these decode unused fields too
		e.perByte = elementCost
	}

	types.StructOf(columns...).Contains(func(t types.Type) bool {
		if t.Elem != nil {
			e.perByte = elementCost
			e.widestStruct = max(e.widestStruct, fieldsOf(*t.Elem))
		}
		return false
	})

	return e
}

func fieldsOf(t types.Type) (fields int) {
	t.Contains(func(t types.Type) bool {
		fields += len(t.Fields)
		return false
	})

	return fields
}

// Bytes returns the bound for a record of some length.
func (e Expansion) Bytes(length int) int {
	return e.perByte*length + types.Size(nil)*min(e.widestStruct*length, maxDecodedFields)
}
