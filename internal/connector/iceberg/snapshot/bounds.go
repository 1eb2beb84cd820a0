package snapshot

import ice "github.com/apache/iceberg-go"

// keepEmptyBounds returns a manifest whose empty partition bounds survive the manifest list. The library has a nil slice for the
// bound "", and writes that as null. Readers would conclude that the partition field is always null, and skip the manifest.
func keepEmptyBounds(m ice.ManifestFile) ice.ManifestFile {
	summaries := m.Partitions() // a copy

	hasEmpty := false
	for _, s := range summaries {
		for _, bound := range []*[]byte{s.LowerBound, s.UpperBound} {
			if bound != nil && *bound == nil {
				*bound = []byte{}
				hasEmpty = true
			}
		}
	}
	if !hasEmpty {
		return m
	}

	return ice.NewManifestFile(m.Version(), m.FilePath(), m.Length(), m.PartitionSpecID(), m.SnapshotID()).
		Content(m.ManifestContent()).
		SequenceNum(m.SequenceNum(), m.MinSequenceNum()).
		AddedFiles(m.AddedDataFiles()).
		ExistingFiles(m.ExistingDataFiles()).
		DeletedFiles(m.DeletedDataFiles()).
		AddedRows(m.AddedRows()).
		ExistingRows(m.ExistingRows()).
		DeletedRows(m.DeletedRows()).
		KeyMetadata(m.KeyMetadata()).
		Partitions(summaries).
		Build()
}
