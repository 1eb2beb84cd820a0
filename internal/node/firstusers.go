package node

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/scram"
	"github.com/klamm/klamm/internal/storage/disk"
)

// firstUsers is the file with the users that the active controller of a new cluster creates before anything else. Format leaves it in
// the directory of the metadata log.
const firstUsers = "first-users"

// StoredUser is what the metadata log of a cluster says about a user's password for one mechanism.
type StoredUser struct {
	Name       string
	Mechanism  scram.Mechanism
	Credential *scram.Credential // nil if the password was removed
}

// ParseStoredUser reads the value of a record in the metadata log of Klamm or Apache Kafka. about is false if the record is not about a
// user's password; then it may be of any type and version.
func ParseStoredUser(value []byte) (u StoredUser, about bool, err error) {
	kind := wire.NewDecoder(value)
	_ = kind.Uvarint() // the version of the frame
	switch int64(kind.Uvarint()) {
	case int64((*wire.UserScramCredentialRecord)(nil).Key()), int64((*wire.RemoveUserScramCredentialRecord)(nil).Key()):
	default:
		return u, false, nil
	}
	rec, err := metadata.ParseRecord(value)
	if err != nil {
		return u, true, err
	}

	u, about = StoredUserOf(metadata.CloneRecord(rec))
	return u, about, nil
}

// StoredUserOf returns what a record says about a user's password, or false if it is about something else.
func StoredUserOf(rec metadata.Record) (u StoredUser, about bool) {
	switch r := rec.(type) {
	case *wire.UserScramCredentialRecord:
		credential := &scram.Credential{Salt: r.Salt, StoredKey: r.StoredKey, ServerKey: r.ServerKey, Iterations: int(r.Iterations)}
		return StoredUser{r.Name, scram.Mechanism(r.Mechanism), credential}, true
	case *wire.RemoveUserScramCredentialRecord:
		return StoredUser{Name: r.Name, Mechanism: scram.Mechanism(r.Mechanism)}, true
	}
	return u, false
}

// writeFirstUsers writes the file.
func writeFirstUsers(d disk.FS, dir string, users []metadata.Record) error {
	var b []byte
	for _, u := range users {
		rec := metadata.AppendRecord(nil, u)
		b = append(binary.AppendUvarint(b, uint64(len(rec))), rec...)
	}
	f, err := d.Create(path.Join(dir, firstUsers))
	if err != nil {
		return err
	}
	_, err = f.WriteAt(b, 0)
	err = errors.Join(err, f.Sync(), f.Close())
	return errors.Join(err, d.SyncDir(dir))
}

// readFirstUsers returns the users in the file, or none.
func readFirstUsers(d disk.FS, dir string) (users []metadata.Record, err error) {
	f, err := d.Open(path.Join(dir, firstUsers))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	size, err := f.Size()
	b := make([]byte, min(size, metadata.MaxRecordBytes))
	if err == nil {
		_, err = f.ReadAt(b, 0)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	for len(b) > 0 {
		size, n := binary.Uvarint(b)
		if n <= 0 || size > uint64(len(b)-n) {
			return nil, fmt.Errorf("%s is damaged; remove it, and prepare the directory again", path.Join(dir, firstUsers))
		}
		u, err := metadata.ParseRecord(b[n : n+int(size)])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path.Join(dir, firstUsers), err)
		}
		users = append(users, metadata.CloneRecord(u))
		b = b[n+int(size):]
	}
	return users, nil
}

// forgetFirstUsers removes the file once the cluster exists.
func forgetFirstUsers(d disk.FS, dir string) error {
	if err := d.Remove(path.Join(dir, firstUsers)); err != nil {
		return err
	}
	return d.SyncDir(dir)
}
