//go:build synctests

package sim

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/disk"
)

// mutant changes how all nodes handle the requests of one API.
type mutant struct {
	key int16
	// request may change a request. If it returns a response, the node sends that and does nothing.
	request func(q wire.Message) wire.Message
	// response may change a response. It is nil for responses that are not in one piece.
	response func(a wire.Message)
}

// Over implements node.Interceptor.
func (m *mutant) Over(table rpc.Table, _ func(wire.UUID) string, _ *slog.Logger) rpc.Table {
	return mutated{table, m}
}

type mutated struct {
	rpc.Table
	by *mutant
}

// Lookup implements rpc.Table.
func (t mutated) Lookup(listener string, key int16) *rpc.API {
	a := t.Table.Lookup(listener, key)
	if a == nil || key != t.by.key {
		return a
	}
	changed, handle := *a, a.Handle
	if a.Run != nil {
		changed.Run = nil
		handle = func(ctx context.Context, c *rpc.Call, r *rpc.Reply) { a.Run(ctx, []rpc.Call{*c}, []*rpc.Reply{r}) }
	}
	changed.Handle = func(ctx context.Context, c *rpc.Call, r *rpc.Reply) {
		other := *c
		if t.by.request != nil {
			q := wire.NewRequest(key)
			d := wire.NewDecoder(c.Body)
			q.Decode(&d, c.Header.Version)
			if answer := t.by.request(q); answer != nil {
				r.Buf = answer.Append(r.Buf, c.Header.Version)
				return
			}
			other.Body = q.Append(nil, c.Header.Version)
		}
		before := len(r.Buf)
		handle(ctx, &other, r)
		switch parked := r.Parked(); {
		case t.by.response == nil:
		case parked != nil:
			r.Park(later{parked, t.by, c.Header.Version})
		default:
			t.by.change(r, before, c.Header.Version)
		}
	}
	return &changed
}

// change changes the response that begins at a place in a reply.
func (m *mutant) change(r *rpc.Reply, at int, version int16) {
	answer := wire.NewResponse(m.key)
	d := wire.NewDecoder(slices.Clone(r.Buf[at:]))
	answer.Decode(&d, version)
	m.response(answer)
	r.Buf = answer.Append(r.Buf[:at], version)
}

// later changes a response that is not complete yet.
type later struct {
	rpc.Parked
	by      *mutant
	version int16
}

// Finish implements rpc.Parked.
func (l later) Finish(r *rpc.Reply, now time.Time) bool {
	at := len(r.Buf)
	done := l.Parked.Finish(r, now)
	if done {
		l.by.change(r, at, l.version)
	}
	return done
}

// The keys of the APIs that mutants change.
const (
	produceKey           = 0
	fetchKey             = 1
	listOffsetsKey       = 2
	epochEndKey          = 23
	commitKey            = 8
	addPartitionsKey     = 24
	endTxnKey            = 26
	writeMarkersKey      = 27
	consumerHeartbeatKey = 68
	shareAcknowledgeKey  = 79
	writeSharesKey       = 85
	streamsHeartbeatKey  = 88

	deleteACLsKey  = 31
	expireTokenKey = 40
	alterQuotasKey = 49
	alterSCRAMKey  = 51
)

// markers returns a mutant whose markers tell the partitions of a topic that all transactions have the same outcome.
func markers(topic string, commit bool) *mutant {
	return &mutant{key: writeMarkersKey, request: func(m wire.Message) wire.Message {
		q := m.(*wire.WriteTxnMarkersRequest)
		for i := range q.Markers {
			other := q.Markers[i]
			other.Topics, other.TransactionResult = nil, commit
			q.Markers[i].Topics = slices.DeleteFunc(q.Markers[i].Topics, func(t wire.WriteTxnMarkersRequestWritableTxnMarkerTopic) bool {
				if t.Name != topic {
					return false
				}
				other.Topics = append(other.Topics, t)
				return true
			})
			q.Markers = append(q.Markers, other)
		}
		return nil
	}}
}

