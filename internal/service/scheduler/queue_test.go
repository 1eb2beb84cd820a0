package scheduler

import (
	"math/rand/v2"
	"strconv"
	"testing"
	"time"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/delay"
)

// model hosts a queue as a session does, with a log and a committed checkpoint in memory.
type model struct {
	t    *testing.T
	rand *rand.Rand
	now  int64

	log       []*kgo.Record // nil for markers and aborted records
	committed delay.Checkpoint
	queue     *queue
	rescanned int64

	due       map[string]int64 // of the records that have not been delivered, by value
	renewed   int
	mostMarks int
}

const modelBytes = 4 << 10

func newModel(t *testing.T, seed uint64) *model {
	m := &model{t: t, rand: rand.New(rand.NewPCG(seed, 0)), now: 1_800_000_000_000, due: map[string]int64{}}
	m.restart()
	return m
}

func (m *model) restart() {
	checkpoint, err := delay.ParseCheckpoint(m.committed.Start, m.committed.Metadata())
	if err != nil {
		m.t.Fatal(err)
	}

	m.queue = newQueue(checkpoint, modelBytes)
}

func (m *model) append(r *kgo.Record) {
	r.Offset = int64(len(m.log))
	r.Timestamp = time.UnixMilli(m.now)
	m.log = append(m.log, r)
}

func (m *model) produce(wait int64) {
	value := strconv.Itoa(len(m.log))
	m.due[value] = m.now + wait
	m.append(&kgo.Record{Value: []byte(value),
		Headers: []kgo.RecordHeader{{Key: delay.HeaderDelay, Value: strconv.AppendInt(nil, wait, 10)}}})
}

func (m *model) scan(limit int) {
	if m.queue.rescanAt() <= m.now {
		m.rescanned = m.queue.beginRescan()
	}
	for n := 0; n < limit && m.queue.rescan != nil; n++ {
		if r := m.log[m.rescanned]; r != nil {
			if err := m.queue.addAgain(r, m.now); err != nil {
				m.t.Fatal(err)
			}
		}

		m.rescanned++
		m.queue.rescannedTo(m.rescanned)
	}

	for ; limit > 0 && !m.queue.behind && m.queue.next < int64(len(m.log)); limit-- {
		if r := m.log[m.queue.next]; r == nil {
			m.queue.skipTo(m.queue.next + 1)
		} else if err := m.queue.add(r, m.now); err != nil {
			m.t.Fatal(err)
		}
	}
}

func (m *model) round(limit int) { m.partialRound(limit, limit) }

// partialRound is a round in which the target takes only some records.
func (m *model) partialRound(limit, taken int) {
	before := m.queue.checkpoint
	messages := m.queue.take(m.now, limit)
	taken = min(taken, len(messages))
	m.queue.giveBack(before, messages[taken:])

	for _, message := range messages[:taken] {
		due, pending := m.due[string(message.value)]
		if !pending || due >= m.now || len(message.headers) > 0 {
			m.t.Fatalf("record %s: pending %t, due %d, delivered at %d with headers %v",
				message.value, pending, due, m.now, message.headers)
		}
		delete(m.due, string(message.value))
	}

	if len(messages) > 0 {
		m.commit()
	}
}

func (m *model) commit() {
	m.committed = m.queue.checkpoint
	m.mostMarks = max(m.mostMarks, len(m.committed.Marks))
}

func (m *model) finishLoad() {
	if m.queue.load == nil {
		return
	}

	var messages []message
	for _, e := range m.queue.load.entries {
		messages = append(messages, newMessage(e, m.log[e.offset]))
	}

	renewed := m.queue.loaded(messages)
	for _, old := range renewed {
		m.append(old.renewal(delay.Topic{}, 0))
	}
	if len(renewed) > 0 {
		m.renewed += len(renewed)
		m.commit()
	}
}

