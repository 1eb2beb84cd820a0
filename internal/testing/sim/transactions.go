package sim

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/kafka/kgotxn"
	"github.com/klamm/klamm/internal/testing/sim/history"
)

// Transactions are written to one topic, and copied to another in transactions that commit the offsets, too. Everybody reads only
// what is committed there.
const (
	paid       = "paid"
	copied     = "copied"
	paidParts  = 2
	transacts  = 2 // processes that write transactions
	copiers    = 2 // processes that copy them
	txnTimeout = 8 * time.Second
)

// payment returns the value of a record, and of which other one it is a copy.
func payment(value, from int64) []byte {
	return binary.AppendVarint(binary.AppendVarint(nil, value), from)
}

// committedOnly are the options of clients that read both topics from their start.
func committedOnly() []kgo.Opt {
	parts := map[int32]kgo.Offset{}
	for p := range int32(paidParts) {
		parts[p] = kgo.NewOffset().AtStart()
	}
	return []kgo.Opt{kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{paid: parts, copied: parts})}
}

// paidKeys are the partitions of both topics.
func (l *load) paidKeys() (keys []string) {
	for _, topic := range []string{paid, copied} {
		for p := range int32(paidParts) {
			keys = append(keys, keyOf(topic, p))
		}
	}
	return keys
}

// pay writes transactions until ctx ends. Some are aborted. Sometimes a new client takes over while the last one has a transaction
// open, which must not be committed then.
func (l *load) pay(ctx, patience context.Context, process int) {
	r := rand.New(rand.NewPCG(l.seed, uint64(process)))
	lives := 0
	begin := func() *kgo.Client {
		lives++
		return l.client(fmt.Sprintf("payer%d.%d", process, lives), kgo.TransactionalID(fmt.Sprint("payer", process)), kgo.TransactionTimeout(txnTimeout),
			kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProduceRequestTimeout(5*time.Second))
	}
	cl := begin()
	defer func() { cl.Close() }()
	for ctx.Err() == nil {
		if err := cl.BeginTransaction(); err != nil {
			cl.Close()
			cl = begin()
			continue
		}
		o := history.Op{Process: process, F: "pay", Type: history.Fail, Start: l.now(), Atomic: true}
		var sent []*kgo.Record
		for range 1 + r.IntN(4) {
			sent = append(sent, &kgo.Record{Topic: paid, Partition: r.Int32N(paidParts), Value: payment(l.values.Add(1), 0)})
		}
		once, cancel := context.WithTimeout(patience, 30*time.Second)
		results := cl.ProduceSync(once, sent...)
		for _, s := range results {
			value, _ := binary.Varint(s.Record.Value)
			o.Send = append(o.Send, history.Record{Key: keyOf(paid, s.Record.Partition), Offset: s.Record.Offset, Value: value})
		}
		commit := results.FirstErr() == nil && r.IntN(3) > 0
		if !commit {
			for i := range o.Send {
				o.Send[i].Offset = -1
			}
		}
		var next *kgo.Client
		if commit && r.IntN(8) == 0 {
			next = begin()
			if _, _, err := next.ProducerID(once); err != nil { // it may have taken over, or not
				next.Close()
				next = nil
				commit = false
			}
		}
		o.Ending = l.now()
		err := kgotxn.End(once, cl, commit)
		cancel()
		switch {
		case commit && err == nil:
			o.Type = history.OK
			l.acked.Add(int64(len(sent)))
		case commit && next == nil:
			o.Type = history.Info
		}
		l.note(o)
		if next != nil || err != nil {
			cl.Close()
			if cl = next; cl == nil {
				cl = begin()
			}
		}
		time.Sleep(time.Duration(50+r.IntN(1000)) * time.Millisecond)
	}
}

