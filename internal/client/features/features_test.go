package features

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAnUpgradeStopsAtWhatTheOldestBrokerSupports(t *testing.T) {
	answer := func(epoch int64, metadataLevel int16, supported map[string]int16) *kmsg.ApiVersionsResponse {
		response := &kmsg.ApiVersionsResponse{FinalizedFeaturesEpoch: epoch}
		response.FinalizedFeatures = []kmsg.ApiVersionsResponseFinalizedFeature{
			{Name: "metadata.version", MaxVersionLevel: metadataLevel},
			{Name: "klamm.a.version", MaxVersionLevel: 1},
		}
		for name, level := range supported {
			feature := kmsg.ApiVersionsResponseSupportedFeature{Name: name, MaxVersion: level}
			response.SupportedFeatures = append(response.SupportedFeatures, feature)
		}
		return response
	}
	all := merge(map[int32]*kmsg.ApiVersionsResponse{
		1: answer(9, 20, map[string]int16{"metadata.version": 32, "kraft.version": 1, "klamm.a.version": 2,
			"klamm.b.version": 1}),
		2: answer(8, 19, map[string]int16{"metadata.version": 30, "kraft.version": 1, "klamm.a.version": 2}),
	})

	for _, c := range []struct {
		got  any
		want string
	}{
		{all[1], "{klamm.b.version 0 0 1 [2]}"},
		{Upgrade(all), "[{klamm.a.version 1 2 true} {metadata.version 20 30 false}]"},
		{Unraised(all), "[klamm.a.version]"},
	} {
		if got := fmt.Sprint(c.got); got != c.want {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}
