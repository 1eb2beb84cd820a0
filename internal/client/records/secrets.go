package records

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/protocol/confidential"
)

// RefuseSecrets returns a failure if a record can hold the passwords of connectors. A reader stops there, because a record
// with hidden parts would silently spoil an export or a copy.
func RefuseSecrets(r *kgo.Record) error {
	if !confidential.Holds(r.Key, r.Value) {
		return nil
	}

	return &failure.Error{
		Code: failure.CodeRefused,
		What: fmt.Sprintf("stopped at offset %d in partition %d of topic %s", r.Offset, r.Partition, r.Topic),
		Why:  confidential.Reason,
		Try:  "the console's page of a connector hides them; to read the records anyway, add --show-secrets on the command line",
	}
}
