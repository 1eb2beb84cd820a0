// Package shoppb has generated Protobuf messages for the tests and examples of the serdes.
package shoppb

//go:generate protoc --go_out=. --go_opt=module=github.com/klamm/klamm/internal/testing/shoppb common/money.proto shop/order.proto
