//go:build synctests

package sim

import (
	"bytes"
	"encoding/binary"
	"flag"
	"fmt"
	"math"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

var realtime = flag.Duration("for", 0, "begin new mirrored runs for this long in real time, whatever -simtime says")

// TestMirrorsCopyWhatTheirSourcesKeep runs pairs of clusters with a mirror between them. Each pair lasts twice as long as -each,
// and counts five times as much towards -simtime.
func TestMirrorsCopyWhatTheirSourcesKeep(t *testing.T) {
	runPairs(t, int64((*simtime+5**eachTime-1)/(5**eachTime)), simulateMirror)
}

// runPairs simulates at least count seeds, and more until the time of -for has passed.
func runPairs(t *testing.T, count int64, simulate func(t *testing.T, seed uint64) (steps map[string]int)) {
	deadline := time.Now().Add(*realtime)
	var begun, ended atomic.Int64
	var failed atomic.Bool
	var mu sync.Mutex
	steps := map[string]int{}

	t.Run("pairs", func(t *testing.T) {
		for i := range runtime.GOMAXPROCS(0) {
			t.Run(fmt.Sprint(i+1), func(t *testing.T) {
				t.Parallel()
				defer func() { failed.CompareAndSwap(false, t.Failed()) }() // a failed bubble ends its test

				for n := begun.Add(1); (n <= count || time.Now().Before(deadline)) && !failed.Load(); n = begun.Add(1) {
					synctest.Test(t, func(t *testing.T) {
						done := simulate(t, *firstSeed+uint64(n)-1)

						mu.Lock()
						defer mu.Unlock()
						for step, times := range done {
							steps[step] += times
						}
					})
					ended.Add(1)
					runtime.GC()
				}
			})
		}
	})
	t.Logf("%d pairs of clusters ran under faults without an anomaly, from seed %d on: %v", ended.Load(), *firstSeed, steps)
}

// simulateMirror runs one pair, and returns how often each step was taken.
func simulateMirror(t *testing.T, seed uint64) map[string]int {
	m := newMirrorRun(seed)
	return reportPair(t, m, "MirrorsCopy", m.run)
}

// reportPair calls run, and says how the test with a name can repeat a failure.
func reportPair(t *testing.T, m *mirrorRun, name string, run func(time.Duration) []string) map[string]int {
	seed := m.seed
	if *verbose {
		m.notes.tell, m.old.tell, m.home.tell = os.Stderr, os.Stderr, os.Stderr
	}

	problems := run(2 * *eachTime)
	for _, p := range problems {
		t.Errorf("seed %d: %s", seed, p)
		t.Logf("the same faults again: make sim SIMTIME=%s SEED=%d SIMFLAGS='-run %s -each=%[1]s'", *eachTime, seed, name)
	}
	if len(problems) > 0 || *keep {
		dir, err := m.save()
		t.Logf("the steps, the faults and the logs are in %s (%v)", dir, err)
	}

	t.Logf("seed %d: %v", seed, m.done)
	return m.done
}

// TestTheSimulatorCatchesMutantsOfMirrors takes one safeguard after another from the mirror and the brokers.
func TestTheSimulatorCatchesMutantsOfMirrors(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(m *mirrorRun)
		anomaly string
	}{
		"the source's history is not checked": {ignoreHistory, "diverged-copy"},
		"producer ids are kept":               {keepProducerIDs, "lost-write"},
		"offsets are copied ahead of records": {hurryOffsets, "group-ahead"},
		"gaps count as purges":                {mistakeGaps, "follower-resync"},
	} {
		t.Run(name, func(t *testing.T) {
			catch(t, []string{c.anomaly}, func(seed uint64) []string {
				m := newMirrorRun(30*seed + 5) // between two Klamm clusters that keep their records
				m.steady, m.instances, m.rate = true, 1, 0
				m.old.faults, m.home.faults = []fault{slow}, []fault{slow}
				c.change(m)
				return m.run(40 * time.Second)
			})
		})
	}
}

