package reports

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// silentAfter is how long an instance may send no heartbeat.
	silentAfter = 3 * HeartbeatInterval
	// A heartbeat counts as recent if its age by the reader's clock is between these.
	minRecentAge = -2 * time.Second
	maxRecentAge = 2 * HeartbeatInterval
	// maxAge is the age by the reader's clock at which a silent instance is forgotten. It matters only if nobody else
	// writes, and the topic was created without retention.
	maxAge = 24 * time.Hour

	// maxReadingBytes limits the latest records of all keys, and entryBytes is what each costs besides its key and value.
	maxReadingBytes = 64 << 20
	entryBytes      = 256
)

// reading is what the records of the topic add up to. It has no clock and does no I/O.
//
// The clocks of the reader, the services and the brokers may all differ. So the reader's clock can only confirm that a
// heartbeat is recent, and an instance is silent only if the broker's timestamps say so, or if the reader has waited for its
// heartbeat in vain.
type reading struct {
	cluster string
	runs    map[key]*run
	bytes   int

	// elapsed is how much time has passed from the first record to the latest, counting only between timestamps of one leader.
	elapsed time.Duration
	latest  *kgo.Record
	// watching is set once the reader has caught up, so that further records are known to be new.
	watching bool
	// hurried says that the reader had too little time to wait for a heartbeat.
	hurried bool
}

// run has the latest records of one instance.
type run struct {
	values map[key][]byte

	// These describe its latest heartbeat or, until there is one, its latest record.
	written time.Time
	elapsed time.Duration
	watched bool
}

func newReading(cluster string) *reading {
	return &reading{cluster: cluster, runs: map[key]*run{}}
}

// add applies a record. It fails if the topic has more than fits into memory.
func (s *reading) add(record *kgo.Record) error {
	s.advance(record)

	k, ok := parseKey(record.Key)
	if !ok {
		return nil
	}

	own := key{service: k.service, run: k.run}
	r := cmp.Or(s.runs[own], &run{values: map[key][]byte{}})
	if old, ok := r.values[k]; ok {
		s.bytes -= entryBytes + len(k.name) + len(old)
		delete(r.values, k)
	}
	if record.Value != nil {
		// One byte over the limit is enough for the parser to refuse it. The copy frees the rest of the response.
		r.values[k] = bytes.Clone(record.Value[:min(len(record.Value), maxValueBytes+1)])
		s.bytes += entryBytes + len(k.name) + len(r.values[k])
	}

	if _, hasHeartbeat := r.values[own]; k == own || !hasHeartbeat {
		r.written = record.Timestamp
		r.elapsed = s.elapsed
		r.watched = s.watching
	}

	s.runs[own] = r
	if len(r.values) == 0 {
		delete(s.runs, own)
	}

	if s.bytes > maxReadingBytes {
		return fmt.Errorf("it has more than %d MiB of reports; delete it, and the services create it again", maxReadingBytes>>20)
	}
	return nil
}

// advance moves the topic's own clock.
func (s *reading) advance(record *kgo.Record) {
	if isFromBroker := record.Attrs.TimestampType() > 0; !isFromBroker {
		return
	}

	if s.latest != nil && s.latest.LeaderEpoch == record.LeaderEpoch {
		s.elapsed += max(record.Timestamp.Sub(s.latest.Timestamp), 0)
	}
	s.latest = &kgo.Record{Timestamp: record.Timestamp, LeaderEpoch: record.LeaderEpoch}
}

// inDoubt reports whether an instance may be alive although it has no recent heartbeat. Only waiting can tell.
func (s *reading) inDoubt(now time.Time) bool {
	return slices.ContainsFunc(s.heartbeats(), func(report Report) bool {
		r := s.runs[report.key()]
		return !s.isOvertaken(r) && !r.isRecent(now)
	})
}

// reports returns the instances that have not stopped. Those without a recent heartbeat are silent.
func (s *reading) reports(now time.Time) (all []Report) {
	for _, report := range s.heartbeats() {
		r := s.runs[report.key()]
		report.Silent = s.isOvertaken(r) || !r.isRecent(now)
		if report.Silent && now.Sub(r.written) > maxAge {
			continue
		}

		for k, value := range r.values {
			if k.kind != "" {
				report.Jobs = append(report.Jobs, parseJob(k, value))
			}
		}
		slices.SortFunc(report.Jobs, compareJobs)

		switch {
		case report.Unknown != "":
		case report.Silent && s.hurried && !s.isOvertaken(r):
			report.Unknown = "it has sent no heartbeat within the timeout"
		case report.Silent:
			report.Unknown = "it has stopped reporting"
		case len(report.Jobs) < report.JobCount:
			report.Unknown = fmt.Sprintf("its report has only %d of %d jobs", len(report.Jobs), report.JobCount)
		}
		all = append(all, report)
	}

	slices.SortFunc(all, func(a, b Report) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Instance, b.Instance), cmp.Compare(a.Run, b.Run))
	})
	return all
}

// heartbeats returns the reports without their jobs. It leaves out the instances that have stopped, were started again, are
// forgotten, or belong to the cluster from which somebody has copied the topic.
func (s *reading) heartbeats() []Report {
	type place struct{ service, instance string }
	lastStart := map[place]int64{}

	var all []Report
	for k, r := range s.runs {
		report := Report{Service: k.service, Run: k.run, Unknown: "its report has no heartbeat"}
		if value, ok := r.values[k]; ok {
			report = parseHeartbeat(k, value)
		}
		if report.Unknown == "" && report.Cluster != s.cluster {
			continue
		}

		at := place{report.Service, report.Instance}
		lastStart[at] = max(lastStart[at], report.StartedMs)
		all = append(all, report)
	}

	return slices.DeleteFunc(all, func(report Report) bool {
		// Both times are from one machine. Two instances that run side by side under one name both stay.
		replaced := report.SentMs < lastStart[place{report.Service, report.Instance}]
		forgotten := s.elapsed-s.runs[report.key()].elapsed > ForgetAfter
		return report.Stopped || replaced || forgotten
	})
}

// isOvertaken reports whether other instances have written for so long that this one is silent by the broker's clock.
func (s *reading) isOvertaken(r *run) bool { return s.elapsed-r.elapsed > silentAfter }

func (r *run) isRecent(now time.Time) bool {
	age := now.Sub(r.written)
	return r.watched || age >= minRecentAge && age <= maxRecentAge
}

func (r *Report) key() key { return key{service: r.Service, run: r.Run} }

func compareJobs(a, b Job) int {
	return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
}
