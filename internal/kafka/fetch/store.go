package fetch

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Timestamps with a special meaning in ListOffsets.
const (
	earliestLocal = -4 // the first offset on the broker's disk (KIP-405)
	latestTiered  = -5 // the last offset in the store (KIP-1005)
)

// StoreError says that the next records are only in the store of tiered storage, and that the broker cannot read them
// there. It is retriable.
type StoreError struct {
	// Offset is the reader's next offset, and LocalStart the first one on the broker's disk.
	Offset, LocalStart int64
	// Since is when the reader first got the error.
	Since time.Time
	// Silent says that the broker reports no error, and sends no records either.
	Silent bool
}

// Error names the offsets and the time.
func (e *StoreError) Error() string {
	return fmt.Sprintf("offsets %d to %d are in the store of tiered storage, which has not answered since %s; "+
		"klamm cluster health says why", e.Offset, e.LocalStart-1, e.Since.UTC().Format(time.RFC3339))
}

// Unwrap returns the broker's error.
func (e *StoreError) Unwrap() error { return kerr.KafkaStorageError }

// storageError tells a failure of the store from a failure of the disk, because the protocol has one code for both.
func (p *position) storageError(ctx context.Context, broker kmsg.Requestor) error {
	if p.outage != nil {
		return p.outage
	}

	start, err := p.listOffset(ctx, broker, earliestLocal)
	if err != nil || start <= p.next {
		return kerr.KafkaStorageError
	}
	return &StoreError{Offset: p.next, LocalStart: start, Since: time.Now()}
}

// OnlyInStore reports whether the leader needs the store of tiered storage for the probe's offset. It reports false if
// the leader does not say.
func (p Probe) OnlyInStore(ctx context.Context, leader kmsg.Requestor) bool {
	at := newPosition(p.Topic, p.Partition, p.Offset)
	start, err := at.listOffset(ctx, leader, earliestLocal)
	return err == nil && p.Offset < start
}

// mayBeLoading reports whether the store has the next offset, or the broker cannot say that now. Then an empty
// response does not prove that there are no records: the broker may still be loading them.
func (p *position) mayBeLoading(ctx context.Context, broker kmsg.Requestor) bool {
	last, err := p.listOffset(ctx, broker, latestTiered)
	return kerr.IsRetriable(err) || err == nil && p.next <= last
}
