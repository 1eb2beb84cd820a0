package search

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/ledger"
	"github.com/klamm/klamm/internal/data/unavailable"
	"github.com/klamm/klamm/internal/foundation/retryafter"
)

const (
	bulkPath = "/_bulk?filter_path=items.*.status,items.*.error.type,items.*.error.reason"
	// maxKnownIndices limits how many indices a task remembers to exist.
	maxKnownIndices = 10_000
)

// task writes each batch before Put returns.
type task struct {
	env       connect.SinkEnv
	builder   builder
	server    *server
	ledger    *ledger.Ledger
	known     map[string]bool // indices that exist
	moves     unavailable.Moves[fields]
	conflicts conflicts
	// hadGaps is set if a record of the last batch had an unavailable value.
	hadGaps bool
}

// item is the result of one action.
type item struct {
	Status int
	Error  serverError
}

func openTask(env connect.SinkEnv, o options) (connect.SinkTask, error) {
	s, err := newServer(env.Env, o)
	if err != nil {
		return nil, err
	}

	return &task{
		env:       env,
		builder:   newBuilder(env.Config, o),
		server:    s,
		ledger:    ledger.New(env),
		known:     map[string]bool{},
		conflicts: conflicts{open: map[connect.TopicPartition]*openConflicts{}},
	}, nil
}

// Put implements connect.SinkTask.
func (t *task) Put(ctx context.Context, records []connect.Record) error {
	t.hadGaps = false
	return t.ledger.Put(records, func(pending []connect.Record) error {
		rows := make([]connect.Record, 0, len(pending))
		for _, r := range pending {
			// The task may stop at a truncation, and the operator then expects all earlier rows in the index.
			if isTruncation(r) {
				if err := t.write(ctx, rows); err != nil {
					return err
				}
				rows = nil
			}

			row, keep, err := t.rowOf(r)
			if err != nil {
				return err
			}
			if keep {
				rows = append(rows, row)
			}
		}

		return t.write(ctx, rows)
	})
}

func (t *task) write(ctx context.Context, records []connect.Record) error {
	actions, err := t.prepare(ctx, records)
	noteLaterActions(actions)
	for err == nil && len(actions) > 0 {
		n := t.bulkLength(actions)
		if err = t.fillGaps(ctx, actions[:n]); err == nil {
			err = t.send(ctx, actions[:n])
		}
		actions = actions[n:]
	}
	return err
}

// Flush implements connect.Flusher. The task buffers nothing, but holds back the offsets of unexplained conflicts.
func (t *task) Flush(_ context.Context, next map[connect.TopicPartition]int64) (map[connect.TopicPartition]int64, error) {
	return t.conflicts.holdBack(next)
}

// Assign implements connect.PartitionOwner.
func (t *task) Assign(context.Context, []connect.TopicPartition) (map[connect.TopicPartition]int64, error) {
	return nil, nil
}

// Revoke implements connect.PartitionOwner.
func (t *task) Revoke(partitions []connect.TopicPartition) {
	for _, partition := range partitions {
		delete(t.conflicts.open, partition)
	}
}

// NeedsCommit implements connect.EagerCommitter. A record with a gap is bad if it is repeated after its document was deleted.
func (t *task) NeedsCommit() bool { return t.hadGaps }

// NeedsCommitBefore implements connect.CommitBarrier. An operator empties the index at a truncation.
func (t *task) NeedsCommitBefore(r connect.Record) bool { return isTruncation(r) }

// Close implements connect.SinkTask.
func (t *task) Close() error {
	t.server.client.Close()
	return nil
}

// prepare returns the actions for records, and creates their indices.
func (t *task) prepare(ctx context.Context, records []connect.Record) ([]action, error) {
	actions := make([]action, 0, len(records))
	onNull := t.env.Config.String(keyOnNull)
	for _, r := range records {
		if r.Value == nil && onNull == "ignore" {
			continue
		}

		restore, err := t.env.Restore(ctx, r.Origin.TopicPartition)
		if err != nil {
			return nil, err
		}

		a, err := t.builder.build(r, restore)
		switch {
		case r.Value == nil && onNull == "fail":
			err = t.ledger.Reject(r, errors.New("it is a tombstone; set behavior.on.null.values to delete or ignore"))
		case err != nil && t.env.Config.Bool("drop.invalid.message"):
			err = t.refuse(r, "warn", err)
		case err != nil:
			err = t.ledger.Reject(r, err)
		default:
			actions = append(actions, a)
			t.hadGaps = t.hadGaps || a.gaps != nil
			err = t.ensureIndex(ctx, a)
		}
		if err != nil {
			return nil, err
		}
	}
	return actions, nil
}

func (t *task) ensureIndex(ctx context.Context, a action) error {
	schema := a.record.ValueSchema
	if t.known[a.index] || schema == nil || schema.Type != connect.TypeStruct || t.builder.stream != "" ||
		!t.builder.usesSchema(a.record.Topic) {
		return nil
	}
	if len(t.known) >= maxKnownIndices {
		clear(t.known)
	}
	err := t.server.createIndex(ctx, a.index, t.builder.mapping(schema))
	t.known[a.index] = err == nil
	return err
}

