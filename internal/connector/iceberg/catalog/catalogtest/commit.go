package catalogtest

import (
	"fmt"
	"reflect"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/internal/connector/iceberg/catalog"
	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
)

type commitRequest struct {
	Requirements []requirement `json:"requirements"`
	Updates      []update      `json:"updates"`
}

type requirement struct {
	Type         string `json:"type"`
	UUID         string `json:"uuid"`
	Ref          string `json:"ref"`
	SnapshotID   *int64 `json:"snapshot-id"`
	SchemaID     int    `json:"current-schema-id"`
	LastColumnID int    `json:"last-assigned-field-id"`
}

type update struct {
	Action      string             `json:"action"`
	Schema      *ice.Schema        `json:"schema"`
	SchemaID    int                `json:"schema-id"`
	Snapshot    *metadata.Snapshot `json:"snapshot"`
	Properties  map[string]string  `json:"updates"`
	SnapshotIDs []int64            `json:"snapshot-ids"`

	RefName            string `json:"ref-name"`
	Type               string `json:"type"`
	SnapshotID         int64  `json:"snapshot-id"`
	MinSnapshotsToKeep *int   `json:"min-snapshots-to-keep"`
	MaxSnapshotAgeMs   *int64 `json:"max-snapshot-age-ms"`
	MaxRefAgeMs        *int64 `json:"max-ref-age-ms"`
}

// changeOf checks the requirements, and returns the updates as a change. A schema or a snapshot counts once it is made current.
func (r commitRequest) changeOf(base *metadata.Table) (change metadata.Change, err error) {
	for _, required := range r.Requirements {
		if err := required.check(base); err != nil {
			return change, err
		}
	}

	var added metadata.Change
	for _, u := range r.Updates {
		switch {
		case u.Action == "add-schema":
			added.Schema = u.Schema
		case u.Action == "set-current-schema" && u.SchemaID == -1 && added.Schema != nil:
			change.Schema = added.Schema
		case u.Action == "add-snapshot":
			added.Snapshot = u.Snapshot
		case u.Action == "set-snapshot-ref" && u.onlyMovesMain(base, added.Snapshot):
			change.Snapshot = added.Snapshot
		case u.Action == "set-properties":
			change.Properties = u.Properties
		case u.Action == "remove-snapshots":
			change.RemoveSnapshots = append(change.RemoveSnapshots, u.SnapshotIDs...)
		default:
			return change, badRequest("this catalog cannot apply this %s", u.Action)
		}
	}
	return change, nil
}

func (r requirement) check(t *metadata.Table) error {
	var holds bool

	switch r.Type {
	case "assert-table-uuid":
		holds = r.UUID == t.UUID
	case "assert-ref-snapshot-id":
		ref, exists := t.Refs[r.Ref]
		holds = r.SnapshotID == nil && !exists || r.SnapshotID != nil && exists && *r.SnapshotID == ref.SnapshotID
	case "assert-current-schema-id":
		holds = r.SchemaID == t.Schema().ID
	case "assert-last-assigned-field-id":
		holds = r.LastColumnID == t.LastColumnID
	default:
		return badRequest("this catalog cannot check %s", r.Type)
	}

	if !holds {
		return fmt.Errorf("%s has failed: %w", r.Type, catalog.ErrConflict)
	}
	return nil
}

// onlyMovesMain reports whether the update moves the main branch to a snapshot, and keeps its settings.
func (u update) onlyMovesMain(base *metadata.Table, to *metadata.Snapshot) bool {
	main := base.Refs[metadata.MainBranch]
	keepsSettings := reflect.DeepEqual(
		[]any{u.MinSnapshotsToKeep, u.MaxSnapshotAgeMs, u.MaxRefAgeMs},
		[]any{main.MinSnapshotsToKeep, main.MaxSnapshotAgeMs, main.MaxRefAgeMs})

	return to != nil && u.RefName == metadata.MainBranch && u.Type == "branch" && u.SnapshotID == to.ID && keepsSettings
}