// settle does all that is due now.
func (m *model) settle() {
	for range 10 * (len(m.log) + 1) {
		m.scan(50)
		m.round(50)
		m.queue.nextLoad(m.now)
		m.finishLoad()

		q := m.queue
		isRead := q.next == int64(len(m.log)) && q.rescan == nil
		if isRead && !q.behind && min(q.deliverAt(), q.loadAt(), q.rescanAt()) > m.now {
			return
		}
	}

	m.t.Fatal("the queue does not come to rest")
}

func (m *model) randomStep() {
	waits := []int64{1, 100, 30_000, 3 * renewAge}
	switch n := m.rand.IntN(100); {
	case n < 15:
		wait := waits[m.rand.IntN(len(waits))]
		for range 1 + m.rand.IntN(20) {
			m.produce(m.rand.Int64N(wait))
		}
	case n < 18:
		m.log = append(m.log, nil)
	case n < 38:
		m.scan(1 + m.rand.IntN(60))
	case n < 39:
		m.queue.horizon = []int64{25_000, never}[m.rand.IntN(2)]
	case n < 43:
		m.partialRound(30, m.rand.IntN(10))
	case n < 58:
		m.round(1 + m.rand.IntN(30))
	case n < 70:
		m.queue.nextLoad(m.now)
	case n < 80:
		m.finishLoad()
	case n < 82:
		m.queue.failed()
	case n < 83: // a round that is not committed
		m.queue.take(m.now, 10)
		m.restart()
	case n < 85:
		m.now -= m.rand.Int64N(1000)
	case n < 87:
		m.now += m.rand.Int64N(renewAge)
	default:
		m.now += m.rand.Int64N(5000)
	}
}

func TestEachRecordLeavesOnceAndNeverEarlyWhateverFails(t *testing.T) {
	renewed := 0
	for seed := range uint64(200) {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			m := newModel(t, seed)
			for range 1500 {
				m.randomStep()
				if m.queue.readyBytes > 2*modelBytes {
					t.Fatalf("%d bytes are in memory", m.queue.readyBytes)
				}
			}

			m.settle()
			for value, due := range m.due {
				if due < m.now-2000 { // the clock may have gone back since a record was appended again
					t.Fatalf("record %s was due at %d, and is pending at %d", value, due, m.now)
				}
			}

			m.now += 4 * renewAge
			m.settle()
			if len(m.due) > 0 || m.queue.len() > 0 || m.mostMarks > 16 {
				t.Fatalf("%d records are left, and %d in the queue; a checkpoint had %d marks",
					len(m.due), m.queue.len(), m.mostMarks)
			}
			renewed += m.renewed
		})
	}

	if renewed == 0 {
		t.Error("no record was appended again")
	}
}

func TestADistantRecordDoesNotKeepTheLogBehindIt(t *testing.T) {
	m := newModel(t, 0)
	m.produce(30 * renewAge)
	for range 1000 {
		m.produce(10)
	}

	m.now += 20
	m.settle()
	if m.committed.Start != 0 {
		t.Fatalf("the checkpoint starts at %d while offset 0 is pending", m.committed.Start)
	}

	m.now += renewAge + ageStep
	m.settle()
	if m.committed.Start != 1001 || m.renewed != 1 || len(m.due) != 1 {
		t.Errorf("the checkpoint starts at %d, %d records were appended again, and %d are pending",
			m.committed.Start, m.renewed, len(m.due))
	}
}

func TestAWaitingRecordTakesSixteenBytes(t *testing.T) {
	if size := unsafe.Sizeof(entry{}); size != 16 {
		t.Errorf("an entry has %d bytes", size)
	}

	e := newEntry(delay.Position{Due: delay.MaxDue, Offset: 1 << 40}, 1<<30)
	if e.position() != (delay.Position{Due: delay.MaxDue, Offset: 1 << 40}) {
		t.Errorf("a large record changes its position to %+v", e.position())
	}
}
