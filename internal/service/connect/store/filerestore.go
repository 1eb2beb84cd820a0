package store

import (
	"context"
	"fmt"
)

// A restore does not reach a file, so the file notes the restore that each connector's offsets belong to. The notes have
// the form of offsets, which Java's worker and earlier releases keep and ignore.
const (
	// noteOwner stands where an offset has its connector's name. No connector has a name with a control character.
	noteOwner      = "\x00klamm.restore"
	fieldConnector = "connector"
	fieldRestore   = "restore"
)

// InFile reports whether the offsets are in a file.
func (o *Offsets) InFile() bool { return o.file != "" }

// ContinueIn refuses the offsets of a connector if they are in a file, and were stored before the restore with an id.
// A source would skip what it wrote after the restore point. The id is "" for a cluster that was never restored.
func (o *Offsets) ContinueIn(ctx context.Context, connector, restoreID string) error {
	if !o.InFile() || restoreID == "" {
		return nil
	}

	// The notes are read last. Another task of the connector writes its note before its first offset.
	positions, err := o.Read(ctx, connector)
	if err != nil {
		return err
	}
	notes, err := o.Read(ctx, noteOwner)
	if err != nil {
		return err
	}

	switch {
	case notes.Get(notePartition(connector))[fieldRestore] == restoreID:
		return nil
	case len(positions.All()) == 0:
		return o.NoteRestore(ctx, connector, restoreID)
	}

	return fmt.Errorf("the cluster was restored, and the offsets in %s are from before that, so the source would skip what "+
		"it wrote after the restore point; run klamm connect stop %[2]s, set the offsets back with klamm connect offsets "+
		"%[2]s --from FILE or remove them with --reset, and resume it", o.file, connector)
}

// NoteRestore records in a file that the offsets of a connector fit the topics after the restore with an id.
func (o *Offsets) NoteRestore(ctx context.Context, connector, restoreID string) error {
	if !o.InFile() || restoreID == "" {
		return nil
	}

	notes, err := o.Read(ctx, noteOwner)
	if err != nil {
		return err
	}

	note := Offset{Partition: notePartition(connector), Offset: map[string]any{fieldRestore: restoreID}}
	records, err := notes.Records([]Offset{note})
	if err != nil {
		return err
	}
	return o.Write(ctx, records)
}

func notePartition(connector string) map[string]any { return map[string]any{fieldConnector: connector} }