// onlyStep leaves one application, whose operator takes only one kind of step.
func (m *mirrorRun) onlyStep(index int, s step) *application {
	a := m.apps[index]
	m.apps, a.steps = []*application{a}, []step{s}
	return a
}

// ignoreHistory lets every epoch last forever, and answers the question for the last record with the first one.
func ignoreHistory(m *mirrorRun) {
	m.addUncleanElections()
	m.old.faults = []fault{m.onlyStep(len(m.apps)-1, (*application).compare).electUnclean}

	m.old.c.Between = &mutant{key: epochEndKey, response: func(a wire.Message) {
		for _, topic := range a.(*wire.OffsetForLeaderEpochResponse).Topics {
			for i := range topic.Partitions {
				topic.Partitions[i].EndOffset = math.MaxInt64
			}
		}
	}}
	m.home.c.Between = &mutant{key: fetchKey, request: func(q wire.Message) wire.Message {
		for _, topic := range q.(*wire.FetchRequest).Topics {
			for i, p := range topic.Partitions {
				if p.PartitionMaxBytes == 1 {
					topic.Partitions[i].FetchOffset = 0
				}
			}
		}
		return nil
	}}
}

// keepProducerIDs has the home take a producer's batch for a duplicate of a mirrored one with the same id and sequence number.
func keepProducerIDs(m *mirrorRun) {
	m.onlyStep(0, (*application).promote)

	type identity struct {
		topic               wire.UUID
		partition, sequence int32
		producer            int64
	}
	var offsets sync.Map

	m.home.c.Between = &mutant{key: produceKey, request: func(q wire.Message) wire.Message {
		for _, topic := range q.(*wire.ProduceRequest).TopicData {
			for _, p := range topic.PartitionData {
				_, mirrored := p.Tags.Field(tagged.MirrorAppend)
				for batch, rest, err := record.Next(p.Records); err == nil; batch, rest, err = record.Next(rest) {
					id := identity{topic.TopicId, p.Index, batch.BaseSequence(), batch.ProducerID()}
					if mirrored {
						offsets.Store(id, batch.BaseOffset())
					} else if offset, ok := offsets.Load(id); ok {
						answers := []wire.ProduceResponsePartitionProduceResponse{{Index: p.Index, BaseOffset: offset.(int64)}}
						topics := []wire.ProduceResponseTopicProduceResponse{{TopicId: topic.TopicId,
							PartitionResponses: answers}}
						return &wire.ProduceResponse{Responses: topics}
					}
				}
			}
		}
		return nil
	}}
}

// hurryOffsets has the home say that a slow copy has everything.
func hurryOffsets(m *mirrorRun) {
	m.rate = 100
	m.onlyStep(0, func(a *application) {
		time.Sleep(20 * time.Second)
		a.failOver()
	})

	m.home.c.Between = &mutant{key: listOffsetsKey, request: func(message wire.Message) wire.Message {
		q, a := message.(*wire.ListOffsetsRequest), &wire.ListOffsetsResponse{}
		if q.IsolationLevel == 0 || q.Topics[0].Name != plainTopic {
			return nil
		}

		for _, topic := range q.Topics {
			answer := wire.ListOffsetsResponseListOffsetsTopicResponse{Name: topic.Name}
			for _, p := range topic.Partitions {
				end := wire.ListOffsetsResponseListOffsetsPartitionResponse{
					PartitionIndex: p.PartitionIndex,
					Offset:         math.MaxInt64,
				}
				answer.Partitions = append(answer.Partitions, end)
			}
			a.Topics = append(a.Topics, answer)
		}
		return a
	}}
}

// mistakeGaps hides from followers how far their leader has compacted its log.
func mistakeGaps(m *mirrorRun) {
	m.onlyStep(2, (*application).compare)
	m.watchResyncs()
	m.home.faults = []fault{m.lateFollower}

	field := append(binary.AppendUvarint(nil, tagged.CompactedTo), 8)
	m.home.c.Net.tamper = func(packet []byte) {
		for i := bytes.Index(packet, field); i >= 0; i = bytes.Index(packet, field) {
			packet[i]++ // to a tag that nobody knows
		}
	}
}