// copy copies transactions until ctx ends.
func (l *load) copy(ctx context.Context, process int) {
	r := rand.New(rand.NewPCG(l.seed, uint64(process)))
	for life := 1; ctx.Err() == nil; life++ {
		l.note(history.Op{Process: process, F: history.Subscribe, Type: history.OK, Start: l.now()})
		name := fmt.Sprintf("copier%d.%d", process, life)
		s, err := kgo.NewGroupTransactSession(append(l.options(name), kgo.TransactionalID(fmt.Sprint("copier", process)), kgo.TransactionTimeout(txnTimeout), kgo.ConsumerGroup("copiers"), kgo.ConsumeTopics(paid),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.SessionTimeout(6*time.Second),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProduceRequestTimeout(5*time.Second))...)
		if err != nil {
			panic(err) // the options are wrong
		}
		for l.copySome(ctx, s, r, process) {
		}
		s.Close()
		time.Sleep(10 * time.Millisecond)
	}
}

// copySome copies what has arrived, in one transaction. It returns false if the session must end, as it sometimes does after it has
// aborted: then the next one begins where the group has committed.
func (l *load) copySome(ctx context.Context, s *kgo.GroupTransactSession, r *rand.Rand, process int) bool {
	began := l.now()
	f := s.PollRecords(ctx, 20)
	if ctx.Err() != nil {
		return false
	}
	if f.NumRecords() == 0 {
		time.Sleep(10 * time.Millisecond)
		return true
	}
	o := history.Op{Process: process, F: "copy", Type: history.Fail, Start: began, Atomic: true, Poll: l.polled(f), Keys: l.paidKeys()}
	if s.Begin() != nil {
		return false
	}
	var copies []*kgo.Record
	f.EachRecord(func(r *kgo.Record) {
		from, _ := binary.Varint(r.Value)
		copies = append(copies, &kgo.Record{Topic: copied, Partition: r.Partition, Value: payment(l.values.Add(1), from)})
	})
	once, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	results := s.ProduceSync(once, copies...)
	for i, c := range results {
		value, _ := binary.Varint(c.Record.Value)
		o.Send = append(o.Send, history.Record{Key: keyOf(copied, c.Record.Partition), Offset: -1, Value: value, From: o.Poll[i].Value})
	}
	commit := results.FirstErr() == nil && r.IntN(5) > 0
	if !commit {
		offer(once, s.Client())
	}
	o.Ending = l.now()
	done, err := s.End(once, kgo.TransactionEndTry(commit))
	switch {
	case done && err == nil:
		o.Type = history.OK
	case commit && err != nil:
		o.Type = history.Info
	}
	l.note(o)
	return err == nil && (commit || r.IntN(2) == 0)
}

// offer sends the offsets of a transaction that will be aborted. The session itself would leave them out.
func offer(ctx context.Context, cl *kgo.Client) {
	id, epoch, err := cl.ProducerID(ctx)
	topics, failed := kadm.NewClient(cl).ListTopics(ctx, paid)
	if err != nil || failed != nil {
		return
	}
	q := kmsg.NewPtrTxnOffsetCommitRequest()
	q.TransactionalID, _ = cl.OptValue(kgo.TransactionalID).(string)
	q.Group, q.ProducerID, q.ProducerEpoch = "copiers", id, epoch
	q.MemberID, q.Generation = cl.GroupMetadata()
	for topic, parts := range cl.UncommittedOffsets() {
		t := kmsg.NewTxnOffsetCommitRequestTopic()
		t.Topic, t.TopicID = topic, topics[topic].ID
		for index, o := range parts {
			p := kmsg.NewTxnOffsetCommitRequestTopicPartition()
			p.Partition, p.Offset, p.LeaderEpoch = index, o.Offset, o.Epoch
			t.Partitions = append(t.Partitions, p)
		}
		q.Topics = append(q.Topics, t)
	}
	_, _ = q.RequestWith(ctx, cl) // whatever happens, nothing of it may count
}

