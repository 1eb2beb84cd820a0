package sim

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/testing/sim/history"
)

const (
	// revived is what a history calls the topic that is deleted and restored, whatever its name is.
	revived = "revived"
)

// restoration is a topic with one partition that is deleted and restored, again and again.
type restoration struct {
	topic   string            // its present name
	id      [16]byte          // its present id
	former  map[[16]byte]bool // the ids that it had, and has
	written int64             // values so far
	end     int64             // the offset after the last acknowledged record
	now     chan struct{}     // has a token when a fault begins, which is a good time to delete the topic
	// away is full while the topic is deleted. Nobody takes a broker out of the cluster then, or gives it an empty disk: the cluster
	// does not copy deleted topics to others.
	away chan struct{}
	err  error // why it could not be restored
}

func newRestoration() *restoration {
	return &restoration{topic: revived, former: map[[16]byte]bool{}, now: make(chan struct{}, 1), away: make(chan struct{}, 1)}
}

// hurry has the topic deleted and restored at once.
func (s *restoration) hurry() {
	select {
	case s.now <- struct{}{}:
	default:
	}
}

// stay keeps the topic from being deleted until leave is called. ok is false if it is deleted now.
func (s *restoration) stay() (leave func(), ok bool) {
	if s == nil {
		return nothing, true
	}
	select {
	case s.away <- struct{}{}:
		return func() { <-s.away }, true
	default:
		return nothing, false
	}
}

// has notes the topic's name and id.
func (s *restoration) has(name string, id [16]byte) {
	s.topic, s.id, s.former[id] = name, id, true
}

// vanish deletes and restores the topic until ctx ends, while a client writes to it.
func (l *load) vanish(ctx, patience context.Context, process int, s *restoration) error {
	r := rand.New(rand.NewPCG(l.seed, uint64(process)))
	for {
		writing, stop := context.WithCancel(patience)
		var writer sync.WaitGroup
		writer.Go(func() { l.fill(writing, process+1, s, r.Uint64()) })
		end := func() { stop(); writer.Wait() }
		hurry := false
		select {
		case <-time.After(time.Duration(4000+r.IntN(8000)) * time.Millisecond):
		case <-s.now:
			hurry = true
		case <-ctx.Done():
			end()
			return nil
		}
		s.away <- struct{}{}
		err := l.bringBack(patience, process, s, r, hurry, end)
		<-s.away
		if err != nil {
			return err
		}
	}
}

// fill writes to the topic until ctx ends or a record is refused, and commits offsets of a group.
func (l *load) fill(ctx context.Context, process int, s *restoration, seed uint64) {
	r := rand.New(rand.NewPCG(seed, uint64(process)))
	cl := l.client("filler", kgo.ProducerLinger(0), kgo.ProduceRequestTimeout(5*time.Second), kgo.DefaultProduceTopic(s.topic))
	defer context.AfterFunc(ctx, cl.Close)() // a record that may have been written is sent again without end otherwise
	defer cl.Close()
	for ctx.Err() == nil {
		s.written++
		o := history.Op{Process: process, F: "fill", Type: history.OK, Start: l.now()}
		rec, err := cl.ProduceSync(ctx, &kgo.Record{Value: binary.AppendVarint(nil, s.written)}).First()
		sent := history.Record{Key: keyOf(revived, 0), Offset: -1, Value: s.written}
		if err != nil {
			o.Type = history.Info
		} else {
			sent.Offset = rec.Offset
			s.end = rec.Offset + 1
		}
		o.Send = []history.Record{sent}
		l.note(o)
		if err != nil {
			return // the client has forgotten the record, so that nobody sends it again
		}
		if r.IntN(4) == 0 {
			_ = l.commitEnd(ctx, cl, s)
		}
		time.Sleep(time.Duration(r.IntN(800)) * time.Millisecond)
	}
}

// commitEnd commits that a group has read everything.
func (l *load) commitEnd(ctx context.Context, cl *kgo.Client, s *restoration) error {
	once, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: s.topic, At: s.end, LeaderEpoch: -1})
	return kadm.NewClient(cl).CommitAllOffsets(once, revived, offsets)
}

