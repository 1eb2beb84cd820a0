package commitlog

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/commitlog/walbinding"
	"github.com/klamm/klamm/internal/storage/disk"
)

// Meta is what meta.properties says of a log directory: whose it is.
type Meta struct {
	// ClusterID is the cluster's id, as a client sees it; empty while the directory is in none.
	ClusterID string
	// NodeID is the node's number.
	NodeID int32
	// DirectoryID tells this directory from every other, also from itself after it
	// was wiped.
	DirectoryID [16]byte

	format int
	wal    walbinding.Record
}

const (
	// metaFormat is the format of everything in the directory. Dir.upgrade converts format 1.
	metaFormat = 2
	// walFormat replaces metaFormat while there is a walbinding.Record.
	walFormat = 3
)

// kafkaFiles are what Apache Kafka leaves in its log directories.
var kafkaFiles = []string{
	"recovery-point-offset-checkpoint", "replication-offset-checkpoint", "log-start-offset-checkpoint",
	"cleaner-offset-checkpoint", ".kafka_cleanshutdown", "bootstrap.checkpoint",
}

// ErrForeign is wrapped when a directory belongs to somebody else: another cluster,
// another node, a newer format, or Apache Kafka. Nothing in it has been touched.
var ErrForeign = layout.ErrForeign

// NewDirectoryID draws a directory id. Its text (base64url) never begins with a dash: a command line
// would take that for a flag.
func NewDirectoryID() (id [16]byte) {
	const dash = 62 // in base64url
	for id == ([16]byte{}) || id[0]>>2 == dash {
		_, _ = rand.Read(id[:])
		id[6] = id[6]&0x0f | 0x40
		id[8] = id[8]&0x3f | 0x80
	}
	return id
}

// InitDir makes dir a log directory and writes its meta.properties durably. The directory
// has an id from then on, and may join a cluster later. One that has a meta.properties
// already, or holds Apache Kafka's files or partitions of unknown origin, is refused and
// left as it is.
func InitDir(f disk.FS, dir string, m Meta) error {
	switch _, err := ReadMeta(f, dir); {
	case err == nil:
		return fmt.Errorf("format %s: it has a %s already; remove the directory's content to start anew", dir, layout.MetaFile)
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	if err := f.MkdirAll(dir); err != nil {
		return err
	}
	if err := f.SyncDir(path.Dir(path.Clean(dir))); err != nil && !errors.Is(err, fs.ErrPermission) {
		return err
	}
	if m.DirectoryID == ([16]byte{}) {
		m.DirectoryID = NewDirectoryID()
	}
	return writeMeta(f, dir, m)
}

// JoinCluster makes a directory part of a cluster, durably and for good.
func JoinCluster(f disk.FS, dir, clusterID string) error {
	m, err := ReadMeta(f, dir)
	switch {
	case err != nil:
		return err
	case clusterID == "":
		return fmt.Errorf("%s cannot join a cluster without an id", dir)
	case m.ClusterID != "" && m.ClusterID != clusterID:
		return fmt.Errorf("%w: %s belongs to cluster %s and cannot join %s", ErrForeign, dir, m.ClusterID, clusterID)
	}
	m.ClusterID = clusterID
	return writeMeta(f, dir, m)
}

func writeMeta(f disk.FS, dir string, m Meta) error {
	if strings.ContainsAny(m.ClusterID, "\r\n") {
		return fmt.Errorf("format %s: the cluster id %q is not one line of text", dir, m.ClusterID)
	}

	text := m.text()
	if len(text) > layout.MaxMetaBytes {
		return fmt.Errorf("format %s: the cluster id has %d bytes; use a shorter one", dir, len(m.ClusterID))
	}
	return disk.ReplaceFile(f, path.Join(dir, layout.MetaFile), text)
}

// text returns the content of meta.properties.
func (m Meta) text() []byte {
	format := metaFormat
	if m.wal != (walbinding.Record{}) {
		format = walFormat
	}

	b := fmt.Appendf(nil, "# Written by klamm. Do not edit.\nklamm.format=%d\n", format)
	if m.ClusterID != "" {
		b = fmt.Appendf(b, "cluster.id=%s\n", m.ClusterID)
	}
	b = fmt.Appendf(b, "node.id=%d\ndirectory.id=%s\n", m.NodeID, base64.RawURLEncoding.EncodeToString(m.DirectoryID[:]))
	return m.wal.Append(b)
}

// ReadMeta reads a log directory's meta.properties. The error is fs.ErrNotExist for
// a directory that is absent or empty, and ErrForeign for one that is not ours.
func ReadMeta(f disk.FS, dir string) (Meta, error) {
	name := path.Join(dir, layout.MetaFile)
	b, err := disk.ReadFile(f, name, layout.MaxMetaBytes)
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			return Meta{}, err
		}
		if err := refuseUnknown(f, dir); err != nil {
			return Meta{}, err
		}
		return Meta{}, fmt.Errorf("%s: %w", name, fs.ErrNotExist)
	}
	m, err := parseMeta(b, name, dir)
	if err == nil && m.ClusterID == "" {
		err = refuseUnknown(f, dir) // a directory holds no logs before it joins a cluster
	}
	return m, err
}

