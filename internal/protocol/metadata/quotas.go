package metadata

import (
	"iter"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// Quotas yields the entities that have client quotas, and their quotas. The parts of an entity are sorted by type.
func (i *Image) Quotas() iter.Seq2[[]wire.ClientQuotaRecordEntityData, map[string]float64] {
	return func(yield func([]wire.ClientQuotaRecordEntityData, map[string]float64) bool) {
		for q := range allItems(&i.quotas) {
			if !yield(q.entity, q.values) {
				return
			}
		}
	}
}

// QuotasOf returns the quotas of an entity whose parts are sorted by type, or nil.
func (i *Image) QuotasOf(entity []wire.ClientQuotaRecordEntityData) map[string]float64 {
	q, _ := getItem(&i.quotas, quotaKey(entity))
	return q.values
}

// SharesQuotas reports whether no change of client quotas lies between two images. It costs nothing, however many there are.
func (i *Image) SharesQuotas(o *Image) bool {
	a, b := i.quotas.chunks, o.quotas.chunks
	return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0])
}

// quotaKey is what an entity is found by. Its parts are sorted by type.
func quotaKey(entity []wire.ClientQuotaRecordEntityData) string {
	var k []byte
	for _, e := range entity {
		k = append(append(k, e.EntityType...), 0)
		if e.EntityName != nil {
			k = append(append(k, '='), *e.EntityName...)
		}
		k = append(k, 0)
	}
	return string(k)
}