// TestTheSimulatorCatchesMutantsOfTransactions has nodes that break a promise of transactions, and expects that the history tells.
// Markers that a node writes itself are right, so that only some transactions are wrong.
func TestTheSimulatorCatchesMutantsOfTransactions(t *testing.T) {
	for name, c := range map[string]struct {
		mutant    *mutant
		anomalies []string
	}{
		"the last stable offset is ignored": {&mutant{key: fetchKey, request: func(m wire.Message) wire.Message {
			m.(*wire.FetchRequest).IsolationLevel = 0
			return nil
		}}, []string{"G1a", "read-before-commit"}},
		"a marker is lost": {&mutant{key: writeMarkersKey, request: func(m wire.Message) wire.Message {
			a := &wire.WriteTxnMarkersResponse{}
			for _, k := range m.(*wire.WriteTxnMarkersRequest).Markers {
				r := wire.WriteTxnMarkersResponseWritableTxnMarkerResult{ProducerId: k.ProducerId}
				for _, t := range k.Topics {
					of := wire.WriteTxnMarkersResponseWritableTxnMarkerTopicResult{Name: t.Name}
					for _, p := range t.PartitionIndexes {
						of.Partitions = append(of.Partitions, wire.WriteTxnMarkersResponseWritableTxnMarkerPartitionResult{PartitionIndex: p})
					}
					r.Topics = append(r.Topics, of)
				}
				a.Markers = append(a.Markers, r)
			}
			return a
		}}, []string{"open-transaction", "lost-write", "unseen", "G1a", "torn-transaction"}},
		"aborted records are committed":                {markers(paid, true), []string{"G1a"}},
		"a transaction is committed in parts":          {markers(paid, false), []string{"lost-write", "unseen", "torn-transaction"}},
		"offsets count although they are aborted":      {markers("__consumer_offsets", true), []string{"not-copied"}},
		"offsets are lost although they are committed": {markers("__consumer_offsets", false), []string{"copied-twice"}},
		"a producer that is fenced hears that it has committed": {&mutant{key: endTxnKey, response: func(m wire.Message) {
			if a := m.(*wire.EndTxnResponse); slices.Contains([]code.Error{code.ProducerFenced, code.InvalidProducerEpoch}, code.Error(a.ErrorCode)) {
				a.ErrorCode = 0
			}
		}}, []string{"lost-write", "unseen"}},
		"partitions are not added to the transaction": {&mutant{key: addPartitionsKey, request: func(m wire.Message) wire.Message {
			q := m.(*wire.AddPartitionsToTxnRequest)
			if len(q.Transactions) == 0 || rand.IntN(4) > 0 {
				return nil
			}
			a := &wire.AddPartitionsToTxnResponse{}
			for _, t := range q.Transactions {
				r := wire.AddPartitionsToTxnResponseAddPartitionsToTxnResult{TransactionalId: t.TransactionalId}
				for _, topic := range t.Topics {
					of := wire.AddPartitionsToTxnResponseAddPartitionsToTxnTopicResult{Name: topic.Name}
					for _, p := range topic.Partitions {
						of.ResultsByPartition = append(of.ResultsByPartition, wire.AddPartitionsToTxnResponseAddPartitionsToTxnPartitionResult{PartitionIndex: p})
					}
					r.TopicResults = append(r.TopicResults, of)
				}
				a.ResultsByTransaction = append(a.ResultsByTransaction, r)
			}
			return a
		}}, []string{"open-transaction", "lost-write", "unseen", "torn-transaction"}},
	} {
		t.Run(name, func(t *testing.T) {
			catch(t, c.anomalies, func(seed uint64) []string {
				r := newRun(seed, true)
				r.faults, r.careful, r.transactions, r.sharers, r.c.Between = []fault{kill}, true, true, 0, c.mutant
				return r.run(20 * time.Second)
			})
		})
	}
}

// TestTheSimulatorCatchesMutantsOfShareGroups does the same for share groups. What a node tells itself is right.
func TestTheSimulatorCatchesMutantsOfShareGroups(t *testing.T) {
	for name, c := range map[string]struct {
		mutant    *mutant
		anomalies []string
	}{
		"the state is not stored": {&mutant{key: writeSharesKey, request: func(m wire.Message) wire.Message {
			a := &wire.WriteShareGroupStateResponse{}
			for _, t := range m.(*wire.WriteShareGroupStateRequest).Topics {
				r := wire.WriteShareGroupStateResponseWriteStateResult{TopicId: t.TopicId}
				for _, p := range t.Partitions {
					r.Partitions = append(r.Partitions, wire.WriteShareGroupStateResponsePartitionResult{Partition: p.Partition})
				}
				a.Results = append(a.Results, r)
			}
			return a
		}}, []string{"accepted-twice"}},
		"a released record is not delivered again": {&mutant{key: shareAcknowledgeKey, request: func(m wire.Message) wire.Message {
			for _, t := range m.(*wire.ShareAcknowledgeRequest).Topics {
				for _, p := range t.Partitions {
					for _, b := range p.AcknowledgementBatches {
						for i := range b.AcknowledgeTypes {
							b.AcknowledgeTypes[i] = 1
						}
					}
				}
			}
			return nil
		}}, []string{"never-accepted"}},
	} {
		t.Run(name, func(t *testing.T) {
			catch(t, c.anomalies, func(seed uint64) []string {
				r := newRun(seed, true)
				r.faults, r.careful, r.transactions, r.sharers, r.c.Between = []fault{kill}, true, false, 2, c.mutant
				return r.run(20 * time.Second)
			})
		})
	}
}

