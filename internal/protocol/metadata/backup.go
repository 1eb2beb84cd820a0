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

// BackupRecord returns the record that replaces the state of restore points.
func BackupRecord(s *points.State) Record {
	text, err := json.Marshal(s)
	if err != nil {
		panic(fmt.Sprintf("metadata: the state of restore points cannot be encoded: %v", err))
	}
	return &wire.NoOpRecord{Tags: wire.OneTag(tagged.Backup, text)}
}

// Home returns where one of this cluster's topics has its tiered objects.
func (i *Image) Home(topic wire.UUID) tiering.Home {
	return tiering.HomeOf(i.clusterID, i.Backup().StoreID(topic))
}

// PointsFolder returns where this cluster has its restore points, once it has begun one.
func (i *Image) PointsFolder() points.Folder { return points.FolderOf(i.clusterID, i.Backup().Series) }

// changeBackup applies the field of a NoOpRecord that concerns restore points.
func (b *builder) changeBackup(tags *wire.Tags) error {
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
