package team

import (
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

func TestAMemberCountsForItsTeamWithTheLowestRate(t *testing.T) {
	var records []metadata.Record
	byName := map[string]*Meter{}
	for name, quotas := range map[string]map[string]float64{
		"free":   {KeyVersion: 1, GroupKey("f"): 1, GroupKey("all"): 1},
		"reader": {KeyVersion: 1, GroupKey("r"): 1, GroupKey("all"): 1, KeyProduce: 10, KeyConsume: 99},
		"writer": {KeyVersion: 1, GroupKey("w"): 1, GroupKey("all"): 1, KeyProduce: 99, KeyConsume: 10},
	} {
		byName[name] = NewMeter(time.Time{}, nil)
		for key, value := range quotas {
			records = append(records, &wire.ClientQuotaRecord{Entity: Entity(name), KeyField: key, Value: value})
		}
	}

	image, _, err := metadata.New("c").Apply(records, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	var meters Meters
	meters.Set(byName)
	meters.SetGroups(image)

	for _, test := range []struct{ user, groups, produce, consume string }{
		{"ann", "", "", ""},
		{"ann", "writer", "", ""},
		{"ann", "f", "free", "free"},
		{"ann", "f w", "writer", "writer"},
		{"ann", "r w", "reader", "writer"},
		{"ann", "all", "reader", "writer"},
		{"free", "all", "free", "free"},
	} {
		who := auth.ParseSubject("User:"+test.user, strings.Fields(test.groups)...)
		allocations := testing.AllocsPerRun(1, func() {
			if meters.OfMember(who, Produce) != byName[test.produce] || meters.OfMember(who, Consume) != byName[test.consume] {
				t.Errorf("%+v: another team counts the traffic", test)
			}
		})
		if allocations > 0 {
			t.Errorf("%+v: %v allocations", test, allocations)
		}
	}
}
