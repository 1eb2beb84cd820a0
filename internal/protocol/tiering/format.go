package tiering

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
)

// Version is the format of the manifests, pages and indexes that this release writes.
const Version = 1

// MaxDocumentBytes limits a document that is an object of its own.
const MaxDocumentBytes = 64 << 20

// ErrDamaged is the error of an object that does not have the bytes that were written.
var ErrDamaged = errors.New("it is damaged")

// Manifest lists the uploaded records of a partition, and has all that is needed to create its topic again.
type Manifest struct {
	Version           int               `json:"version"`
	Topic             string            `json:"topic"`
	Partition         int32             `json:"partition"`
	Partitions        int32             `json:"partitions"`
	ReplicationFactor int16             `json:"replication_factor"`
	Configs           map[string]string `json:"configs,omitempty"` // the topic's own, without the keys of a restore
	WrittenAt         int64             `json:"written_at"`        // ms since 1970

	// Start is the partition's first offset, and End the offset after the last uploaded record.
	Start int64 `json:"start"`
	End   int64 `json:"end"`
	// Epochs are the leader epochs of the records, oldest first.
	Epochs []Epoch `json:"epochs,omitempty"`
	// MaxProducerID is the greatest producer id that any uploaded record has had, or -1.
	MaxProducerID int64 `json:"max_producer_id"`

	// Erased is the erasure of this cluster up to which no object has erased records, or 0.
	Erased int64 `json:"erased,omitempty"`

	// Pages hold the older extents, and Extents are the newer ones. Together they have no gap and no overlap.
	Pages   []Extent `json:"pages,omitempty"`
	Extents []Extent `json:"extents,omitempty"`

	// Inherited are the other homes whose objects the partition deletes once it no longer needs them.
	Inherited []Home `json:"inherited,omitempty"`
	// Sources are the homes that it inherits if it takes over the topic that it was restored from.
	Sources []Home `json:"sources,omitempty"`
	// RestoredEnd is the offset after the last record that it has adopted from there. Old manifests lack it.
	RestoredEnd *int64 `json:"restored_end,omitempty"`
	// SourceEnd is where the source's own manifests ended when the partition was restored from a point, or -1 if it had
	// none. The operator has chosen to leave the records between RestoredEnd and it.
	SourceEnd *int64 `json:"source_end,omitempty"`
	// Ancestors are the homes that the source was restored from in turn, and had not taken over.
	Ancestors []Origin `json:"ancestors,omitempty"`
}

// Origin is a home that a partition has records from.
type Origin struct {
	Home Home `json:"home"`
	// End is the offset after the last of them, or nil in an old manifest.
	End *int64 `json:"end,omitempty"`
	// SourceEnd is as in Manifest.
	SourceEnd *int64 `json:"source_end,omitempty"`
}

// Epoch says at which offset the records of a leader epoch begin.
type Epoch struct {
	Epoch int32 `json:"epoch"`
	Start int64 `json:"start"`
}

// Extent is a run of batches in an object. In Manifest.Pages, it sums up the extents of the page with that key.
type Extent struct {
	Object string `json:"object"`
	// Meta is the key of the index. A page has none.
	Meta string `json:"meta,omitempty"`
	// Position and Bytes say where the batches are in the object.
	Position int64 `json:"position"`
	Bytes    int64 `json:"bytes"`
	// Base is the first offset, and End the one after the last.
	Base int64 `json:"base"`
	End  int64 `json:"end"`
	// FirstTimestamp is the timestamp of the first record, and MaxTimestamp the greatest one; -1 for none.
	FirstTimestamp int64 `json:"first_timestamp"`
	MaxTimestamp   int64 `json:"max_timestamp"`
	// FirstUpload and LastUpload are when the first and the last record were uploaded, in ms since 1970.
	FirstUpload int64 `json:"first_upload"`
	LastUpload  int64 `json:"last_upload"`
}

// Page holds extents that were moved out of a manifest, to keep that small.
type Page struct {
	Version int      `json:"version"`
	Extents []Extent `json:"extents"`
}

// Meta is the index of an extent.
type Meta struct {
	Version int     `json:"version"`
	Chunks  []Chunk `json:"chunks"`
	// Aborted are the aborted transactions that overlap the extent, in the order of their markers.
	Aborted []Aborted `json:"aborted,omitempty"`
	// Sealed says that the extent must not be replaced by a longer one.
	Sealed bool `json:"sealed,omitempty"`
	// Producers is the state of the idempotent producers at the extent's end, as in a log's .producers file.
	Producers []byte `json:"producers,omitempty"`
}

// Chunk is a run of whole batches that is read and checked as one.
type Chunk struct {
	// Position counts from the start of the extent.
	Position     int64  `json:"position"`
	Bytes        int64  `json:"bytes"`
	Base         int64  `json:"base"`
	End          int64  `json:"end"`
	MaxTimestamp int64  `json:"max_timestamp"`
	CRC          uint32 `json:"crc"`
}

// Aborted is an aborted transaction: the producer's records from offset First up to the marker.
type Aborted struct {
	Producer int64 `json:"producer"`
	First    int64 `json:"first"`
	Marker   int64 `json:"marker"`
}

// Document is an object that describes others.
type Document interface {
	*Manifest | *Page | *Meta | *ClusterSnapshot | *OffsetsSnapshot | *RestoreRecord
	check() error
}

// Checksum returns the CRC-32C of a chunk or a document.
func Checksum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

// Encode returns a document as one line of JSON, followed by a line with its checksum.
func Encode[D Document](document D) []byte { return Seal(document) }

// EncodeChecked is Encode for a document that goes into the store. It refuses what readers would refuse.
func EncodeChecked[D Document](document D) ([]byte, error) {
	return SealChecked(document, MaxDocumentBytes, document.check)
}

// SealChecked is EncodeChecked for the documents of other packages.
func SealChecked(document any, maxBytes int, check func() error) ([]byte, error) {
	if err := check(); err != nil {
		return nil, fmt.Errorf("it could not be read back: %w", err)
	}

	data := Seal(document)
	if len(data) > maxBytes {
		return nil, fmt.Errorf("it would have %d bytes, and may have %d", len(data), maxBytes)
	}
	return data, nil
}

// Seal is Encode for the documents of other packages.
func Seal(document any) []byte {
	line, err := json.Marshal(document)
	if err != nil {
		panic(fmt.Sprintf("tiering: a %T cannot be encoded: %v", document, err))
	}

	return fmt.Appendf(line, "\n%08x\n", Checksum(line))
}

// Decode fills in a document from what Encode has returned. Unless a newer release wrote it, the error is ErrDamaged.
func Decode[D Document](b []byte, document D) error {
	return Unseal(b, Version, document, document.check)
}

// Unseal is Decode for the documents of other packages. check is called once the document is filled in.
func Unseal(b []byte, version int, document any, check func() error) error {
	line, sum, _ := bytes.Cut(b, []byte("\n"))
	if string(sum) != fmt.Sprintf("%08x\n", Checksum(line)) {
		return fmt.Errorf("%w: its checksum is wrong", ErrDamaged)
	}

	var header struct {
		Version int `json:"version"`
	}
	if err := json.Unmarshal(line, &header); err != nil {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if header.Version != version {
		return fmt.Errorf("it has format %d, and this release reads format %d; use the release that wrote it",
			header.Version, version)
	}

	err := json.Unmarshal(line, document)
	if err == nil {
		err = check()
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return nil
}
