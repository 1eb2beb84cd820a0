// Package tiers asks brokers about tiered storage: the state of partitions and of the store, and what clusters have
// there. Package restore brings that back.
package tiers

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/security/auth"
)

const (
	// brokerTimeout keeps a broker that does not answer from delaying the others.
	brokerTimeout = 5 * time.Second
	// checkTimeout is longer than a broker waits for its store in a check.
	checkTimeout = 15 * time.Second
	// maxNamed is how many topics a query names, so that it fits into tagged.MaxPortableBytes. For more, it asks for all.
	maxNamed = 250
)

// Status is the tiered storage of a cluster. Its lists are never nil.
type Status struct {
	// Brokers are sorted by id.
	Brokers []Broker `json:"brokers"`
	// Topics are the tiered topics, sorted by name. One whose leaders do not answer may be missing.
	Topics []Topic `json:"topics"`
}

// Broker is what a broker says about its store.
type Broker struct {
	ID int32 `json:"broker"`
	// Store names its store. It is empty if the broker has none, or has not answered.
	Store string `json:"store"`
	// Ignored says why it has none although its configuration asks for one, with the remedy.
	Ignored string `json:"store_ignored,omitempty"`
	// Unknown says why the broker has not answered, and Err is that error.
	Unknown string `json:"unknown,omitempty"`
	Err     error  `json:"-"`

	// Differs says that it has found its store not to be the other brokers', so that it gets no tiered partitions.
	Differs bool `json:"store_differs,omitempty"`
	// Storeless counts its replicas of tiered topics if it has no store. They cannot lead.
	Storeless int `json:"storeless_replicas,omitempty"`
	unserved  []tiering.Unserved

	// Disks are its log directories that hold tiered replicas.
	Disks []tiering.DiskStatus `json:"disks"`
	// Checks say what is wrong with the credentials, the bucket or the rights.
	Checks []tiering.Failure `json:"check_failures,omitempty"`
	// Snapshots says why it cannot upload snapshots, and Cleanup why it cannot delete the objects of deleted topics.
	Snapshots *tiering.Failure `json:"snapshot_failure,omitempty"`
	Cleanup   *tiering.Failure `json:"cleanup_failure,omitempty"`
	// Marking says why it cannot renew its mark.
	Marking *tiering.Failure `json:"mark_failure,omitempty"`
	// Unseen are the brokers whose marks its store lacks. It is filled in only for the status of all topics.
	Unseen []int32 `json:"unseen_brokers,omitempty"`

	marker   string
	markers  []string
	problems []tiering.Problem
}

// LacksStore reports whether the broker has answered, and has no store.
func (b Broker) LacksStore() bool { return b.Store == "" && b.Err == nil }

// Options configure [Describe].
type Options struct {
	// Topics limits the status to these topics, unless it is empty.
	Topics []string
	// Check makes each broker write, read, list and delete an object first.
	Check bool
}

// Describe asks all brokers, which needs describe on the cluster. A cluster without tiered storage is no error, and
// neither is a broker that does not answer or refuses.
func Describe(ctx context.Context, cl *client.Client, o Options) (*Status, error) {
	cluster, err := cl.Admin.BrokerMetadata(ctx)
	if err != nil {
		return nil, failure.Wrap(err, "could not list the brokers")
	}

	q := tiering.ReportQuery{Check: o.Check}
	if len(o.Topics) <= maxNamed {
		q.Topics = o.Topics
	}
	ids := cluster.Brokers.NodeIDs()
	s := &Status{Brokers: make([]Broker, len(ids))}
	led := make([][]Partition, len(ids))
	var wg sync.WaitGroup
	for i, id := range ids {
		wg.Go(func() { s.Brokers[i], led[i] = askBroker(ctx, cl, id, q) })
	}
	wg.Wait()

	s.Topics = addUnserved(sumUp(slices.Concat(led...)), s.Brokers)
	s.addProblems()
	if len(o.Topics) == 0 {
		s.checkSharing(ctx, cl, o)
	}
	if len(o.Topics) > maxNamed {
		wanted := slices.Sorted(slices.Values(o.Topics))
		s.Topics = slices.DeleteFunc(s.Topics, func(t Topic) bool {
			_, ok := slices.BinarySearch(wanted, t.Name)
			return !ok
		})
	}
	return s, nil
}

