package flow_test

import (
	"testing"

	"github.com/klamm/klamm/internal/testing/guide"
)

func TestTheGuideQuotesTestedCode(t *testing.T) {
	guide.Quotes(t, "../docs/build/flow.md", "example_test.go", "kafka/example_test.go", "websocket/example_test.go")
}
