package quorum

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math"
	"path"

	"go.etcd.io/raft/v3/raftpb"
)

// restoreFile is beside the metadata's directory, and holds restored metadata while it replaces that directory. That takes
// several steps, and the damaged files may have the last intact copy of some entries, so a start after a crash repeats all
// steps from this file. It has a restoreHeader as a line of JSON, the snapshot, the batches behind it, and a CRC-32C.
const restoreFile = "quorum-restore"

type restoreHeader struct {
	State         hardState `json:"state"`
	Snapshot      entryID   `json:"snapshot"`
	SnapshotBytes int       `json:"snapshot_bytes"`
}

// replaceFiles atomically makes restored metadata the content of the directory. It takes effect in the next call of open.
func (st *store) replaceFiles(restored *restoredLog, h *raftpb.HardState) error {
	b, err := json.Marshal(restoreHeader{
		State:         newHardState(h),
		Snapshot:      restored.base,
		SnapshotBytes: len(restored.snapshot),
	})
	if err != nil {
		return err
	}

	b = append(b, '\n')
	b = append(b, restored.snapshot...)
	b = append(b, restored.batches...)
	b = binary.BigEndian.AppendUint32(b, crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)))
	return replaceFile(st.opt.FS, path.Dir(st.opt.Path), restoreFile, b)
}

// finishRestore replaces the log, the snapshots and quorum-state with the content of restoreFile, if that exists.
func (st *store) finishRestore() error {
	o := st.opt
	name := path.Join(path.Dir(o.Path), restoreFile)
	b, err := readFile(o.FS, name, math.MaxInt)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("quorum: %w", err)
	}

	header, content, ok := parseRestoreFile(b)
	if !ok {
		return st.refuseOutdated(fmt.Errorf("%s is damaged, and the other files may be incomplete", name))
	}

	if err := st.installFiles(header, content); err != nil {
		return fmt.Errorf("quorum: replace the damaged metadata in %s: %w", o.Path, err)
	}

	// The removal must be durable before raft promises anything, or a start would return to the file's state.
	if err := o.FS.Remove(name); err != nil {
		return fmt.Errorf("quorum: %w", err)
	}
	return o.FS.SyncDir(path.Dir(name))
}

func parseRestoreFile(b []byte) (header restoreHeader, content []byte, ok bool) {
	if len(b) < crc32.Size {
		return header, nil, false
	}
	b, sum := b[:len(b)-crc32.Size], b[len(b)-crc32.Size:]
	if binary.BigEndian.Uint32(sum) != crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) {
		return header, nil, false
	}

	line, content, _ := bytes.Cut(b, []byte{'\n'})
	ok = json.Unmarshal(line, &header) == nil && header.SnapshotBytes >= 0 && header.SnapshotBytes <= len(content)
	return header, content, ok
}

// installFiles does the work of finishRestore.
func (st *store) installFiles(header restoreHeader, content []byte) error {
	o := st.opt
	if err := o.Log.Discard(); err != nil {
		return err
	}
	if err := o.Log.ResetTo(int64(header.Snapshot.Index) + 1); err != nil {
		return err
	}

	// A log that had no files has left its directory in place.
	snaps, err := openSnapshots(o.FS, o.Path)
	if err != nil {
		return err
	}
	if err := snaps.removeFrom(0); err != nil {
		return err
	}
	if err := snaps.write(header.Snapshot.snapshot(), content[:header.SnapshotBytes]); err != nil {
		return err
	}

	if batches := content[header.SnapshotBytes:]; len(batches) > 0 {
		if err := o.Log.Append(batches); err != nil {
			return err
		}
	}
	if err := o.Log.Sync(); err != nil {
		return err
	}
	if err := replaceFile(o.FS, o.Path, stateFile, header.State.append(nil)); err != nil {
		return err
	}
	return o.FS.SyncDir(path.Dir(o.Path)) // the new directory must be durable before restoreFile is removed
}
