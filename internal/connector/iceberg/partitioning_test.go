package iceberg

import (
	"bytes"
	"testing"

	ice "github.com/apache/iceberg-go"
)

// Readers take a missing bound for a manifest that has only nulls, and skip it.
func TestAnEmptyPartitionValueIsABoundOfItsManifest(t *testing.T) {
	for name, empty := range map[string]any{"string": "", "binary": []byte{}} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 1, "delete", func(f *fixture) {
				f.config[keyPartitionBy] = "region"

				// Later commits copy the bounds of earlier manifests, and then merge those.
				for range 20 {
					f.produce(0, nil, map[string]any{"region": empty})
					f.must(f.run())

					table := f.load()
					list, err := ice.ReadManifestList(bytes.NewReader(f.get(table, table.Metadata.Current().ManifestList)))
					f.must(err)

					for _, m := range list {
						if s := m.Partitions()[0]; s.ContainsNull || s.LowerBound == nil || s.UpperBound == nil {
							f.Fatalf("a manifest has the summary %+v", s)
						}
					}
				}
			})
		})
	}
}

func TestALaterRecordShowsTheTypeOfAPartitionColumn(t *testing.T) {
	inBubble(t, 1, "delete", func(f *fixture) {
		f.config[keyPartitionBy] = "region"
		f.produce(0, nil, map[string]any{"n": int64(1), "region": nil})
		f.wantError(f.run(), keyTypes)

		f.produce(0, nil, number(2))
		f.produce(0, nil, map[string]any{"n": int64(3), "region": "north"})
		f.must(f.run())
		f.wantRows("n=1", "n=2", "n=3 region=north")
	})
}
