package features

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/metadata"
)

func TestADowngradeLeavesTheLevelsThatItsReleaseSupports(t *testing.T) {
	for _, release := range []struct {
		plan func([]Feature) []Change
		want string
	}{
		{DowngradeTo05, "backup=0 balancer=1 mirror=0 queue=1 teams=1 tier=1 version=0 "},
		{DowngradeTo06, "backup=1 balancer=1 mirror=1 queue=1 teams=2 tier=1 version=0 "},
	} {
		got := ""
		for _, supported := range metadata.SupportedFeatures() {
			f := Feature{Name: supported.Name, Level: supported.Max}
			for _, change := range release.plan([]Feature{f}) {
				f.Level = change.To
			}
			if f.Own() {
				got += fmt.Sprintf("%s=%d ", strings.Split(f.Name, ".")[1], f.Level)
			}
		}

		if got != release.want {
			t.Errorf("got %s, want %s", got, release.want)
		}
	}
}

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
		{Downgrade(all), "[{klamm.a.version 1 0 true}]"},
		{Unraised(all), "[klamm.a.version]"},
	} {
		if got := fmt.Sprint(c.got); got != c.want {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}
