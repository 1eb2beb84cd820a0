package grow

import (
	"time"

	"github.com/klamm/klamm/internal/broker/group"
)

// Query is what a survey asks of one broker.
type Query struct {
	Topic []byte `json:"topic"` // its id
	// Sequence identifies the growth. A broker that knows another one does not answer.
	Sequence int64 `json:"sequence"`
	// Shards are the partitions of the offsets topic whose groups it must report.
	Shards []int32 `json:"shards,omitempty"`
}

// Report is a broker's answer. It gives times as how long ago they were, because the brokers' clocks may differ.
type Report struct {
	// Error says why the broker cannot answer, or is empty.
	Error string `json:"error,omitempty"`

	// Watched is for how long the broker has known of the growth.
	Watched time.Duration `json:"watched"`
	// Unsteady says that the broker has just started, or that an old partition has just got another leader.
	Unsteady bool `json:"unsteady,omitempty"`

	// Writers are the connections that are awaited, unless another broker knows more about their clients.
	Writers []Writer `json:"writers,omitempty"`
	// Sightings are the clients that have got metadata with the new partitions.
	Sightings []Sighting `json:"sightings,omitempty"`
	// Switched are the idempotent producers that have written to a new partition, by producer id.
	Switched map[int64]Switch `json:"switched,omitempty"`

	// Ends are the ends of the old partitions that the broker leads. They were read after the writers.
	Ends map[int32]End `json:"ends,omitempty"`
	// Readers are the groups in the query's shards that read the topic.
	Readers []group.Reader `json:"readers,omitempty"`
}

// Client is all that the connections of one client have in common. Several clients may share it.
type Client struct {
	Principal string `json:"principal"`
	Host      string `json:"host"`
	ID        string `json:"id"`
}

// Sighting says when a client first got metadata with the new partitions.
type Sighting struct {
	Client Client        `json:"client"`
	Ago    time.Duration `json:"ago"`
}

// Switch says when a producer first and last wrote to a new partition.
type Switch struct {
	First time.Duration `json:"first"`
	Last  time.Duration `json:"last"`
}

// never is the age of something that has not happened.
const never time.Duration = -1

// Writer is a connection that has written to the topic.
type Writer struct {
	Client  Client `json:"client"`
	Address string `json:"address"`
	// ProducerID is that of its last batch, or -1.
	ProducerID int64 `json:"producer_id"`
	// Old says that it wrote before the growth, and Idle that it has not written to an old partition since.
	Old  bool `json:"old,omitempty"`
	Idle bool `json:"idle,omitempty"`
	// Informed is when this connection first got metadata with the new partitions, or wrote to one. It may be never.
	Informed time.Duration `json:"informed"`
	// Closed is when it was found closed, or never.
	Closed time.Duration `json:"closed"`
	// Batches has its last batch in each old partition, if that is recent.
	Batches []Batch `json:"batches,omitempty"`
}

// Batch says when a batch was begun, going by its first timestamp, and when it arrived.
type Batch struct {
	Begun   time.Duration `json:"begun"`
	Arrived time.Duration `json:"arrived"`
}

// End is the end of a leader's log.
type End struct {
	Offset      int64 `json:"offset"`
	LeaderEpoch int32 `json:"leader_epoch"`
}
