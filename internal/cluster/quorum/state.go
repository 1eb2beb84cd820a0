package quorum

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math"
	"path"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/storage/disk"
)

// stateFile holds raft's term, vote and commit.
const stateFile = "quorum-state"

// maxStateBytes is the size limit of quorum-state.
const maxStateBytes = 4 << 10

// hardState is the first line of quorum-state, as JSON. The second line is the CRC-32C of the first in
// hexadecimal.
type hardState struct {
	Version int    `json:"data_version"`
	Term    uint64 `json:"term"`
	Vote    uint64 `json:"vote"`   // raft id, 0 is none
	Commit  uint64 `json:"commit"` // at least this offset is committed
	// End is the last entry of the log after a clean stop. It is removed before the log changes.
	End entryID `json:"end,omitzero"`
}

// stateVersion is the version of quorum-state that this version of Klamm reads and writes.
const stateVersion = 1

func newHardState(h *raftpb.HardState) hardState {
	return hardState{Version: stateVersion, Term: h.GetTerm(), Vote: h.GetVote(), Commit: h.GetCommit()}
}

func (s hardState) append(b []byte) []byte {
	line, err := json.Marshal(s)
	if err != nil {
		panic(fmt.Sprintf("quorum: numbers do not encode: %v", err))
	}
	b = append(append(b, line...), '\n')
	return fmt.Appendf(b, "%08x\n", crc32.Checksum(line, crc32.MakeTable(crc32.Castagnoli)))
}

func parseState(b []byte) (hardState, error) {
	line, rest, ok := bytes.Cut(b, []byte{'\n'})
	want := fmt.Sprintf("%08x\n", crc32.Checksum(line, crc32.MakeTable(crc32.Castagnoli)))
	if !ok || string(rest) != want {
		return hardState{}, errors.New("its checksum does not match")
	}
	var s hardState
	if err := json.Unmarshal(line, &s); err != nil {
		return hardState{}, err
	}
	if s.Version != stateVersion {
		return hardState{}, fmt.Errorf("it has version %d, and this version of Klamm reads %d", s.Version, stateVersion)
	}
	if s.Term > math.MaxInt32 {
		return hardState{}, fmt.Errorf("its epoch %d is too large", s.Term)
	}
	return s, nil
}

// readState reads quorum-state. It returns nil when the file is missing, and an error when it is damaged.
func readState(fsys disk.FS, dir string) (*raftpb.HardState, error) {
	name := path.Join(dir, stateFile)
	b, err := readFile(fsys, name, maxStateBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	s, err := parseState(b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return &raftpb.HardState{Term: &s.Term, Vote: &s.Vote, Commit: &s.Commit}, nil
}

// readEnd returns the last entry of the log according to quorum-state; ok is false if that does not say.
func readEnd(fsys disk.FS, dir string) (end entryID, ok bool) {
	b, err := readFile(fsys, path.Join(dir, stateFile), maxStateBytes)
	if err != nil {
		return entryID{}, false
	}
	s, err := parseState(b)
	return s.End, err == nil && s.End.Index > 0
}

// writeState replaces quorum-state durably.
func writeState(fsys disk.FS, dir string, h *raftpb.HardState) error {
	return replaceFile(fsys, dir, stateFile, newHardState(h).append(nil))
}

// replaceFile replaces a file atomically and durably.
func replaceFile(fsys disk.FS, dir, name string, b []byte) error {
	temp, final := path.Join(dir, name+partSuffix), path.Join(dir, name)
	err := func() error {
		if err := fsys.Remove(temp); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		f, err := fsys.Create(temp)
		if err != nil {
			return err
		}
		if _, err := f.WriteAt(b, 0); err != nil {
			return errors.Join(err, f.Close())
		}
		if err := f.Sync(); err != nil {
			return errors.Join(err, f.Close())
		}
		if err := f.Close(); err != nil {
			return err
		}
		if err := fsys.Rename(temp, final); err != nil {
			return err
		}
		return fsys.SyncDir(dir)
	}()
	if err != nil {
		return fmt.Errorf("quorum: write %s: %w", final, err)
	}
	return nil
}

// partSuffix ends the names of files that are being written.
const partSuffix = ".part"

// readFile reads a whole file of at most max bytes.
func readFile(fsys disk.FS, name string, max int64) ([]byte, error) {
	f, err := fsys.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // nothing was written
	size, err := f.Size()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if size > max {
		return nil, fmt.Errorf("%s has %d bytes, and at most %d are allowed", name, size, max)
	}
	b := make([]byte, size)
	if n, err := f.ReadAt(b, 0); n < len(b) {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	return b, nil
}
