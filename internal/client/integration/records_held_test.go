package integration_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestAReadSaysWhatAnOpenTransactionHoldsBack(t *testing.T) {
	ctx := t.Context()
	broker := apptest.Broker(t)
	cl := testclient.Connect(t, broker)
	producer := testclient.Connect(t, broker, kgo.TransactionalID("p"))

	_, err := cl.Admin.CreateTopic(ctx, 1, 1, nil, "t")
	err = errors.Join(err,
		cl.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr(),
		producer.BeginTransaction(),
		producer.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr(),
		cl.ProduceSync(ctx, &kgo.Record{Topic: "t"}, &kgo.Record{Topic: "t"}).FirstErr())
	if err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct {
		within    string
		committed bool
		want      string
	}{
		{"start:end", true, "left out 3 offsets of t/0, because a transaction is open from offset 1"},
		{"start:end", true, "klamm explain t:0"},
		{"0:3", true, "left out 2 offsets"},
		{"3:end", true, "left out 1 offset of"},
		{"0:1", true, ""},
		{"start:end", false, ""},
	} {
		within, err := records.ParseRange(c.within, time.Now())
		if err != nil {
			t.Fatal(err)
		}

		said := ""
		query := records.Query{Topics: []string{"t"}, Range: within}
		query.Committed = c.committed
		query.Note = func(format string, args ...any) { said += fmt.Sprintf(format, args...) }

		err = records.Scan(ctx, cl, query, func(*kgo.Record) error { return nil })
		if err != nil || !strings.Contains(said, c.want) || (said == "") != (c.want == "") {
			t.Errorf("%+v: %q, %v", c, said, err)
		}
	}
}
