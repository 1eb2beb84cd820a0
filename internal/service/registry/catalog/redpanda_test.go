package catalog

import (
	"fmt"
	"testing"

	"github.com/klamm/klamm/internal/client/statelog"
)

func redpandaSchema(subject string, id, seq int) statelog.Record {
	const value = `{"subject":%q,"version":1,"id":%d,"schema":"{\"type\":\"fixed\",\"name\":\"%[1]s\",\"size\":1}","deleted":false}`
	return statelog.Record{
		Key:   fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":%q,"version":1,"magic":1,"seq":%d,"node":0}`, subject, seq),
		Value: fmt.Appendf(nil, value, subject, id),
	}
}

func applyInOrder(t *testing.T, c *Catalog, first int64, records ...statelog.Record) {
	for i, r := range records {
		if err := c.ApplyAt(first+int64(i), r.Key, r.Value); err != nil {
			t.Fatalf("%s: %v", r.Key, err)
		}
	}
}

func TestARecordOfRedpandaCountsOnlyAtItsOwnOffset(t *testing.T) {
	deletion := statelog.Record{
		Key:   []byte(`{"keytype":"DELETE_SUBJECT","subject":"orders","magic":0,"seq":4,"node":0}`),
		Value: []byte(`{"subject":"orders"}`),
	}

	c := New("BACKWARD")
	applyInOrder(t, c, 0, redpandaSchema("orders", 1, 0), redpandaSchema("lost", 1, 0), redpandaSchema("void", 2, 1),
		redpandaSchema("payments", 2, 3), deletion)

	orders, _ := c.find("orders", 1)
	payments, _ := c.find("payments", 1)
	if subjects, _ := c.Size(); subjects != 2 || !orders.Deleted || payments.Deleted || payments.Schema.ID != 2 {
		t.Errorf("got %d subjects, %+v and %+v", subjects, orders, payments)
	}
}

func TestAReplayOfRedpandasRecordsAtLowerOffsetsKeepsItsSchemas(t *testing.T) {
	c := New("BACKWARD")
	applyInOrder(t, c, 0, redpandaSchema("orders", 1, 7), redpandaSchema("payments", 2, 9))
	if subjects, _ := c.Size(); subjects != 2 {
		t.Errorf("got %d subjects", subjects)
	}
}

func TestAPermanentDeletionAlsoRemovesRedpandasKeys(t *testing.T) {
	c := New("BACKWARD")
	registered := redpandaSchema("orders", 1, 0)
	applyInOrder(t, c, 0, registered)

	records := c.WithAliases([]statelog.Record{tombstone(schemaKey("orders", 1))})
	if len(records) != 2 || string(records[0].Key) != string(registered.Key) || records[0].Value != nil {
		t.Fatalf("got %q", records)
	}

	applyInOrder(t, c, 1, records...)
	if subjects, _ := c.Size(); subjects != 0 || len(c.WithAliases(records[1:])) != 1 {
		t.Errorf("%d subjects are left, or the key", subjects)
	}
}
