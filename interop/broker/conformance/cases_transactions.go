package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// later are the errors after which a client asks again: how often they come depends on the broker's speed.
var later = []string{code.CoordinatorNotAvailable.Error(), code.CoordinatorLoadInProgress.Error(), code.NotCoordinator.Error(), code.ConcurrentTransactions.Error()}

// patiently is learn for requests that a coordinator may not be ready for. It asks until it is.
func (t *run) patiently(v int16, api string, fields o) (m wire.Message, show func() answer) {
	for end := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		m, show = t.learn(t.conn, v, api, fields)
		if time.Now().After(end) || !slices.ContainsFunc(flatten(m, nil), func(f field) bool { return slices.Contains(later, f.Value) }) {
			return m, show
		}
	}
}

// coordinator waits until a group (kind 0) or a transactional id (kind 1) has a coordinator. The first one to ask makes the
// broker create the topic.
func (t *run) coordinator(kind int, key string) {
	t.waitFor(func() bool {
		return t.quiet(2, "FindCoordinator", o{"KeyField": key, "KeyType": kind}).(*wire.FindCoordinatorResponse).ErrorCode == 0
	})
}

// patient asks patiently and records the answer.
func (t *run) patient(v int16, api string, fields o) answer {
	_, show := t.patiently(v, api, fields)
	return show()
}

// transactor is a producer with a transactional id.
type transactor struct {
	*run
	id       string
	pid      int64
	epoch    int16
	sequence map[string]int32 // by topic and partition, in this epoch
}

// transactor makes a producer with a transactional id of this case.
func (t *run) transactor(name string) *transactor {
	p := &transactor{run: t, id: t.called(name), pid: -1, epoch: -1}
	t.coordinator(1, p.id)
	p.init(t.upTo("InitProducerId", 5), nil)
	return p
}

// took takes over the producer's id and epoch of a response.
func (p *transactor) took(pid int64, epoch int16) {
	if pid < 0 || epoch < 0 {
		return
	}
	if p.alias[fmt.Sprint(pid)] == "" {
		p.know(pid, "producer of "+p.id)
	}
	p.pid, p.epoch, p.sequence = pid, epoch, map[string]int32{}
}

// init begins an epoch of the producer.
func (p *transactor) init(v int16, q o) {
	m, show := p.patiently(v, "InitProducerId", with(o{"TransactionalId": p.id, "TransactionTimeoutMs": 60000}, q))
	if r := m.(*wire.InitProducerIdResponse); r.ErrorCode == 0 {
		p.took(r.ProducerId, r.ProducerEpoch)
	}
	show()
}

// me are the fields that say who asks.
func (p *transactor) me(q o) o {
	return with(o{"TransactionalId": p.id, "ProducerId": p.pid, "ProducerEpoch": p.epoch}, q)
}

// add adds partitions to the transaction.
func (p *transactor) add(v int16, q o, topic string, partitions ...any) {
	topics := a{o{"Name": topic, "Partitions": a(partitions)}}
	if v >= 4 {
		p.patient(v, "AddPartitionsToTxn", o{"Transactions": a{with(p.me(o{"Topics": topics}), q)}})
		return
	}
	all := o{"V3AndBelowTopics": topics}
	for field, x := range p.me(q) {
		all["V3AndBelow"+field] = x
	}
	p.patient(v, "AddPartitionsToTxn", all)
}

// put writes records in the transaction.
func (p *transactor) put(v int16, topic string, partition int, values ...string) {
	at := fmt.Sprint(topic, partition)
	b := record.NewBuilder(record.NewCodecs(1<<20), record.BuilderOptions{LeaderEpoch: record.NoLeaderEpoch, Transactional: true, Producer: &record.Producer{ID: p.pid, Epoch: p.epoch, Sequence: p.sequence[at]}})
	for i, x := range values {
		b.Append(day()+int64(i), nil, []byte(x))
	}
	bytes, err := b.Finish()
	if err != nil {
		panic(err)
	}
	d := to(topic, partition, bytes)
	d["TopicId"] = p.idOf(topic)
	r, ok := p.patient(v, "Produce", o{"TransactionalId": p.id, "Acks": -1, "TimeoutMs": 5000, "TopicData": a{d}}).message.(*wire.ProduceResponse)
	if ok && r.Responses[0].PartitionResponses[0].ErrorCode == 0 {
		p.sequence[at] += int32(len(values))
	}
}

