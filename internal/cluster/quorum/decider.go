package quorum

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/wall"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// decider is the active controller. It decides on an image that includes its own earlier decisions,
// committed or not, and answers each question when raft has committed everything that the answer is
// based on. It does no I/O: the raft loop, to which it belongs, writes the records.
type decider struct {
	log   *slog.Logger
	clock wall.Clock // all times in env, and tend and due, are by this clock
	env   controller.Env
	pulse pulse
	ready <-chan struct{} // see StartingUntil; nil for a node that is ready

	image   *metadata.Image // after everything that was decided; nil unless this is the active controller
	pending []*decision     // in the order of the log
	parked  []*question     // until there is an image
	askers  []int32         // brokers that got an answer since the loop last looked
	tended  *metadata.Image // the last image that needed no upkeep
	tend    time.Time       // when upkeep is due if the image has changed since
	due     time.Time       // when upkeep is due in any case; zero for never
}

// question is a request on its way to the controller.
type question struct {
	ctx    context.Context
	api    int16 // the key of the API
	by     controller.Asker
	decide controller.Decision // nil when the question is about the quorum itself
	member *memberRequest      // what it wants of the voters, if anything
	done   chan answer         // has room for one
}

type answer struct {
	response wire.Message
	at       int64 // offset of the last record that the response is based on
	err      error
}

// decision waits until the entry at last is committed.
type decision struct {
	first, last uint64            // first > last when there are no records
	records     []metadata.Record // one for each entry
	image       *metadata.Image   // nil without records, as is delta
	delta       *metadata.Delta
	q           *question // nil when nobody asked
	answer      answer
}

// activate makes this the active controller, with the image of everything that was committed before.
func (d *decider) activate(image *metadata.Image, now time.Time) {
	d.image = image
	d.env.Sessions.Reset(image, d.clock.At(now))
	d.env.Sessions.TakeOver(image, d.starting())
	d.pulse.follow(image)
}

func (d *decider) starting() bool {
	select {
	case <-d.ready:
		return false
	default:
		return d.ready != nil
	}
}

// resign answers everybody who still waits: with err, which says that nothing was changed, or with
// errUncertain where there are records that may still be committed.
func (d *decider) resign(err error) {
	for _, p := range d.pending {
		switch {
		case p.q == nil:
		case p.delta != nil:
			p.q.done <- answer{err: errUncertain}
		default:
			p.q.done <- answer{err: err}
		}
	}
	for _, q := range d.parked {
		q.done <- answer{err: err}
	}
	d.image, d.pending, d.parked, d.tended = nil, nil, nil, nil
	d.pulse.follow(nil)
}

// decide decides on a question and returns the records to write behind the entry at last, if any.
func (d *decider) decide(q *question, last, term uint64) []metadata.Record {
	d.at(last)
	recs, response, err := q.decide(d.image, &d.env)
	if err != nil {
		recs = nil
	}
	return d.add(&decision{q: q, answer: answer{response: response, err: err}}, recs, last, term)
}

// begin decides what a new active controller writes first, and returns the records to write as decide does.
func (d *decider) begin(last, term uint64) []metadata.Record {
	d.at(last)
	recs := controller.Activate(d.image, &d.env)
	if len(recs) == 0 {
		return nil
	}
	return d.add(new(decision), recs, last, term)
}

// upkeep decides on what the controller changes by itself, and returns the records to write as decide does.
func (d *decider) upkeep(last, term uint64) []metadata.Record {
	now := d.clock.Now()
	if now.Before(d.tend) || d.tended == d.image && (d.due.IsZero() || now.Before(d.due)) {
		return nil
	}
	d.tend = now.Add(controller.UpkeepInterval)
	d.at(last)
	recs, next := controller.Upkeep(d.image, &d.env)
	if len(recs) == 0 {
		d.tended, d.due = d.image, next
		return nil
	}
	d.log.Info("moving leaders to their preferred replicas, avoiding slow disks, adding replicas to internal topics, "+
		"or removing expired tokens and deleted topics", "event", "upkeep", "changes", len(recs))
	return d.add(new(decision), recs, last, term)
}

// expire decides to fence the brokers whose sessions have ended, and returns the records to write as decide does.
func (d *decider) expire(last, term uint64) []metadata.Record {
	d.listen()
	if at, ok := d.env.Sessions.NextExpiry(d.env.Defaults.SessionTimeout + d.env.SessionGrace); !ok || d.clock.Now().Before(at) {
		return d.upkeep(last, term)
	}
	d.at(last)
	recs, fenced := controller.Expire(d.image, &d.env)
	if len(recs) == 0 {
		return nil
	}
	d.log.Warn("fenced brokers that sent no heartbeat", "event", "brokers_fenced", "brokers", fenced, "timeout", d.env.Defaults.SessionTimeout)
	return d.add(new(decision), recs, last, term)
}

