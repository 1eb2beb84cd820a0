package metadata

import (
	"bytes"
	"compress/gzip"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"slices"
)

// MaxBytes limits a metadata file, after decompression. It has room for about 300,000 snapshots.
const MaxBytes = 256 << 20

// ErrTooLarge means that a metadata file has more than [MaxBytes].
var ErrTooLarge = errors.New("the metadata has more than 256 MiB; expire the table's old snapshots")

var gzipMagic = []byte{0x1f, 0x8b}

// Parse reads a metadata file, which may be compressed with gzip. It refuses every format version except 2, so that no file is
// written for a table that could not take it.
func Parse(data []byte) (*Table, error) {
	data, err := decompress(data)
	if err != nil {
		return nil, err
	}

	t := new(Table)
	whole := file{Exported: (*fields)(t), Rest: &t.rest}
	if err := json.Unmarshal(data, &whole); err != nil {
		return nil, explain(data, err)
	}
	if err := checkVersion(whole.FormatVersion); err != nil {
		return nil, err
	}

	if err := t.complete(); err != nil {
		return nil, fmt.Errorf("the metadata is invalid: %w", err)
	}
	return t, nil
}

func decompress(data []byte) ([]byte, error) {
	if bytes.HasPrefix(data, gzipMagic) {
		reader, err := gzip.NewReader(bytes.NewReader(data))
		if err == nil {
			data, err = io.ReadAll(io.LimitReader(reader, MaxBytes+1))
		}
		if err != nil {
			return nil, fmt.Errorf("decompress the metadata: %w", err)
		}
	}

	if len(data) > MaxBytes {
		return nil, ErrTooLarge
	}
	return data, nil
}

// explain blames the format version if a file of another one could not be parsed.
func explain(data []byte, err error) error {
	var head struct {
		FormatVersion int `json:"format-version"`
	}
	if json.Unmarshal(data, &head) == nil && head.FormatVersion != FormatVersion {
		return checkVersion(head.FormatVersion)
	}

	return fmt.Errorf("the metadata is invalid: %w", err)
}

func checkVersion(version int) error {
	switch {
	case version == FormatVersion:
		return nil
	case version == 1:
		return errors.New("the table has format version 1, and Klamm writes version 2; " +
			"upgrade it with ALTER TABLE ... SET TBLPROPERTIES ('format-version'='2'), or use another table")
	case version > FormatVersion:
		return fmt.Errorf("the table has format version %d, and Klamm writes version 2; use another table", version)
	}

	return errors.New("the metadata is invalid: it lacks its format-version")
}

// complete checks what the methods of a table rely on, and fills in what is optional in the file.
func (t *Table) complete() error {
	switch {
	case t.UUID == "":
		return errors.New("it lacks its table-uuid")
	case t.Location == "":
		return errors.New("it lacks its location")
	case slices.Contains(t.Snapshots, nil), slices.Contains(t.rest.Schemas, nil), slices.Contains(t.rest.Specs, nil):
		return errors.New("a snapshot, a schema or a partition spec is null")
	}

	if t.Properties == nil {
		t.Properties = map[string]string{}
	}

	if err := t.checkSchema(); err != nil {
		return err
	}
	if _, ok := t.SpecByID(t.rest.DefaultSpecID); !ok {
		return fmt.Errorf("it lacks the default partition spec %d", t.rest.DefaultSpecID)
	}
	if err := t.indexSnapshots(); err != nil {
		return err
	}
	return t.completeRefs()
}

func (t *Table) checkSchema() error {
	current := t.storedSchema(t.rest.CurrentSchemaID)
	if current == nil {
		return fmt.Errorf("it lacks the current schema %d", t.rest.CurrentSchemaID)
	}

	schema, err := current.parse()
	if err != nil {
		return fmt.Errorf("schema %d: %w", current.id, err)
	}

	// A new column would otherwise get the id of an existing one.
	if highest := schema.HighestFieldID(); highest > t.LastColumnID {
		return fmt.Errorf("the field id %d is above the last-column-id %d", highest, t.LastColumnID)
	}
	return nil
}

func (t *Table) indexSnapshots() error {
	t.snapshots = make(map[int64]*Snapshot, len(t.Snapshots))

	for _, snapshot := range t.Snapshots {
		if t.snapshots[snapshot.ID] != nil {
			return fmt.Errorf("it has snapshot %d twice", snapshot.ID)
		}
		if snapshot.SequenceNumber > t.LastSequenceNumber {
			return fmt.Errorf("snapshot %d is above the last-sequence-number %d", snapshot.ID, t.LastSequenceNumber)
		}

		t.snapshots[snapshot.ID] = snapshot
	}
	return nil
}

// completeRefs makes the main branch and current-snapshot-id agree. A writer may have left out either.
func (t *Table) completeRefs() error {
	if t.Refs == nil {
		t.Refs = map[string]Ref{}
	}

	main, hasMain := t.Refs[MainBranch]
	switch current := t.rest.CurrentSnapshotID; {
	case current == nil && hasMain:
		t.rest.CurrentSnapshotID = &main.SnapshotID
	case current == nil:
		t.rest.CurrentSnapshotID = new(int64(noSnapshot))
	case hasMain && *current != main.SnapshotID:
		return fmt.Errorf("the current snapshot is %d, but the main branch is at %d", *current, main.SnapshotID)
	case !hasMain && *current != noSnapshot:
		t.Refs[MainBranch] = Ref{SnapshotID: *current, Type: "branch"}
	}

	for name, ref := range t.Refs {
		if t.snapshots[ref.SnapshotID] == nil {
			return fmt.Errorf("it lacks snapshot %d, to which %.100q refers", ref.SnapshotID, name)
		}
	}
	return nil
}