// end ends the transaction.
func (p *transactor) end(v int16, commit bool, q o) {
	m, show := p.patiently(v, "EndTxn", with(p.me(o{"Committed": commit}), q))
	if r := m.(*wire.EndTxnResponse); r.ErrorCode == 0 && v >= 5 {
		p.took(r.ProducerId, r.ProducerEpoch)
	}
	show()
}

// ended waits until all transactions in a partition have ended, and the coordinator knows it.
func (p *transactor) ended(topic string, partition int) {
	p.waitFor(func() bool {
		s := p.quiet(0, "DescribeTransactions", o{"TransactionalIds": a{p.id}}).(*wire.DescribeTransactionsResponse).TransactionStates[0].TransactionState
		return !strings.HasPrefix(s, "Prepare")
	})
	t := p.run
	end := func(isolation int) int64 {
		return t.quiet(7, "ListOffsets", o{"ReplicaId": -1, "IsolationLevel": isolation, "Topics": a{o{"Name": topic, "Partitions": a{o{"PartitionIndex": partition, "Timestamp": -1}}}}}).(*wire.ListOffsetsResponse).Topics[0].Partitions[0].Offset
	}
	t.waitFor(func() bool { return end(1) == end(0) })
}

// both reads a partition and its end, with and without what was not committed.
func (t *run) both(topic string, partition int) {
	for isolation := range 2 {
		t.do(t.newest("ListOffsets"), "ListOffsets", o{"ReplicaId": -1, "IsolationLevel": isolation, "Topics": a{o{"Name": topic, "Partitions": a{o{"PartitionIndex": partition, "Timestamp": -1}}}}})
		t.read(t.upTo("Fetch", 12), topic, wire.UUID{}, partition, 0, o{"IsolationLevel": isolation}, nil)
	}
}

