package copier

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/service/mirror/pipe"
)

const (
	// A lane asks for more while its responses are full, and for less after a failure or when they are not. So an idle lane holds
	// little of the memory budget, and a slow link gets responses that arrive in time.
	minFetch = 64 << 10
	maxFetch = 2 << 20
	// copies is how often fetched bytes are in memory: in the response, and in the request that appends them.
	copies = 2

	maxWait = 500 * time.Millisecond
	// A lane that has caught up lets records gather, because each request costs as much as many of them, and more so with many
	// partitions or with shifts to store.
	gatherTime         = 40 * time.Millisecond
	gatherPerPartition = 50 * time.Microsecond
	gatherForRewrite   = 200 * time.Millisecond
)

// lane copies the partitions that one broker leads. It fetches while its previous response is being appended.
type lane struct {
	*Copier
	leader *pipe.Pipe
	to     map[int32]*pipe.Pipe // by the leaders of the copies

	arrived chan struct{}
	arrival sync.Mutex // guards added
	added   []*partition

	partitions []*partition // in the order of the next request
	size       int          // of the next response
	sending    *shipment    // or nil
}

func newLane(c *Copier, leader int32) *lane {
	return &lane{
		Copier:  c,
		leader:  c.newPipe(c.From, leader),
		to:      map[int32]*pipe.Pipe{},
		arrived: make(chan struct{}, 1),
		size:    minFetch,
	}
}

func (c *Copier) newPipe(cl *client.Client, broker int32) *pipe.Pipe {
	return &pipe.Pipe{Config: cl.Config, Broker: broker, Buffers: &c.buffers, Timeout: transferTimeout}
}

// rest ends the lane's work, and closes its connections until it has more.
func (l *lane) rest() {
	l.settle()
	l.leader.Close()
	for _, to := range l.to {
		to.Close()
	}
}

// add hands a partition over to the lane.
func (l *lane) add(p *partition) {
	l.arrival.Lock()
	defer l.arrival.Unlock()

	l.added = append(l.added, p)
	cadence.Wake(l.arrived)
}

func (l *lane) run(ctx context.Context) {
	defer l.rest()

	for ctx.Err() == nil {
		l.update(ctx)
		if len(l.partitions) > 0 {
			l.round(ctx)
			continue
		}

		l.rest()
		select {
		case <-l.arrived:
		case <-ctx.Done():
		}
	}
}

// update hands back the partitions that have failed, and takes the new ones.
func (l *lane) update(ctx context.Context) {
	if slices.ContainsFunc(l.partitions, (*partition).leaves) {
		l.settle() // it may have records of theirs

		var failed []*partition
		l.partitions = slices.DeleteFunc(l.partitions, func(p *partition) bool {
			if p.err != nil {
				failed = append(failed, p)
			}
			return p.leaves()
		})
		l.handBack(ctx, failed)
	}

	l.arrival.Lock()
	defer l.arrival.Unlock()

	l.partitions, l.added = append(l.partitions, l.added...), nil
}

func (p *partition) leaves() bool { return p.err != nil || p.dropped.Load() }

// round fetches once, and begins to append the response.
func (l *lane) round(ctx context.Context) {
	began := time.Now()
	size := l.Pace.limit(l.size)
	memory := l.Memory.Open()

	fetched, bytes, err := l.fetch(ctx, memory, size)
	l.Pace.pay(ctx, bytes)
	l.settle()
	if err != nil {
		memory.Close()
		failAll(l.partitions, err)
		l.size = max(l.size/4, minFetch)
		return
	}

	loads := l.prepare(ctx, fetched, began)
	l.sending = l.send(ctx, loads, memory, l.leader.Release())
	l.rotate(loads)

	behind := slices.ContainsFunc(loads, (*load).behind)
	switch {
	case bytes >= size/2:
		l.size = min(2*l.size, maxFetch)
	case bytes < size/8 && !behind:
		l.size = max(l.size*3/4, minFetch)
	}

	if !behind && bytes < size*3/4 {
		backoff.Sleep(ctx, time.Until(began.Add(l.gatherTime())))
	}
}

