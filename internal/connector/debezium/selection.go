package debezium

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
)

// offsetSelection is the field of the offset that has the selection. If that is long, the field holds storedApart, and the
// selection is the offset of a source partition of its own, which is only written when it changes.
const (
	offsetSelection = "klamm.selection"
	storedApart     = "apart"
	maxInlineBytes  = 1024
)

// maxKeys keeps a selection within the size of a record.
const maxKeys = 8000

// selectionVersion is the version of the stored form.
const selectionVersion = 1

// selection is what the topics were written with. It lets a task find the tables and columns that the user has added since, and
// the hidden columns and the keys that have changed.
type selection struct {
	Version int `json:"version"`
	// Filters has the keys that choose tables and columns.
	Filters map[string]string `json:"filters,omitempty"`
	// Hidden has the whole names of the hidden columns, by the parts of their [ColumnID].
	Hidden map[uint32]map[int16]string `json:"hidden,omitempty"`
	// Keys has a checksum of the key's columns by one of each table's name, for a database that tells no more.
	Keys map[uint32]uint32 `json:"keys,omitempty"`

	// previous are the filters in the offset at which the task has started. It is nil if they are the same, or unknown.
	previous *Filters
	// stored is the form in the last offset, or empty if the selection has changed since.
	stored string
}

// ColumnID identifies a column across renames.
type ColumnID struct {
	Table  uint32
	Number int16
}

func newSelection(config connect.Config, namespace string) selection {
	s := selection{Version: selectionVersion, Filters: map[string]string{}, Hidden: map[uint32]map[int16]string{}}
	s.Keys = map[uint32]uint32{}
	for _, kind := range []string{namespace, TableNames, ColumnNames} {
		for name, value := range config.Prefixed(kind + ".") {
			isMask := kind == ColumnNames && strings.HasSuffix(name, ".chars")
			if value != "" && (isMask || name == "include.list" || name == "exclude.list") {
				s.Filters[kind+"."+name] = value
			}
		}
	}
	return s
}

func (s *selection) remember(id ColumnID, name string) {
	if s.Hidden[id.Table] == nil {
		s.Hidden[id.Table] = map[int16]string{}
	}
	if s.Hidden[id.Table][id.Number] != name {
		s.Hidden[id.Table][id.Number] = name
		s.stored = ""
	}
}

func (s *selection) forget(id ColumnID) {
	delete(s.Hidden[id.Table], id.Number)
	s.stored = ""
}

// ForgetTables forgets the hidden columns of the tables that no longer exist.
func (e *Events) ForgetTables(exists func(id uint32) bool) {
	for id := range e.selection.Hidden {
		if !exists(id) {
			delete(e.selection.Hidden, id)
			e.selection.stored = ""
		}
	}
}

// HasOtherKey reports whether a table's topic is known to have been written with other key columns.
func (e *Events) HasOtherKey(table TableName, key []string) bool {
	old, isKnown := e.selection.Keys[checksum(table.String())]
	return isKnown && old != checksum(key...)
}

// RememberKey notes the key with which a table's topic is written.
func (e *Events) RememberKey(table TableName, key []string) {
	keys, id := e.selection.Keys, checksum(table.String())
	if old, isKnown := keys[id]; isKnown && old != checksum(key...) || !isKnown && len(keys) < maxKeys {
		keys[id] = checksum(key...)
		e.selection.stored = ""
	}
}

// ForgetKey lets a table get any key.
func (e *Events) ForgetKey(table TableName) {
	id := checksum(table.String())
	if _, isKnown := e.selection.Keys[id]; isKnown {
		delete(e.selection.Keys, id)
		e.selection.stored = ""
	}
}

func checksum(names ...string) uint32 { return crc32.ChecksumIEEE([]byte(strings.Join(names, "\x00"))) }

// RestoreSelection reads the selection that belongs to an offset, which may be nil or lack it.
func (e *Events) RestoreSelection(env connect.SourceEnv, offset map[string]any) error {
	if offset[offsetSelection] == storedApart {
		offset = env.Offset(e.selectionPartition())
	}

	old, err := parseSelection(offset)
	if err != nil || old == nil {
		return err
	}

	maps.Copy(e.selection.Hidden, old.Hidden)
	maps.Copy(e.selection.Keys, old.Keys)
	if maps.Equal(old.Filters, e.selection.Filters) {
		return nil
	}

	config, _ := connect.Definition{}.Parse(old.Filters) // it defines no rules
	previous, err := parseFilters(config, e.namespace)
	if err != nil {
		return fmt.Errorf("the offset's field %s is damaged; remove it", offsetSelection)
	}

	e.selection.previous = &previous
	return nil
}

// parseSelection returns nil if the offset has none.
func parseSelection(offset map[string]any) (*selection, error) {
	if offset[offsetSelection] == nil || offset[offsetSelection] == storedApart {
		return nil, nil
	}

	var s selection
	text, _ := offset[offsetSelection].(string)
	if json.Unmarshal([]byte(text), &s) != nil || s.Version != selectionVersion {
		return nil, fmt.Errorf("the offset's field %s is damaged or from a later release; remove it", offsetSelection)
	}
	return &s, nil
}

// CheckSelection refuses an offset with a damaged selection. isApart says that the source partition has nothing else.
func CheckSelection(partition, offset map[string]any) (isApart bool, err error) {
	_, err = parseSelection(offset)
	return partition[offsetSelection] != nil, err
}

// StoreSelection adds the selection to an offset, or adds a record for it.
func (e *Events) StoreSelection(records []connect.Record, offset map[string]any) []connect.Record {
	s := &e.selection
	hasChanged := s.stored == ""
	if hasChanged {
		text, _ := json.Marshal(s) // only strings and numbers
		s.stored = string(text)
	}

	if len(s.stored) <= maxInlineBytes {
		offset[offsetSelection] = s.stored
		return records
	}

	offset[offsetSelection] = storedApart
	if !hasChanged {
		return records
	}

	apart := map[string]any{offsetSelection: s.stored}
	return append(records, connect.Record{SourcePartition: e.selectionPartition(), SourceOffset: apart})
}

func (e *Events) selectionPartition() map[string]any {
	partition := maps.Clone(e.Partition)
	partition[offsetSelection] = storedApart
	return partition
}

// HasNewFilters reports whether the topics are known to have been written with other filters or masks.
func (e *Events) HasNewFilters() bool { return e.selection.previous != nil }

// GainsTable reports whether the user has added a table to the filters since the topics were written.
func (e *Events) GainsTable(table TableName) bool {
	return e.HasNewFilters() && e.passes(table) && !e.selection.previous.passes(table)
}

// GainsColumn reports whether the events of a table now show more of one of its columns than the earlier ones.
func (e *Events) GainsColumn(table TableName, columns ...string) bool {
	old := e.selection.previous
	if old == nil || !old.passes(table) {
		return false
	}

	return slices.ContainsFunc(columns, func(column string) bool {
		name := table.String() + "." + column
		oldMask, mask := old.maskOf(name), e.maskOf(name)
		isUnmasked := oldMask != nil && (mask == nil || mask.key != oldMask.key)
		return e.CapturesColumn(table, column) && (isUnmasked || !old.CapturesColumn(table, column))
	})
}
