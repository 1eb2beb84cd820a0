package console

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/modelcontextprotocol/go-sdk/mcp"
)

func TestCallsAreAnsweredAfterTheInputHasEnded(t *testing.T) {
	const (
		hello = `{"jsonrpc":"2.0","id":0,"method":"initialize","params":{"protocolVersion":"2025-03-26","capabilities":{},` +
			`"clientInfo":{"name":"test","version":"1"}}}` + "\n"
		first  = `{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"slow"}}`
		second = `{"jsonrpc":"2.0",` + "\n" + `"id":"1","method":"tools/call","params":{"name":"slow"}}`
		cancel = `{"jsonrpc":"2.0","method":"notifications/cancelled","params":{"requestId":1}}`
	)

	for name, c := range map[string]struct {
		input   string
		answers int
		failure string
	}{
		"two calls":        {input: first + "\n" + second, answers: 2},
		"a batch":          {input: "[" + first + "," + second + "]\n", answers: 2},
		"a cancelled call": {input: first + "\n" + cancel + "\n"},
		"broken JSON":      {input: first + "\n}", answers: 1, failure: "invalid character"},
		"a long message":   {input: first + "\n\"" + strings.Repeat("x", 2*maxCallBytes), answers: 1, failure: "longer than 1"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := mcp.NewServer(&mcp.Implementation{Name: "test"}, nil)
				mcp.AddTool(server, &mcp.Tool{Name: "slow"}, slowTool)

				var out strings.Builder
				began := time.Now()
				err := server.Run(t.Context(), newPipeTransport(t.Context(), strings.NewReader(hello+c.input), &out))

				failed := err != nil && err != io.EOF
				if failed != (c.failure != "") || failed && !strings.Contains(err.Error(), c.failure) {
					t.Errorf("the error is %v, want %q", err, c.failure)
				}

				took := time.Since(began)
				if strings.Count(out.String(), "finished") != c.answers || took > time.Duration(c.answers)*time.Second {
					t.Errorf("after %s, the output is %s", took, &out)
				}
			})
		})
	}
}

func slowTool(ctx context.Context, _ *mcp.CallToolRequest, _ struct{}) (*mcp.CallToolResult, any, error) {
	select {
	case <-time.After(time.Second):
		return &mcp.CallToolResult{Content: []mcp.Content{&mcp.TextContent{Text: "finished"}}}, nil, nil
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
}
