package controller

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/releases"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// alterErasure decides on an erasing.Command. The response is a *wire.AlterErasureResponse.
func alterErasure(req *wire.AlterErasureRequest, by Asker) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		var asked erasing.Command
		if err := json.Unmarshal(req.Command, &asked); err != nil {
			return nil, nil, code.Errorf(code.InvalidRequest, "The erasure cannot be read: %v.", err)
		}

		switch {
		case asked.Erase != nil:
			recs, id, err := beginErasure(img, env, &asked, by.Principal)
			return recs, &wire.AlterErasureResponse{Erasure: int64(id)}, err
		case asked.Progress != nil:
			// The report of an earlier process says nothing about the disks that the broker has now.
			if err := checkEpoch(img, req.BrokerId, req.BrokerEpoch); err != nil {
				return nil, nil, err
			}
			return noteErased(img, asked.IDs, *asked.Progress), &wire.AlterErasureResponse{}, nil
		}
		return nil, nil, code.Errorf(code.InvalidRequest, "This controller does not know that change of an erasure.")
	}
}

// beginErasure returns the record of a new erasure, or none if the request was accepted before.
func beginErasure(img *metadata.Image, env *Env, asked *erasing.Command, by string) ([]metadata.Record, erasing.ID, error) {
	r := asked.Erase
	topic := img.TopicByID(wire.UUID(r.TopicID))
	if err := CheckErasure(img, topic, 0); err != nil {
		return nil, 0, err
	}
	if err := r.Check(len(topic.Partitions)); err != nil {
		return nil, 0, code.Errorf(code.InvalidRequest, "Nothing was erased: %v.", err)
	}

	for e := range img.Erasures() {
		if e.Request == r.Name && e.TopicIDs[0] == r.TopicID && slices.EqualFunc(e.Parts, r.Parts, erasure.Part.Equal) {
			return nil, e.ID, nil
		}
	}
	if !asked.Repeats {
		if err := CheckErasure(img, topic, erasure.Size(r.Parts)); err != nil {
			return nil, 0, err
		}
	}

	e := newErasure(nextErasure(img, env), topic, r.Name, r.Parts)
	e.By = by
	return []metadata.Record{metadata.ErasureRecord(erasing.Change{Add: e})}, e.ID, nil
}

// CheckErasure returns why that many records and keys cannot be erased in a topic, which may be nil.
func CheckErasure(img *metadata.Image, topic *metadata.Topic, size int) error {
	switch {
	case img.Feature(releases.Feature) < releases.Level08:
		return erasing.ErrUnsupported
	case topic == nil:
		return code.Errorf(code.UnknownTopicId, "The topic has just been deleted.")
	case isGrowing(topic.Name):
		return code.Errorf(code.InvalidTopicException,
			"Topic '%s' is the state of a coordinator, which needs all its records. Delete the group instead.", topic.Name)
	case size <= 0:
		return nil
	}

	pending := erasureLoad{erasures: 1, records: min(size, erasing.MaxListedRecords+1)}
	for e := range img.Erasures() {
		if !e.Done() {
			pending.add(e.Parts)
		}
	}
	if pending.exceeds() {
		return code.Errorf(code.PolicyViolation,
			"Up to %d erasures with %d records can be under way. klamm topic erasures shows what the others wait for.",
			erasing.MaxListed, erasing.MaxListedRecords)
	}
	return nil
}

func nextErasure(img *metadata.Image, env *Env) erasing.ID {
	return max(img.LatestErasure()+1, erasing.ID(env.Now.UnixMilli()))
}

func newErasure(id erasing.ID, topic *metadata.Topic, request string, parts []erasure.Part) *erasing.Erasure {
	e := &erasing.Erasure{
		ID:       id,
		Request:  request,
		Topic:    topic.Name,
		TopicIDs: []points.UUID{points.UUID(topic.ID)},
		Parts:    parts,
	}
	for _, earlier := range topic.Origin.IDs() {
		e.TopicIDs = append(e.TopicIDs, points.UUID(earlier))
	}
	return e
}

// noteErased returns the record that adds progress to the erasures that lack it.
func noteErased(img *metadata.Image, ids []erasing.ID, progress erasing.Progress) []metadata.Record {
	progress.DoneAt = 0
	ids = slices.DeleteFunc(ids, func(id erasing.ID) bool {
		e := img.Erasure(id)
		return e == nil || e.Done() || e.Has(progress)
	})
	if len(ids) == 0 {
		return nil
	}
	return []metadata.Record{metadata.ErasureRecord(erasing.Change{Progress: &progress, IDs: ids})}
}

// erasureLoad is how much of the metadata some erasures take.
type erasureLoad struct{ erasures, records int }

func (l *erasureLoad) add(parts []erasure.Part) {
	l.erasures++
	l.records += erasure.Size(parts)
}

func (l *erasureLoad) exceeds() bool {
	return l.erasures > erasing.MaxListed || l.records > erasing.MaxListedRecords
}

// finishErasures returns the records that end the erasures which wait for nothing, and forget those that were done long ago
// or are too many. next is when the time of another one is over.
func finishErasures(img *metadata.Image, env *Env) (recs []metadata.Record, next time.Time) {
	var finished, forgotten []erasing.ID
	var kept erasureLoad

	index := img.ErasureIndex()
	for _, e := range slices.Backward(slices.Collect(img.Erasures())) {
		if !e.Done() {
			if index.Waits(e).None() && !img.Backup().Loading(wire.UUID(e.TopicIDs[0])) {
				finished = append(finished, e.ID)
			}
			continue
		}

		kept.add(e.Parts)
		until := time.UnixMilli(e.DoneAt).Add(erasing.KeepDone)
		if kept.exceeds() || !env.Now.Before(until) {
			forgotten = append(forgotten, e.ID)
		} else {
			next = sooner(next, until)
		}
	}

	for ids := range slices.Chunk(finished, erasing.MaxListed) {
		done := &erasing.Progress{DoneAt: env.Now.UnixMilli()}
		recs = append(recs, metadata.ErasureRecord(erasing.Change{Progress: done, IDs: ids}))
	}
	for ids := range slices.Chunk(forgotten, erasing.MaxListed) {
		recs = append(recs, metadata.ErasureRecord(erasing.Change{Forget: ids}))
	}
	return recs, next
}

// repeatErasures erases in the new topics of a restore what was erased since its point. The erasures are in the same change as
// the topics, so no replica ever stores or serves those records.
func (b *backupChange) repeatErasures(asked *points.NewJob, job *points.Job) error {
	if len(asked.Erased) == 0 {
		return nil
	}
	if b.img.Feature(releases.Feature) < releases.Level08 {
		return erasing.ErrUnsupported
	}

	ids := make(map[points.UUID]points.UUID, len(job.Topics))
	for id, inPoint := range job.Topics {
		ids[inPoint] = id
	}

	next := nextErasure(b.img, b.env)
	for _, t := range asked.Topics {
		topic := &metadata.Topic{Name: t.Name, ID: wire.UUID(ids[t.KafkaID])}
		for _, parts := range erasing.Split(asked.Erased[t.KafkaID]) {
			e := newErasure(next, topic, erasing.RestoreRequest, parts)
			b.recs = append(b.recs, metadata.ErasureRecord(erasing.Change{Add: e}))
			next++
		}
	}
	return nil
}