func transactionCases() []kase {
	return []kase{
		{"txn", func(t *run) {
			for _, v := range t.versions("EndTxn", 0) {
				x := t.topic(fmt.Sprint("x", v), 2)
				p := t.transactor(fmt.Sprint("id", v))
				produce := t.upTo("Produce", 11) // a transaction's first records need AddPartitionsToTxn up to here
				if v >= 5 {
					produce = t.newest("Produce")
				}
				begin := func(partitions ...any) {
					if v < 5 {
						p.add(3, nil, x, partitions...)
					}
				}
				describe := func() {
					t.do(0, "DescribeTransactions", o{"TransactionalIds": a{p.id}})
					t.do(0, "DescribeProducers", o{"Topics": a{o{"Name": x, "PartitionIndexes": a{0, 1}}}})
				}
				p.end(v, true, nil) // nothing has begun
				begin(0)
				p.put(produce, x, 0, "a", "b")
				describe()
				t.both(x, 0)
				begin(0, 1)
				p.put(produce, x, 1, "c")
				p.put(produce, x, 0, "d")
				was := *p
				p.end(v, true, nil)
				p.ended(x, 0)
				p.ended(x, 1)
				describe()
				t.both(x, 0)
				was.end(v, true, nil)  // again, because the answer was lost
				was.end(v, false, nil) // the opposite
				begin(0)
				p.put(produce, x, 0, "no")
				p.end(v, false, nil)
				p.ended(x, 0)
				t.both(x, 0)
				describe()
				begin(0)
				p.put(produce, x, 0, "yes")
				for _, q := range []o{{"TransactionalId": t.called("none")}, {"TransactionalId": ""}, {"ProducerId": 1 << 50}, {"ProducerEpoch": p.epoch + 1}, {"ProducerEpoch": -1}} {
					p.end(v, true, q)
				}
				old := *p
				p.init(t.upTo("InitProducerId", 5), nil) // aborts, and fences the older one
				p.ended(x, 0)
				t.both(x, 0)
				old.end(v, true, nil)
				old.add(3, nil, x, 0)
				old.put(produce, x, 0, "late")
				describe()
			}
		}},
		{"txn-sequence", func(t *run) { // the first records of a producer in a partition do not begin with 0
			for _, produce := range []int16{t.upTo("Produce", 11), t.newest("Produce")} {
				x := t.topic(fmt.Sprint("x", produce), 1)
				p := t.transactor(fmt.Sprint("id", produce))
				if produce <= 11 {
					p.add(3, nil, x, 0)
				}
				p.sequence[fmt.Sprint(x, 0)] = 3
				p.put(produce, x, 0, "d")
				p.sequence[fmt.Sprint(x, 0)] = 0
				p.put(produce, x, 0, "a")
			}
		}},
		{"txn-init", func(t *run) {
			for _, v := range t.versions("InitProducerId", 0) {
				p := t.transactor(fmt.Sprint("id", v))
				for _, q := range []o{{"TransactionTimeoutMs": 0}, {"TransactionTimeoutMs": -1}, {"TransactionTimeoutMs": 900001}, {"TransactionalId": ""}} {
					p.init(v, q)
				}
				p.init(v, nil)
				if v >= 3 { // KIP-360
					was := *p
					p.init(v, o{"ProducerId": p.pid, "ProducerEpoch": p.epoch})
					p.init(v, o{"ProducerId": was.pid, "ProducerEpoch": was.epoch}) // again, because the answer was lost
					for _, q := range []o{{"ProducerEpoch": -1}, {"ProducerEpoch": p.epoch + 5}, {"ProducerId": 1 << 50}, {"ProducerId": -1}, {"ProducerId": -1, "ProducerEpoch": -1}, {"ProducerEpoch": 0}} {
						p.init(v, with(o{"ProducerId": p.pid, "ProducerEpoch": p.epoch}, q))
					}
					(&transactor{run: t, id: t.called("new")}).init(v, o{"ProducerId": 7, "ProducerEpoch": 3})
				}
				if v >= 6 {
					p.init(v, o{"Enable2Pc": true})
					p.init(v, o{"KeepPreparedTxn": true})
				}
			}
		}},
		{"txn-partitions", func(t *run) {
			x := t.topic("x", 2)
			for _, v := range t.versions("AddPartitionsToTxn", 0) {
				p := t.transactor(fmt.Sprint("id", v))
				p.add(v, nil, x, 0)
				p.add(v, nil, x, 0, 1)
				p.add(v, nil, x, 0, 7)
				p.add(v, nil, t.called("unknown"), 0)
				p.add(v, nil, x)
				for _, q := range []o{{"TransactionalId": t.called("none")}, {"TransactionalId": ""}, {"ProducerId": 1 << 50}, {"ProducerEpoch": p.epoch + 1}, {"ProducerEpoch": p.epoch - 1}} {
					p.add(v, q, x, 0)
				}
				if v >= 4 {
					p.add(v, o{"VerifyOnly": true}, x, 0)
					other := t.topic(fmt.Sprint("other", v), 1)
					p.add(v, o{"VerifyOnly": true}, other, 0)
					p.add(v, o{"VerifyOnly": true, "ProducerEpoch": p.epoch + 1}, x, 0)
				}
				m, show := t.learn(t.conn, 0, "DescribeTransactions", o{"TransactionalIds": a{p.id, t.called("none"), ""}})
				for _, s := range m.(*wire.DescribeTransactionsResponse).TransactionStates {
					for _, at := range s.Topics {
						slices.Sort(at.Partitions) // Kafka has a set
					}
				}
				show()
				p.end(4, false, nil)
				p.ended(x, 0)
				p.ended(x, 1)
			}
		}},
		{"txn-offsets", func(t *run) {
			x := t.topic("x", 2)
			id := t.idOf(x)
			for _, v := range t.versions("TxnOffsetCommit", 0) {
				g := t.called(fmt.Sprint("g", v))
				p := t.transactor(fmt.Sprint("id", v))
				commit := func(q o, partitions ...any) {
					t.patient(v, "TxnOffsetCommit", with(p.me(o{"GroupId": g, "Topics": a{o{"Name": x, "TopicId": id, "Partitions": a(partitions)}}}), q))
				}
				at := func(partition, offset int) o {
					return o{"PartitionIndex": partition, "CommittedOffset": offset, "CommittedMetadata": "m"}
				}
				fetch := func(stable bool) {
					t.do(7, "OffsetFetch", o{"GroupId": g, "RequireStable": stable, "Topics": a{o{"Name": x, "PartitionIndexes": a{0, 1}}}})
				}
				for _, a := range t.versions("AddOffsetsToTxn", 0) {
					for _, q := range []o{{"GroupId": ""}, {"TransactionalId": t.called("none")}, {"TransactionalId": ""}, {"ProducerId": 1 << 50}, {"ProducerEpoch": p.epoch + 1}, {}} {
						t.patient(a, "AddOffsetsToTxn", with(p.me(o{"GroupId": g}), q))
					}
				}
				fresh := t.transactor(fmt.Sprint("fresh", v))
				commit(fresh.me(nil), at(0, 5)) // its transaction does not have the group
				commit(nil, at(0, 5), at(7, 5))
				commit(nil, at(0, 5), at(1, 6))
				fetch(false)
				fetch(true)
				commit(o{"GroupId": ""}, at(0, 5))
				commit(o{"Topics": a{o{"Name": t.called("unknown"), "TopicId": wire.UUID{3}, "Partitions": a{at(0, 1)}}}})
				if v >= 3 { // KIP-447
					for _, q := range []o{{"GenerationIdOrMemberEpoch": 1}, {"GenerationIdOrMemberEpoch": 1, "MemberId": "x"}, {"MemberId": "x"}, {"MemberId": "x", "GroupInstanceId": "i"}} {
						commit(q, at(0, 8))
					}
					member, generation := t.stable(g+"-members", nil)
					t.patient(1, "AddOffsetsToTxn", p.me(o{"GroupId": g + "-members"}))
					for _, q := range []o{{"GenerationIdOrMemberEpoch": generation, "MemberId": member}, {"GenerationIdOrMemberEpoch": generation + 1, "MemberId": member}, {"GenerationIdOrMemberEpoch": generation, "MemberId": "x"}, {}} {
						commit(with(o{"GroupId": g + "-members"}, q), at(0, 9))
					}
				}
				commit(o{"ProducerEpoch": p.epoch + 1}, at(0, 7))
				commit(o{"ProducerEpoch": p.epoch - 1}, at(0, 7))
				fresh.end(4, false, nil)
				p.end(4, true, nil)
				t.waitFor(func() bool {
					r := t.quiet(7, "OffsetFetch", o{"GroupId": g, "RequireStable": true, "Topics": a{o{"Name": x, "PartitionIndexes": a{0}}}}).(*wire.OffsetFetchResponse)
					return r.Topics[0].Partitions[0].ErrorCode == 0
				})
				fetch(true)
			}
		}},
		{"txn-list", func(t *run) {
			x := t.topic("x", 1)
			open, done := t.transactor("open"), t.transactor("done")
			open.add(3, nil, x, 0)
			done.add(3, nil, x, 0)
			done.end(4, true, nil)
			t.waitFor(func() bool {
				return t.quiet(0, "DescribeTransactions", o{"TransactionalIds": a{done.id}}).(*wire.DescribeTransactionsResponse).TransactionStates[0].TransactionState == "CompleteCommit"
			})
			for _, v := range t.versions("ListTransactions", 0) {
				list := func(q o) {
					m, show := t.patiently(v, "ListTransactions", q)
					r := m.(*wire.ListTransactionsResponse)
					r.TransactionStates = slices.DeleteFunc(r.TransactionStates, func(s wire.ListTransactionsResponseTransactionState) bool { return !t.own(s.TransactionalId) })
					show()
				}
				for _, q := range []o{{}, {"StateFilters": a{"Ongoing"}}, {"StateFilters": a{"ongoing"}}, {"StateFilters": a{"Nonsense"}}, {"StateFilters": a{"Nonsense", "CompleteCommit"}}, {"ProducerIdFilters": a{open.pid}}, {"ProducerIdFilters": a{1 << 50}},
					{"ProducerIdFilters": a{open.pid}, "StateFilters": a{"CompleteCommit"}}} {
					list(q)
				}
				if v >= 1 {
					list(o{"DurationFilter": 0})
					list(o{"DurationFilter": 3600000})
				}
				if v >= 2 {
					for _, pattern := range []string{".*\\.open", "open", ".*\\.(open|done)", ".*", "", "(bad"} {
						list(o{"TransactionalIdPattern": pattern})
					}
				}
			}
			open.end(4, false, nil)
		}},
		{"txn-markers", func(t *run) {
			for _, v := range t.versions("WriteTxnMarkers", 0) {
				x := t.topic(fmt.Sprint("x", v), 1)
				p := t.transactor(fmt.Sprint("id", v))
				p.add(3, nil, x, 0)
				p.put(t.upTo("Produce", 11), x, 0, "a")
				mark := func(commit bool, q o, topic string, partitions ...any) {
					t.do(v, "WriteTxnMarkers", o{"Markers": a{with(o{"ProducerId": p.pid, "ProducerEpoch": p.epoch, "TransactionResult": commit, "Topics": a{o{"Name": topic, "PartitionIndexes": a(partitions)}}, "CoordinatorEpoch": 0}, q)}})
				}
				mark(false, nil, x, 7)
				mark(false, nil, t.called("unknown"), 0)
				mark(false, o{"ProducerEpoch": p.epoch - 1}, x, 0)
				mark(false, nil, x, 0)
				p.ended(x, 0)
				t.both(x, 0)
				t.do(0, "DescribeProducers", o{"Topics": a{o{"Name": x, "PartitionIndexes": a{0}}}})
				t.do(v, "WriteTxnMarkers", o{"Markers": a{}})
				p.end(4, false, nil)
			}
		}},
	}
}
