package restorepoint_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestARestoreDeletesTheErasedKeysOfACapturedTable(t *testing.T) {
	w := start(t, 1)
	w.create("customers", 1)
	w.write("customers", 0, "kept")

	event := &kgo.Record{Topic: "customers", Key: []byte("s"), Value: []byte(`{"after":{"a":"secret"},"source":{},"op":"c"}`)}
	w.must(w.client.ProduceSync(w.ctx, event).FirstErr())
	old := w.point()
	w.erase("customers", byKey)

	w.restored(old.ID, 1).expect("customers", 0, []string{"0=kept", "2="})
}
