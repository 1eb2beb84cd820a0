package restorepoint

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// The kinds of steps. Brokers of different releases exchange them, so their names and fields stay. None waits for the
// store, because it would block a connection that other requests share.
const (
	stepSurvey  = "survey"  // describe the partitions that you lead
	stepPrepare = "prepare" // find the partitions to hold
	stepHold    = "hold"    // hold their high watermarks
	stepRelease = "release" // let them go, and describe them as they were
	stepUpload  = "upload"  // begin to upload, unless you have, and say how far you are
	stepEnd     = "end"     // give up the point
	stepLoading = "loading" // say how far your part of a restore is

	stepPositions = "positions" // give your coordinators these positions of restored groups

	stepStatus  = "status"  // checkpointer, say how the points are doing
	stepCreate  = "create"  // checkpointer, take a point
	stepDeleted = "deleted" // checkpointer, somebody has deleted points
)

// stepTimeout limits a step.
const stepTimeout = 5 * time.Second

// step is what one broker asks of another.
type step struct {
	Kind string `json:"kind"`
	// Point and Try identify an attempt at a cut.
	Point points.ID `json:"point,omitempty"`
	Try   int       `json:"try,omitempty"`

	// Offset is the metadata that the broker must have, and Topics are the included ones.
	Offset int64         `json:"offset,omitempty"`
	Topics []points.UUID `json:"topics,omitempty"`
	// LimitMs is when the broker releases a hold by itself.
	LimitMs int64               `json:"limit_ms,omitempty"`
	Tasks   []task              `json:"tasks,omitempty"`
	Create  *points.CreateQuery `json:"create,omitempty"`
	// InputsOnly says that a survey need not describe the partitions, and AllGroups that it also names the inputs of
	// groups without state.
	InputsOnly bool `json:"inputs_only,omitempty"`
	AllGroups  bool `json:"all_groups,omitempty"`

	Positions []position `json:"positions,omitempty"`
}

// result is the answer to a step.
type result struct {
	// Parts are the partitions that the broker leads. After a hold, Ends has those that were not held.
	Parts []part `json:"parts,omitempty"`
	Ends  []part `json:"ends,omitempty"`
	// Inputs are the topics that groups with state read, as far as the broker coordinates them.
	// Unsure says that a coordinator has not answered.
	Inputs []points.UUID `json:"queues,omitempty"`
	Unsure bool          `json:"unsure,omitempty"`

	// Lasted says that a hold has lasted until its release.
	Lasted     bool  `json:"lasted,omitempty"`
	HoldMicros int64 `json:"hold_micros,omitempty"`

	// Progress is that of uploads, or of a restore.
	Progress points.Progress `json:"progress,omitzero"`
	Done     bool            `json:"done,omitempty"`
	Uploads  []upload        `json:"uploads,omitempty"`
	Problems []string        `json:"problems,omitempty"`
	Damage   []points.Damage `json:"damage,omitempty"`

	Status   *points.Status   `json:"status,omitempty"`
	Creation *points.Creation `json:"creation,omitempty"`
}

// part is a partition as its leader sees it.
type part struct {
	points.PartitionID
	points.Span
	LeaderEpoch int32 `json:"leader_epoch"`
	// Manifest is the key of the tier's manifest, if it has records from Start on.
	Manifest string `json:"manifest,omitempty"`
	// CleanedAt is when the log was last compacted, in ms since 1970.
	CleanedAt int64 `json:"cleaned_at,omitempty"`
	// Error says why the leader cannot take part.
	Error string `json:"error,omitempty"`
}

// Serve answers a step from another broker.
func (e *Engine) Serve(ctx context.Context, q *wire.BackupStepRequest) *wire.BackupStepResponse {
	var s step
	var r *result
	err := json.Unmarshal(q.Step, &s)
	if err == nil {
		r, err = e.serve(ctx, &s)
	}

	a := new(wire.BackupStepResponse)
	if err == nil {
		a.Result, err = json.Marshal(r)
	}
	if err != nil {
		a.ErrorCode, a.ErrorMessage = int16(code.Of(err)), new(reasonOf(err))
	}
	return a
}

// reasonOf returns the text of an error without the name of its code.
func reasonOf(err error) string {
	if message := code.Message(err); message != nil {
		return *message
	}
	return err.Error()
}

func (e *Engine) serve(ctx context.Context, s *step) (*result, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()

	switch s.Kind {
	case stepSurvey:
		return e.survey(ctx, s), nil
	case stepPrepare:
		return &result{}, e.holder.prepare(ctx, s)
	case stepHold:
		return &result{}, e.holder.hold(s)
	case stepRelease:
		return e.holder.release(s)
	case stepUpload:
		return e.holder.upload(s)
	case stepEnd:
		e.holder.end(s.Point)
	case stepLoading:
		return e.loader.report(), nil
	case stepPositions:
		return &result{}, e.acceptPositions(ctx, s.Positions)
	case stepStatus:
		return &result{Status: e.checkpointer.tracker.status(e, time.Now())}, nil
	case stepCreate:
		return e.checkpointer.create(s.Create)
	case stepDeleted:
		e.checkpointer.noteDeletion()
	default:
		return nil, code.Errorf(code.InvalidRequest, "broker %d does not know the step %q", e.cfg.NodeID, s.Kind)
	}
	return &result{}, nil
}

// ask has a broker, which may be this one, take a step.
func (e *Engine) ask(ctx context.Context, broker int32, s *step) (*result, error) {
	if broker == e.cfg.NodeID {
		return e.serve(ctx, s)
	}

	text, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	response, err := e.cfg.Send(ctx, broker, &wire.BackupStepRequest{Step: text})
	if err != nil {
		return nil, fmt.Errorf("broker %d does not answer: %w", broker, err)
	}

	a := response.(*wire.BackupStepResponse)
	if a.ErrorCode != 0 && a.ErrorMessage != nil {
		return nil, code.Errorf(code.Error(a.ErrorCode), "%s", *a.ErrorMessage)
	}

	r := new(result)
	return r, json.Unmarshal(a.Result, r)
}

// answers has each broker's result, or its error.
type answers struct {
	results map[int32]*result
	errors  map[int32]error
}

// askAll has brokers take a step at the same time.
func (e *Engine) askAll(ctx context.Context, brokers []int32, s *step) answers {
	all := answers{results: map[int32]*result{}, errors: map[int32]error{}}

	var mu sync.Mutex // guards all
	var calls sync.WaitGroup
	for _, broker := range brokers {
		calls.Go(func() {
			r, err := e.ask(ctx, broker, s)

			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				all.errors[broker] = err
			} else {
				all.results[broker] = r
			}
		})
	}

	calls.Wait()
	return all
}

// responders returns the brokers without an error.
func (a answers) responders() []int32 { return slices.Sorted(maps.Keys(a.results)) }

// firstError returns the error of the lowest broker that has one, or nil.
func (a answers) firstError() error {
	for _, broker := range slices.Sorted(maps.Keys(a.errors)) {
		return a.errors[broker]
	}
	return nil
}

// participants returns the brokers that can take steps.
func participants(image *metadata.Image) (ids []int32) {
	for _, b := range image.Brokers() {
		if !b.Fenced && b.HasStore() {
			ids = append(ids, b.ID)
		}
	}
	return ids
}