// bringBack deletes the topic, calls deleted, and restores the topic, sometimes under another name. In a hurry, it does nothing else, so that
// some brokers learn of the deletion and the restoration together. A broker or a controller that lags behind may say that a topic is not
// there, or still there. So only an id that the topic never had proves that it was restored. Until it is seen, both are tried again.
func (l *load) bringBack(ctx context.Context, process int, s *restoration, r *rand.Rand, hurry bool, deleted func()) error {
	cl := l.client(fmt.Sprintf("restorer%d", process))
	defer cl.Close()
	remove := func() error {
		once, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		q, t := kmsg.NewPtrDeleteTopicsRequest(), kmsg.NewDeleteTopicsRequestTopic()
		t.TopicID, q.TimeoutMillis = s.id, 4000
		q.Topics = append(q.Topics, t)
		a, err := q.RequestWith(once, cl)
		if err != nil {
			return err
		}
		if e := a.Topics[0].ErrorCode; e != kerr.UnknownTopicID.Code {
			return kerr.ErrorForCode(e)
		}
		return nil
	}
	for remove() != nil && ctx.Err() == nil {
		time.Sleep(100 * time.Millisecond)
	}
	deleted()
	was, name := s.topic, s.topic
	if r.IntN(2) == 0 {
		name = fmt.Sprintf("%s%d", revived, len(s.former))
		if !hurry && r.IntN(2) == 0 { // another topic gets the name
			once, cancel := context.WithTimeout(ctx, 5*time.Second)
			_, _ = kadm.NewClient(cl).CreateTopic(once, 1, 3, nil, was)
			cancel()
		}
	}
	if !hurry {
		time.Sleep(time.Duration(r.IntN(6000)) * time.Millisecond)
	}
	from := was + "/" + wire.UUID(s.id).String()
	last := error(nil)
	for began := time.Now(); ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		if time.Since(began) > 2*patience {
			return fmt.Errorf("not-restored: %s cannot be restored as %s: %w", from, name, last)
		}
		once, cancel := context.WithTimeout(ctx, 5*time.Second)
		q, t := kmsg.NewPtrCreateTopicsRequest(), kmsg.NewCreateTopicsRequestTopic()
		t.Topic, q.TimeoutMillis = name, 4000
		t.UnknownTags.Set(tagged.RestoreFrom, []byte(from))
		q.Topics = append(q.Topics, t)
		a, err := q.RequestWith(once, cl)
		if err == nil {
			err = kerr.ErrorForCode(a.Topics[0].ErrorCode)
		}
		var id [16]byte
		if err == nil {
			id = a.Topics[0].TopicID
		} else if all, unknown := kadm.NewClient(cl).ListTopics(once, name); unknown == nil {
			id = all[name].ID
		}
		cancel()
		if id != [16]byte{} && !s.former[id] {
			s.has(name, id)
			l.note(history.Op{Process: process, F: "restore", Type: history.OK, Start: int64(began.Sub(l.began))})
			return nil
		}
		last = err
		_ = remove()
	}
	return nil
}

// readRevived deletes and restores the topic once more, now that the cluster is healthy, and reads everything. The group must still be
// where it was.
func (l *load) readRevived(ctx context.Context, process int, s *restoration) error {
	if s.err != nil {
		return s.err
	}
	cl := l.client("revivedreader")
	defer cl.Close()
	committed := func() int64 {
		all, err := kadm.NewClient(cl).FetchOffsets(ctx, revived)
		if o, ok := all.Lookup(s.topic, 0); err == nil && ok && o.Err == nil {
			return o.At
		}
		return -1
	}
	if at := committed(); at > s.end {
		return fmt.Errorf("offset-beyond-end: a group is at %d in the restored topic, and %d was acknowledged last", at, s.end-1)
	}
	for l.commitEnd(ctx, cl, s) != nil && ctx.Err() == nil {
		time.Sleep(100 * time.Millisecond)
	}
	if err := l.bringBack(ctx, process, s, rand.New(rand.NewPCG(l.seed, uint64(process))), false, func() {}); err != nil {
		return err
	}
	for at := committed(); at != s.end; at = committed() {
		if ctx.Err() != nil {
			return fmt.Errorf("offset-not-restored: a group was at %d when its topic was deleted, and is at %d in the restored one", s.end, at)
		}
		time.Sleep(100 * time.Millisecond)
	}
	end := int64(-1)
	for ; end < 0 && ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		if ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, s.topic); err == nil && ends.Error() == nil {
			o, _ := ends.Lookup(s.topic, 0)
			end = o.Offset
		}
	}
	if end < s.end {
		return fmt.Errorf("restored-lost: the restored topic ends at %d, and the record at offset %d was acknowledged", end, s.end-1)
	}
	cl.AddConsumePartitions(map[string]map[int32]kgo.Offset{s.topic: {0: kgo.NewOffset().AtStart()}})
	l.note(history.Op{Process: process, F: history.Assign, Type: history.OK, Start: l.now(), Keys: []string{keyOf(revived, 0)}})
	for at := int64(0); at < end; {
		o := history.Op{Process: process, F: "poll", Type: history.OK, Start: l.now(), Final: true}
		o.Poll = l.polled(cl.PollFetches(ctx))
		if ctx.Err() != nil {
			return fmt.Errorf("restored-unread: a consumer of the restored topic is at offset %d of %d after %s", at, end, patience)
		}
		for i := range o.Poll {
			o.Poll[i].Key, o.Poll[i].Time = keyOf(revived, 0), 0
			at = o.Poll[i].Offset + 1
		}
		l.note(o)
	}
	return nil
}