// bulkLength returns how many actions go into the next request.
func (t *task) bulkLength(actions []action) (n int) {
	limit, maxBytes := min(len(actions), int(t.env.Config.Int("batch.size"))), t.env.Config.Int("bulk.size.bytes")
	for size := int64(0); n < limit && (maxBytes <= 0 || size < maxBytes); n++ {
		if n > 0 && actions[n].leavesKey {
			break // its document is read after the earlier actions
		}
		size += int64(len(actions[n].lines))
	}
	return n
}

// send makes one bulk request. If the server refuses it as a whole, it sends halves to find the action to blame.
func (t *task) send(ctx context.Context, actions []action) error {
	lines := make([][]byte, len(actions))
	for i := range actions {
		lines[i] = actions[i].lines
	}

	body := slices.Concat(lines...)
	resp, err := t.server.do(ctx, http.MethodPost, bulkPath, body)
	if err != nil {
		return err
	}
	if resp.Status == http.StatusRequestEntityTooLarge || resp.Status == http.StatusBadRequest && errorOf(resp).blamesDocument() {
		if len(actions) == 1 {
			return t.refuse(actions[0].record, t.env.Config.String("behavior.on.malformed.documents"), resp.Err())
		}
		if err := t.send(ctx, actions[:len(actions)/2]); err != nil {
			return err
		}
		return t.send(ctx, actions[len(actions)/2:])
	}
	if err := resp.Err(); err != nil {
		return err
	}
	var result struct{ Items []map[string]item }
	if err := json.Unmarshal(resp.Body, &result); err != nil || len(result.Items) != len(actions) {
		return errors.New("the server's answer is not the result of a bulk request; check connection.url")
	}
	return t.settle(ctx, actions, result.Items)
}

// settle acts on the result of each action. The request has the status 200 even if all of them failed.
func (t *task) settle(ctx context.Context, actions []action, items []map[string]item) error {
	var outage error
	delayed := map[document]bool{}
	for i, a := range actions {
		var err error
		switch result := items[i][a.op]; {
		case a.id != "" && delayed[a.document]:
			// It is sent again after its predecessor, to keep their order.
		case result.succeeded(a.op):
			t.conflicts.explain(a)
			t.ledger.Done(a.record)
		case result.isTemporary(a.op):
			delayed[a.document] = true
			outage = connect.Retriable(fmt.Errorf("write to the index %s: %w", a.index, result.Error))
		case result.Status == http.StatusNotFound && a.gaps != nil:
			err = t.missingDocument(a)
		case result.Status == http.StatusConflict:
			err = t.conflict(ctx, a, actions[i+1:], result.Error)
		case result.Status == http.StatusBadRequest && result.Error.blamesDocument():
			err = t.refuse(a.record, t.env.Config.String("behavior.on.malformed.documents"), result.Error)
		default:
			err = fmt.Errorf("write to the index %s: status %d: %w", a.index, result.Status, result.Error)
		}
		if err != nil {
			return err
		}
	}
	return outage
}

func (i item) succeeded(op string) bool {
	return i.Status/100 == 2 ||
		op == opDelete && i.Status == http.StatusNotFound ||
		op == opCreate && i.Status == http.StatusConflict // an earlier attempt wrote it
}

func (i item) isTemporary(op string) bool {
	return retryafter.IsOutage(i.Status) ||
		op == opUpdate && i.Status == http.StatusConflict ||
		i.Error.Type == "cluster_block_exception" || i.Error.Type == "index_closed_exception"
}

// conflict reports that the server kept a newer version, unless a later action is for the same document and so decides.
func (t *task) conflict(ctx context.Context, a action, later []action, reason error) error {
	if t.builder.versionHeader == "" && isFromOtherRestore(reason.Error(), a.restore) {
		return fmt.Errorf("the index %s has newer versions from another restore of the cluster, so it would drop this "+
			"cluster's documents; write to a new index, and reset the connector's offsets to fill it: %w", a.index, reason)
	}

	if slices.ContainsFunc(later, func(b action) bool { return b.document == a.document }) {
		t.ledger.Done(a.record)
		return nil
	}

	behavior := t.env.Config.String(keyOnConflict)
	switch {
	case behavior == "auto" && t.builder.versionHeader != "":
		behavior = "warn" // with their own versions, users ask for the highest to stay
	case behavior == "auto":
		if err := t.conflicts.note(ctx, t.env, a, storedVersion(reason.Error())); err != nil {
			return err
		}

		behavior = "ignore"
	}

	reason = fmt.Errorf("the index %s has a newer version; if the topic was recreated or has more partitions now, "+
		"write to a new index or set external.version.header: %w", a.index, reason)
	return t.refuse(a.record, behavior, reason)
}

// refuse handles a record that the server will not get, as a behavior.on key says.
func (t *task) refuse(r connect.Record, behavior string, reason error) error {
	switch behavior {
	case "fail", "report":
		return t.ledger.Reject(r, reason)
	case "warn":
		t.env.Logger.Warn("a document was not written", "event", "connect_document_dropped",
			"topic", r.Origin.Topic, "partition", r.Origin.Partition, "offset", r.Origin.Offset, "error", reason)
	}
	t.ledger.Done(r)
	return nil
}
