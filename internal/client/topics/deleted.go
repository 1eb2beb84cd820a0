package topics

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// Deleted is a deleted topic that can be restored.
type Deleted struct {
	Name       string `json:"name"`
	TopicID    string `json:"topic_id"`
	Partitions int    `json:"partitions"`
	Replicas   int    `json:"replicas"`
	Bytes      int64  `json:"bytes"` // on all brokers
	Deleted    string `json:"deleted_time"`
	By         string `json:"deleted_by"`
	Until      string `json:"until_time"`
	// RemoteBytes are in the store of tiered storage.
	RemoteBytes int64 `json:"remote_bytes,omitempty"`

	// At and UntilMS are in ms since 1970.
	At      int64    `json:"-"`
	UntilMS int64    `json:"-"`
	ID      [16]byte `json:"-"`
}

// ListDeleted returns the deleted topics that can be restored, the last deleted first. Apache Kafka has none.
func ListDeleted(ctx context.Context, cl *client.Client) ([]Deleted, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	brokers, err := cl.Admin.ListBrokers(ctx)
	if err != nil {
		return nil, failure.Wrap(err, "could not look up the brokers")
	}
	req := kmsg.NewPtrDescribeLogDirsRequest()
	req.Topics = []kmsg.DescribeLogDirsRequestTopic{} // no others
	req.UnknownTags.Set(tagged.DeletedTopics, nil)
	found := map[string]*Deleted{}
	var failed error
	for _, b := range brokers {
		resp, err := cl.AskBroker(ctx, b.NodeID, req)
		if err != nil {
			failed = err
			continue
		}
		for _, dir := range resp.(*kmsg.DescribeLogDirsResponse).Dirs {
			dir.UnknownTags.Each(func(tag uint32, value []byte) {
				if tag == tagged.DeletedTopics {
					addDeleted(found, value)
				}
			})
		}
	}
	if len(found) == 0 && failed != nil {
		return nil, failure.Wrap(failed, "could not ask the brokers for deleted topics")
	}
	rows := make([]Deleted, 0, len(found))
	for _, r := range found {
		rows = append(rows, *r)
	}
	slices.SortStableFunc(rows, func(x, y Deleted) int { return int(min(max(y.At-x.At, -1), 1)) })
	return rows, nil
}

// addDeleted adds what one log directory has.
func addDeleted(found map[string]*Deleted, text []byte) {
	var list []struct {
		Name, ID             string
		Partitions, Replicas int
		At, Until, Bytes     int64
		RemoteBytes          int64
		By                   string
	}
	if json.Unmarshal(text, &list) != nil {
		return
	}
	for _, d := range list {
		r := found[d.ID]
		if r == nil {
			r = &Deleted{
				Name: d.Name, TopicID: d.ID, Partitions: d.Partitions, Replicas: d.Replicas,
				Deleted: humanize.Time(d.At), By: d.By, Until: humanize.Time(d.Until), At: d.At, UntilMS: d.Until,
			}
			id, _ := base64.RawURLEncoding.DecodeString(d.ID)
			copy(r.ID[:], id)
			found[d.ID] = r
		}
		r.Bytes += d.Bytes
		r.RemoteBytes = max(r.RemoteBytes, d.RemoteBytes)
	}
}

// RestoreOptions configure Restore.
type RestoreOptions struct {
	// As is another name for the topic.
	As     string
	DryRun bool
}

// Restore restores a deleted topic, which is NAME or NAME/ID.
func Restore(ctx context.Context, cl *client.Client, from string, o RestoreOptions) (done Summary, err error) {
	name := cmp.Or(o.As, nameOf(from))
	req := Spec{}.Request(name) // without partitions, so that Apache Kafka refuses to create an empty topic
	req.TimeoutMillis, req.ValidateOnly = int32(min(cl.Timeout.Milliseconds(), 15_000)), o.DryRun
	req.Topics[0].UnknownTags.Set(tagged.RestoreFrom, []byte(from))
	resp, err := req.RequestWith(ctx, cl)
	if err != nil || len(resp.Topics) != 1 {
		return done, failure.Wrap(err, "could not restore topic %s", from)
	}
	r := resp.Topics[0]
	err = kerr.ErrorForCode(r.ErrorCode)
	switch {
	case err == nil:
		return Summary{Name: r.Topic, TopicID: IDText(r.TopicID), Partitions: int(r.NumPartitions),
			Replicas: int(r.ReplicationFactor)}, nil
	case errors.Is(err, kerr.TopicAlreadyExists):
		f := failure.Wrap(err, "there is a topic %s", name)
		f.Why, f.Try = "", fmt.Sprintf("klamm topic restore %s --as %s-restored", from, nameOf(from))
		return done, f
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return done, NotDeleted(from)
	case errors.Is(err, kerr.InvalidPartitions), errors.Is(err, kerr.InvalidReplicationFactor):
		f := failure.Wrap(err, "could not restore topic %s", from)
		f.Why = "this cluster does not keep deleted topics, because it runs Apache Kafka"
		return done, f
	}
	return done, failure.Refusal(err, client.Deref(r.ErrorMessage), "could not restore topic %s", from)
}

// NotDeleted returns the failure for a name that no deleted topic has.
func NotDeleted(name string) *failure.Error {
	return &failure.Error{Code: failure.CodeNotFound, What: fmt.Sprintf("no deleted topic %s can be restored", name),
		Try: "klamm topic list --deleted"}
}

// nameOf returns NAME of NAME/ID.
func nameOf(arg string) string {
	name, _, _ := strings.Cut(arg, "/")
	return name
}
