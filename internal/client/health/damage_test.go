package health

import (
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/protocol/saturation"
)

func TestDamageFailsHealthOnlyIfWritesAreRefused(t *testing.T) {
	brokers := []int32{1, 2}
	old := saturation.DamagedLog{Topic: "orders", Partition: 3, From: 10}
	recent := saturation.DamagedLog{Topic: "stock", From: 7, RefusesWrites: true}

	if got := judgeDamage(brokers, make([][]saturation.DamagedLog, 2)); got != nil {
		t.Errorf("without damage: %v", got)
	}

	got := judgeDamage(brokers, [][]saturation.DamagedLog{{old}, nil})[0]
	if got.Status != StatusWarning || !strings.Contains(got.Detail, "orders/3 from offset 10 on broker 1") {
		t.Errorf("with old damage: %v", got)
	}

	got = judgeDamage(brokers, [][]saturation.DamagedLog{{old}, {recent}})[0]
	if got.Status != statusBad || !strings.Contains(got.Detail, "stock/0 from offset 7 on broker 2") {
		t.Errorf("with recent damage: %v", got)
	}
}
