package budget

import "io"

// What a byte that is read costs.
const (
	// requestByteCost covers a buffer that grows.
	requestByteCost = 2
	// responseByteCost also covers the decoded value, and the caller's own response.
	responseByteCost = 12
)

// Request returns the body of a request with a charge for keeping each byte. It charges the bytes as they arrive, so a
// client cannot hold memory by announcing a large body. Reading fails with an *ExceededError if the pool has no room.
func (a *Account) Request(body io.ReadCloser) io.ReadCloser {
	return &chargedBody{ReadCloser: body, account: a, what: "the request", byteCost: requestByteCost}
}

// Response is like Request for the response of another server, and includes decoding it.
func (a *Account) Response(what string, body io.ReadCloser) io.ReadCloser {
	return &chargedBody{ReadCloser: body, account: a, what: what, byteCost: responseByteCost}
}

type chargedBody struct {
	io.ReadCloser
	account  *Account
	what     string
	byteCost int64
}

// Read implements io.Reader.
func (b *chargedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if refusal := b.account.Charge(b.what, b.byteCost*int64(n)); refusal != nil {
		return 0, refusal
	}

	return n, err
}
