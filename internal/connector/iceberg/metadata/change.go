package metadata

import (
	"encoding/json/v2"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	ice "github.com/apache/iceberg-go"
)

const (
	// KeyFormatVersion is not a property, but catalogs accept it among a new table's properties.
	KeyFormatVersion = "format-version"
	// keyPreviousVersions limits the metadata log.
	keyPreviousVersions     = "write.metadata.previous-versions-max"
	defaultPreviousVersions = 100
)

// Change is one commit. It requires that the table has the UUID of its base, and that the main branch is where it was, or still
// does not exist.
type Change struct {
	// Schema is added under a new id, and becomes current. It requires the base's current schema and last column id.
	Schema *ice.Schema
	// Snapshot is added, and becomes the head of the main branch. Its sequence number must be above the base's last.
	Snapshot *Snapshot
	// Properties are set.
	Properties map[string]string
	// RemoveSnapshots are removed with their statistics and their part of the snapshot log. They require that every branch and
	// tag of the base is where it was.
	RemoveSnapshots []int64
}

// CheckProperties refuses the properties of a new table if they ask for another format version.
func CheckProperties(properties map[string]string) error {
	if version, ok := properties[KeyFormatVersion]; ok && version != strconv.Itoa(FormatVersion) {
		return fmt.Errorf("the table property format-version is %.20q, and Klamm writes version 2; remove it", version)
	}
	return nil
}

// New returns the metadata of an empty table. The schema and the spec keep their field ids.
func New(
	uuid, location string, schema *ice.Schema, spec ice.PartitionSpec, properties map[string]string, now time.Time,
) (*Table, error) {
	if err := CheckProperties(properties); err != nil {
		return nil, err
	}

	t := &Table{
		UUID:          uuid,
		Location:      location,
		LastUpdatedMs: now.UnixMilli(),
		Properties:    maps.Clone(properties),
	}
	delete(t.Properties, KeyFormatVersion)

	if err := t.addSchema(schema); err != nil {
		return nil, err
	}
	if err := t.setFirstSpec(spec); err != nil {
		return nil, err
	}

	if err := t.complete(); err != nil {
		return nil, fmt.Errorf("the new table's metadata would be invalid: %w", err)
	}
	return t, nil
}

// Apply returns the table after a change. location is the path of t's own file, and goes into the metadata log.
func (t *Table) Apply(change Change, location string, now time.Time) (*Table, error) {
	next := new(*t)

	// Java's library refuses a table whose logs go back in time, and the clocks of its writers may differ.
	next.LastUpdatedMs = max(now.UnixMilli(), t.LastUpdatedMs)

	next.Properties = maps.Clone(t.Properties)
	maps.Copy(next.Properties, change.Properties)
	next.logFile(metadataLogEntry{TimestampMs: t.LastUpdatedMs, File: location})

	if change.Schema != nil {
		if err := next.addSchema(change.Schema); err != nil {
			return nil, err
		}
	}
	if change.Snapshot != nil {
		if err := next.addSnapshot(*change.Snapshot); err != nil {
			return nil, err
		}
	}
	next.removeSnapshots(change.RemoveSnapshots)

	if err := next.complete(); err != nil {
		return nil, fmt.Errorf("the commit would make the metadata invalid: %w", err)
	}
	return next, nil
}

// The methods below change a table that nobody else has seen. It shares its slices and maps with its base, so they copy those.

func (t *Table) setFirstSpec(spec ice.PartitionSpec) error {
	var partitionFields []ice.PartitionField
	for _, field := range spec.Fields() {
		if _, ok := t.Schema().FindFieldByID(field.SourceID()); !ok {
			return fmt.Errorf("the partition field %s has no column", field.Name)
		}
		partitionFields = append(partitionFields, field)
	}

	stored, err := storeSpec(ice.NewPartitionSpecID(0, partitionFields...))
	if err != nil {
		return err
	}
	t.rest.Specs = []*storedSpec{stored}

	t.rest.Other, err = json.Marshal(map[string]any{
		"last-partition-id":     stored.spec.LastAssignedFieldID(),
		"default-sort-order-id": 0,
		"sort-orders":           []any{map[string]any{"order-id": 0, "fields": []any{}}},
	}, json.Deterministic(true))
	return err
}

