package equality

import (
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAMessageOfFormat0EqualsItsCopyWithoutATimestamp(t *testing.T) {
	original := digestOf(xxhash.New(), &kgo.Record{Value: []byte("v")})
	copied := digestOf(xxhash.New(), &kgo.Record{Value: []byte("v"), Timestamp: time.UnixMilli(-1)})
	if original != copied {
		t.Errorf("the original is %+v, and its copy %+v", original, copied)
	}
}
