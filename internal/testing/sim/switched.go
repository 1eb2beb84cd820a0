package sim

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// switchedTopic keeps its records for ever, and an operator turns its tiering off and on.
const switchedTopic = "switched"

// switched is the model of that topic: what is readable once tiering is off stays so, until it is turned off again.
type switched struct {
	acked map[int64]int64 // values by offset; the writer owns it until it has ended
	// start is the first offset that has to be readable, or unknownStart.
	start int64
}

const unknownStart = -1

// prepareSwitched creates the topic in a tiered run with an operator.
func (r *run) prepareSwitched() error {
	if r.tiers == nil {
		return nil
	}

	r.switched = &switched{acked: map[int64]int64{}}
	return r.create(switchedTopic, 1, "retention.ms=-1", "local.retention.ms=-1", tiering.KeyDeleteOnDisable+"=true")
}

// write produces until ctx ends, and waits for each answer until patience ends.
func (s *switched) write(ctx, patience context.Context, l *load) {
	cl := l.client("switchedproducer", kgo.ProducerLinger(0), kgo.ProduceRequestTimeout(5*time.Second))
	defer cl.Close()

	for value := int64(0); ctx.Err() == nil; value++ {
		record := &kgo.Record{Topic: switchedTopic, Value: binary.AppendVarint(nil, value)}
		if cl.ProduceSync(patience, record).FirstErr() == nil {
			s.acked[record.Offset] = value
		}
		time.Sleep(300 * time.Millisecond)
	}
}

// switchTiering turns the topic's tiering on or off, and lets another fault meet that.
func switchTiering(r *run) (string, func()) {
	if r.switched == nil {
		return changeSettings(r)
	}

	r.settle()
	r.checkSwitchedStart()
	image := r.newestImage()
	if image == nil {
		return "nothing", nothing
	}

	if !image.NeedsStore(switchedTopic) {
		local := "local.retention.ms=" + []string{"-1", "-1", "3000"}[r.rand.IntN(3)]
		r.say("turn tiering on with %s: %v", local, r.configure(switchedTopic, nil, tiering.KeyEnable+"=true", local))
		return changeSettings(r)
	}

	// A new replica has only the records that are not uploaded.
	for _, replicas := range []int{2, 3} {
		r.moveSwitched(r.someBrokers(replicas))
	}

	r.switched.start = unknownStart
	r.insist("turn tiering off", func() error { return r.configure(switchedTopic, nil, tiering.KeyEnable+"=false") })
	time.Sleep(r.upTo(3 * time.Second))
	r.checkSwitchedStart()

	if r.careful { // a replica may be copying
		r.recover()
	}
	others := faultsOf(r.durable)
	return others[r.rand.IntN(len(others))](r)
}

func (r *run) moveSwitched(to []int32) {
	r.insist(fmt.Sprint("move ", switchedTopic, " to ", to), func() error { return r.startMove(switchedTopic, 0, to) })
	r.recover()
}

// insist repeats what an operator does until it succeeds.
func (r *run) insist(what string, do func() error) {
	for began := time.Now(); len(r.problems) == 0; time.Sleep(time.Second) {
		err := do()
		if err == nil {
			r.say("%s", what)
			return
		}
		if time.Since(began) > patience {
			r.problem("operator-refused: %s: %v", what, err)
		}
	}
}

// switchedPhase returns the phase of the topic's entry, or 0.
func switchedPhase(image *metadata.Image) int8 {
	if tier := image.Tier(metadata.PartitionID{Topic: image.Topic(switchedTopic).ID}); tier != nil {
		return tier.Phase
	}
	return 0
}

// checkSwitchedStart learns the topic's start once all nodes know that it is final, and checks that it stays.
func (r *run) checkSwitchedStart() {
	s := r.switched
	if s == nil || r.notReady() != "" {
		return
	}

	for _, m := range r.c.Running() {
		image := m.node.Metadata()
		if s.start == unknownStart && (image.NeedsStore(switchedTopic) || switchedPhase(image) == metadata.TierStopping) {
			return
		}
	}

	var listed kadm.ListedOffsets
	err := r.administer(func(ctx context.Context, adm *kadm.Client) (err error) {
		listed, err = adm.ListStartOffsets(ctx, switchedTopic)
		return errors.Join(err, listed.Error())
	})

	switch start := listed[switchedTopic][0].Offset; {
	case err != nil:
	case s.start == unknownStart:
		s.start = start
	case start > s.start:
		r.problem("untiered-lost: %s was readable from offset %d, and starts at %d", switchedTopic, s.start, start)
	}
}

// restoreOldCopy notes that a disk goes back in time. If it has a log from when the topic was tiered, and that leads before
// it has copied another one, the start moves. s may be nil.
func (s *switched) restoreOldCopy() {
	if s != nil {
		s.start = unknownStart
	}
}

// finishSwitched waits until tiering is completely off, unless a broker has said why it cannot be.
func (r *run) finishSwitched() {
	stalled := func(m *Machine) bool { return strings.Contains(m.Said(), "no replica has the offsets") }
	r.insist("wait for the end of tiering", func() error {
		image := r.newestImage()
		if image == nil || switchedPhase(image) != 0 && !slices.ContainsFunc(r.c.Machines, stalled) {
			return errors.New("it is still being turned off")
		}
		return nil
	})
}

// check returns an error unless the replicas have each acknowledged record from the start on.
func (s *switched) check(v view) error {
	start := s.start
	if start == unknownStart {
		start = v.start
	}

	found := map[int64]int64{}
	for _, record := range v.records {
		found[record.Offset], _ = binary.Varint(record.Value)
	}
	for offset, want := range s.acked {
		if got, ok := found[offset]; offset >= start && (!ok || got != want) {
			return fmt.Errorf("untiered-lost: %s was readable from offset %d, and lacks the record at %d",
				switchedTopic, start, offset)
		}
	}
	return nil
}
