package catalog

import (
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
)

// object is a JSON object in a request.
type object = map[string]any

// lastAdded stands for the id that the catalog gives the schema in the same request.
const lastAdded = -1

// commitRequest returns the protocol's CommitTableRequest. It refuses what the default catalog refuses, because another one might
// remove a tag together with its snapshot.
func commitRequest(base *Table, change metadata.Change) (object, error) {
	next, err := base.Metadata.Apply(change, base.MetadataLocation, time.Now())
	if err != nil {
		return nil, err
	}

	return object{
		"identifier":   object{"namespace": base.Name.Namespace, "name": base.Name.Name},
		"requirements": requirementsOf(base.Metadata, change),
		"updates":      updatesOf(next, change),
	}, nil
}

func requirementsOf(base *metadata.Table, change metadata.Change) []object {
	requirements := []object{{"type": "assert-table-uuid", "uuid": base.UUID}}

	heads := map[string]*int64{metadata.MainBranch: nil} // null requires that it does not exist
	for name, ref := range base.Refs {
		if name == metadata.MainBranch || len(change.RemoveSnapshots) > 0 {
			heads[name] = &ref.SnapshotID
		}
	}
	for _, name := range slices.Sorted(maps.Keys(heads)) {
		requirements = append(requirements, object{"type": "assert-ref-snapshot-id", "ref": name, "snapshot-id": heads[name]})
	}

	if change.Schema != nil {
		requirements = append(requirements,
			object{"type": "assert-current-schema-id", "current-schema-id": base.Schema().ID},
			object{"type": "assert-last-assigned-field-id", "last-assigned-field-id": base.LastColumnID})
	}
	return requirements
}

// updatesOf returns the updates that make a change. next is the table after it.
func updatesOf(next *metadata.Table, change metadata.Change) []object {
	var updates []object

	if change.Schema != nil {
		updates = append(updates,
			object{"action": "add-schema", "schema": next.Schema(), "last-column-id": next.LastColumnID},
			object{"action": "set-current-schema", "schema-id": lastAdded})
	}
	if change.Snapshot != nil {
		updates = append(updates, object{"action": "add-snapshot", "snapshot": change.Snapshot}, moveMain(next))
	}
	if len(change.Properties) > 0 {
		updates = append(updates, object{"action": "set-properties", "updates": change.Properties})
	}

	// Many catalogs take only one id in an update.
	for _, id := range change.RemoveSnapshots {
		updates = append(updates, object{"action": "remove-snapshots", "snapshot-ids": []int64{id}})
	}
	return updates
}

// moveMain repeats the branch's settings, because the update replaces them.
func moveMain(next *metadata.Table) object {
	main := next.Refs[metadata.MainBranch]
	update := object{
		"action":      "set-snapshot-ref",
		"ref-name":    metadata.MainBranch,
		"type":        main.Type,
		"snapshot-id": main.SnapshotID,
	}

	if main.MinSnapshotsToKeep != nil {
		update["min-snapshots-to-keep"] = main.MinSnapshotsToKeep
	}
	if main.MaxSnapshotAgeMs != nil {
		update["max-snapshot-age-ms"] = main.MaxSnapshotAgeMs
	}
	if main.MaxRefAgeMs != nil {
		update["max-ref-age-ms"] = main.MaxRefAgeMs
	}
	return update
}
