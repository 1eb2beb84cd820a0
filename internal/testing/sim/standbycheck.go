package sim

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/mirrors"
)

// The oracle of a standby's run reads the clusters as a consumer does, and knows what the primary has acknowledged. It takes the
// verdict as a promise to check, and believes nothing else that the mirror says.

// check reports an anomaly that lasts. A leader that is cut off, or has just been elected, shows an older state.
func (s *standbyRun) check(look func() error) {
	var seen time.Duration
	s.retry("a check", func() error {
		err := look()
		if _, ok := errors.AsType[anomaly](err); !ok {
			return err
		}

		if seen += time.Second; seen > outageLimit/2 {
			s.problem("%v", err)
		}
		return err
	})
}

// readAll returns the partitions of the topics that are wanted. With an error, it returns those that it could read.
func (s *standbyRun) readAll(side *run, wanted func(topic string) bool, level int8) (map[string][]view, error) {
	topics, err := listTopics(s.late, s.clients[side])

	all := map[string][]view{}
	for name, t := range topics {
		if !wanted(name) {
			continue
		}

		trimmed := name == journalTopic || name == countsTopic || isSideTopic(name)
		for partition := range int32(len(t.Partitions)) {
			v, readErr := readPartition(s.late, s.clients[side], name, partition, 0, level, trimmed)
			all[name], err = append(all[name], v), errors.Join(err, readErr)
		}
	}
	return all, err
}

func isJobTopic(name string) bool  { return !strings.HasPrefix(name, "_") }
func isSideTopic(name string) bool { return strings.HasPrefix(name, mirrors.SidePrefix) }

// jobState is what a reader of committed records finds in a cluster.
type jobState struct {
	topics  map[string][]view
	offsets map[int32]int64
}

func (s *standbyRun) withState(side *run, look func(*jobState) error) (err error) {
	var state jobState
	if state.topics, err = s.readAll(side, isJobTopic, committedLevel); err != nil {
		return err
	}
	if state.offsets, err = jobOffsets(s.late, s.clients[side]); err != nil {
		return err
	}
	return look(&state)
}

// finished returns an error unless the job's offsets are at the end of its input.
func (j *jobState) finished() error {
	for partition, v := range j.topics[inputTopic] {
		if at := j.offsets[int32(partition)]; at != v.high {
			return fmt.Errorf("the job is at offset %d of %d in partition %d", at, v.high, partition)
		}
	}
	return nil
}

// checkJob checks the primary while no load runs. It must have all that was acknowledged before safe. After a move, the rest is
// forgotten if it is lost.
func (s *standbyRun) checkJob(safe time.Time, moved bool) error {
	return s.withState(s.primary, func(j *jobState) error {
		s.factsMu.Lock()
		defer s.factsMu.Unlock()

		processed, err := j.checkExact(s.trims)
		if err != nil {
			return err
		}

		for what, acked := range map[string]map[int64]time.Time{"input": s.inputs, "result": s.results} {
			for number, at := range acked {
				isProcessed, exists := processed[number]
				switch {
				case isProcessed || exists && what == "input":
				case at.Before(safe) || !moved:
					return found("beyond-verdict: the %s %d is lost, although it was acknowledged %s earlier than the verdict "+
						"allows", what, number, safe.Sub(at))
				default:
					delete(acked, number)
				}
			}
		}
		return nil
	})
}

// checkExact checks that each topic has the batch's answer over the input below the job's offsets. So every transaction is whole
// or absent, together with its offsets. It returns whether each number of the input is processed.
func (j *jobState) checkExact(trims map[int64]bool) (processed map[int64]bool, err error) {
	processed = map[int64]bool{}
	counts := map[string]int64{}
	for index, v := range j.topics[inputTopic] {
		partition := int32(index)
		if j.offsets[partition] > v.high {
			return nil, found("not-exact: the job is at offset %d of %s, which ends at %d", j.offsets[partition],
				keyOf(inputTopic, partition), v.high)
		}

		for _, r := range v.records {
			if processed[numberOf(r)] = r.Offset < j.offsets[partition]; processed[numberOf(r)] {
				counts[countKey(partition, numberOf(r))]++
			}
		}
	}

	stored := map[string]int64{}
	times := map[string]map[int64]int{resultTopic: {}, auditTopic: {}, journalTopic: {}, branchPrefix: {}}
	for name, views := range j.topics {
		for partition, v := range views {
			if v.stable < v.high {
				return nil, found("open-transaction: %s has one from offset %d", keyOf(name, int32(partition)), v.stable)
			}

			for _, r := range v.records {
				switch {
				case name == countsTopic:
					stored[string(r.Key)], _ = strconv.ParseInt(string(r.Value), 10, 64)
				case strings.HasPrefix(name, branchPrefix):
					times[branchPrefix][numberOf(r)]++
				case name != inputTopic:
					times[name][numberOf(r)]++
				}
			}
		}
	}

	for _, name := range slices.Sorted(maps.Keys(times)) {
		for number, n := range times[name] {
			if n > 1 || !processed[number] {
				return nil, found("not-exact: %s has number %d %d times, and the offsets %v say that it is processed: %t",
					name, number, n, j.offsets, processed[number])
			}
		}
		for number, is := range processed {
			if is && times[name][number] == 0 && !(name == journalTopic && trims[number]) {
				return nil, found("not-exact: %s lacks number %d, which is below the offsets %v", name, number, j.offsets)
			}
		}
	}

	if !maps.Equal(stored, counts) {
		return nil, found("not-exact: the counts are %v, and those of the input %v", stored, counts)
	}
	return processed, nil
}

