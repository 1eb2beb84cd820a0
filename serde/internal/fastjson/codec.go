// Package fastjson gives the bytes, values and errors of package encoding/json in a fraction of its time.
//
// It uses github.com/goccy/go-json where the tests of this package show that both agree, and encoding/json for all other types.
// Whatever fails is repeated with encoding/json, which therefore words every error and decides what an error leaves behind.
package fastjson

import (
	"encoding/json"
	"reflect"
	"sync"

	goccy "github.com/goccy/go-json"
)

// Codec encodes and decodes the values of one type. It is safe for concurrent use.
type Codec struct {
	encodesFast, decodesFast bool
	// If an object has one of these keys twice, the libraries keep different parts of the first value.
	sliceKeys [][]byte
}

// codecs has the *Codec of each reflect.Type.
var codecs sync.Map

// For returns the codec of a type, which is the same in each call.
func For(t reflect.Type) *Codec {
	c, ok := codecs.Load(t)
	if !ok {
		c, _ = codecs.LoadOrStore(t, newCodec(t))
	}
	return c.(*Codec)
}

func newCodec(t reflect.Type) *Codec {
	encoding, decoding := &comparison{}, &comparison{decodes: true}
	c := &Codec{encodesFast: encoding.isPlain(t), decodesFast: decoding.isPlain(t)}
	c.sliceKeys = decoding.sliceKeys
	return c
}

// Append appends what json.Marshal returns for the value that a pointer points to.
func (c *Codec) Append(dst []byte, pointer any) ([]byte, error) {
	if c.encodesFast {
		if result, ok := appendFast(dst, pointer); ok {
			return result, nil
		}
	}

	// The pointer itself would make json.Marshal call methods that the value does not have.
	data, err := json.Marshal(reflect.ValueOf(pointer).Elem().Interface())
	return append(dst, data...), err
}

// Decode is json.Unmarshal for a pointer to a zero value.
func (c *Codec) Decode(data []byte, pointer any) error {
	if c.decodesFast {
		if goccy.Unmarshal(data, pointer) == nil && (c.sliceKeys == nil || !repeatsKey(data, c.sliceKeys)) {
			return nil
		}
		reflect.ValueOf(pointer).Elem().SetZero()
	}

	return json.Unmarshal(data, pointer)
}

// appender is an encoder that appends to a slice, which saves the allocation of Marshal.
type appender struct {
	encoder *goccy.Encoder
	dst     []byte
}

var appenders = sync.Pool{New: func() any {
	a := new(appender)
	a.encoder = goccy.NewEncoder(a)
	return a
}}

func appendFast(dst []byte, pointer any) (result []byte, ok bool) {
	a := appenders.Get().(*appender)
	a.dst = dst
	err := a.encoder.Encode(pointer)

	result, a.dst = a.dst, nil
	appenders.Put(a)
	return result, err == nil
}

// Write implements io.Writer. The encoder calls it once for each value, which it ends with a newline.
func (a *appender) Write(line []byte) (int, error) {
	a.dst = append(a.dst, line[:len(line)-1]...)
	return len(line), nil
}
