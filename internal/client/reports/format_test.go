package reports

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/testing/mutate"
)

// These are records of version 1, which every later release must read.
const (
	heartbeatV1 = `{"version":1,"instance":"node 1","cluster":"c","state_topic":"commands","started_ms":1,"sent_ms":2,"jobs":1}`
	jobV1       = `{"version":1,"state":"running","since_ms":1,"cause":"has dropped 2 rows","remedy":"look","lag":3,` +
		`"lag_ms":4,"dropped":2,"tasks":[-1,0],"members":1,"view":{"name":"V","building":true,"state_bytes":5,"row_errors":6},` +
		`"reads":["a"],"reads_pattern":"b.*","writes":["c"],"owns":["d"],"owns_prefix":"e-","groups":["g"],"partial":true}`
)

func TestVersion1IsReadAndWrittenWithoutChange(t *testing.T) {
	if got := encodeHeartbeat(parseHeartbeat(key{}, []byte(heartbeatV1))); string(got) != heartbeatV1 {
		t.Errorf("the heartbeat has become %s", got)
	}

	job := parseJob(key{}, []byte(jobV1))
	if got := encodeJob(job); string(got) != jobV1 {
		t.Errorf("the job has become %s", got)
	}

	if !job.ReadsTopic("a") || !job.ReadsTopic("b1") || job.ReadsTopic("ab") {
		t.Error("it must read its list, and the names that match all of its pattern")
	}
	if !job.WritesTopic("c") || job.OwnsTopic("c") || !job.WritesTopic("d") || !job.OwnsTopic("e-1") || !job.OwnsGroup("g") {
		t.Error("it must write what it owns, and own only its list and its prefix")
	}
}

func TestABadRecordMakesOnlyItsJobUnknown(t *testing.T) {
	for value, want := range map[string]string{
		``:                                   "is malformed",
		`{"version":1,"state":`:              "is malformed",
		`{"state":"running"}`:                "is malformed",
		`{"version":1,"state":7}`:            "is malformed",
		`{"version":1,"state":"sleeping"}`:   "has a state that this release does not know",
		`{"version":2,"state":{"a":"b"}}`:    "has version 2",
		jobV1 + strings.Repeat(" ", 256<<10): "is larger than 256 KiB",
	} {
		reports := readingOf(t, "sql/r/query/BAD", value, "sql/r/query/GOOD", jobV1, "sql/r", heartbeatV1, "a/b/c", "later")
		if len(reports) != 1 || reports[0].Unknown != "" || len(reports[0].Jobs) != 2 {
			t.Fatalf("%s: %+v", want, reports)
		}

		bad, good := reports[0].Jobs[0], reports[0].Jobs[1]
		if bad.Name != "BAD" || bad.State != Unknown || !strings.Contains(bad.Cause, want) || good.State != Running {
			t.Errorf("%s: %+v beside %+v", want, bad, good)
		}
	}
}

func TestAReportIsUnknownWithoutItsHeartbeatOrAJob(t *testing.T) {
	for want, records := range map[string][]string{
		"its report has only 0 of 1 jobs": {"sql/r", heartbeatV1},
		"its report has no heartbeat":     {"sql/r/query/Q", jobV1},
		"its report has version 9":        {"sql/r", `{"version":9}`},
	} {
		if got := readingOf(t, records...); len(got) != 1 || !strings.HasPrefix(got[0].Unknown, want) {
			t.Errorf("%s: %+v", want, got)
		}
	}
}

func TestNamesAreReadExactlyAndShownSafely(t *testing.T) {
	const name = "c\u202ex\n"
	written := Job{State: Running, Uses: Uses{Groups: []string{"connect-" + name}}}

	job := readingOf(t, "connect/r/connector/"+name, string(encodeJob(written)), "connect/r", heartbeatV1)[0].Jobs[0]
	if job.Name != name || !job.OwnsGroup("connect-"+name) || job.Title() != "connector c\ufffdx " {
		t.Errorf("%q has the groups %q and the title %q", job.Name, job.Groups, job.Title())
	}
}

