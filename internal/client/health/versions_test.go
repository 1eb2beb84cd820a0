package health

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestClientVersionsAreThoseOfTheCodecs(t *testing.T) {
	for key := range int16(kmsg.MaxKey + 2) {
		want := int16(-1)
		if r := kmsg.RequestForKey(key); r != nil {
			want = r.MaxVersion()
		}
		if got := clientMax(key); got != want {
			t.Errorf("%s: version %d, and the codec has %d", apiName(key), got, want)
		}
	}
}