// audit reads what is committed as it arrives, until ctx ends.
func (l *load) audit(ctx context.Context, process int) {
	cl := l.client(fmt.Sprintf("auditor%d", process), committedOnly()...)
	defer cl.Close()
	l.note(history.Op{Process: process, F: history.Assign, Type: history.OK, Start: l.now(), Keys: l.paidKeys()})
	for ctx.Err() == nil {
		o := history.Op{Process: process, F: "poll", Type: history.OK, Start: l.now()}
		if o.Poll = l.polled(cl.PollFetches(ctx)); len(o.Poll) == 0 {
			continue
		}
		l.note(o)
		l.mu.Lock()
		for _, r := range o.Poll {
			if r.From != 0 {
				l.read[r.From] = true
			}
		}
		l.mu.Unlock()
	}
}

// settle reads everything that is committed, after all transactions have ended, and waits until it is copied.
func (l *load) settle(ctx context.Context, process int) error {
	values, err := l.readCommitted(ctx, process, paid)
	for _, v := range values {
		for err == nil && !l.hasRead(v) {
			if time.Sleep(100 * time.Millisecond); ctx.Err() != nil {
				err = fmt.Errorf("not-copied: nobody has copied the value %d", v)
			}
		}
	}
	if err == nil {
		_, err = l.readCommitted(ctx, process+1, copied)
	}
	if err != nil {
		return err
	}
	o := history.Op{Process: process, F: "copied", Type: history.OK, Start: l.now()}
	for p := range int32(paidParts) {
		o.Copied = append(o.Copied, history.Copy{From: keyOf(paid, p), To: keyOf(copied, p)})
	}
	l.note(o)
	return nil
}

// hasRead reports whether an auditor has read a copy of a value.
func (l *load) hasRead(value int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.read[value]
}

// readCommitted reads everything that is committed in a topic. It fails if a transaction does not end.
func (l *load) readCommitted(ctx context.Context, process int, topic string) (values []int64, err error) {
	cl := l.client(fmt.Sprintf("reader%d", process), append(committedOnly(), kgo.KeepControlRecords())...)
	defer cl.Close()
	adm := kadm.NewClient(cl)
	began := time.Now()
	left := map[int32]int64{} // the last offset of each partition that was not read to its end
	for clear(left); len(left) == 0; time.Sleep(100 * time.Millisecond) {
		ends, err := adm.ListEndOffsets(ctx, topic)
		if err != nil {
			return nil, fmt.Errorf("the ends of %s: %w", topic, err)
		}
		stable, err := adm.ListCommittedOffsets(ctx, topic)
		if err != nil {
			return nil, fmt.Errorf("the last stable offsets of %s: %w", topic, err)
		}
		open := ""
		ends.Each(func(e kadm.ListedOffset) {
			s, _ := stable.Lookup(topic, e.Partition)
			if s.Offset != e.Offset {
				open = fmt.Sprintf("open-transaction: %s has one at offset %d after %s, and the end is %d", keyOf(topic, e.Partition), s.Offset, time.Since(began), e.Offset)
			}
			left[e.Partition] = e.Offset - 1
		})
		if open != "" {
			clear(left)
		}
		if ctx.Err() != nil {
			return nil, fmt.Errorf("%s: %w", open, ctx.Err())
		}
	}
	l.note(history.Op{Process: process, F: history.Assign, Type: history.OK, Start: l.now(), Keys: l.paidKeys()})
	for p, last := range left {
		if last < 0 {
			delete(left, p)
		}
	}
	for len(left) > 0 {
		o := history.Op{Process: process, F: "poll", Type: history.OK, Start: l.now(), Final: true}
		f := cl.PollFetches(ctx)
		if ctx.Err() != nil {
			return nil, fmt.Errorf("%s cannot be read to its end: %w", topic, ctx.Err())
		}
		for _, r := range l.polled(f) {
			o.Poll = append(o.Poll, r)
			if r.Key[:len(topic)] == topic {
				values = append(values, r.Value)
			}
		}
		f.EachRecord(func(r *kgo.Record) {
			if last, ok := left[r.Partition]; ok && r.Topic == topic && r.Offset >= last {
				delete(left, r.Partition)
			}
		})
		l.note(o)
	}
	return values, nil
}
