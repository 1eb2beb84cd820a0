package incarnation

import (
	"encoding/json"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

func TestAClientReadsWhatABrokerSends(t *testing.T) {
	resp := kmsg.NewPtrMetadataResponse()
	if got, err := Of(resp); got != (Info{}) || err != nil {
		t.Errorf("without the field: %+v, %v", got, err)
	}

	sent := points.Incarnation{ID: points.UUID{1}, Restoring: true, Point: 2, LeaderEpoch: 3}
	text, err := json.Marshal(sent)
	if err != nil {
		t.Fatal(err)
	}

	resp.UnknownTags.Set(tagged.Incarnation, text)
	want := Info{ID: sent.ID.String(), Restoring: true, PointMs: 2, LeaderEpoch: 3}
	if got, err := Of(resp); got != want || err != nil {
		t.Errorf("got %+v, %v", got, err)
	}

	resp.UnknownTags.Set(tagged.Incarnation, []byte("{"))
	if _, err := Of(resp); err == nil {
		t.Error("a damaged field counts as none")
	}
}
