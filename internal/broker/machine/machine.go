// Package machine is the contract between a shard's state machine and the engine
// that runs it (internal/broker/coordinator).
//
// A machine decides and applies. It has no goroutine, clock, I/O or randomness of
// its own: everything it may know arrives as an argument, and everything it wants
// done leaves in an Output. The engine appends the records of a decision to the
// shard's log and applies them to the machine. Once they are replicated, it releases
// the replies and makes the requests that the decision asked for.
package machine

import (
	"math/rand/v2"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Machine is the state of one shard.
//
// Durable state changes only through Apply, so replaying the log into a new machine
// gives the same state. Everything else (deadlines, parked calls) is soft: it is lost
// when the engine drops the machine after a failed append or a change of leadership.
type Machine interface {
	// Apply adds one record of the log to the durable state. It keeps no reference to
	// the record's bytes. An error means that the log cannot be understood, and stops
	// the shard.
	Apply(Record) error
	// Loaded is called once, after the last record of the log and before the first
	// decision.
	Loaded(Env) (Output, error)
	// Expire decides what is due at env.Now.
	Expire(Env) Output
	// NextExpiry returns when Expire next has something to decide; zero means never.
	NextExpiry() time.Time
	// Snapshot calls emit with records that give this durable state when they are
	// applied to a new machine. Records of open transactions keep their Producer.
	Snapshot(emit func(Record))
	// Idle reports whether the machine holds no state at all, so that the engine can
	// replace it with a new one.
	Idle() bool
}

// Decision is one call on a machine of type M.
type Decision[M any] struct {
	// Decide makes the decision. It must not keep the Env.
	Decide func(M, Env) Output
	// ReadOnly promises that Decide returns no records. Such decisions are still made
	// while the log accepts no writes.
	ReadOnly bool
	// Keep, unless nil, copies what Decide uses of the caller's memory. It is called if
	// Decide will run after the caller has gone on.
	Keep func()
}

// Ticket identifies a caller that waits for a reply; 0 means nobody does.
type Ticket uint64

// Env is what a decision may know about the world.
type Env struct {
	// Now is the current time.
	Now time.Time
	// Rand is the source of all random choices.
	Rand *rand.Rand
	// Image is the cluster as this broker knows it.
	Image *metadata.Image
	// Epoch is the epoch in which this broker leads the shard's partition.
	Epoch int32
	// Ticket is the caller of this decision.
	Ticket Ticket
}

// Record is one record of a shard's log. Its bytes are never modified.
type Record struct {
	// Key and Value are the record's. A nil value deletes the key. Control records
	// have neither.
	Key, Value []byte
	// Producer is the producer whose transaction the record belongs to, or nil.
	Producer *Producer
	// Control marks the end of Producer's transaction.
	Control Control
	// Inherited says that the record comes from the restore point that this cluster began with.
	Inherited bool
}

// Producer identifies a transactional producer.
type Producer struct {
	// ID and Epoch are the producer's.
	ID    int64
	Epoch int16
	// Coordinator is the epoch of the transaction coordinator that ended the
	// transaction. Only control records have it.
	Coordinator int32
}

// Control says whether a record ends a transaction, and how.
type Control uint8

const (
	// Data is an ordinary record.
	Data Control = iota
	// Commit makes the records of the transaction count.
	Commit
	// Abort discards them.
	Abort
)

// Output is what a decision asks of the engine. The records are appended together;
// replies and requests wait until all of them are replicated.
type Output struct {
	Records []Record
	Replies []Reply
	Sends   []Send
	// Applied says that the machine has already applied the records, so that each step of
	// the decision could see the ones before. Otherwise the engine applies them.
	Applied bool
}

// Reply answers a caller.
type Reply struct {
	// To is the caller.
	To Ticket
	// Body is the response: a pointer to a message of package wire, or whatever the
	// decision's constructor documents.
	Body any
	// Immediate sends the reply without waiting for replication. It must say nothing about the durable state.
	Immediate bool
}

// Send is a request to a broker, possibly this one.
type Send struct {
	// To is the broker's node id.
	To int32
	// Request is the message to send.
	Request wire.Message
	// Then decides what follows from the response, or from the failure to get one. It
	// isn't called if the machine was dropped in the meantime: Loaded then has to send
	// again what the log says is unfinished.
	Then func(env Env, response wire.Message, err error) Output
}

// Reply adds a reply to the output. It does nothing if nobody waits.
func (o *Output) Reply(to Ticket, body any) {
	if to != 0 {
		o.Replies = append(o.Replies, Reply{To: to, Body: body})
	}
}