func (t *Table) logFile(entry metadataLogEntry) {
	limit, err := strconv.Atoi(t.Properties[keyPreviousVersions])
	if err != nil {
		limit = defaultPreviousVersions
	}

	log := append(slices.Clip(t.rest.MetadataLog), entry)
	t.rest.MetadataLog = log[max(0, len(log)-max(1, limit)):]
}

func (t *Table) addSchema(schema *ice.Schema) error {
	id := 0
	for _, stored := range t.rest.Schemas {
		id = max(id, stored.id+1)
	}

	stored, err := storeSchema(schema, id)
	if err == nil {
		_, err = stored.parse()
	}
	if err != nil {
		return fmt.Errorf("the new schema is invalid: %w", err)
	}

	t.rest.Schemas = append(slices.Clip(t.rest.Schemas), stored)
	t.rest.CurrentSchemaID = id
	t.LastColumnID = max(t.LastColumnID, schema.HighestFieldID())
	return nil
}

func (t *Table) addSnapshot(snapshot Snapshot) error {
	switch {
	case snapshot.SequenceNumber <= t.LastSequenceNumber:
		return fmt.Errorf("the new snapshot's sequence number %d is not above %d", snapshot.SequenceNumber, t.LastSequenceNumber)
	case snapshot.ID == noSnapshot || snapshot.ManifestList == "" || snapshot.Summary["operation"] == "":
		return errors.New("the new snapshot lacks its id, its manifest list or its operation")
	}

	snapshot.Summary = maps.Clone(snapshot.Summary)
	t.Snapshots = append(slices.Clip(t.Snapshots), &snapshot)
	t.LastSequenceNumber = snapshot.SequenceNumber

	main := t.Refs[MainBranch]
	main.SnapshotID = snapshot.ID
	main.Type = "branch"
	t.Refs = maps.Clone(t.Refs)
	t.Refs[MainBranch] = main
	t.rest.CurrentSnapshotID = &snapshot.ID

	entry := snapshotLogEntry{TimestampMs: snapshot.TimestampMs, SnapshotID: snapshot.ID}
	if n := len(t.rest.SnapshotLog); n > 0 {
		entry.TimestampMs = max(entry.TimestampMs, t.rest.SnapshotLog[n-1].TimestampMs)
	}
	t.rest.SnapshotLog = append(slices.Clip(t.rest.SnapshotLog), entry)
	t.LastUpdatedMs = max(t.LastUpdatedMs, entry.TimestampMs)
	return nil
}

func (t *Table) removeSnapshots(ids []int64) {
	if len(ids) == 0 {
		return
	}

	removed := make(map[int64]bool, len(ids))
	for _, id := range ids {
		removed[id] = true
	}

	isStale := func(f statisticsFile) bool { return removed[f.SnapshotID] }
	t.Snapshots = slices.DeleteFunc(slices.Clone(t.Snapshots), func(s *Snapshot) bool { return removed[s.ID] })
	t.rest.Statistics = slices.DeleteFunc(slices.Clone(t.rest.Statistics), isStale)
	t.rest.PartitionStatistics = slices.DeleteFunc(slices.Clone(t.rest.PartitionStatistics), isStale)

	// The log must have no gap: a query for a time in it would silently get the snapshot before the gap.
	for i, entry := range slices.Backward(t.rest.SnapshotLog) {
		if removed[entry.SnapshotID] {
			t.rest.SnapshotLog = t.rest.SnapshotLog[i+1:]
			break
		}
	}
}
