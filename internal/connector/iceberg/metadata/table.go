// Package metadata reads and writes the JSON file that describes an Iceberg table of format version 2. It keeps the
// fields that it does not know, because other programs write the same tables.
//
// iceberg-go has such a type too, but its package adds about 50 MB to a program.
//
// No value of this package changes once it has been returned, and callers must not change one.
package metadata

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"slices"

	ice "github.com/apache/iceberg-go"
)

const (
	// FormatVersion is the only version of Iceberg's format that this package reads and writes.
	FormatVersion = 2
	// MainBranch names the branch that readers see.
	MainBranch = "main"
	// noSnapshot is the id of the current snapshot in a table that has none.
	noSnapshot = -1
)

// Table is the metadata of a table.
type Table struct {
	// UUID tells the table from earlier ones of the same name.
	UUID string `json:"table-uuid"`
	// Location is the table's directory.
	Location string `json:"location"`
	// LastSequenceNumber is the highest that any snapshot has had.
	LastSequenceNumber int64 `json:"last-sequence-number"`
	// LastUpdatedMs is the time of the last commit.
	LastUpdatedMs int64 `json:"last-updated-ms"`
	// LastColumnID is the highest field id that any schema has had.
	LastColumnID int `json:"last-column-id"`
	// Properties is never nil.
	Properties map[string]string `json:"properties"`
	// Refs has the branches and tags by name. It has MainBranch if there is a current snapshot.
	Refs map[string]Ref `json:"refs"`
	// Snapshots are those that have not expired.
	Snapshots []*Snapshot `json:"snapshots"`

	rest      rest
	snapshots map[int64]*Snapshot // by id
}

// rest has the fields of the file that callers reach through methods, or not at all.
type rest struct {
	CurrentSchemaID     int                `json:"current-schema-id"`
	Schemas             []*storedSchema    `json:"schemas"`
	DefaultSpecID       int                `json:"default-spec-id"`
	Specs               []*storedSpec      `json:"partition-specs"`
	CurrentSnapshotID   *int64             `json:"current-snapshot-id"`
	SnapshotLog         []snapshotLogEntry `json:"snapshot-log"`
	MetadataLog         []metadataLogEntry `json:"metadata-log"`
	Statistics          []statisticsFile   `json:"statistics,omitempty"`
	PartitionStatistics []statisticsFile   `json:"partition-statistics,omitempty"`
	Other               jsontext.Value     `json:",embed"`
}

// file is the whole document.
type file struct {
	FormatVersion int     `json:"format-version"`
	Exported      *fields `json:",embed"`
	Rest          *rest   `json:",embed"`
}

// fields is a Table without its methods.
type fields Table

// Snapshot is the state of a table's data after one commit.
type Snapshot struct {
	ID             int64  `json:"snapshot-id"`
	ParentID       *int64 `json:"parent-snapshot-id,omitzero"`
	SequenceNumber int64  `json:"sequence-number,omitzero"`
	TimestampMs    int64  `json:"timestamp-ms"`
	// ManifestList is a location. Only snapshots from a table's time in format version 1 may lack it.
	ManifestList string `json:"manifest-list,omitzero"`
	// Summary has the key "operation", counts, and whatever the writer has added.
	Summary  map[string]string `json:"summary,omitzero"`
	SchemaID *int              `json:"schema-id,omitzero"`
	// Other has the remaining fields as a JSON object, or is empty.
	Other jsontext.Value `json:",embed"`
}

// Ref is a branch or a tag.
type Ref struct {
	SnapshotID int64 `json:"snapshot-id"`
	// Type is "branch" or "tag".
	Type string `json:"type"`
	// The settings for expiry are nil if the table's apply.
	MinSnapshotsToKeep *int   `json:"min-snapshots-to-keep,omitzero"`
	MaxSnapshotAgeMs   *int64 `json:"max-snapshot-age-ms,omitzero"`
	MaxRefAgeMs        *int64 `json:"max-ref-age-ms,omitzero"`
	// Other has the remaining fields as a JSON object, or is empty.
	Other jsontext.Value `json:",embed"`
}

type snapshotLogEntry struct {
	TimestampMs int64          `json:"timestamp-ms"`
	SnapshotID  int64          `json:"snapshot-id"`
	Other       jsontext.Value `json:",embed"`
}

type metadataLogEntry struct {
	TimestampMs int64          `json:"timestamp-ms"`
	File        string         `json:"metadata-file"`
	Other       jsontext.Value `json:",embed"`
}

type statisticsFile struct {
	SnapshotID int64          `json:"snapshot-id"`
	Path       string         `json:"statistics-path"`
	Other      jsontext.Value `json:",embed"`
}

// Schema returns the current schema.
func (t *Table) Schema() *ice.Schema { return t.SchemaByID(t.rest.CurrentSchemaID) }

// SchemaByID returns a schema, or nil if the table has no such schema that can be read.
func (t *Table) SchemaByID(id int) *ice.Schema {
	stored := t.storedSchema(id)
	if stored == nil {
		return nil
	}

	schema, _ := stored.parse()
	return schema
}

// Spec returns the partition spec for new files.
func (t *Table) Spec() ice.PartitionSpec {
	spec, _ := t.SpecByID(t.rest.DefaultSpecID)
	return spec
}

// SpecByID returns a partition spec, and whether the table has it.
func (t *Table) SpecByID(id int) (ice.PartitionSpec, bool) {
	for _, stored := range t.rest.Specs {
		if stored.spec.ID() == id {
			return stored.spec, true
		}
	}

	return ice.PartitionSpec{}, false
}

// Current returns the head of the main branch, or nil if there is none.
func (t *Table) Current() *Snapshot {
	main, ok := t.Refs[MainBranch]
	if !ok {
		return nil
	}

	return t.snapshots[main.SnapshotID]
}

// SnapshotByID returns a snapshot, or nil if the table lacks it.
func (t *Table) SnapshotByID(id int64) *Snapshot { return t.snapshots[id] }

// PreviousFiles returns the locations in the metadata log, oldest first.
func (t *Table) PreviousFiles() []string {
	var files []string
	for _, entry := range t.rest.MetadataLog {
		files = append(files, entry.File)
	}

	return files
}

// OwnFiles returns the locations of the earlier metadata files and of the statistics. No snapshot lists them.
func (t *Table) OwnFiles() []string {
	files := t.PreviousFiles()
	for _, statistics := range slices.Concat(t.rest.Statistics, t.rest.PartitionStatistics) {
		files = append(files, statistics.Path)
	}

	return files
}

// MarshalJSON returns the content of the table's metadata file.
func (t *Table) MarshalJSON() ([]byte, error) {
	whole := file{FormatVersion: FormatVersion, Exported: (*fields)(t), Rest: &t.rest}
	return json.Marshal(whole, json.Deterministic(true))
}

func (t *Table) storedSchema(id int) *storedSchema {
	for _, stored := range t.rest.Schemas {
		if stored.id == id {
			return stored
		}
	}

	return nil
}
