package main

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/encoding/protowire"
)

// message holds the bytes of a protobuf message. Generated code would cost more for the store with more fields.
type message []byte

func (m message) number(field protowire.Number, value uint64) message {
	return protowire.AppendVarint(protowire.AppendTag(m, field, protowire.VarintType), value)
}

func (m message) bytes(field protowire.Number, value []byte) message {
	return protowire.AppendBytes(protowire.AppendTag(m, field, protowire.BytesType), value)
}

func (m message) text(field protowire.Number, value string) message {
	return protowire.AppendString(protowire.AppendTag(m, field, protowire.BytesType), value)
}

// all returns every value at the end of a path of fields. A number stays in its encoded form.
func (m message) all(path ...protowire.Number) (found []message) {
	for len(m) > 0 {
		field, kind, length := protowire.ConsumeField(m)
		if length < 0 {
			fail("an answer is no protobuf message")
		}
		value := m[protowire.SizeTag(field):length]
		m = m[length:]
		if field != path[0] {
			continue
		}
		if kind == protowire.BytesType {
			value, _ = protowire.ConsumeBytes(value)
		}
		if len(path) == 1 {
			found = append(found, value)
		} else {
			found = append(found, value.all(path[1:]...)...)
		}
	}
	return found
}

// numberAt returns 0 for a field that is absent.
func (m message) numberAt(path ...protowire.Number) (value uint64) {
	for _, each := range m.all(path...) {
		value, _ = protowire.ConsumeVarint(each)
	}
	return value
}

type rawCodec struct{}

func (rawCodec) Name() string                      { return "proto" }
func (rawCodec) Marshal(value any) ([]byte, error) { return value.(message), nil }
func (rawCodec) Unmarshal(data []byte, into any) error {
	*into.(*message) = data
	return nil
}

type connection struct{ *grpc.ClientConn }

func connect(address string) connection {
	client, err := grpc.NewClient("passthrough:///"+address, grpc.WithNoProxy(),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.ForceCodec(rawCodec{})))
	check(err)
	return connection{client}
}

func (c connection) call(method string, request message) (answer message, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	if err = c.Invoke(ctx, method, request, &answer); err != nil {
		err = fmt.Errorf("%s: %w", method, err)
	}
	return answer, err
}

func (c connection) mustCall(method string, request message) message {
	answer, err := c.call(method, request)
	check(err)
	return answer
}

type stream struct{ grpc.ClientStream }

func (c connection) open(method string) stream {
	opened, err := c.NewStream(context.Background(), &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
	check(err)
	return stream{opened}
}

func (s stream) send(request message) { check(s.SendMsg(request)) }

func (s stream) receive() (answer message) {
	check(s.RecvMsg(&answer))
	return answer
}

func (s stream) ask(request message) message {
	s.send(request)
	return s.receive()
}