// TestTheSimulatorCatchesMutantsOfRights has nodes that acknowledge changes of what clients may do, and forget them.
func TestTheSimulatorCatchesMutantsOfRights(t *testing.T) {
	for name, c := range map[string]struct {
		mutant    *mutant
		anomalies []string
	}{
		"a permission is not taken away": {&mutant{key: deleteACLsKey, request: func(m wire.Message) wire.Message {
			return &wire.DeleteAclsResponse{FilterResults: make([]wire.DeleteAclsResponseDeleteAclsFilterResult, len(m.(*wire.DeleteAclsRequest).Filters))}
		}}, []string{"forbidden-but-done", "allowed-but-refused"}}, // it may be a denial
		"a token that has ended still works": {&mutant{key: expireTokenKey, request: func(wire.Message) wire.Message { return &wire.ExpireDelegationTokenResponse{} }}, []string{"forbidden-but-done"}},
		"a quota is not stored": {&mutant{key: alterQuotasKey, request: func(m wire.Message) wire.Message {
			return &wire.AlterClientQuotasResponse{Entries: make([]wire.AlterClientQuotasResponseEntryData, len(m.(*wire.AlterClientQuotasRequest).Entries))}
		}}, []string{"forbidden-but-done"}},
		"a new password is not stored": {&mutant{key: alterSCRAMKey, request: func(m wire.Message) wire.Message {
			q := m.(*wire.AlterUserScramCredentialsRequest)
			if len(q.Upsertions) == 0 || q.Upsertions[0].Name == "root" {
				return nil
			}
			return &wire.AlterUserScramCredentialsResponse{Results: []wire.AlterUserScramCredentialsResponseAlterUserScramCredentialsResult{{User: q.Upsertions[0].Name}}}
		}}, []string{"allowed-but-refused"}},
	} {
		t.Run(name, func(t *testing.T) {
			catch(t, c.anomalies, func(seed uint64) []string {
				r := newRun(4*seed, true) // with clients that log in
				r.faults, r.careful, r.transactions, r.sharers, r.members, r.counters, r.c.Between = []fault{kill}, true, false, 0, 0, 0, c.mutant
				return r.run(20 * time.Second)
			})
		})
	}
}

// TestTheSimulatorCatchesMutantsOfCompaction has nodes that compact a topic, and lose what the compaction should have left.
func TestTheSimulatorCatchesMutantsOfCompaction(t *testing.T) {
	catch(t, []string{"kept-lost"}, func(seed uint64) []string {
		return runWithAbsences(seed, "cleanup.policy=compact,delete", "retention.ms=1000")
	})
}

// TestAReplicaThatWasAwayMissesNoDeletion purges tombstones at once, while one node after another is away.
func TestAReplicaThatWasAwayMissesNoDeletion(t *testing.T) {
	for seed := range uint64(5) {
		synctest.Test(t, func(t *testing.T) {
			for _, problem := range runWithAbsences(seed, "delete.retention.ms=0") {
				t.Errorf("seed %d: %s", seed, problem)
			}
		})
	}
}

// runWithAbsences returns the problems of a run whose compacted topic has more settings.
func runWithAbsences(seed uint64, config ...string) []string {
	r := newRun(2*seed, true) // with a compacted topic
	r.faults, r.careful, r.transactions, r.sharers, r.members, r.counters, r.rights = []fault{absence}, true, false, 0, 0, 0, nil
	r.state.config = append(r.state.config, config...)
	return r.run(20 * time.Second)
}

