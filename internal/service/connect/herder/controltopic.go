package herder

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/foundation/panics"
	"github.com/klamm/klamm/internal/kafka/incarnation"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/store"
	"github.com/klamm/klamm/internal/service/connect/task"
)

const (
	// tableReadTimeout is the longest that a catalog delays the start of Apache's sink, and tableReadPause the time until a
	// failed read is repeated.
	tableReadTimeout = 10 * time.Second
	tableReadPause   = 30 * time.Second
)

// controlGuard holds Apache's Iceberg sink back where it would skip records.
//
// Its tasks announce their files in a control topic, and commit their offsets in the same transaction. Each snapshot of a
// table remembers how far that topic was read, and files that are announced at lower offsets are discarded as repeats. So
// the sink is only right while the topic's offsets never go back. Two things show that they have: the topic is no longer the
// one that the guard has stored, or it ends before the offsets in a table.
type controlGuard struct {
	h    *Herder
	sink *spec.ApacheSink
	log  *slog.Logger

	// compared is the topic that the tables were last compared with, and verdict the result.
	compared store.ControlTopic
	verdict  tableVerdict
	retryAt  time.Time
}

// tableVerdict is what the tables of a sink say about its control topic.
type tableVerdict struct {
	// isComplete says that all tables were read, and hasFailed that one could not be. Both are false if the tables are unknown.
	isComplete, hasFailed bool
	// problem says why the sink must not run, or is empty.
	problem string
}

// newControlGuard returns nil for other connectors.
func (r *runner) newControlGuard() *controlGuard {
	sink := r.h.o.Worker.ParseApacheSink(r.connector.Config)
	if sink == nil || r.connector.Target != store.Started {
		return nil
	}

	return &controlGuard{h: r.h, sink: sink, log: r.log}
}

// check stores the state of the control topic with the connector, where all workers find it.
func (g *controlGuard) check(ctx context.Context, c store.Connector) error {
	now, err := g.describe(ctx)
	switch {
	case errors.Is(err, kerr.TopicAuthorizationFailed): // the sink has its own login
		now = store.ControlTopic{}
	case err != nil:
		return task.KafkaError(fmt.Errorf("describe the control topic %s: %w", g.sink.ControlTopic, err))
	default:
		g.compare(ctx, c, now)
	}

	before := c.Runtime.Control
	next := nextControl(before, now, g.verdict)
	if next == before {
		return nil
	}

	err = g.h.update(ctx, func(snapshot store.Snapshot) ([]store.Record, error) {
		stored := snapshot[c.Name]
		if !stored.InJava() || stored.Target != store.Started || !maps.Equal(stored.Config, c.Config) {
			return nil, errChanged
		}

		stored.Runtime.Control = next
		return []store.Record{stored.Record()}, nil
	})
	return task.KafkaError(err)
}

// nextControl returns what to store about a control topic. While the sink is held, the topic that it knew stays stored.
func nextControl(before, now store.ControlTopic, tables tableVerdict) store.ControlTopic {
	if before.Name != now.Name {
		before = now
	}

	hold := func(problem string) store.ControlTopic {
		before.Problem = problem
		return before
	}

	switch {
	case tables.problem != "":
		return hold(tables.problem)
	case before.ID != "" && before.History != now.History && !tables.isComplete:
		return hold(wouldSkip("the cluster was restored or has failed over, and its tables may remember offsets that the " +
			"control topic " + now.Name + " no longer has"))
	case before.ID != "" && before.History == now.History && before.ID != now.ID:
		// Even if no table is ahead, a coordinator that runs remembers its offsets too.
		return hold(wouldSkip("its control topic " + now.Name + " was deleted"))
	case before.Problem != "" && tables.hasFailed:
		return before // what a table has shown holds until that can be read again
	}
	return now
}

func wouldSkip(cause string) string {
	return "Apache's Iceberg sink would skip records, because " + cause + "; create a topic with a new name, and set " +
		spec.KeyControlTopic + " to it"
}

// describe asks a broker, because the client's cache may still have a deleted topic.
func (g *controlGuard) describe(ctx context.Context) (store.ControlTopic, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	now := store.ControlTopic{Name: g.sink.ControlTopic}
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &now.Name}}
	response, err := request.RequestWith(ctx, g.h.cl)
	if err != nil {
		return now, err
	}

	cluster, err := incarnation.Of(response)
	if err != nil {
		return now, err
	}
	now.History = cluster.History()

	for _, topic := range response.Topics {
		switch err := kerr.ErrorForCode(topic.ErrorCode); {
		case err == nil:
			now.ID = base64.RawURLEncoding.EncodeToString(topic.TopicID[:])
		case !errors.Is(err, kerr.UnknownTopicOrPartition):
			return now, err
		}
	}
	return now, nil
}

// compare reads the tables once for each state of the topic. Java may reach a catalog that this process cannot, so a failure
// does not hold the sink.
func (g *controlGuard) compare(ctx context.Context, c store.Connector, now store.ControlTopic) {
	isDue := now != g.compared || g.verdict.hasFailed && time.Now().After(g.retryAt)
	if g.sink.Reader == nil || !isDue {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, tableReadTimeout)
	defer cancel()

	var problem string
	var failure error
	for _, name := range g.sink.Tables {
		found, err := g.compareTable(ctx, c, name, now)
		problem, failure = cmp.Or(problem, found), cmp.Or(failure, err)
	}
	if failure != nil {
		g.log.Debug("could not compare a table with the control topic", "error", g.sink.Reader.Scrub(failure.Error()))
	}

	g.compared = now
	g.verdict = tableVerdict{isComplete: failure == nil, hasFailed: failure != nil, problem: problem}
	g.retryAt = time.Now().Add(tableReadPause)
}

// compareTable returns why Apache's sink must not write a table, or "".
func (g *controlGuard) compareTable(ctx context.Context, c store.Connector, name connect.TableName, now store.ControlTopic,
) (string, error) {
	var table *connect.Table
	err := panics.Catch(func() (err error) {
		env := g.sink.Reader.Env(0, slog.New(slog.DiscardHandler))
		table, err = g.sink.Reader.Plugin.(connect.TableKeeper).LoadTable(ctx, env, name)
		return err
	})

	const useBuiltIn = "; set " + spec.KeyRuntime + "=klamm, or write to another table"
	remembered := now.Name + "." + g.sink.Group
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", nil
	case err != nil:
		return "", err
	case len(table.Key) > 0:
		return fmt.Sprintf("table %s has one row for each key, and Apache's sink only appends"+useBuiltIn, name), nil
	case len(table.Next) > 0 && table.ControlOffsets[remembered] == nil && !spec.AsksFor(c.Config, store.RuntimeJava):
		return fmt.Sprintf("the built-in sink has written table %s, and Apache's could repeat its records"+useBuiltIn, name), nil
	}

	// The ends come second, so that a sink that runs cannot be ahead of them.
	var ends kadm.ListedOffsets
	if now.ID != "" {
		ends, err = g.h.cl.Admin.ListEndOffsets(ctx, now.Name)
		if err := cmp.Or(err, ends.Error()); err != nil {
			return "", err
		}
	}

	for partition, offset := range table.ControlOffsets[remembered] {
		if offset > ends[now.Name][partition].Offset {
			return wouldSkip(fmt.Sprintf("table %s remembers offsets that the control topic %s does not have",
				name, now.Name)), nil
		}
	}
	return "", nil
}
