package sqlclient

import (
	"bytes"
	"context"
	"io"

	"github.com/klamm/klamm/internal/process/budget"
)

// lineCopies is how often a line of a response is in memory: in a buffer that grows, as cells, and in the Receiver.
const lineCopies = 6

// chargedBody is the body of a response, which charges the account of a context for its longest line.
type chargedBody struct {
	io.ReadCloser
	account *budget.Account
	memory  budget.Reservation
	line    int // bytes since the last line break
}

func newChargedBody(ctx context.Context, body io.ReadCloser) *chargedBody {
	account := budget.FromContext(ctx).Child()
	return &chargedBody{ReadCloser: body, account: account, memory: budget.NewReservation(account)}
}

// Read implements io.Reader.
func (b *chargedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)

	b.line += n
	if err := b.memory.Grow("the result", lineCopies*b.line); err != nil {
		return 0, err
	}
	if end := bytes.LastIndexByte(p[:n], '\n'); end >= 0 {
		b.line = n - end
	}

	return n, err
}

// Close implements io.Closer.
func (b *chargedBody) Close() error {
	b.account.Close()
	return b.ReadCloser.Close()
}
