package metadata

import (
	"fmt"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Admit encodes the records of a decision, and decodes them within the limits for records and their tagged fields.
// A committed record cannot be taken back, and stops every node that cannot read it. The controller applies and proposes
// the decoded records, so that its image is the same as on all other nodes. The error is POLICY_VIOLATION.
func (i *Image) Admit(recs []Record) ([]Record, error) {
	decoded := make([]Record, len(recs))
	for n, rec := range recs {
		var err error
		if decoded[n], err = parseLimited(AppendRecord(nil, rec)); err != nil {
			return nil, code.Errorf(code.PolicyViolation,
				"Nothing was changed, because other nodes could not read the change (%v). Use fewer or shorter values.", err)
		}
	}
	return decoded, nil
}

// parseLimited is ParseRecord with those limits.
func parseLimited(b []byte) (Record, error) {
	if len(b) > MaxRecordBytes {
		return nil, fmt.Errorf("a record has %d bytes, and may have %d", len(b), MaxRecordBytes)
	}
	return parseRecord(b, wire.NewDecoder)
}
