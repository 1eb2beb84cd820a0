package tiering

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/testing/mutate"
)

func TestKeysSayWhatTheyWereMadeOf(t *testing.T) {
	want := ManifestKey{Home: HomeOf("c", wire.UUID{1}), Partition: 12, Name: Name{3, 4, 5, 0xfe}}
	const text = "c/manifests/AQAAAAAAAAAAAAAAAAAAAA/12/" +
		"00000000000000000003-0000000004-00000000000000000005-00000000000000fe.manifest"
	if got, ok := ParseManifestKey(text); !ok || got != want || want.String() != text {
		t.Errorf("%s is read as %+v, and %+v is written as %s", text, got, want, want)
	}

	for _, other := range []string{"", "c/snapshots/x", strings.Replace(text, "/12/", "/012/", 1), text + ".tmp"} {
		if _, ok := ParseManifestKey(other); ok {
			t.Errorf("%q is taken for a manifest", other)
		}
	}
	if want.Home.Has(1, text) || !want.Home.Has(12, text) {
		t.Error("the manifest of partition 12 belongs to another one")
	}
}

// documented returns the example that follows a heading in the description of the format, as it is in the store.
func documented(t testing.TB, heading string) []byte {
	page, err := os.ReadFile("../../../docs/reference/format/tiers.md")
	if err != nil {
		t.Fatal(err)
	}

	_, section, _ := strings.Cut(string(page), "## "+heading+"\n")
	_, example, _ := strings.Cut(section, "```json\n")
	example, _, _ = strings.Cut(example, "```")
	return seal([]byte(strings.Join(strings.Fields(example), "")))
}

func seal(line []byte) []byte {
	return fmt.Appendf(line[:len(line):len(line)], "\n%08x\n", Checksum(line))
}

func keepsItsFormat[D Document](t *testing.T, heading string, document D) {
	stored := documented(t, heading)
	if err := Decode(stored, document); err != nil {
		t.Fatalf("%s: %v", heading, err)
	}
	if written := Encode(document); string(written) != string(stored) {
		t.Errorf("%s: the description has\n%sand the code writes\n%s", heading, stored, written)
	}

	for i := range stored {
		changed := append([]byte(nil), stored...)
		changed[i] ^= 1
		if err := Decode(changed, document); !errors.Is(err, ErrDamaged) {
			t.Fatalf("%s: a change of byte %d gives %v", heading, i, err)
		}
	}
}

func TestDocumentsKeepTheirFormat(t *testing.T) {
	keepsItsFormat(t, "Manifests", new(Manifest))
	keepsItsFormat(t, "Indexes", new(Meta))

	err := Decode(seal([]byte(`{"version":2}`)), new(Page))
	if err == nil || errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "format 2") {
		t.Errorf("a newer format gives %v", err)
	}
}

func FuzzManifest(f *testing.F) {
	line, _, _ := strings.Cut(string(documented(f, "Manifests")), "\n")
	mutate.Add(f, 200, []byte(line))
	f.Fuzz(func(t *testing.T, line []byte) {
		var m, again Manifest
		if Decode(seal(line), &m) != nil {
			return
		}

		if m.Start < m.End && Search(m.All(), m.End-1) == len(m.All()) {
			t.Errorf("no extent has the last offset of %+v", m)
		}
		m.TimestampAt(m.Start)
		m.EndOfEpoch(m.EpochAt(m.Start))

		if err := Decode(Encode(&m), &again); err != nil || !reflect.DeepEqual(m.All(), again.All()) {
			t.Errorf("%+v comes back as %+v: %v", m, again, err)
		}
	})
}

func TestWritersRefuseExactlyWhatReadersRefuse(t *testing.T) {
	for excess := range 2 {
		snapshot := &ClusterSnapshot{Version: Version, Topics: []Topic{{Name: "t", Partitions: int32(maxPartitions + excess)}}}
		_, refused := EncodeChecked(snapshot)
		unreadable := Decode(Encode(snapshot), new(ClusterSnapshot))
		if (refused != nil) != (excess > 0) || (unreadable != nil) != (excess > 0) {
			t.Errorf("%d partitions too many: the writer says %v, and the reader %v", excess, refused, unreadable)
		}

		manifest := &Manifest{Version: Version}
		manifest.Topic = strings.Repeat("t", MaxDocumentBytes-len(Encode(manifest))+excess)
		if _, err := EncodeChecked(manifest); (err != nil) != (excess > 0) {
			t.Errorf("%d bytes too many: %v", excess, err)
		}
	}
}
