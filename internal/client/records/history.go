package records

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/failure"
)

// checkHistory fails if a partition has lost records that were read, unless skipping is allowed. It comes before a poll's
// records are passed on, because the consumer puts this error behind the records that have replaced them.
func (r *reader) checkHistory(fetches kgo.Fetches) error {
	if r.o.Skips != nil && r.o.Skips.Allowed {
		return nil
	}

	for _, failed := range fetches.Errors() {
		loss, ok := errors.AsType[*kgo.ErrDataLoss](failed.Err)
		if !ok || r.open[kadm.Partition{Topic: loss.Topic, Partition: loss.Partition}] == nil {
			continue
		}

		return &failure.Error{
			Code: failure.CodeInput,
			What: fmt.Sprintf("could not read partition %d of %s from offset %d", loss.Partition, loss.Topic, loss.ConsumedTo),
			Why:  fmt.Sprintf("a restore or an unclean election has replaced its records from offset %d on", loss.ResetTo),
			Try:  fmt.Sprintf("klamm consume %s -p %d -o %d", loss.Topic, loss.Partition, loss.ResetTo),
		}
	}
	return nil
}
