// Package incarnation tells a client whether its cluster comes from a restore point, or has taken over as a standby.
//
// A restored cluster has the topics of the lost one, with their ids, but lacks whatever came after the point. So all
// that a client has kept from another incarnation may be ahead of the cluster, and only the incarnation shows that.
// The same holds after a failover, which truncates topics. The old primary truncates its own later, which History shows.
package incarnation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/tagged"
)

var (
	// ErrRestoring says that a client has to wait.
	ErrRestoring = errors.New("the cluster is being restored; klamm cluster health shows the progress")
	// ErrChanged says that a client has to drop what it has read, and start again.
	ErrChanged = errors.New("the cluster was restored, or a failover has truncated topics")
)

// Info is points.History as a client reads it. It is zero for a cluster that was never restored or truncated, and for
// Apache Kafka.
type Info struct {
	// ID differs between any two restores.
	ID string `json:"id"`
	// Restoring says that the restored topics serve nobody yet.
	Restoring bool `json:"restoring"`
	// PointMs is when the restore point was begun, in ms since 1970.
	PointMs int64 `json:"point"`
	// LeaderEpoch is above the epochs of all restored batches, and at most that of any later one in their topics.
	LeaderEpoch int32 `json:"leader_epoch"`
	// Failover is zero unless the incarnation has begun with one. PointMs is then its time, and all batches from before it
	// count as restored.
	Failover Failover `json:"failover,omitzero"`
	// Truncation changes whenever a mirror truncates topics. In an old primary, the incarnation stays the same.
	Truncation string `json:"truncation,omitempty"`
}

// Failover is points.FailoverEpochs as a client reads it.
type Failover struct {
	Happened      bool  `json:"happened"`
	RestoredFrom  int32 `json:"restored_from,omitempty"`
	RestoredBelow int32 `json:"restored_below,omitempty"`
}

// Of returns the incarnation that a response names.
func Of(resp *kmsg.MetadataResponse) (info Info, err error) {
	resp.UnknownTags.Each(func(key uint32, value []byte) {
		if key == tagged.Incarnation {
			err = json.Unmarshal(value, &info)
		}
	})
	if err != nil {
		return Info{}, fmt.Errorf("the broker's description of the cluster's restore is unreadable: %w", err)
	}

	return info, nil
}

// Fetch asks a broker for the incarnation. It needs no rights.
func Fetch(ctx context.Context, cl kmsg.Requestor) (Info, error) {
	q := kmsg.NewPtrMetadataRequest()
	q.Topics = []kmsg.MetadataRequestTopic{} // not nil, which would ask for all

	resp, err := q.RequestWith(ctx, cl)
	if err != nil {
		return Info{}, err
	}

	return Of(resp)
}

// Replaces reports whether a client that knows the incarnation with an id has to start again. A cluster without one
// replaces nothing: it may be a new one that waits for its restore.
func (i Info) Replaces(id string) bool { return i.ID != "" && i.ID != id }

// History returns a text that changes whenever offsets may have come to mean other records. A client that keeps a copy of a topic
// between its runs has to drop it then.
func (i Info) History() string {
	if i.Truncation == "" {
		return i.ID
	}
	return i.ID + "+" + i.Truncation
}

// Rewrites is Replaces for a client that knows a History.
func (i Info) Rewrites(history string) bool { return i.History() != "" && i.History() != history }

// FirstEpoch takes the current leader epoch of a partition, and returns the epoch below which its batches come from the
// restore point. That is 0 if the topic was created later.
func (i Info) FirstEpoch(current int32) int32 {
	if current < i.LeaderEpoch {
		return 0
	}

	return i.LeaderEpoch
}

// InheritedBelow is FirstEpoch for the records that another cluster may still act on, such as its connectors and mirrors. Those
// are the ones from a restore point. A failover adds none, because the cluster has then taken over.
func (i Info) InheritedBelow(current int32) int32 {
	switch {
	case !i.Failover.Happened:
		return i.FirstEpoch(current)
	case current < i.Failover.RestoredFrom:
		return 0
	}

	return i.Failover.RestoredBelow
}
