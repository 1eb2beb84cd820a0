package health

import (
	"context"
	"net/http"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reports"
)

// queryError is the state of a query that has failed.
const queryError = "ERROR"

// Query is a persistent query as SHOW QUERIES describes it. ksqlDB reports only the id and the state.
type Query struct {
	ID, State string
	// Faults are counted since the server that was asked started or resumed the query.
	Faults struct {
		UnreadableRecords, LateRows, DroppedRows, FailedExpressions int64
	} `json:"queryFaults"`
	Warnings []string `json:"queryWarnings"`
	// Stalled says that it makes no progress at the moment.
	Stalled bool `json:"queryStalled"`
	// StartsAtEnd says that it skips the records that exist when it starts without offsets. It is nil before 0.8.
	StartsAtEnd *bool `json:"queryStartsAtEnd"`
	// Reads and Writes are its topics, and Group is its group. Servers before 0.7 report only Writes.
	Reads  []string `json:"sourceKafkaTopics"`
	Writes []string `json:"sinkKafkaTopics"`
	Group  string   `json:"consumerGroupId"`
	// View is nil unless the query keeps a materialized view.
	View *View
	// Behind is how long records have waited for the view, if that is too long. Only the server knows it.
	Behind time.Duration `json:"-"`
}

// Trouble says why the results of a running query may be incomplete, as in "has dropped 2 late rows". It returns "" if nothing
// is known.
func (q Query) Trouble() string {
	if q.State != running {
		return ""
	}

	if q.View != nil && q.View.RowErrors > 0 {
		return "has " + humanize.Count(q.View.RowErrors, "row") + " with errors, so view " + q.View.Name + " cannot be read"
	}

	var found []string
	add := func(verb string, n int64, noun string) {
		if n > 0 {
			found = append(found, verb+" "+humanize.Count(n, noun))
		}
	}
	add("skipped", q.Faults.UnreadableRecords, "unreadable record")
	add("dropped", q.Faults.DroppedRows, "row")
	add("dropped", q.Faults.LateRows, "late row")
	add("had", q.Faults.FailedExpressions, "failed expression")

	if q.Behind > 0 {
		found = append(found, "fallen "+humanize.Duration(q.Behind.Round(time.Second))+" behind its inputs")
	} else if q.Stalled {
		found = append(found, "stalled")
	}

	switch {
	case len(found) > 0 && q.View != nil && q.Faults.UnreadableRecords > 0:
		return "has " + humanize.List(found) + " (REBUILD clears that count only once the topic no longer has such records)"
	case len(found) > 0:
		return "has " + humanize.List(found)
	case len(q.Warnings) > 0:
		return "has " + humanize.Count(len(q.Warnings), "warning")
	}
	return ""
}

// JobState returns the query's state as reports have it.
func (q Query) JobState() reports.State {
	switch {
	case q.State == running && q.Stalled:
		return reports.Retrying
	case q.State == running:
		return reports.Running
	case q.State == Paused:
		return reports.Paused
	case q.State == queryError:
		return reports.Failed
	}
	return reports.Unknown
}

// QueryState is how a query is doing on one server. It has nothing from the query's records.
type QueryState struct {
	ID, State string
	// Trouble is the result of Query.Trouble.
	Trouble string `json:",omitempty"`
	View    *View  `json:",omitempty"`
}

// Summary returns the state of the query.
func (q Query) Summary() QueryState {
	return QueryState{ID: q.ID, State: q.State, Trouble: q.Trouble(), View: q.View}
}

// QueryStateOf returns the state of a query or a view that a server reports.
func QueryStateOf(job reports.Job) QueryState {
	state := QueryState{ID: job.Name, State: running}
	switch job.State {
	case reports.Failed:
		state.State = queryError
	case reports.Paused:
		state.State = Paused
	default:
		state.Trouble = job.Cause
	}

	if v := job.View; v != nil {
		state.View = &View{
			Name:       v.Name,
			Building:   v.Building,
			Lag:        job.Lag,
			StateBytes: v.StateBytes,
			RowErrors:  v.RowErrors,
			AgeMs:      v.AgeMs,
		}
	}
	return state
}

// QueryDescription is a persistent query as SHOW QUERIES EXTENDED describes it, on the server that was asked.
type QueryDescription struct {
	ID, State string
	Group     string `json:"consumerGroupId"`
	// Errors has the latest failure, if there was one.
	Errors []struct{ ErrorMessage string } `json:"queryErrors"`
	// Lag is negative if it is unknown.
	Lag int64 `json:"queryLag"`
	// Stall says why it makes no progress, or is empty. Waits has what its tasks wait for.
	Stall    string   `json:"queryStall"`
	Waits    []string `json:"queryWaits"`
	Warnings []string `json:"queryWarnings"`
}

// DescribeQueries is ListQueries with details.
func DescribeQueries(ctx context.Context, web *http.Client, url string) ([]QueryDescription, error) {
	var answers []struct{ QueryDescriptions []QueryDescription }
	if err := askSQL(ctx, web, url, "SHOW QUERIES EXTENDED;", &answers); err != nil || len(answers) == 0 {
		return nil, err
	}

	return answers[0].QueryDescriptions, nil
}

// ListQueries asks a SQL server for its persistent queries.
func ListQueries(ctx context.Context, web *http.Client, url string) ([]Query, error) {
	var answers []struct{ Queries []Query }
	if err := askSQL(ctx, web, url, "SHOW QUERIES;", &answers); err != nil || len(answers) == 0 {
		return nil, err
	}

	return answers[0].Queries, nil
}

// ResetLoss says why the query would not compute its state again after a reset. It returns "" if it would, or that is unknown.
func (q Query) ResetLoss() string {
	if !client.Deref(q.StartsAtEnd) {
		return ""
	}

	return "query " + q.ID + " starts at the end of its input, so it would lose its state and not compute it again; " +
		"drop its stream or table, and create it again with auto.offset.reset set to earliest"
}