// at sets the time and the place in the log of the next decision.
func (d *decider) at(last uint64) {
	d.env.Now = d.clock.Now()
	d.env.NextOffset = int64(last) + 1
	d.listen()
}

// listen takes in what the pulse has learned from heartbeats.
func (d *decider) listen() {
	d.pulse.renew(d.env.Sessions)

	list, _ := d.pulse.slowDisks()
	if d.env.Sessions.SetAside(list) {
		d.tended = nil
	}
}

// add lets a decision wait for its records, which it returns as one transaction (KIP-868). The loop
// says by written what became of them.
func (d *decider) add(p *decision, recs []metadata.Record, last, term uint64) []metadata.Record {
	recs, err := d.image.Admit(recs)
	if err != nil {
		d.log.Warn("refused a change that not every node could read", "event", "metadata_change_refused", "err", err)
		p.answer = answer{err: err}
	}

	d.logMoves(len(recs) > 0)
	d.pending = append(d.pending, p)
	p.first, p.last = last+1, last
	if len(recs) == 0 {
		return nil
	}
	if len(recs) > 1 {
		framed := make([]metadata.Record, 0, len(recs)+2)
		framed = append(framed, wire.NewBeginTransactionRecord())
		framed = append(framed, recs...)
		recs = append(framed, wire.NewEndTransactionRecord())
	}
	end := last + uint64(len(recs))
	image, delta, err := d.image.Apply(recs, int64(end), int32(term))
	if err != nil {
		p.answer = answer{err: fmt.Errorf("quorum: the records of a decision do not fit the image: %w", err)}
		return nil
	}
	p.last, p.records = end, recs
	p.image, p.delta = image, delta
	return recs
}

// logMoves logs why the latest decision changes leaders, if it is carried out, and forgets the moves.
func (d *decider) logMoves(carriedOut bool) {
	for _, m := range d.env.Moves {
		if t := d.image.TopicByID(m.Topic); carriedOut && t != nil {
			d.log.Info("changing the leader of partitions", "event", "leaders_moved", "from", m.From, "to", m.To, "reason", m.Reason,
				"partitions", m.Partitions, "first", fmt.Sprintf("%s-%d", t.Name, m.Partition))
		}
	}
	d.env.Moves = nil
}

// written says that the records of the latest decision are in the log, or why they were refused.
func (d *decider) written(refused error) {
	p := d.pending[len(d.pending)-1]
	if refused == nil {
		d.image = p.image
		d.pulse.follow(p.image)
		return
	}
	p.last, p.image, p.delta, p.answer = p.first-1, nil, nil, answer{err: refused}
}

// next returns the oldest decision whose records are not committed, or nil.
func (d *decider) next() *decision {
	for _, p := range d.pending {
		if p.delta != nil {
			return p
		}
	}
	return nil
}

// committed answers the decisions that are based on nothing behind the entry at index.
func (d *decider) committed(index uint64) {
	n := 0
	for ; n < len(d.pending) && d.pending[n].last <= index; n++ {
		p := d.pending[n]
		d.pending[n] = nil
		if p.q == nil {
			continue
		}
		if p.delta != nil && d.log.Enabled(context.Background(), slog.LevelDebug) {
			api, _ := wire.APIOf(p.q.api)
			d.log.Debug("changed the metadata", "event", "metadata_changed", "api", api.Name, "offset", p.last, "principal", p.q.by.Principal,
				"client_id", p.q.by.ClientID, "address", p.q.by.Address, "broker", p.q.by.Broker)
		}
		p.answer.at = int64(p.last)
		d.askers = append(d.askers, p.q.by.Broker)
		p.q.done <- p.answer
	}
	if d.pending = d.pending[n:]; len(d.pending) == 0 {
		d.pending = nil
	}
}

var (
	errStopped   = code.Errorf(code.NotController, "The controller on this node is stopping. Ask another one.")
	errUncertain = code.Errorf(code.RequestTimedOut, "The active controller changed before this was committed. It may still take effect; look before you repeat it.")
	errChanging  = code.Errorf(code.RequestTimedOut, "The voters are changing already. Try again in a moment.")
	errNotLeader = code.Errorf(code.NotController, "This node is not the active controller. Ask the one that DescribeQuorum names.")
)