func (l *lane) gatherTime() time.Duration {
	if l.partitions[0].rewrites() {
		return gatherForRewrite
	}
	return min(gatherTime+time.Duration(len(l.partitions))*gatherPerPartition, maxWait)
}

// rotate moves the partitions that got records to the end, because the first ones get the room in a response.
func (l *lane) rotate(loads []*load) {
	served := make(map[*partition]bool, len(loads))
	for _, load := range loads {
		served[load.partition] = true
	}

	l.partitions = slices.DeleteFunc(l.partitions, func(p *partition) bool { return served[p] })
	for _, load := range loads {
		l.partitions = append(l.partitions, load.partition)
	}
}

// settle waits for the append that is on its way, and takes its results.
func (l *lane) settle() {
	if l.sending == nil {
		return
	}

	l.sending.done.Wait()
	for _, load := range l.sending.loads {
		p := load.partition
		if load.err != nil {
			p.fail(load.err)
			l.size = max(l.size/2, minFetch)
			continue
		}

		p.appended = p.end
		if p.err == nil {
			p.progress()
		}
	}
	l.sending = nil
}

// answer is a partition's part of a response.
type answer struct {
	partition *partition
	*kmsg.FetchResponseTopicPartition
}

// fetch returns the answers without an error, and the size of their records.
func (l *lane) fetch(ctx context.Context, memory *budget.Account, size int) (answers []answer, bytes int, err error) {
	const what = "a mirror's records"
	if err := memory.Charge(what, int64(copies*size)); err != nil {
		return nil, 0, err
	}

	request, asked := l.request(size)
	response, err := fetch.Send(ctx, l.leader, request)
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return nil, 0, reading(err)
	}

	for _, t := range response.Topics {
		for i := range t.Partitions {
			a := answer{asked.find(t, t.Partitions[i].Partition), &t.Partitions[i]}
			switch {
			case a.partition == nil:
			case a.ErrorCode != 0:
				a.partition.outOfRange = a.ErrorCode == kerr.OffsetOutOfRange.Code
				a.partition.fail(reading(kerr.ErrorForCode(a.ErrorCode)))
			default:
				answers = append(answers, a)
				bytes += len(a.RecordBatches)
			}
		}
	}

	// A broker sends at least one batch, however large it is.
	return answers, bytes, memory.Charge(what, int64(copies*max(bytes-size, 0)))
}

// asked finds the partitions of a request in its response, which has either names or ids.
type asked struct {
	partitions map[mirrors.PartitionID]*partition
	names      map[[16]byte]string
}

func (a asked) find(t kmsg.FetchResponseTopic, index int32) *partition {
	if t.Topic == "" {
		t.Topic = a.names[t.TopicID]
	}
	return a.partitions[mirrors.PartitionID{Topic: t.Topic, Index: index}]
}

func (l *lane) request(size int) (*kmsg.FetchRequest, asked) {
	request := kmsg.NewPtrFetchRequest()
	request.MinBytes, request.MaxBytes, request.MaxWaitMillis = 1, int32(size), int32(maxWait.Milliseconds())
	request.UnknownTags.Set(tagged.ReadHeld, nil) // a copy must not lag behind because a group of the source does
	if l.partitions[0].rewrites() {
		request.IsolationLevel = 1
	}

	a := asked{make(map[mirrors.PartitionID]*partition, len(l.partitions)), map[[16]byte]string{}}
	for _, p := range l.partitions {
		a.partitions[p.id] = p
		if n := len(request.Topics); n == 0 || request.Topics[n-1].Topic != p.id.Topic {
			request.Topics = append(request.Topics, kmsg.FetchRequestTopic{Topic: p.id.Topic, TopicID: p.originalID})
			a.names[p.originalID] = p.id.Topic
		}

		// With the epoch, a broker that has become the leader anew refuses the request, and its history is checked first.
		wanted := kmsg.NewFetchRequestTopicPartition()
		wanted.Partition, wanted.CurrentLeaderEpoch = p.id.Index, p.from.Epoch
		wanted.FetchOffset, wanted.PartitionMaxBytes = p.next, int32(size)

		topic := &request.Topics[len(request.Topics)-1]
		topic.Partitions = append(topic.Partitions, wanted)
	}
	return request, a
}
