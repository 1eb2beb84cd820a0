package health

import (
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/client/erasures"
)

func TestOnlyASlowErasureIsAWarning(t *testing.T) {
	began := time.Unix(1e9, 0)
	pending := []erasures.Erasure{{
		Request: "r1", Topic: "orders", At: began,
		Copies: []erasures.Copy{{Kind: erasures.OnNode, Name: "3", Detail: "it is down"}},
	}}

	if got := judgeErasures(nil, began); got != nil {
		t.Errorf("without an erasure: %+v", got)
	}
	if got := judgeErasures(pending, began.Add(time.Hour))[0]; got.Status != statusOK {
		t.Errorf("after an hour: %+v", got)
	}

	got := judgeErasures(pending, began.Add(24*time.Hour))[0]
	if got.Status != StatusWarning || !strings.Contains(got.Detail, "node 3: it is down") || !strings.Contains(got.Try, "r1") {
		t.Errorf("after a day: %+v", got)
	}
}