func parseMeta(b []byte, name, dir string) (Meta, error) {
	p := map[string]string{}
	for line := range strings.Lines(string(b)) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		k, v, ok := strings.Cut(line, "=")
		if !ok {
			return Meta{}, fmt.Errorf("%s: the line %q is not key=value; restore the file", name, line)
		}
		p[strings.TrimSpace(k)] = strings.TrimSpace(v)
	}
	if p["klamm.format"] == "" {
		if p["version"] != "" {
			return Meta{}, fmt.Errorf("%w: %s is Apache Kafka's data directory (its %s has version=%s); "+
				"give klamm a directory of its own", ErrForeign, dir, layout.MetaFile, p["version"])
		}
		return Meta{}, fmt.Errorf("%w: %s has no klamm.format", ErrForeign, name)
	}
	format, err := strconv.Atoi(p["klamm.format"])
	if err != nil || format < 1 {
		return Meta{}, fmt.Errorf("%s: klamm.format=%s is no number from 1 on; restore the file", name, p["klamm.format"])
	}
	if format > walFormat {
		return Meta{}, fmt.Errorf("%w: %s has format %d and this version reads up to %d; start the newer version of klamm",
			ErrForeign, name, format, walFormat)
	}
	m := Meta{ClusterID: p["cluster.id"], format: format}
	id, err := strconv.ParseInt(p["node.id"], 10, 32)
	if err != nil || id < 0 {
		return Meta{}, fmt.Errorf("%s: node.id=%s is no node's number; restore the file", name, p["node.id"])
	}
	m.NodeID = int32(id)
	d, err := base64.RawURLEncoding.DecodeString(p["directory.id"])
	if err != nil || len(d) != 16 {
		return Meta{}, fmt.Errorf("%s: directory.id=%s is no id; restore the file", name, p["directory.id"])
	}
	m.DirectoryID = [16]byte(d)
	if format == walFormat {
		var ok bool
		if m.wal, ok = walbinding.ParseRecord(p); !ok {
			return Meta{}, fmt.Errorf("%s: wal.dir or wal.id is missing or malformed; restore the file", name)
		}
	}
	return m, nil
}

// refuseUnknown refuses a directory that holds logs of an unknown cluster.
func refuseUnknown(f disk.FS, dir string) error {
	list, err := f.List(dir)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	}
	for _, e := range list {
		for _, k := range kafkaFiles {
			if e.Name() == k {
				return fmt.Errorf("%w: %s is Apache Kafka's data directory (it holds %s); give klamm a directory of its own",
					ErrForeign, dir, k)
			}
		}
		if _, ok := layout.ParseDir(e.Name()); ok && e.IsDir() {
			return fmt.Errorf("%w: %s holds %s, and no %s says which cluster that belongs to; restore that file, "+
				"or give klamm an empty directory", ErrForeign, dir, e.Name(), layout.MetaFile)
		}
	}
	return nil
}
