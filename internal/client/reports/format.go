package reports

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/text"
)

const (
	// maxValueBytes and maxKeyBytes limit a record.
	maxValueBytes = 256 << 10
	maxKeyBytes   = 4 << 10
	// maxTextBytes limits each text in a record.
	maxTextBytes = 2 << 10
)

// key names a heartbeat, or a job if kind is not empty. It is outside the value so that a reader knows whose value it cannot
// read.
type key struct {
	service string
	run     string
	kind    Kind
	name    string
}

// parseKey returns false for a key of another form, which a later release may write.
func parseKey(b []byte) (key, bool) {
	if len(b) > maxKeyBytes {
		return key{}, false
	}

	parts := strings.SplitN(string(b), "/", 4)
	for i := range min(len(parts), 3) { // a job's name stays exact, because readers compare it with other sources
		parts[i] = text.Visible(parts[i])
	}

	switch {
	case slices.Contains(parts, ""):
		return key{}, false
	case len(parts) == 2:
		return key{service: parts[0], run: parts[1]}, true
	case len(parts) == 4:
		return key{service: parts[0], run: parts[1], kind: Kind(parts[2]), name: parts[3]}, true
	}
	return key{}, false
}

func (k key) bytes() []byte {
	if k.kind == "" {
		return []byte(k.service + "/" + k.run)
	}
	return []byte(k.service + "/" + k.run + "/" + string(k.kind) + "/" + shorten(k.name))
}

// encodeHeartbeat returns the value of a report's heartbeat.
func encodeHeartbeat(r Report) []byte {
	r.editTexts(shorten)

	value, _ := json.Marshal(struct { // it has only texts and numbers
		Version int `json:"version"`
		Report
	}{Version, r})
	return value
}

// encodeJob returns the value of a job's record. It cuts the lists until a reader accepts the size.
func encodeJob(j Job) []byte {
	j.editTexts(shorten, shorten)

	for {
		value, _ := json.Marshal(struct { // it has only texts and numbers
			Version int `json:"version"`
			Job
		}{Version, j})
		if len(value) <= maxValueBytes {
			return value
		}

		j.Partial = true
		j.Tasks = j.Tasks[:len(j.Tasks)/2]
		for _, list := range j.lists() {
			*list = (*list)[:len(*list)/2]
		}
	}
}

// parseHeartbeat returns a report without jobs. If the value cannot be read, Unknown says why.
func parseHeartbeat(k key, value []byte) Report {
	var r Report
	if err := decode(value, &r); err != nil {
		r = Report{Unknown: "its report " + err.Error()}
	}

	r.editTexts(printable)
	r.Service = k.service
	r.Run = k.run
	return r
}

// parseJob returns a job. If the value cannot be read, its state is Unknown.
func parseJob(k key, value []byte) Job {
	j := Job{Lag: UnknownLag, LagMs: UnknownLag}
	err := decode(value, &j)
	if err == nil && !slices.Contains(states, j.State) {
		err = errors.New("has a state that this release does not know")
	}
	if err != nil {
		j = Job{State: Unknown, Cause: "has a report that " + err.Error(), Lag: UnknownLag, LagMs: UnknownLag}
	}

	j.editTexts(printable, shorten)
	j.Kind = k.kind
	j.Name = k.name
	return j
}

// decode returns an error that continues "the report", and quotes nothing from it.
func decode(value []byte, into any) error {
	if len(value) > maxValueBytes {
		return fmt.Errorf("is larger than %d KiB", maxValueBytes>>10)
	}

	// A later version may give the other fields other types, so the version is read alone.
	var head struct {
		Version int `json:"version"`
	}
	malformed := errors.New("is malformed")
	switch err := json.Unmarshal(value, &head); {
	case err != nil || head.Version < 1:
		return malformed
	case head.Version > Version:
		return fmt.Errorf("has version %d, which needs a later release of klamm", head.Version)
	case json.Unmarshal(value, into) != nil:
		return malformed
	}
	return nil
}

func (r *Report) editTexts(edit func(string) string) {
	for _, s := range []*string{&r.Instance, &r.Cluster, &r.StateTopic, &r.Problem} {
		*s = edit(*s)
	}

	r.OtherTopics = slices.Clone(r.OtherTopics)
	for i, name := range r.OtherTopics {
		r.OtherTopics[i] = edit(name)
	}
}

// editTexts applies edit to the texts that are only shown, and editName to the names that readers compare. It changes nothing
// that the job shares with a copy.
func (j *Job) editTexts(edit, editName func(string) string) {
	j.Cause = edit(j.Cause)
	j.Remedy = edit(j.Remedy)
	j.ReadsPattern = editName(j.ReadsPattern)
	j.OwnsPrefix = editName(j.OwnsPrefix)

	for _, list := range j.lists() {
		*list = slices.Clone(*list)
		for i, name := range *list {
			(*list)[i] = editName(name)
		}
	}

	if j.View != nil {
		j.View = new(*j.View)
		j.View.Name = edit(j.View.Name)
	}
}

// printable returns a short line that cannot control a terminal.
func printable(s string) string { return shorten(text.Visible(s)) }

func shorten(s string) string {
	if len(s) <= maxTextBytes {
		return s
	}
	return strings.ToValidUTF8(s[:maxTextBytes], "")
}