// place is where a record is.
type place struct {
	topic     string
	partition int32
	offset    int64
}

// holdings are the records that a cluster has.
type holdings map[place]*kgo.Record

// holdingsOf returns the job's records in a cluster, committed or not. The cleaner may remove aborted counts, so it leaves out
// those that are not committed. With an error, it returns the records that it could read.
func (s *standbyRun) holdingsOf(side *run) (holdings, error) {
	all, err := s.readAll(side, func(name string) bool { return isJobTopic(name) && name != countsTopic }, uncommittedLevel)
	counts, countsErr := s.readAll(side, func(name string) bool { return name == countsTopic }, committedLevel)
	maps.Copy(all, counts)

	had := holdings{}
	for _, views := range all {
		for _, v := range views {
			for _, r := range v.records {
				if !r.Attrs.IsControl() {
					had[place{r.Topic, r.Partition, r.Offset}] = r
				}
			}
		}
	}
	return had, errors.Join(err, countsErr)
}

// checkKept checks that each record that a cluster had is in its topic or in a side topic, unless it is trimmed or overwritten.
func (s *standbyRun) checkKept(side *run, had holdings) error {
	all, err := s.readAll(side, func(name string) bool { return isJobTopic(name) || isSideTopic(name) }, uncommittedLevel)
	if err != nil {
		return err
	}

	type entry struct {
		place
		number int64
	}
	has, newest := map[entry]bool{}, map[string]int64{}
	for name, views := range all {
		topic := name[strings.LastIndex(name, ".")+1:]
		for _, v := range views {
			for _, r := range v.records {
				has[entry{place{topic, r.Partition, r.Offset}, numberOf(r)}] = true
				if topic == countsTopic {
					newest[string(r.Key)] = max(newest[string(r.Key)], r.Offset)
				}
			}
		}
	}

	s.factsMu.Lock()
	defer s.factsMu.Unlock()

	for p, r := range had {
		switch {
		case has[entry{p, numberOf(r)}]:
		case p.topic == journalTopic && s.trims[numberOf(r)]:
		case p.topic == countsTopic && newest[string(r.Key)] > p.offset:
		default:
			return found("not-set-aside: the cluster of %s had number %d at offset %d of %s", side.c.Machines[0].Name,
				numberOf(r), p.offset, keyOf(p.topic, p.partition))
		}
	}
	return nil
}

// checkPartitions returns an error unless the standby has all topics and partitions of the primary.
func (s *standbyRun) checkPartitions() error {
	originals, err := listTopics(s.late, s.clients[s.primary])
	if err != nil {
		return err
	}
	copies, err := listTopics(s.late, s.clients[s.other(s.primary)])
	if err != nil {
		return err
	}

	// A broker that is cut off from the controller answers without the latest topics.
	for _, name := range s.created {
		if _, known := originals[name]; !known {
			return fmt.Errorf("a broker of the primary does not know %s yet", name)
		}
	}

	listed := s.mirroredTopics(s.home)
	for name, t := range originals {
		if isJobTopic(name) && (len(copies[name].Partitions) != len(t.Partitions) || !slices.Contains(listed, name)) {
			return fmt.Errorf("the standby lacks partitions of %s", name)
		}
	}
	return nil
}

// checkCopy checks that the standby gives readers the batch's answer too, once it has caught up.
func (s *standbyRun) checkCopy() error {
	return s.withState(s.primary, func(original *jobState) error {
		return s.withState(s.other(s.primary), func(copied *jobState) error {
			for name, views := range original.topics {
				if !slices.EqualFunc(views, copied.topics[name], func(a, b view) bool { return a.high == b.high }) {
					return fmt.Errorf("the copy of %s has other ends", name)
				}
			}

			s.factsMu.Lock()
			defer s.factsMu.Unlock()

			copied.offsets = original.offsets
			if _, err := copied.checkExact(s.trims); err != nil {
				return found("copy-differs: %v", err)
			}
			return nil
		})
	})
}
