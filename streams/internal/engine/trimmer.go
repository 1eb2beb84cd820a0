package engine

import (
	"context"
	"reflect"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kadm"
)

// recordDeleter is the part of kadm.Client that a trimmer needs.
type recordDeleter interface {
	DeleteRecords(context.Context, kadm.Offsets) (kadm.DeleteRecordsResponses, error)
}

// trimmer deletes the processed records of repartition topics. It is safe for concurrent use.
type trimmer struct {
	done atomic.Value // the kadm.Offsets of the last success
}

// trim does not repeat a request that has succeeded, because an idle application would fill the brokers' audit log.
func (t *trimmer) trim(ctx context.Context, admin recordDeleter, processed kadm.Offsets) {
	if len(processed) == 0 || reflect.DeepEqual(t.done.Load(), processed) {
		return
	}

	if results, err := admin.DeleteRecords(ctx, processed); err == nil && results.Error() == nil {
		t.done.Store(processed)
	}
}