func TestTheReportsOfAnotherClusterAreIgnored(t *testing.T) {
	if got := readingOf(t, "sql/r", strings.Replace(heartbeatV1, `"c"`, `"source"`, 1)); got != nil {
		t.Errorf("%+v", got)
	}
}

func TestAJobWithTooManyTopicsIsCutUntilItCanBeRead(t *testing.T) {
	job := Job{State: Running, Cause: strings.Repeat("x", 1<<20)}
	for i := range 50_000 {
		job.Owns = append(job.Owns, fmt.Sprint("topic-", i))
	}

	got := parseJob(key{}, encodeJob(job))
	if got.State != Running || !got.Partial || len(got.Owns) < 5000 {
		t.Errorf("it is %s with %d topics, and partial is %v", got.State, len(got.Owns), got.Partial)
	}
}

func TestATopicWithTooManyKeysIsRefused(t *testing.T) {
	s := newReading("c")
	value := make([]byte, maxValueBytes)
	for i := range maxReadingBytes / maxValueBytes {
		if s.add(&kgo.Record{Key: fmt.Append(nil, "sql/", i), Value: value}) != nil {
			return
		}
	}
	t.Errorf("it holds %d bytes", s.bytes)
}

func FuzzRecord(f *testing.F) {
	mutate.Add(f, 300, "sql/r/view/Q", []byte(jobV1))
	mutate.Add(f, 300, "sql/r", []byte(heartbeatV1))
	f.Add("sql\x1b/r/query/\u202e", []byte(`{"version":1,"state":"failed","cause":"\u001b[2J\n","reads_pattern":"("}`))

	f.Fuzz(func(t *testing.T, k string, value []byte) {
		reports := readingOf(t, k, string(value), "other/r/query/Q", jobV1, "other/r", heartbeatV1)
		if strings.HasPrefix(k, "other/") {
			return
		}

		unharmed := false
		for _, r := range reports {
			unharmed = unharmed || r.Service == "other" && r.Unknown == "" && r.Jobs[0].State == Running
			texts := []string{r.Service, r.Instance, r.Problem, r.Unknown}

			for _, j := range JobsOf([]Report{r, r}) {
				j.ReadsTopic("t")
				texts = append(texts, j.Title(), j.Cause, j.Remedy)

				once := parseJob(key{}, encodeJob(j))
				if twice := parseJob(key{}, encodeJob(once)); once.State != j.State || !reflect.DeepEqual(once, twice) {
					t.Errorf("%+v is read as %+v, and then as %+v", j, once, twice)
				}
			}

			if all := strings.Join(texts, " "); text.Visible(all) != all {
				t.Errorf("%q has hidden characters", all)
			}
		}
		if !unharmed {
			t.Errorf("it has harmed another instance: %+v", reports)
		}
	})
}

// readingOf returns the reports in some recent records of cluster c, which are keys and values in turn.
func readingOf(t *testing.T, records ...string) []Report {
	now := time.Unix(1, 0)
	s := newReading("c")
	for i := 0; i < len(records); i += 2 {
		if err := s.add(&kgo.Record{Key: []byte(records[i]), Value: []byte(records[i+1]), Timestamp: now}); err != nil {
			t.Fatal(err)
		}
	}

	return s.reports(now)
}

func TestAJobOfASilentInstanceIsUnknownUnlessAnotherRunsIt(t *testing.T) {
	moved := Job{Kind: Connector, Name: "moved", State: Running}
	frozen := Job{Kind: View, Name: "frozen", State: Running}

	jobs := JobsOf([]Report{{Silent: true, Jobs: []Job{moved, frozen}}, {Jobs: []Job{moved}}})
	if len(jobs) != 2 || jobs[0].State != Running || jobs[1].State != Unknown {
		t.Errorf("got %+v", jobs)
	}
}