// forgetful is a disk on which a broker removes the log of a deleted topic at once, and keeps only its directory.
type forgetful struct{ disk.FS }

// Rename implements disk.FS.
func (d forgetful) Rename(from, to string) error {
	if err := d.FS.Rename(from, to); err != nil || !strings.HasSuffix(to, "-stray") {
		return err
	}
	files, err := d.List(to)
	for _, f := range files {
		err = errors.Join(err, d.Remove(to+"/"+f.Name()))
	}
	return err
}

// TestTheSimulatorCatchesMutantsOfRestoration has brokers that cannot give back what a deleted topic had.
func TestTheSimulatorCatchesMutantsOfRestoration(t *testing.T) {
	catch(t, []string{"restored-lost", "lost-write", "unseen", "inconsistent-offsets"}, func(seed uint64) []string {
		r := newRun(5*seed+1, true) // with a topic that is deleted and restored
		r.faults, r.careful, r.transactions, r.sharers, r.members, r.counters, r.rights = []fault{kill}, true, false, 0, 0, 0, nil
		r.c.Beneath = func(d disk.FS) disk.FS { return forgetful{d} }
		return r.run(20 * time.Second)
	})
}

// generous returns a mutant that does not let a member wait for what others still have: it gets what the last one has got. of returns
// the assignment in a response, which is nil if there is none.
func generous[T any](key int16, of func(a wire.Message) *[]T) *mutant {
	var mu sync.Mutex
	var last []T
	return &mutant{key: key, response: func(a wire.Message) {
		mu.Lock()
		defer mu.Unlock()
		switch list := of(a); {
		case list == nil:
		case len(*list) > 0:
			last = *list
		default:
			*list = last
		}
	}}
}

// TestTheSimulatorCatchesMutantsOfGroups does the same for groups that divide partitions among their members.
func TestTheSimulatorCatchesMutantsOfGroups(t *testing.T) {
	for name, c := range map[string]struct {
		mutant            *mutant
		members, counters int
		anomaly           string
	}{
		"a member gets partitions that another one has": {generous(consumerHeartbeatKey, func(a wire.Message) *[]wire.ConsumerGroupHeartbeatResponseTopicPartitions {
			if given := a.(*wire.ConsumerGroupHeartbeatResponse).Assignment; given != nil {
				return &given.TopicPartitions
			}
			return nil
		}), 2, 0, "two-owners"},
		"an instance gets tasks that another one has": {generous(streamsHeartbeatKey, func(a wire.Message) *[]wire.StreamsGroupHeartbeatResponseTaskIds {
			if given := &a.(*wire.StreamsGroupHeartbeatResponse).ActiveTasks; *given != nil {
				return given
			}
			return nil
		}), 0, 2, "two-owners"},
		"committed offsets are not stored": {&mutant{key: commitKey, request: func(m wire.Message) wire.Message {
			a := &wire.OffsetCommitResponse{}
			for _, t := range m.(*wire.OffsetCommitRequest).Topics {
				r := wire.OffsetCommitResponseOffsetCommitResponseTopic{Name: t.Name, TopicId: t.TopicId}
				for _, p := range t.Partitions {
					r.Partitions = append(r.Partitions, wire.OffsetCommitResponseOffsetCommitResponsePartition{PartitionIndex: p.PartitionIndex})
				}
				a.Topics = append(a.Topics, r)
			}
			return a
		}}, 0, 0, "committed-offset-went-back"},
	} {
		t.Run(name, func(t *testing.T) {
			catch(t, []string{c.anomaly}, func(seed uint64) []string {
				r := newRun(seed, true)
				r.faults, r.careful, r.transactions, r.sharers, r.c.Between = []fault{kill}, true, false, 0, c.mutant
				r.members, r.counters = c.members, c.counters
				return r.run(20 * time.Second)
			})
		})
	}
}

// catch runs clusters until one of them has one of the anomalies.
func catch(t *testing.T, anomalies []string, run func(seed uint64) (found []string)) {
	for seed := range uint64(20) {
		var found []string
		synctest.Test(t, func(*testing.T) { found = run(seed) })
		for _, p := range found {
			if name, _, _ := strings.Cut(p, ":"); slices.Contains(anomalies, name) {
				t.Logf("caught with seed %d: %s", seed, p)
				return
			}
		}
		t.Log(found)
	}
	t.Error("not caught in 20 runs")
}
