package metadata

import (
	"encoding/json"
	"fmt"

	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// noBackup is the state before the first record.
var noBackup points.State

// Backup returns the state of restore points. It is never nil.
func (i *Image) Backup() *points.State {
	if i.backup == nil {
		return &noBackup
	}
	return i.backup
}

// BackupRecord returns the record that replaces the state of restore points, whatever its size.
func BackupRecord(s *points.State) Record {
	return &wire.NoOpRecord{Tags: wire.OneTag(tagged.Backup, encodeBackup(s))}
}

// fitsOneRecord reports whether a state needs no parts.
func fitsOneRecord(s *points.State) bool {
	const purgedBytes = 25 // of each id in JSON
	return len(s.Purged)*purgedBytes <= tagged.MaxPortableBytes && len(encodeBackup(s)) <= tagged.MaxPortableBytes
}

// ChangeBackup returns the records that replace the state of restore points. They belong into one transaction.
func (i *Image) ChangeBackup(next *points.State) []Record { return i.backupRecords(i.Backup(), next) }

// backupRecords uses one record whenever the state fits, and otherwise parts with the difference.
func (i *Image) backupRecords(before, next *points.State) (recs []Record) {
	if fitsOneRecord(next) {
		return []Record{BackupRecord(next)}
	}

	for _, part := range before.PartsTo(next) {
		recs = append(recs, &wire.NoOpRecord{Tags: wire.OneTag(tagged.BackupPart, encodeBackup(&part))})
	}
	return recs
}

func encodeBackup[T points.State | points.Part](value *T) []byte {
	text, err := json.Marshal(value)
	if err != nil {
		panic(fmt.Sprintf("metadata: the state of restore points cannot be encoded: %v", err))
	}
	return text
}

// Home returns where one of this cluster's topics has its tiered objects.
func (i *Image) Home(topic wire.UUID) tiering.Home {
	return tiering.HomeOf(i.clusterID, i.Backup().StoreID(topic))
}

// PointsFolder returns where this cluster has its restore points, once it has begun one.
func (i *Image) PointsFolder() points.Folder { return points.FolderOf(i.clusterID, i.Backup().Series) }

// changeBackup applies the field of a NoOpRecord that concerns restore points.
func (b *builder) changeBackup(tags *wire.Tags) error {
	if text, ok := tags.Field(tagged.BackupPart); ok {
		return b.addBackupPart(text)
	}

	text, ok := tags.Field(tagged.Backup)
	if !ok {
		return nil
	}

	state := new(points.State)
	if err := json.Unmarshal(text, state); err != nil {
		return corrupt("the state of restore points cannot be read: %v", err)
	}

	b.next.backup = state
	b.delta.Backup = true
	return nil
}

// addBackupPart collects the parts of a change, and applies them with the last one. A transaction or a snapshot has all of
// them, so they never span two calls of Apply.
func (b *builder) addBackupPart(text []byte) error {
	var part points.Part
	if err := json.Unmarshal(text, &part); err != nil {
		return corrupt("a part of the state of restore points cannot be read: %v", err)
	}
	if part.Version != points.PartVersion {
		return corrupt("a part of the state of restore points has format %d; start the release that wrote it", part.Version)
	}

	b.backupParts = append(b.backupParts, part)
	if part.Last != nil {
		b.next.backup = b.next.Backup().After(b.backupParts)
		b.backupParts = nil
		b.delta.Backup = true
	}
	return nil
}

// Stored returns the origin as a point has it, or nil if the topic was never deleted.
func (o *Origin) Stored() *points.Origin {
	if o.ID.IsZero() {
		return nil
	}

	stored := &points.Origin{Epoch: o.Epoch, DeletedAt: o.DeletedAt, Away: o.Away}
	for _, id := range o.IDs() {
		stored.IDs = append(stored.IDs, points.UUID(id))
	}
	return stored
}

// OriginFrom reverses Origin.Stored.
func OriginFrom(stored *points.Origin) Origin {
	if stored == nil || len(stored.IDs) == 0 {
		return Origin{}
	}

	o := Origin{ID: wire.UUID(stored.IDs[0]), Epoch: stored.Epoch, DeletedAt: stored.DeletedAt, Away: stored.Away}
	for _, id := range stored.IDs[1:] {
		o.Earlier = append(o.Earlier, wire.UUID(id))
	}
	return o
}

// StoredACL returns an access control entry as snapshots and points have it.
func StoredACL(a *wire.AccessControlEntryRecord) tiering.ACL {
	return tiering.ACL{
		ResourceType: a.ResourceType,
		ResourceName: a.ResourceName,
		PatternType:  a.PatternType,
		Principal:    a.Principal,
		Host:         a.Host,
		Operation:    a.Operation,
		Permission:   a.PermissionType,
	}
}
