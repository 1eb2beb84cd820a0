package metadata

import (
	"encoding/json"
	"fmt"

	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// backupTag is a tagged field of our own in NoOpRecord, with a points.State as JSON. Release 0.5 would ignore it, so it
// needs points.Feature.
const backupTag = 0x6b7a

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
	return &wire.NoOpRecord{Tags: wire.OneTag(backupTag, text)}
}

// Home returns where one of this cluster's topics has its tiered objects.
func (i *Image) Home(topic wire.UUID) tiering.Home {
	return tiering.HomeOf(i.clusterID, i.Backup().StoreID(topic))
}

// PointsFolder returns where this cluster has its restore points, once it has begun one.
func (i *Image) PointsFolder() points.Folder { return points.FolderOf(i.clusterID, i.Backup().Series) }

// changeBackup applies the field of a NoOpRecord that concerns restore points.
func (b *builder) changeBackup(tags *wire.Tags) error {
	text, ok := tags.Field(backupTag)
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
