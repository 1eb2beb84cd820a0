package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/streams"
)

// retryTimeout is how long a push query asks for offsets before it fails. It outlasts the election of a leader.
const retryTimeout = time.Minute

// tableWriters are the persistent queries that lead to the tables of a push query. It reads their progress with the server's
// login, because the caller needs no right to their groups and inputs.
type tableWriters struct {
	*pusher
	tables []*plan.Source
	// isHidden says that their progress cannot be read, so that the rows do not wait for them.
	isHidden bool

	// The rest is as of one catalog. The maps are by application.
	catalog  *catalog.Catalog
	queries  map[string]*catalog.Query
	builders map[string]*streams.Builder
}

func (p *pusher) findWriters(tables []*plan.Source, env exec.Env) *tableWriters {
	w := &tableWriters{pusher: p, tables: tables, isHidden: p.watcher.Connect == nil}
	for application := range w.topologies() {
		if _, err := w.offsets(application); isForbidden(err) || errors.Is(err, kerr.GroupAuthorizationFailed) {
			w.isHidden = true
			env.OnFault(exec.Fault{Kind: exec.Warning, Err: fmt.Errorf("rows may meet outdated rows of a table, "+
				"because they cannot wait for query %s without the right to describe group %s", w.queries[application].ID, application)})
			break
		}
	}
	return w
}

// topologies returns the same builders until the catalog changes.
func (w *tableWriters) topologies() map[string]*streams.Builder {
	if w.isHidden {
		return nil
	}

	current, _ := w.engine.Store.Current()
	if current == w.catalog {
		return w.builders
	}

	w.catalog = current
	w.queries = map[string]*catalog.Query{}
	w.builders = map[string]*streams.Builder{}

	var topics []string
	for _, table := range w.tables {
		topics = append(topics, table.Topic)
	}
	for i := 0; i < len(topics); i++ {
		topics = append(topics, w.addWritersOf(topics[i])...)
	}
	return w.builders
}

// addWritersOf adds the queries that write a topic, and returns their inputs. A materialized view has no versions to wait for.
func (w *tableWriters) addWritersOf(topic string) (inputs []string) {
	for _, q := range w.catalog.Queries {
		if q.Plan.Sink.Topic != topic || q.Plan.Sink.Materialized || w.queries[q.Application] != nil {
			continue
		}

		if b, err := w.build(q); err == nil { // otherwise it cannot run, and its status says why
			w.queries[q.Application] = q
			w.builders[q.Application] = b
			inputs = append(inputs, q.Plan.Topics()...)
		}
	}
	return inputs
}

func (w *tableWriters) build(q *catalog.Query) (_ *streams.Builder, err error) {
	defer recoverAsError(&err)

	return exec.Persistent(q.Plan, exec.Env{Functions: w.functions})
}

func (w *tableWriters) writes(topic string) bool {
	for _, q := range w.queries {
		if !w.isHidden && q.Plan.Sink.Topic == topic {
			return true
		}
	}
	return false
}

// offsets does not wait for the offsets of an open transaction. Those before them prove less, which is safe.
func (w *tableWriters) offsets(application string) (kadm.OffsetResponses, error) {
	return retry(w.ctx, func() (kadm.OffsetResponses, error) {
		cl, err := w.watcher.client(w.ctx)
		if err != nil {
			return nil, err
		}

		ctx, cancel := context.WithTimeout(w.ctx, cl.Timeout)
		defer cancel()

		committed, err := cl.Admin.FetchOffsets(ctx, application)
		if err = cmp.Or(err, committed.Error()); errors.Is(err, kerr.GroupIDNotFound) {
			return nil, nil
		}
		return committed, err
	})
}

// spans returns the partitions of a topic up to their high watermarks. A query that has just been created may lack its
// repartition topics. They then count as empty, which is safe, because it has not committed its input either.
func (w *tableWriters) spans(topic string) ([]records.Span, error) {
	spans, err := w.watcher.spans(w.ctx, []string{topic}, !committedOnly)
	if errors.Is(err, kerr.UnknownTopicOrPartition) || err != nil && failure.From(err).Code == failure.CodeNotFound {
		return nil, nil
	}
	return spans, err
}

// nameQueries returns a message with the ids of queries in place of their applications.
func (w *tableWriters) nameQueries(message string) string {
	for application, q := range w.queries {
		name := "query " + q.ID
		if q.Paused {
			name = "the paused " + name
		}
		message = strings.ReplaceAll(message, application+",", name+",")
	}
	return message
}

// retry asks until it gets an answer or a refusal, for at most retryTimeout.
func retry[T any](ctx context.Context, ask func() (T, error)) (T, error) {
	for began := time.Now(); ; {
		answer, err := ask()
		isRefused := isForbidden(err) || errors.Is(err, kerr.GroupAuthorizationFailed)
		if err == nil || isRefused || time.Since(began) > retryTimeout {
			return answer, err
		}

		if !client.Sleep(ctx, tickInterval) {
			return answer, context.Cause(ctx)
		}
	}
}
