package delivery

import (
	"strconv"
	"testing"
	"time"
	"unsafe"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

func TestDurationsAreThoseOfISO8601(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"P7D": 7 * 24 * time.Hour, "PT1H": time.Hour, "P1DT12H": 36 * time.Hour, "PT1H30M5.5S": 90*time.Minute + 5500*time.Millisecond,
		"pt20m": 20 * time.Minute, "": 0, "P": 0, "PT": 0, "1h": 0, "P1Y": 0, "PT-1H": 0, "P99999999999999D": 0,
	} {
		got, err := parseDuration(text)
		if got != want || (err == nil) != (want > 0) {
			t.Errorf("%q is %v, %v; want %v", text, got, err, want)
		}
		if err := checkReset("by_duration:" + text); (err == nil) != (want > 0) {
			t.Errorf("by_duration:%s: %v", text, err)
		}
	}
}

func TestAGroupObeysLimitsThatCameAfterItsValues(t *testing.T) {
	keys, err := config.NewSet(ConfigKeys())
	if err != nil {
		t.Fatal(err)
	}
	image, _, err := metadata.New("c").Apply([]metadata.Record{
		setting("share.delivery.count.limit", "10"), setting("share.record.lock.duration.ms", "15000"), setting("share.partition.max.record.locks", "300"),
	}, 0, 0)
	if err != nil {
		t.Fatal(err)
	}
	s := &Set{cfg: Config{Keys: keys, Static: map[string]string{"group.share.max.delivery.count.limit": "6", "group.share.min.record.lock.duration.ms": "20000"}}, image: image, settings: map[string]Settings{}}
	if o := s.Settings("g"); o.MaxDeliveries != 6 || o.Lock != 20*time.Second || o.MaxLocks != 300 {
		t.Errorf("%+v", o)
	}
}

func TestAGroupDoesNotGetTheSettingsOfAnEarlierRequestInTheSameBuffer(t *testing.T) {
	keys, err := config.NewSet(ConfigKeys())
	if err != nil {
		t.Fatal(err)
	}
	image, _, err := metadata.New("c").Apply([]metadata.Record{setting("errors.deadletterqueue.topic.name", "dlq.g")}, 0, 0)
	if err != nil {
		t.Fatal(err)
	}
	s := &Set{cfg: Config{Keys: keys}, image: image, settings: map[string]Settings{}, queues: map[string]bool{"g": true}}

	buffer := []byte("g")
	s.Settings(unsafe.String(&buffer[0], len(buffer)))
	copy(buffer, "h")

	for i := range 100 { // the map grows, and hashes its keys again
		s.Settings(strconv.Itoa(i))
	}

	if g, h := s.Settings("g"), s.Settings("h"); g.QueueTopic != "g" || h.LetterTopic != "" {
		t.Errorf("g has %+v, and h has %+v", g, h)
	}
}

// setting is a configuration of group g.
func setting(key, value string) metadata.Record {
	return &wire.ConfigRecord{ResourceType: metadata.GroupResource, ResourceName: "g", Name: key, Value: &value}
}
