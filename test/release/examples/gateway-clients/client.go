// Calls each method of the service in chatty-service.ts, and prints all that it learns: a line for each call.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// Messages are plain bytes.
type plain struct{}

func (plain) Marshal(v any) ([]byte, error) { return *v.(*[]byte), nil }
func (plain) Unmarshal(data []byte, v any) error {
	*v.(*[]byte) = slices.Clone(data)
	return nil
}
func (plain) Name() string { return "proto" }

func main() {
	connection, err := grpc.NewClient("passthrough:///"+os.Args[1],
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithAuthority("greeter"),
		grpc.WithDefaultCallOptions(grpc.ForceCodec(plain{})))
	if err != nil {
		panic(err)
	}
	defer connection.Close()
	unary := func(ctx context.Context, method string, message string) {
		var header, trailer metadata.MD
		request, answer := []byte(message), []byte{}
		err := connection.Invoke(ctx, "/test.Chatty/"+method, &request, &answer, grpc.Header(&header), grpc.Trailer(&trailer))
		tell(method, err, string(answer), header, trailer)
	}
	background := context.Background()
	unary(metadata.AppendToOutgoingContext(background, "x-twice", "a", "x-twice", "b"), "Echo", "hello")
	unary(background, "Fail", "")
	unary(background, "Missing", "")
	stream(background, connection, "Count", []byte{3})
	stream(background, connection, "Sum", []byte{1}, []byte{2})
	stream(background, connection, "Chat", []byte("one"), []byte("two"))
	short, stop := context.WithTimeout(background, 300*time.Millisecond)
	defer stop()
	hang(short, connection)
	// The test reads this line, and knows that the call is under way.
	cancelled, cancel := context.WithCancel(background)
	go func() {
		fmt.Scanln()
		cancel()
	}()
	hang(cancelled, connection)
}

func stream(ctx context.Context, connection *grpc.ClientConn, method string, messages ...[]byte) {
	description := &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}
	call, err := connection.NewStream(ctx, description, "/test.Chatty/"+method)
	if err != nil {
		panic(err)
	}
	var answers [][]byte
	for _, message := range messages {
		if err := call.SendMsg(&message); err != nil {
			panic(err)
		}
		if method == "Chat" {
			var answer []byte
			if err := call.RecvMsg(&answer); err != nil {
				panic(err)
			}
			answers = append(answers, answer)
		}
	}
	call.CloseSend()
	for {
		var answer []byte
		if err = call.RecvMsg(&answer); err != nil {
			break
		}
		answers = append(answers, answer)
	}
	if err == io.EOF {
		err = nil
	}
	header, _ := call.Header()
	tell(method, err, fmt.Sprint(answers), header, call.Trailer())
}

func hang(ctx context.Context, connection *grpc.ClientConn) {
	request, answer := []byte{}, []byte{}
	err := connection.Invoke(ctx, "/test.Chatty/Hang", &request, &answer)
	line, _ := json.Marshal([]any{"Hang", status.Code(err).String()})
	fmt.Println(string(line))
}

func tell(method string, err error, answer string, header metadata.MD, trailer metadata.MD) {
	delete(header, "date")
	delete(trailer, "date")
	result, _ := status.FromError(err)
	line, _ := json.Marshal([]any{method, result.Code().String(), result.Message(), answer, header, trailer})
	fmt.Println(string(line))
}
