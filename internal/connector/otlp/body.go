package otlp

import (
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/klamm/klamm/internal/process/budget"
)

const (
	// maxBodyBytes limits a request after decompression. The Collector's default batch has 8,192 items and no limit in
	// bytes, so this leaves 8 KiB for each.
	maxBodyBytes = 64 << 20
	// maxWindowBytes is the largest window of zstd that HTTP allows (RFC 9659).
	maxWindowBytes = 8 << 20
	// zstdBytes covers that window and the decompressor's buffers.
	zstdBytes = maxWindowBytes + 2<<20
)

var errLargeBody = tooLarge("64 MiB")

// readBody returns the decompressed body, for which it charges the account.
func readBody(w http.ResponseWriter, r *http.Request, account *budget.Account) ([]byte, error) {
	// The deadline is lifted only after the whole body, because the server reads what is left of it.
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Now().Add(readTimeout)) // a closed connection fails the read

	body, err := readDecompressed(r, account)
	if err != nil {
		// Many clients read the answer only once they have sent everything.
		_, _ = io.CopyN(io.Discard, r.Body, maxBodyBytes)
		return nil, explainRead(err)
	}

	_ = control.SetReadDeadline(time.Time{})
	return body, account.Charge("the request", int64(cap(body)))
}

func readDecompressed(r *http.Request, account *budget.Account) ([]byte, error) {
	buffers := account.Child()
	defer buffers.Close()

	input, err := decompress(r, buffers)
	if err != nil {
		return nil, err
	}
	defer input.Close()

	body, err := io.ReadAll(io.LimitReader(buffers.Request(input), maxBodyBytes+1))
	if len(body) > maxBodyBytes {
		return nil, errLargeBody
	}
	return body, err
}

func decompress(r *http.Request, account *budget.Account) (io.ReadCloser, error) {
	switch strings.ToLower(r.Header.Get("Content-Encoding")) {
	case "", "identity":
		return io.NopCloser(r.Body), nil
	case "gzip":
		return gzip.NewReader(r.Body)
	case "zstd":
		if err := account.Charge("decompressing the request", zstdBytes); err != nil {
			return nil, err
		}

		decompressor, err := zstd.NewReader(r.Body,
			zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(maxWindowBytes))
		if err != nil {
			return nil, err
		}
		return decompressor.IOReadCloser(), nil
	}
	return nil, &refusal{http.StatusUnsupportedMediaType, "the Content-Encoding must be gzip, zstd, or none"}
}

// explainRead leaves the errors of the network and the budget as they are, so that the client tries again.
func explainRead(err error) error {
	if errors.As(err, new(net.Error)) || errors.As(err, new(*budget.ExceededError)) || errors.As(err, new(*refusal)) {
		return err
	}
	return &refusal{http.StatusBadRequest, "the body cannot be read: " + err.Error()}
}