// Enabled reports whether any broker has said that it has a store, or that a topic needs one.
func (s *Status) Enabled() bool {
	return len(s.Topics) > 0 || slices.ContainsFunc(s.Brokers, func(b Broker) bool { return b.Store != "" })
}

// Wanted reports whether tiered storage is enabled, or a broker's configuration asks for it in vain.
func (s *Status) Wanted() bool {
	return s.Enabled() || slices.ContainsFunc(s.Brokers, func(b Broker) bool { return b.Ignored != "" })
}

// Topic returns a topic, or nil if it is not tiered or no leader has answered. s may be nil.
func (s *Status) Topic(name string) *Topic {
	if s == nil {
		return nil
	}
	i, ok := findTopic(s.Topics, name)
	if !ok {
		return nil
	}
	return &s.Topics[i]
}

// Total sums up all topics.
func (s *Status) Total() (total Usage) {
	for _, t := range s.Topics {
		total.add(t.Usage)
	}
	return total
}

// FirstFull returns the disk that fills up first at the current rate, and its broker. ok is false if none fills up.
func (s *Status) FirstFull() (broker int32, disk tiering.DiskStatus, ok bool) {
	for _, b := range s.Brokers {
		for _, d := range b.Disks {
			if d.FullInMs >= 0 && (!ok || d.FullInMs < disk.FullInMs) {
				broker = b.ID
				disk = d
				ok = true
			}
		}
	}
	return broker, disk, ok
}

func askBroker(ctx context.Context, cl *client.Client, id int32, q tiering.ReportQuery) (Broker, []Partition) {
	b := Broker{ID: id, Disks: []tiering.DiskStatus{}}
	report, err := askReport(ctx, cl.Broker(int(id)), q)
	if err != nil {
		b.Unknown = err.Error()
		b.Err = err
		return b, nil
	}

	b.Store = report.Store
	b.Ignored = report.Ignored
	b.Differs = report.Differs
	b.Disks = append(b.Disks, report.Disks...)
	b.Checks = report.Checks
	b.Snapshots = report.Snapshots
	b.Cleanup = report.Cleanup
	b.Marking = report.Marking
	b.marker, b.markers = report.Marker, report.Markers
	b.problems = report.Problems

	b.unserved = report.Unserved
	for _, u := range report.Unserved {
		b.Storeless += u.Storeless
	}

	now := cl.Now()
	return b, client.Map(report.Partitions, func(p tiering.PartitionStatus) Partition {
		return newPartition(p, id, now)
	})
}

// askReport returns an empty report for a broker that has nothing to do with tiered storage.
func askReport(ctx context.Context, broker kmsg.Requestor, q tiering.ReportQuery) (*tiering.Report, error) {
	if err := client.Forbidden(ctx, auth.Describe, auth.Cluster, auth.ClusterName); err != nil {
		return nil, err
	}

	timeout := brokerTimeout
	if q.Check {
		timeout = checkTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	request := kmsg.NewPtrListPartitionReassignmentsRequest()
	request.TimeoutMillis = int32(timeout.Milliseconds())
	request.Topics = []kmsg.ListPartitionReassignmentsRequestTopic{} // not nil, which would ask for all
	if err := setQuery(&request.UnknownTags, q); err != nil {
		return nil, err
	}

	response, err := request.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}

	report := new(tiering.Report)
	_, err = readAnswer(&response.UnknownTags, report)
	return report, cmp.Or(failure.OfCode(response.ErrorCode, response.ErrorMessage), err)
}

func setQuery(tags *kmsg.Tags, q any) error {
	text, _ := json.Marshal(q) // it has only strings, numbers and booleans
	tags.Set(tagged.Store, text)
	return tagged.CheckQuery(text)
}

func readAnswer(tags *kmsg.Tags, answer any) (found bool, err error) {
	tags.Each(func(tag uint32, text []byte) {
		if tag == tagged.Store {
			found = true
			err = json.Unmarshal(text, answer)
		}
	})
	return found, err
}
